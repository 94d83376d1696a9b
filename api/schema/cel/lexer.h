#pragma once
// Lexer: text of an expression to tokens. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "api/schema/cel/issue.h"

namespace api::cel {

struct Token {
    enum class Kind { kEnd, kName, kQuotedName, kInt, kUint, kDouble, kString, kBytes, kSymbol };
    Kind kind = Kind::kEnd;
    std::size_t position = 0;
    std::string text;  // unescaped, where it was quoted
};

// The last token is kEnd. Adds an issue, and stops there, for what is no token.
std::vector<Token> tokenize(std::string_view text, Issues* issues);

}  // namespace api::cel
