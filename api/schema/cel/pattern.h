#pragma once
// Pattern: a regular expression from a user. Neither compiling nor matching can be interrupted, so
// each first reserves time by the pattern's size in the current Deadline, if there is one. The
// process keeps recently used patterns compiled. Immutable; any thread.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "api/schema/cel/regex.h"
#include "base/result.h"

namespace api::cel {

class Pattern {
  public:
    // The error of Regex::compile(), or DeadlineExceeded. `input_bytes` is the size of the text
    // that the caller is going to match, by which the memory of a compiled pattern can grow.
    static base::Result<Pattern> compile(std::string_view text, std::size_t input_bytes = 0);

    // As those of Regex. Once the deadline has passed, their results mean nothing.
    bool matches(std::string_view input) const;
    std::string_view find(std::string_view input) const;
    std::vector<std::string_view> find_all(std::string_view input, long limit) const;
    // Whether it takes little more memory than its text. An expression keeps only such a pattern,
    // and leaves the others to the cache, which is bounded.
    bool is_small() const { return is_small_; }
    // For matching without a deadline.
    const Regex& regex() const { return regex_; }

  private:
    Pattern(Regex regex, std::int64_t atoms, bool is_small)
        : regex_(std::move(regex)), atoms_(atoms), is_small_(is_small) {}
    bool reserve_match(std::string_view input) const;

    Regex regex_;
    std::int64_t atoms_;  // characters and classes, with repetitions expanded
    bool is_small_;
};

}  // namespace api::cel
