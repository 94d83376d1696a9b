#pragma once
// Reads the syntax of Go's regexp package, which differs from RE2's, and from one RE2 release to
// the next. Pure; any thread.

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "api/schema/pattern/char_set.h"
#include "base/result.h"

namespace api::pattern {

// A pattern without flags, captures and named classes.
struct Parsed {
    static constexpr char kSet = '#';

    // RE2's operators and assertions, with kSet for each place that matches one character.
    std::string skeleton;
    // For each kSet, in order, its index in `sets`.
    std::vector<std::size_t> places;
    // Each set once.
    std::vector<CharSet> sets;
};

// InvalidArgument in Go's words: "error parsing regexp: missing closing ): `(a`".
base::Result<Parsed> parse(std::string_view pattern);

// The error for a pattern that is valid, but exceeds a limit.
base::Error too_large(std::string_view pattern);

}  // namespace api::pattern
