#pragma once
// The words of a template, in order. Pure.

#include <boost/json/value.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace tools::stages {

struct Token {
    enum class Kind {
        kText,
        kOpen,   // {{
        kClose,  // }}
        kWord,
        kField,     // .name; a dot alone has no name
        kVariable,  // $name
        kValue,     // "text", 5, true, nil
        kSign,      // ( ) | , = :=
    };
    Kind kind = Kind::kText;
    std::string text;
    boost::json::value value;
    bool is_apart = false;  // there is a blank before it
    int line = 1;
};

// Comments are left out, and so are the blanks that {{- and -}} take.
base::Result<std::vector<Token>> tokenize(std::string_view text);

}  // namespace tools::stages
