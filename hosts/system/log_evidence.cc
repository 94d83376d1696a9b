#include "hosts/system/log_evidence.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <boost/algorithm/string/trim.hpp>
#include <filesystem>
#include <fstream>

#include "base/conditions.h"
#include "hosts/system/text.h"

namespace tools {

namespace {

enum class Severity : std::uint8_t { kOther, kError, kFatal };

// As in "E0108 21:20:11.123456    1234 run.go:72] ".
bool has_klog_header(std::string_view line) {
    constexpr std::size_t kDateEnd = 5;
    return line.find_first_not_of("0123456789", 1) == kDateEnd && line.find("] ") != line.npos;
}

Severity severity_of(std::string_view line) {
    const auto has = [&](std::string_view word) { return line.find(word) != line.npos; };
    const char level = has_klog_header(line) ? line.front() : ' ';
    if (level == 'F' || has("level=fatal") || has("[FATAL]") || has("\"command failed\"") ||
        line.starts_with("panic: ") || line.starts_with("fatal error: ") ||
        line.starts_with("Error: ") || line.starts_with("containerd: ") ||
        (line.starts_with("[ALERT]") && !has("exit-on-failure")))
        return Severity::kFatal;
    return level == 'E' || has("level=error") || has("[ERROR]") ? Severity::kError
                                                                : Severity::kOther;
}

std::string message_of(std::string_view line) {
    if (has_klog_header(line))
        line.remove_prefix(line.find("] ") + 2);
    else if (const auto at = line.find(" msg="); line.starts_with("time=") && at != line.npos)
        line.remove_prefix(at + std::string_view(" msg=").size());
    return as_clause(line);
}

std::string last_of(const std::vector<std::string>& lines, Severity least) {
    const auto found = std::find_if(lines.rbegin(), lines.rend(), [&](const std::string& line) {
        return !line.empty() && severity_of(line) >= least;
    });
    return found == lines.rend() ? "" : message_of(*found);
}

void erase_url_credentials(std::string* text) {
    for (std::size_t at = 0; (at = text->find("://", at)) != text->npos;) {
        at += 3;
        const std::size_t end = text->find_first_of("@/\" ", at);
        if (end != text->npos && (*text)[end] == '@') text->erase(at, end + 1 - at);
    }
}

}  // namespace

std::string as_clause(std::string_view text) {
    constexpr std::size_t kHead = 150, kTail = 250;
    std::string out(text);
    std::ranges::replace_if(
        out, [](unsigned char c) { return c < ' ' || c > '~'; }, ' ');
    erase_url_credentials(&out);
    out = base::without_url_paths(std::move(out));
    // An error begins with what failed, and ends with the cause.
    if (out.size() > kHead + kTail) out.replace(kHead, out.size() - kHead - kTail, "[cut]");
    boost::trim_if(out, [](char c) { return c == ' '; });
    boost::trim_right_if(out, [](char c) { return c == '.'; });
    boost::replace_all(out, ". ", "; ");
    return out;
}

std::string exit_line(std::string_view output) {
    const std::vector<std::string> lines = lines_of(output);
    for (const Severity least : {Severity::kFatal, Severity::kError})
        if (std::string line = last_of(lines, least); !line.empty()) return line;
    return last_of(lines, Severity::kOther);
}

std::string last_line_with(std::string_view log, std::string_view words) {
    const std::size_t at = log.rfind(words);
    if (at == log.npos) return "";
    const std::size_t begin = log.rfind('\n', at) + 1;
    return message_of(log.substr(begin, log.find('\n', at) - begin));
}

std::string read_tail(const std::string& path, std::uintmax_t from) {
    constexpr std::uintmax_t kMaxBytes = 256 << 10;  // a Go program ends with all its stacks
    std::error_code ec;
    const std::uintmax_t size = std::filesystem::file_size(path, ec);
    if (ec) return "";
    // The log may have been rotated since `from`.
    const std::uintmax_t start = std::max(from > size ? 0 : from, size - std::min(size, kMaxBytes));
    std::string out(size - start, '\0');
    std::ifstream file(path, std::ios::binary);
    file.seekg(std::streamoff(start)).read(out.data(), std::ssize(out));
    out.resize(std::size_t(file.gcount()));
    return out;
}

std::string recent_error_in(const std::string& path) {
    constexpr std::ptrdiff_t kLines = 10;
    std::error_code ec;
    const auto written = std::filesystem::last_write_time(path, ec);
    if (ec || written < std::filesystem::file_time_type::clock::now() - std::chrono::minutes(1))
        return "";
    std::vector<std::string> lines = lines_of(read_tail(path));
    lines.erase(lines.begin(), lines.end() - std::min(kLines, std::ssize(lines)));
    return last_of(lines, Severity::kError);
}

}  // namespace tools
