#pragma once
// ProgressLine: on a terminal, one line of standard error that is rewritten. Elsewhere, only its
// title. Main thread.

#include <unistd.h>

#include <string>
#include <utility>

#include "hosts/system/progress.h"

namespace tools::bench {

class ProgressLine {
  public:
    explicit ProgressLine(std::string title) : title_(std::move(title)) {
        if (!is_terminal_) say("{}", title_);
    }
    ~ProgressLine() { show(""); }
    ProgressLine(const ProgressLine&) = delete;
    ProgressLine& operator=(const ProgressLine&) = delete;

    void update(std::int64_t count) {
        show(fmt::format("{}: {}", title_, fmt::group_digits(count)));
    }

  private:
    // Spaces erase the last text, because not every terminal knows an escape sequence for that.
    void show(const std::string& text) {
        const std::string erased(std::exchange(width_, text.size()), ' ');
        if (is_terminal_) (void)std::fputs(("\r" + erased + "\r" + text).c_str(), stderr);
    }

    std::string title_;
    std::size_t width_ = 0;  // of the text that is shown
    bool is_terminal_ = ::isatty(STDERR_FILENO) != 0;
};

}  // namespace tools::bench
