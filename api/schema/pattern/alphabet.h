#pragma once
// A small alphabet for one pattern. RE2 compiles a class into the UTF-8 bytes of all its members,
// so each repetition of \pL would take 1,200 instructions. Here, the characters beyond ASCII that
// a pattern does not tell apart share one stand-in, and RE2 sees only those, in the pattern and in
// the text. ASCII stands for itself. Immutable; any thread.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/schema/pattern/syntax.h"

namespace api::pattern {

class Alphabet {
  public:
    // Nullopt if the sets tell so many characters apart that this would take long.
    static std::optional<Alphabet> of(const std::vector<CharSet>& sets);

    // The pattern in RE2's syntax, for translated texts. `parsed` has the sets of this alphabet.
    // Nullopt if it would be several megabytes long.
    std::optional<std::string> spell(const Parsed& parsed) const;

    // One stand-in for each character. As in Go, a byte that is not UTF-8 counts as U+FFFD.
    std::string translate(std::string_view text) const;

  private:
    // The index of the interval that has `c`, which is beyond ASCII.
    std::size_t interval_of(char32_t c) const;
    // The half-open range of the intervals that a range of a set consists of.
    std::pair<std::size_t, std::size_t> intervals_in(CharSet::value_type range) const;
    std::string spell(const CharSet& set) const;

    // The intervals that no set divides: their first characters, ascending, and their stand-ins.
    std::vector<char32_t> firsts_;
    std::vector<char32_t> stand_ins_;
};

}  // namespace api::pattern
