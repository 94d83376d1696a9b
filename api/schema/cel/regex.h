#pragma once
// Regular expressions in Go's dialect (api/schema/pattern/). RE2 matches them, which takes linear time
// whatever the pattern. Immutable; any thread.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace api {

class Regex {
  public:
    // InvalidArgument in the words of Go's regexp: "error parsing regexp: missing closing ): `(a`".
    static base::Result<Regex> compile(std::string_view pattern);

    // Whether it matches anywhere in `text`.
    bool matches(std::string_view text) const;
    // The parts of `text` that match, one after the other; at most `limit`, all if negative.
    std::vector<std::string_view> find_all(std::string_view text, long limit = -1) const;
    // The leftmost match; null data where there is none.
    std::string_view find(std::string_view text) const;

  private:
    struct Compiled;
    explicit Regex(std::shared_ptr<const Compiled> compiled) : compiled_(std::move(compiled)) {}
    std::shared_ptr<const Compiled> compiled_;
};

}  // namespace api
