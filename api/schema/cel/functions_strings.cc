// Strings: the language's own functions, and cel-go's strings library (version 2). Places are
// counted in characters.

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <cstring>

#include "api/budget.h"
#include "api/schema/cel/convert.h"
#include "api/schema/cel/functions.h"

namespace api::cel {
namespace {

using Int = std::int64_t;

Int get_int(Arguments args, std::size_t i) {
    return *args[i].as<Int>();
}

Value out_of_range(Int i) {
    return Value::error("index out of range: " + std::to_string(i));
}

Value too_large(const Budget& budget) {
    return Value::error("the result " + budget.reason());
}

bool begins_character(char c) {
    return (static_cast<unsigned char>(c) & 0xC0U) != 0x80U;
}

// Where character `n` begins, or the end; npos when there are fewer.
std::size_t offset_of(std::string_view s, Int n) {
    if (n < 0) return std::string_view::npos;
    for (std::size_t i = 0; i < s.size(); ++i)
        if (begins_character(s[i]) && n-- == 0) return i;
    return n == 0 ? s.size() : std::string_view::npos;
}

// As s.find(), but in linear time, because a search cannot be interrupted.
std::size_t search(std::string_view s, std::string_view part, std::size_t from = 0) {
    constexpr std::size_t kShort = 16;
    if (part.size() <= kShort || from >= s.size()) return s.find(part, from);
    const void* found = ::memmem(s.data() + from, s.size() - from, part.data(), part.size());
    if (found == nullptr) return std::string_view::npos;
    return static_cast<std::size_t>(static_cast<const char*>(found) - s.data());
}

// The same for s.rfind().
std::size_t search_back(std::string_view s, std::string_view part, std::size_t last) {
    if (last < s.size()) s = s.substr(0, last + part.size());
    const std::size_t found =
        search(std::string(s.rbegin(), s.rend()), std::string(part.rbegin(), part.rend()));
    return found == std::string_view::npos ? found : s.size() - found - part.size();
}

Value char_at(Arguments args) {
    const std::string_view s = args[0].text();
    const Int i = get_int(args, 1);
    const std::size_t begin = offset_of(s, i);
    if (begin == std::string_view::npos) return out_of_range(i);
    std::size_t end = std::min(begin + 1, s.size());
    while (end < s.size() && !begins_character(s[end]))
        ++end;
    return std::string(s.substr(begin, end - begin));
}

Value index_of(Arguments args) {
    const std::string_view s = args[0].text();
    const Int from = args.size() > 2 ? get_int(args, 2) : 0;
    const std::size_t begin = offset_of(s, from);
    if (begin == std::string_view::npos) return from < 0 ? out_of_range(from) : Value(Int{-1});
    const std::size_t found = search(s, args[1].text(), begin);
    if (found == std::string_view::npos) return Int{-1};
    return static_cast<Int>(count_characters(s.substr(0, found)));
}

Value last_index_of(Arguments args) {
    const std::string_view s = args[0].text();
    std::size_t last = std::string_view::npos;
    if (args.size() > 2) {
        const Int from = get_int(args, 2);
        if (from < 0) return out_of_range(from);
        last = offset_of(s, from);
        if (last >= s.size() && !args[1].text().empty()) return Int{-1};
    }
    const std::size_t found = search_back(s, args[1].text(), last);
    if (found == std::string_view::npos) return Int{-1};
    return static_cast<Int>(count_characters(s.substr(0, found)));
}

template <char First, char Last, int Shift>
Value change_case(Arguments args) {
    std::string out(args[0].text());
    for (char& c : out)
        if (c >= First && c <= Last) c = static_cast<char>(c + Shift);
    return out;
}

// At most so many times; all if negative.
Value replace(Arguments args) {
    const std::string_view s = args[0].text(), old = args[1].text(), with = args[2].text();
    Int left = args.size() > 3 ? get_int(args, 3) : -1;
    std::string out;
    Budget budget;
    std::size_t at = 0;
    while (left != 0 && at <= s.size()) {
        const std::size_t found = search(s, old, at);
        if (found == std::string_view::npos) break;
        if (!budget.draw_bytes(with.size())) return too_large(budget);
        out.append(s.substr(at, found - at)).append(with);
        at = found + old.size();
        --left;
        if (!old.empty()) continue;
        // Nothing is between any two characters.
        if (at == s.size()) return out;
        do
            out += s[at++];
        while (at < s.size() && !begins_character(s[at]));
    }
    return at < s.size() ? out.append(s.substr(at)) : out;
}

Value split(Arguments args) {
    std::string_view s = args[0].text();
    const std::string_view separator = args[1].text();
    Int left = args.size() > 2 ? get_int(args, 2) : -1;
    std::vector<Value> out;
    if (left == 0) return out;
    for (Budget budget; left != 1;) {
        if (!budget.draw(0, 0)) return too_large(budget);
        std::size_t end = search(s, separator);
        if (separator.empty()) end = s.empty() ? std::string_view::npos : offset_of(s, 1);
        if (end == std::string_view::npos || (separator.empty() && end == s.size())) break;
        out.emplace_back(std::string(s.substr(0, end)));
        s.remove_prefix(end + separator.size());
        --left;
    }
    if (!separator.empty() || !s.empty()) out.emplace_back(std::string(s));
    return out;
}

Value substring(Arguments args) {
    const std::string_view s = args[0].text();
    const Int first = get_int(args, 1);
    const std::size_t begin = offset_of(s, first);
    if (args.size() == 2)
        return begin == std::string_view::npos ? out_of_range(first)
                                               : Value(std::string(s.substr(begin)));
    const Int last = get_int(args, 2);
    if (first > last)
        return Value::error("invalid substring range. start: " + std::to_string(first) +
                            ", end: " + std::to_string(last));
    const std::size_t end = offset_of(s, last);
    if (begin == std::string_view::npos) return out_of_range(first);
    if (end == std::string_view::npos) return out_of_range(last);
    return std::string(s.substr(begin, end - begin));
}

Value trim(Arguments args) {
    constexpr std::string_view kBlanks[] = {
        " ",      "\t",     "\n",     "\v",     "\f",     "\r",     "\u0085", "\u00a0", "\u1680",
        "\u2000", "\u2001", "\u2002", "\u2003", "\u2004", "\u2005", "\u2006", "\u2007", "\u2008",
        "\u2009", "\u200a", "\u2028", "\u2029", "\u202f", "\u205f", "\u3000"};
    std::string_view s = args[0].text();
    const auto strip = [&](auto cut) {
        for (bool again = true; again;) {
            again = false;
            for (const auto blank : kBlanks)
                if (cut(blank)) again = true;
        }
    };
    strip([&](std::string_view blank) {
        if (!s.starts_with(blank)) return false;
        s.remove_prefix(blank.size());
        return true;
    });
    strip([&](std::string_view blank) {
        if (!s.ends_with(blank)) return false;
        s.remove_suffix(blank.size());
        return true;
    });
    return std::string(s);
}

Value join(Arguments args) {
    const List& list = *args[0].list();
    const std::string_view separator = args.size() > 1 ? args[1].text() : std::string_view();
    std::string out;
    Budget budget;
    for (std::size_t i = 0; i < list.size(); ++i) {
        if (!budget.draw_bytes(separator.size())) return too_large(budget);
        const Value part = list.at(i);
        if (part.as<Value::Text>() == nullptr)
            return Value::error("join: invalid input: " + display(part));
        if (i > 0) out.append(separator);
        out.append(part.text());
    }
    return out;
}

Value quote(Arguments args) {
    constexpr std::string_view kSpecial = "\a\b\f\n\r\t\v\\\"", kEscapes = "abfnrtv\\\"";
    std::string out = "\"";
    for (const char c : args[0].text()) {
        const auto i = kSpecial.find(c);
        if (i == std::string_view::npos)
            out += c;
        else
            out.append("\\").append(1, kEscapes[i]);
    }
    return out + "\"";
}

Value escape_key(Arguments args) {
    std::string out(args[0].text());
    boost::replace_all(out, "~", "~0");
    boost::replace_all(out, "/", "~1");
    return out;
}

constexpr Function kFunctions[] = {
    {"(string).contains(string): bool",
     [](Arguments args) -> Value {
         return search(args[0].text(), args[1].text()) != std::string_view::npos;
     },
     Cost::kProduct},
    {"(string).startsWith(string): bool",
     [](Arguments args) -> Value { return args[0].text().starts_with(args[1].text()); },
     Cost::kPrefix},
    {"(string).endsWith(string): bool",
     [](Arguments args) -> Value { return args[0].text().ends_with(args[1].text()); },
     Cost::kPrefix},
    {"(string).charAt(int): string", char_at},
    {"(string).indexOf(string): int", index_of},
    {"(string).indexOf(string, int): int", index_of},
    {"(string).lastIndexOf(string): int", last_index_of},
    {"(string).lastIndexOf(string, int): int", last_index_of},
    {"(string).lowerAscii(): string", change_case<'A', 'Z', 'a' - 'A'>},
    {"(string).upperAscii(): string", change_case<'a', 'z', 'A' - 'a'>},
    {"(string).replace(string, string): string", replace, Cost::kProduct},
    {"(string).replace(string, string, int): string", replace, Cost::kProduct},
    {"(string).split(string): list(string)", split, Cost::kProduct},
    {"(string).split(string, int): list(string)", split, Cost::kProduct},
    {"(string).substring(int): string", substring},
    {"(string).substring(int, int): string", substring},
    {"(string).trim(): string", trim},
    {"(list(string)).join(): string", join},
    {"(list(string)).join(string): string", join, Cost::kProduct},
    {"(string).format(list(dyn)): string",
     [](Arguments args) { return format(args[0].text(), *args[1].list()); }},
    {"strings.quote(string): string", quote},
    // Of a JSON pointer.
    {"jsonpatch.escapeKey(string): string", escape_key},
};

}  // namespace

std::span<const Function> string_functions() {
    return kFunctions;
}

}  // namespace api::cel
