#pragma once
// Expr: an expression as a tree, as the parser makes it and the checker completes it.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "api/schema/cel/pattern.h"
#include "api/schema/cel/value.h"

namespace api::cel {

struct Overload;
struct Expr;
using ExprPtr = std::unique_ptr<Expr>;

struct Expr {
    enum class Kind {
        kLiteral,
        kIdent,   // `name`
        kSelect,  // args[0].name; `optional`: .?name
        kHas,     // has(args[0].name)
        kCall,    // name(args…); operators are called _+_, !_, …; _&&_ and _||_ may have many
        kList,    // [args…]
        kMap,     // {args[0]: args[1], …}; with a `name`, the object name{args[0]: args[1], …}
        kLoop     // args[0].name(variables…, args[1], args[2]): a macro over a list or map
    };

    Kind kind = Kind::kLiteral;
    std::size_t position = 0;  // in the text, in bytes
    int depth = 1;             // of the tree; bounded, because trees are walked by recursion
    std::string name;
    std::vector<ExprPtr> args;
    Value literal;
    bool member = false;                 // kCall: args[0] is the receiver
    bool optional = false;               // kSelect
    std::vector<bool> optionals;         // kList, kMap: of each element whether a `?` is before it
    std::vector<std::string> variables;  // kLoop

    // By the checker.
    TypePtr type;
    bool is_folded = false;                  // it is constant, and `literal` has its value
    std::vector<const Overload*> overloads;  // kCall: those that the types leave
    std::optional<Pattern> regex;            // of matches() or find() with a small literal
    std::vector<std::size_t> slots;          // kIdent, kLoop: where the variables are when it runs
};

}  // namespace api::cel
