#pragma once
// What is wrong with an expression, in the form of cel-go:
//     ERROR: <input>:1:6: undefined field 'foo'
//      | self.foo
//      | .....^

#include <string>
#include <string_view>
#include <vector>

namespace api::cel {

struct Issue {
    std::size_t position = 0;  // in bytes
    std::string message;
};
using Issues = std::vector<Issue>;

// All of them, in the order of their places; "" for none.
std::string to_text(const Issues& issues, std::string_view source);

}  // namespace api::cel
