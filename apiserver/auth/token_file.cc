// The static token file: CSV as in RFC 4180, one record a line. Errors and warnings give the line
// and never its content, which is secret.

#include <fmt/format.h>

#include <algorithm>
#include <boost/algorithm/string.hpp>

#include "api/codec/reader.h"
#include "apiserver/request/user.h"
#include "base/log.h"
#include "base/utf8.h"

namespace apiserver {

namespace {

using Record = std::vector<std::string>;

constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
constexpr const char* kFormat = "expected token,user,uid[,\"group1,group2\"]";

// Removes ASCII and no-break spaces, and the byte order marks that concatenated files contain.
std::string_view without_padding(std::string_view text) {
    constexpr std::string_view kPadding[] = {" ", "\t", "\xC2\xA0", kByteOrderMark};
    for (std::size_t size = 0; size != text.size();) {
        size = text.size();
        for (const std::string_view padding : kPadding) {
            if (text.starts_with(padding)) text.remove_prefix(padding.size());
            if (text.ends_with(padding)) text.remove_suffix(padding.size());
        }
    }
    return text;
}

// Consumes a quoted field from the start of `line`. Two quotes stand for one; a backslash is an
// ordinary character.
base::Result<std::string> take_quoted(std::string_view* line) {
    std::string out;
    while (line->starts_with('"')) {
        const auto end = line->find('"', 1);
        if (end == line->npos) return base::invalid_argument("missing closing quote");
        out += line->substr(1, end - 1);
        line->remove_prefix(end + 1);
        if (line->starts_with('"')) out += '"';
    }
    return out;
}

base::Result<Record> split_record(std::string_view line) {
    Record out;
    for (;;) {
        line = without_padding(line);
        const bool is_quoted = line.starts_with('"');
        TRY(const std::string quoted, take_quoted(&line));
        const auto comma = line.find(',');
        const std::string_view plain = without_padding(line.substr(0, comma));
        if ((is_quoted && !plain.empty()) || plain.find('"') != plain.npos ||
            plain.starts_with("\u201C") || plain.starts_with("\u201E"))
            return base::invalid_argument(
                fmt::format("misplaced quote, or a separator that is not a comma: {}", kFormat));
        out.emplace_back(is_quoted ? without_padding(quoted) : plain);
        if (comma == line.npos) break;
        line.remove_prefix(comma + 1);
    }
    // Spreadsheets pad rows to the same length.
    while (out.size() > 3 && out.back().empty())
        out.pop_back();
    return out;
}

// UTF-16 has zero bytes.
bool is_utf8_text(std::string_view text) {
    while (!text.empty()) {
        const std::size_t length = base::utf8_length(text);
        if (length == 0 || text[0] == '\0') return false;
        text.remove_prefix(length);
    }
    return true;
}

bool is_header(const Record& record) {
    return record.size() >= 2 && boost::iequals(record[0], "token") &&
           (boost::istarts_with(record[1], "user") || boost::iequals(record[1], "name"));
}

base::Result<User> user_of_record(const Record& record) {
    if (record.size() < 3 || record[0].empty() || record[1].empty() ||
        std::ranges::count(record[0], ';') >= 2)
        return base::invalid_argument(kFormat);
    if (std::ranges::any_of(record[0], [](unsigned char c) { return c <= ' ' || c > '~'; }))
        return base::invalid_argument(
            fmt::format("the token has a space or a character that is not ASCII: {}", kFormat));
    User user{record[1], record[2], {}};
    Record groups;
    if (record.size() > 3) boost::split(groups, record[3], [](char c) { return c == ','; });
    for (const std::string& group : groups)
        if (const auto name = without_padding(group); !name.empty()) user.groups.emplace_back(name);
    if (!user.in_group(kAuthenticatedGroup)) user.groups.emplace_back(kAuthenticatedGroup);
    return user;
}

}  // namespace

base::Status Authenticator::load_tokens(std::string_view csv) {
    const std::string text = boost::replace_all_copy(std::string(csv), "\r\n", "\n");
    std::vector<std::string> lines;
    boost::split(lines, text, [](char c) { return c == '\n' || c == '\r'; });
    for (std::size_t i = 0; i < lines.size(); ++i) {
        const std::string where = fmt::format("--token-auth-file, line {}", i + 1);
        const std::string_view line = without_padding(lines[i]);
        if (line.starts_with('#')) continue;
        if (!is_utf8_text(line))
            return base::invalid_argument(where + ": the file must be saved as UTF-8");
        const auto record = split_record(line);
        if (!record) return record.error().with_context(where);
        if (std::ranges::all_of(*record, &std::string::empty) || is_header(*record)) continue;
        auto user = user_of_record(*record);
        if (!user) return user.error().with_context(where);
        if (record->size() > 4)
            LOG_WARN("apiserver", "{}: columns after the fourth are ignored: {}", where, kFormat);
        if (!tokens_.insert_or_assign((*record)[0], std::move(*user)).second)
            LOG_WARN("apiserver", "{}: duplicate token; this line replaces the earlier one", where);
    }
    return {};
}

}  // namespace apiserver
