#include "api/schema/pattern/char_set.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstdint>
#include <map>
#include <string>

#include "api/codec/reader.h"
#include "base/ascii.h"
#include "base/check.h"
#include "base/utf8.h"

namespace api::pattern {
namespace {

#include "api/schema/unicode_table.inc"

// Reads "41-5a aa".
CharSet pairs_in(std::string_view text) {
    const auto number = [](std::string_view digits) {
        std::uint32_t value = 0;
        CHECK(std::from_chars(digits.begin(), digits.end(), value, 16).ec == std::errc());
        return static_cast<char32_t>(value);
    };
    CharSet out;
    while (!text.empty()) {
        std::string_view pair = base::take_until(&text, ' ');
        const char32_t first = number(base::take_until(&pair, '-'));
        out.emplace_back(first, pair.empty() ? first : number(pair));
    }
    return out;
}

std::string plain_name(std::string_view name) {
    std::string out = base::to_lower(name);
    std::erase_if(out, [](char c) { return c == ' ' || c == '_' || c == '-'; });
    return out;
}

struct UnicodeTables {
    std::map<std::string, std::string_view> classes;  // by plain name, as pairs_in() reads them
    CharSet next_case;  // each character with cases, and the next one in their cycle; sorted
};

const UnicodeTables& unicode_tables() {
    static const UnicodeTables kTables = [] {
        UnicodeTables out;
        for (std::string_view rest = kUnicodeTable; !rest.empty();) {
            std::string_view line = base::take_until(&rest, '\n');
            if (line.starts_with('#')) continue;
            std::string_view names = base::take_until(&line, '\t');
            if (names.empty()) out.next_case = pairs_in(line);
            while (!names.empty())
                out.classes[plain_name(base::take_until(&names, ' '))] = line;
        }
        return out;
    }();
    return kTables;
}

// Reads "azAZ".
CharSet ascii_ranges(std::string_view ends) {
    CharSet out;
    for (std::size_t i = 0; i < ends.size(); i += 2)
        out.emplace_back(ends[i], ends[i + 1]);
    return normalized(std::move(out));
}

}  // namespace

CharSet normalized(CharSet set) {
    if (!std::ranges::is_sorted(set)) std::ranges::sort(set);
    CharSet out;
    for (const auto& [first, last] : set) {
        if (!out.empty() && first <= out.back().second + 1)
            out.back().second = std::max(out.back().second, last);
        else
            out.emplace_back(first, last);
    }
    return out;
}

CharSet complement(CharSet set) {
    CharSet out;
    char32_t next = 0;
    for (const auto& [first, last] : normalized(std::move(set))) {
        if (first > next) out.emplace_back(next, first - 1);
        next = last + 1;
    }
    if (next <= kMaxCodePoint) out.emplace_back(next, kMaxCodePoint);
    return out;
}

CharSet case_folded(CharSet set) {
    const CharSet& cases = unicode_tables().next_case;
    const auto from = [&cases](char32_t c) {
        return std::ranges::lower_bound(cases, std::pair(c, char32_t{0}));
    };
    set = normalized(std::move(set));
    CharSet out = set;
    for (const auto& [first, last] : set)
        for (auto at = from(first); at != cases.end() && at->first <= last; ++at)
            // The rest of a cycle that returns into the range is added from there.
            for (char32_t c = at->second; c < first || c > last; c = from(c)->second)
                out.emplace_back(c, c);
    return normalized(std::move(out));
}

std::optional<CharSet> unicode_class(std::string_view name) {
    const std::string plain = plain_name(name);
    if (plain == "any") return complement({});
    if (plain == "ascii") return posix_class("ascii");
    const auto& classes = unicode_tables().classes;
    const auto found = classes.find(plain == "assigned" ? "cn" : plain);
    if (found == classes.end()) return std::nullopt;
    return plain == "assigned" ? complement(pairs_in(found->second)) : pairs_in(found->second);
}

std::optional<CharSet> posix_class(std::string_view name) {
    using namespace std::string_view_literals;
    static constexpr std::array<std::pair<std::string_view, std::string_view>, 14> kClasses = {{
        {"alnum", "09AZaz"},
        {"alpha", "AZaz"},
        {"ascii", "\0\x7f"sv},
        {"blank", "\t\t  "},
        {"cntrl", "\0\x1f\x7f\x7f"sv},
        {"digit", "09"},
        {"graph", "!~"},
        {"lower", "az"},
        {"print", " ~"},
        {"punct", "!/:@[`{~"},
        {"space", "\t\r  "},
        {"upper", "AZ"},
        {"word", "09AZaz__"},
        {"xdigit", "09AFaf"},
    }};
    for (const auto& [known, ends] : kClasses)
        if (known == name) return ascii_ranges(ends);
    return std::nullopt;
}

std::optional<CharSet> perl_class(char letter) {
    if (letter == 's') return ascii_ranges("\t\n\f\r  ");
    return posix_class(letter == 'd' ? "digit" : letter == 'w' ? "word" : "");
}

std::optional<char32_t> take_code_point(std::string_view* text) {
    const std::size_t length = base::utf8_length(*text);
    const std::string_view bytes = text->substr(0, length);
    text->remove_prefix(std::max<std::size_t>(length, 1));
    if (length == 0) return std::nullopt;
    char32_t c = static_cast<unsigned char>(bytes[0]) & (length == 1 ? 0x7FU : 0x7FU >> length);
    for (const char byte : bytes.substr(1))
        c = c << 6U | (static_cast<unsigned char>(byte) & 0x3FU);
    return c;
}

}  // namespace api::pattern
