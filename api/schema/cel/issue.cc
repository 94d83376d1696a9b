#include "api/schema/cel/issue.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/schema/cel/value.h"

namespace api::cel {
namespace {

constexpr std::size_t kMaxTextBytes = 64 << 10;

std::string display(const Issue& issue, std::string_view source) {
    if (source.empty()) return "ERROR: <input>:1:0: " + issue.message;
    const std::string_view before = source.substr(0, issue.position);
    const auto line = std::count(before.begin(), before.end(), '\n') + 1;
    const auto last_break = before.rfind('\n');
    const std::size_t begin = last_break == std::string_view::npos ? 0 : last_break + 1;
    const std::size_t column = count_characters(before.substr(begin));
    std::string snippet(source.substr(begin, source.find('\n', begin) - begin));
    std::replace(snippet.begin(), snippet.end(), '\t', ' ');
    return fmt::format("ERROR: <input>:{}:{}: {}\n | {}\n | {}^", line, column + 1, issue.message,
                       snippet, std::string(column, '.'));
}

}  // namespace

std::string to_text(const Issues& issues, std::string_view source) {
    Issues sorted = issues;
    std::stable_sort(sorted.begin(), sorted.end(),
                     [](const Issue& a, const Issue& b) { return a.position < b.position; });
    std::string out;
    for (std::size_t i = 0; i < sorted.size(); ++i) {
        // Each one repeats its line of the source.
        if (out.size() > kMaxTextBytes)
            return out + fmt::format("\n{} more errors were truncated", sorted.size() - i);
        out += (out.empty() ? "" : "\n") + display(sorted[i], source);
    }
    return out;
}

}  // namespace api::cel
