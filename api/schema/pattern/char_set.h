#pragma once
// Sets of Unicode code points, and the named classes of Go's regexp. The tables are those of the Go
// release that builds upstream, and do not depend on the build host. Values; any thread.

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

namespace api::pattern {

inline constexpr char32_t kMaxCodePoint = 0x10FFFF;

// First and last code point of each range. Functions that return a set sort and merge its ranges.
using CharSet = std::vector<std::pair<char32_t, char32_t>>;

CharSet normalized(CharSet set);
CharSet complement(CharSet set);
// Adds the other cases of each character.
CharSet case_folded(CharSet set);

// The class of \p{name}, or nullopt if there is none. Case, spaces, '_' and '-' do not count.
std::optional<CharSet> unicode_class(std::string_view name);
// The class of [[:name:]], or of \d, \s or \w for these letters. Nullopt if there is none.
std::optional<CharSet> posix_class(std::string_view name);
std::optional<CharSet> perl_class(char letter);

// Removes the first character of a text that is not empty, and returns it. For invalid UTF-8, it
// removes one byte and returns nullopt.
std::optional<char32_t> take_code_point(std::string_view* text);

}  // namespace api::pattern
