#include "api/schema/cel/regex.h"

#include <re2/re2.h>

#include <algorithm>

#include "api/schema/pattern/alphabet.h"
#include "api/schema/pattern/syntax.h"

namespace api {
namespace {

re2::StringPiece piece(std::string_view s) {
    return {s.data(), s.size()};
}

bool is_all_ascii(std::string_view text) {
    unsigned bits = 0;
    for (const char c : text)
        bits |= static_cast<unsigned char>(c);
    return bits < 0x80;
}

bool is_inside_character(std::string_view text, std::size_t at) {
    return at < text.size() && (static_cast<unsigned char>(text[at]) & 0xC0U) == 0x80U;
}

// The first `limit` matches in a text of the pattern's alphabet.
std::vector<std::string_view> search(const re2::RE2& re, std::string_view text, long limit) {
    std::vector<std::string_view> out;
    std::size_t at = 0;
    std::size_t last_end = std::string_view::npos;
    while (at <= text.size() && (limit < 0 || static_cast<long>(out.size()) < limit)) {
        re2::StringPiece found;
        if (!re.Match(piece(text), at, text.size(), re2::RE2::UNANCHORED, &found, 1)) break;
        const auto begin = static_cast<std::size_t>(found.data() - text.data());
        // An empty match right behind another one is none, as in Go. RE2 also finds \B between the
        // bytes of a character.
        if (!found.empty() || (begin != last_end && !is_inside_character(text, begin)))
            out.emplace_back(found.data(), found.size());
        last_end = begin + found.size();
        at = last_end + (found.empty() ? 1 : 0);
    }
    return out;
}

}  // namespace

struct Regex::Compiled {
    Compiled(pattern::Alphabet letters, const std::string& spelled)
        : alphabet(std::move(letters)), re(spelled, re2::RE2::Quiet) {}

    pattern::Alphabet alphabet;
    re2::RE2 re;
    bool has_non_boundary = false;  // \B
};

base::Result<Regex> Regex::compile(std::string_view pattern) {
    TRY(const pattern::Parsed parsed, pattern::parse(pattern));
    auto alphabet = pattern::Alphabet::of(parsed.sets);
    const auto spelled = alphabet ? alphabet->spell(parsed) : std::nullopt;
    if (!spelled) return pattern::too_large(pattern);
    auto compiled = std::make_shared<Compiled>(std::move(*alphabet), *spelled);
    // Its syntax is right, so only its size can be wrong.
    if (!compiled->re.ok()) return pattern::too_large(pattern);
    compiled->has_non_boundary = parsed.skeleton.find("\\B") != std::string::npos;
    return Regex(std::move(compiled));
}

bool Regex::matches(std::string_view text) const {
    if (is_all_ascii(text)) return re2::RE2::PartialMatch(piece(text), compiled_->re);
    if (compiled_->has_non_boundary) return !find_all(text, 1).empty();
    return re2::RE2::PartialMatch(compiled_->alphabet.translate(text), compiled_->re);
}

std::string_view Regex::find(std::string_view text) const {
    const auto found = find_all(text, 1);
    return found.empty() ? std::string_view() : found[0];
}

std::vector<std::string_view> Regex::find_all(std::string_view text, long limit) const {
    if (is_all_ascii(text)) return search(compiled_->re, text, limit);
    const std::string translated = compiled_->alphabet.translate(text);
    std::string_view translated_rest = translated;
    // Advances in both texts, a character at a time, and returns the same place in the original.
    const auto original_at = [&](const char* place) {
        while (translated_rest.data() < place) {
            pattern::take_code_point(&translated_rest);
            pattern::take_code_point(&text);
        }
        return text.data();
    };
    auto out = search(compiled_->re, translated, limit);
    for (std::string_view& found : out) {
        const char* begin = original_at(found.data());
        found = {begin, original_at(found.data() + found.size())};
    }
    return out;
}

}  // namespace api
