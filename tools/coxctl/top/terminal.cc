#include "tools/coxctl/top/terminal.h"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/file.h"
#include "hosts/system/text.h"

namespace top {
namespace {

// The alternate screen, without a cursor; and back.
constexpr std::string_view kEnter = "\x1b[?1049h\x1b[?25l";
constexpr std::string_view kLeave = "\x1b[?25h\x1b[?1049l";

// Errors are ignored: a terminal that has gone also sends SIGHUP.
// It bypasses stdout, on which coxctl escapes control characters.
void put(std::string_view text) {
    (void)base::write_all(STDOUT_FILENO, text, "the terminal");
}

}  // namespace

bool Terminal::is_available() {
    return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDOUT_FILENO) == 1 &&
           tools::variable("TERM") != "dumb";
}

Terminal::Terminal() : uses_color_(tools::variable("NO_COLOR").empty()) {
    ::tcgetattr(STDIN_FILENO, &original_);
    termios raw = original_;
    raw.c_lflag &= ~static_cast<tcflag_t>(ICANON | ECHO);
    raw.c_cc[VMIN] = raw.c_cc[VTIME] = 0;
    // Ctrl-Z would leave the shell on this screen.
    raw.c_cc[VSUSP] = _POSIX_VDISABLE;
    ::tcsetattr(STDIN_FILENO, TCSANOW, &raw);
    put(kEnter);
}

Terminal::~Terminal() {
    put(kLeave);
    ::tcsetattr(STDIN_FILENO, TCSANOW, &original_);
}

Size Terminal::size() {
    winsize window{};
    if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_col == 0 ||
        window.ws_row == 0)
        return {80, 24};
    return {window.ws_col, window.ws_row};
}

std::string Terminal::keys() {
    std::string out(64, '\0');
    const ssize_t count = ::read(STDIN_FILENO, out.data(), out.size());
    out.resize(count > 0 ? static_cast<std::size_t>(count) : 0);
    return out;
}

void Terminal::draw(const std::vector<Line>& lines) const {
    std::string out;
    for (std::size_t i = 0; i < lines.size(); ++i) {
        const char* style = "0";
        if (lines[i].style == Line::Style::kHeading) style = "7";
        if (lines[i].style == Line::Style::kWarning) style = uses_color_ ? "1;31" : "1";
        out += fmt::format("\x1b[{};1H\x1b[2K\x1b[{}m{}\x1b[0m", i + 1, style, lines[i].text);
    }
    put(out);
}

}  // namespace top
