#include "api/schema/pattern/alphabet.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>

#include "api/codec/reader.h"

namespace api::pattern {
namespace {

constexpr char32_t kBeyondAscii = 0x80;
constexpr char32_t kFirstSurrogate = 0xD800;
// The sum, over all sets, of the intervals in each.
constexpr std::size_t kMaxVisits = 1'000'000;
constexpr std::size_t kMaxSpelledBytes = std::size_t{4} << 20;

}  // namespace

std::size_t Alphabet::interval_of(char32_t c) const {
    return static_cast<std::size_t>(std::ranges::upper_bound(firsts_, c) - firsts_.begin()) - 1;
}

std::pair<std::size_t, std::size_t> Alphabet::intervals_in(CharSet::value_type range) const {
    if (range.second < kBeyondAscii) return {};
    return {interval_of(std::max(range.first, kBeyondAscii)), interval_of(range.second) + 1};
}

std::optional<Alphabet> Alphabet::of(const std::vector<CharSet>& sets) {
    Alphabet out;
    out.firsts_ = {kBeyondAscii};
    for (const CharSet& set : sets)
        for (const auto& [first, last] : set)
            for (const char32_t boundary : {first, static_cast<char32_t>(last + 1)})
                if (boundary > kBeyondAscii && boundary <= kMaxCodePoint)
                    out.firsts_.push_back(boundary);
    std::ranges::sort(out.firsts_);
    out.firsts_.erase(std::unique(out.firsts_.begin(), out.firsts_.end()), out.firsts_.end());

    // Each set moves its intervals from their part into a new one. Parts that were made before
    // the current set have lower numbers than `fresh`.
    std::vector<std::size_t> part_of(out.firsts_.size(), 0);
    std::vector<std::size_t> successor = {0};
    std::size_t visits = 0;
    for (const CharSet& set : sets) {
        const std::size_t fresh = successor.size();
        for (const auto& range : set)
            for (auto [i, end] = out.intervals_in(range); i < end; ++i, ++visits) {
                if (successor[part_of[i]] < fresh) {
                    successor[part_of[i]] = successor.size();
                    successor.push_back(0);
                }
                part_of[i] = successor[part_of[i]];
            }
        if (visits > kMaxVisits) return std::nullopt;
    }

    std::vector<char32_t> stand_in_of(successor.size(), 0);
    char32_t next = kBeyondAscii;
    for (const std::size_t part : part_of) {
        if (stand_in_of[part] == 0) stand_in_of[part] = next++;
        out.stand_ins_.push_back(stand_in_of[part]);
    }
    if (next > kFirstSurrogate) return std::nullopt;
    return out;
}

std::string Alphabet::spell(const CharSet& set) const {
    CharSet members;
    for (const auto& range : set) {
        if (range.first < kBeyondAscii)
            members.emplace_back(range.first, std::min<char32_t>(range.second, kBeyondAscii - 1));
        for (auto [i, end] = intervals_in(range); i < end; ++i)
            members.emplace_back(stand_ins_[i], stand_ins_[i]);
    }
    if (members.empty()) return "[^\\x00-\\x{10ffff}]";
    std::string out = "[";
    for (const auto& [first, last] : normalized(std::move(members))) {
        fmt::format_to(std::back_inserter(out), "\\x{{{:x}}}", std::uint32_t{first});
        if (last > first)
            fmt::format_to(std::back_inserter(out), "-\\x{{{:x}}}", std::uint32_t{last});
    }
    return out + "]";
}

std::optional<std::string> Alphabet::spell(const Parsed& parsed) const {
    std::vector<std::string> classes;
    classes.reserve(parsed.sets.size());
    for (const CharSet& set : parsed.sets)
        classes.push_back(spell(set));
    std::string out;
    auto place = parsed.places.begin();
    for (const char c : parsed.skeleton) {
        if (c == Parsed::kSet)
            out += classes[*place++];
        else
            out += c;
        if (out.size() > kMaxSpelledBytes) return std::nullopt;
    }
    return out;
}

std::string Alphabet::translate(std::string_view text) const {
    std::string out;
    out.reserve(text.size());
    while (!text.empty()) {
        const char32_t c = take_code_point(&text).value_or(U'\uFFFD');
        codec::append_utf8(&out, c < kBeyondAscii ? c : stand_ins_[interval_of(c)]);
    }
    return out;
}

}  // namespace api::pattern
