#include "api/schema/cel/parser.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/schema/cel/lexer.h"
#include "base/ascii.h"

namespace api::cel {
namespace {

using Kind = Expr::Kind;

constexpr std::size_t kLongest = 100'000;
constexpr int kDeepest = 250;
constexpr auto kTooDeep = "expression recursion limit exceeded: 250";
constexpr std::string_view kOperand =
    "{'[', '{', '(', '.', '-', '!', 'true', 'false', 'null', NUM_FLOAT, NUM_INT, NUM_UINT, STRING, "
    "BYTES, IDENTIFIER}";

// Member calls that are loops: how many names they begin with, and how many expressions follow.
struct Macro {
    std::string_view name;
    std::size_t variables, expressions;
    std::string_view means;  // what Expr::name says; "" for the name itself
};
constexpr Macro kMacros[] = {{"all", 1, 1, ""},
                             {"all", 2, 1, ""},
                             {"exists", 1, 1, ""},
                             {"exists", 2, 1, ""},
                             {"exists_one", 1, 1, ""},
                             {"existsOne", 1, 1, "exists_one"},
                             {"existsOne", 2, 1, "exists_one"},
                             {"exists_one", 2, 1, ""},
                             {"filter", 1, 1, ""},
                             {"map", 1, 1, ""},
                             {"map", 1, 2, ""},
                             {"transformList", 2, 1, "map"},
                             {"transformList", 2, 2, "map"},
                             {"transformMap", 2, 1, ""},
                             {"transformMap", 2, 2, ""},
                             {"transformMapEntry", 2, 1, ""},
                             {"transformMapEntry", 2, 2, ""},
                             {"sortBy", 1, 1, ""},
                             {"optMap", 1, 1, ""},
                             {"optFlatMap", 1, 1, ""}};

// After a fault, which is the only one to be told, nothing is left to read: all that is under way
// comes to its end, and what it made is thrown away.
class Parser {
  public:
    Parser(std::vector<Token> tokens, Issues* issues)
        : tokens_(std::move(tokens)), issues_(*issues) {}

    ExprPtr run() {
        ExprPtr out = expression();
        const bool last = at_ + 2 >= tokens_.size();
        if (next().kind != Token::Kind::kEnd)
            syntax_error(next(), fmt::format("{} input '{}' expecting <EOF>",
                                             last ? "extraneous" : "mismatched", next().text));
        return issues_.empty() ? std::move(out) : nullptr;
    }

  private:
    const Token& next() const { return tokens_[at_]; }
    bool is(std::string_view symbol) const {
        return next().kind == Token::Kind::kSymbol && next().text == symbol;
    }
    void advance() {
        if (at_ + 1 < tokens_.size()) ++at_;
    }
    bool take(std::string_view symbol) {
        if (!is(symbol)) return false;
        advance();
        return true;
    }
    void expect(std::string_view symbol) {
        if (!take(symbol))
            syntax_error(next(),
                         fmt::format("mismatched input '{}' expecting '{}'", next().text, symbol));
    }
    bool failed() const { return !issues_.empty(); }
    void fail(std::size_t position, std::string what) {
        if (!failed()) issues_.push_back({position, std::move(what)});
        at_ = tokens_.size() - 1;
    }
    void syntax_error(const Token& at, const std::string& what) {
        fail(at.position, "Syntax error: " + what);
    }

    ExprPtr make(Kind kind, std::size_t position, std::string name, std::vector<ExprPtr> args) {
        auto out = std::make_unique<Expr>();
        out->kind = kind;
        out->position = position;
        out->name = std::move(name);
        for (const auto& arg : args)
            out->depth = std::max(out->depth, arg->depth + 1);
        if (out->depth > kDeepest) fail(position, kTooDeep);
        out->args = std::move(args);
        return out;
    }
    template <class... Args>
    ExprPtr call(std::size_t position, std::string name, Args... args) {
        std::vector<ExprPtr> all;
        (all.push_back(std::move(args)), ...);
        return make(Kind::kCall, position, std::move(name), std::move(all));
    }

    ExprPtr expression() {
        if (++nesting_ > kDeepest) fail(next().position, kTooDeep);
        ExprPtr out = chain("||", &Parser::conjunction);
        if (const std::size_t position = next().position; take("?")) {
            ExprPtr yes = chain("||", &Parser::conjunction);
            expect(":");
            out = call(position, "_?_:_", std::move(out), std::move(yes), expression());
        }
        --nesting_;
        return out;
    }

    ExprPtr conjunction() { return chain("&&", &Parser::relation); }

    ExprPtr chain(std::string_view symbol, ExprPtr (Parser::*part)()) {
        ExprPtr first = (this->*part)();
        if (!is(symbol)) return first;
        const std::size_t position = next().position;
        std::vector<ExprPtr> all;
        all.push_back(std::move(first));
        while (take(symbol))
            all.push_back((this->*part)());
        return make(Kind::kCall, position, fmt::format("_{}_", symbol), std::move(all));
    }

    // The operators are left-associative.
    ExprPtr binary(std::initializer_list<std::string_view> symbols, ExprPtr (Parser::*part)()) {
        ExprPtr out = (this->*part)();
        for (;;) {
            const Token& op = next();
            const bool word = op.kind == Token::Kind::kName && op.text == "in";
            if ((op.kind != Token::Kind::kSymbol && !word) ||
                std::find(symbols.begin(), symbols.end(), op.text) == symbols.end())
                return out;
            advance();
            ExprPtr right = (this->*part)();
            out = call(op.position, word ? "@in" : "_" + op.text + "_", std::move(out),
                       std::move(right));
        }
    }
    ExprPtr relation() { return binary({"<", "<=", ">=", ">", "==", "!=", "in"}, &Parser::sum); }
    ExprPtr sum() { return binary({"+", "-"}, &Parser::product); }
    ExprPtr product() { return binary({"*", "/", "%"}, &Parser::unary); }

    ExprPtr unary() {
        const std::size_t position = next().position;
        for (const char* symbol : {"!", "-"}) {
            std::size_t count = 0;
            // The sign of a number belongs to it: there is a least integer.
            while (is(symbol) && !(is("-") && is_number(tokens_[at_ + 1]))) {
                advance();
                ++count;
            }
            if (count == 0) continue;
            ExprPtr out = member();
            return count % 2 == 0 ? std::move(out)
                                  : call(position, std::string(symbol) + "_", std::move(out));
        }
        return member();
    }
    static bool is_number(const Token& t) {
        return t.kind == Token::Kind::kInt || t.kind == Token::Kind::kDouble;
    }

    ExprPtr member() {
        ExprPtr out = primary();
        for (;;) {
            const std::size_t position = next().position;
            if (take(".")) {
                out = field(std::move(out), position);
            } else if (take("[")) {
                const bool optional = take("?");
                ExprPtr index = expression();
                expect("]");
                out = call(position, optional ? "_[?_]" : "_[_]", std::move(out), std::move(index));
            } else if (is("{") && !dotted_name(*out).empty()) {
                advance();
                ExprPtr object = map(out->position, &Parser::field_name);
                object->name = dotted_name(*out);
                out = std::move(object);
            } else {
                return out;
            }
        }
    }

    // Of an object that is made: as a text.
    ExprPtr field_name() {
        const Token name = next();
        if (name.kind != Token::Kind::kName && name.kind != Token::Kind::kQuotedName)
            syntax_error(name,
                         fmt::format("mismatched input '{}' expecting IDENTIFIER", name.text));
        advance();
        ExprPtr out = make(Kind::kLiteral, name.position, "", {});
        out->literal = name.text;
        return out;
    }

    ExprPtr field(ExprPtr target, std::size_t position) {
        const bool optional = take("?");
        const Token name = next();
        const bool word = name.kind == Token::Kind::kName && !is_keyword(name.text);
        if (!word && name.kind != Token::Kind::kQuotedName) {
            syntax_error(name,
                         fmt::format("mismatched input '{}' expecting IDENTIFIER", name.text));
            return target;
        }
        advance();
        if (!optional && word && is("(")) {
            const std::size_t open = next().position;
            advance();
            return member_call(std::move(target), name, open);
        }
        std::vector<ExprPtr> args;
        args.push_back(std::move(target));
        ExprPtr out = make(Kind::kSelect, position, name.text, std::move(args));
        out->optional = optional;
        return out;
    }
    static bool is_keyword(std::string_view word) {
        return word == "true" || word == "false" || word == "null" || word == "in";
    }

    ExprPtr member_call(ExprPtr target, const Token& name, std::size_t open) {
        std::vector<ExprPtr> args = list(")", nullptr);
        if (name.text == "bind" && dotted_name(*target) == "cel" && args.size() == 3 &&
            starts_with_names(args, 1)) {
            ExprPtr value = std::move(args[1]);
            args.erase(args.begin() + 1);
            return loop({"bind", 1, 1, ""}, std::move(value), std::move(args), target->position);
        }
        for (const auto& macro : kMacros)
            if (macro.name == name.text && macro.variables + macro.expressions == args.size() &&
                starts_with_names(args, macro.variables))
                return loop(macro, std::move(target), std::move(args), open);
        args.insert(args.begin(), std::move(target));
        ExprPtr out = make(Kind::kCall, open, name.text, std::move(args));
        out->member = true;
        return out;
    }
    static bool starts_with_names(const std::vector<ExprPtr>& args, std::size_t count) {
        return std::all_of(args.begin(), args.begin() + static_cast<std::ptrdiff_t>(count),
                           [](const ExprPtr& e) { return e->kind == Kind::kIdent; });
    }
    ExprPtr loop(const Macro& macro, ExprPtr range, std::vector<ExprPtr> args,
                 std::size_t position) {
        std::vector<std::string> variables;
        std::vector<ExprPtr> parts;
        parts.push_back(std::move(range));
        for (std::size_t i = 0; i < args.size(); ++i) {
            if (i < macro.variables)
                variables.push_back(args[i]->name);
            else
                parts.push_back(std::move(args[i]));
        }
        ExprPtr out =
            make(Kind::kLoop, position, std::string(macro.means.empty() ? macro.name : macro.means),
                 std::move(parts));
        out->variables = std::move(variables);
        return out;
    }

    // Expressions up to `end`, which is taken. `optionals`: which have a `?` before them.
    std::vector<ExprPtr> list(std::string_view end, std::vector<bool>* optionals) {
        std::vector<ExprPtr> out;
        while (!failed() && !take(end)) {
            if (!out.empty()) {
                expect(",");
                if (optionals != nullptr && take(end)) break;
            }
            const bool optional = optionals != nullptr && take("?");
            if (optionals != nullptr) optionals->push_back(optional);
            out.push_back(expression());
        }
        return out;
    }

    ExprPtr map(std::size_t position, ExprPtr (Parser::*key)() = &Parser::expression) {
        std::vector<ExprPtr> parts;
        std::vector<bool> optionals;
        while (!failed() && !take("}")) {
            if (!parts.empty()) {
                expect(",");
                if (take("}")) break;
            }
            optionals.push_back(take("?"));
            parts.push_back((this->*key)());
            expect(":");
            parts.push_back(expression());
        }
        ExprPtr out = make(Kind::kMap, position, "", std::move(parts));
        out->optionals = std::move(optionals);
        return out;
    }

    ExprPtr primary() {
        const Token token = next();
        if (take("(")) {
            ExprPtr out = expression();
            expect(")");
            return out;
        }
        if (take("[")) {
            std::vector<bool> optionals;
            std::vector<ExprPtr> elements = list("]", &optionals);
            ExprPtr out = make(Kind::kList, token.position, "", std::move(elements));
            out->optionals = std::move(optionals);
            return out;
        }
        if (take("{")) return map(token.position);
        take(".");  // a name of the outermost scope: there is but one
        if (next().kind == Token::Kind::kName && !is_keyword(next().text)) return name();
        return literal(token);
    }

    ExprPtr name() {
        const Token token = next();
        advance();
        const std::size_t open = next().position;
        if (!take("(")) {
            if (is_reserved(token.text)) fail(token.position, "reserved identifier: " + token.text);
            return make(Kind::kIdent, token.position, token.text, {});
        }
        std::vector<ExprPtr> args = list(")", nullptr);
        if (token.text != "has" || args.size() != 1)
            return make(Kind::kCall, open, token.text, std::move(args));
        if (args[0]->kind != Kind::kSelect || args[0]->optional)
            fail(args[0]->position, "invalid argument to has() macro");
        ExprPtr out = std::move(args[0]);
        out->kind = Kind::kHas;
        out->position = open;
        return out;
    }

    ExprPtr literal(const Token& first) {
        const bool negative = take("-");
        const Token token = next();
        ExprPtr out = make(Kind::kLiteral, first.position, "", {});
        const std::string text = (negative ? "-" : "") + token.text;
        switch (token.kind) {
            case Token::Kind::kInt:
                out->literal = integer<std::int64_t>(text, first, "int");
                break;
            case Token::Kind::kUint:
                out->literal = integer<std::uint64_t>(text, first, "uint");
                break;
            case Token::Kind::kDouble:
                out->literal = std::strtod(text.c_str(), nullptr);
                break;
            case Token::Kind::kString:
                out->literal = token.text;
                break;
            case Token::Kind::kBytes:
                out->literal = Value::bytes(token.text);
                break;
            default:
                if (negative || token.kind != Token::Kind::kName || token.text == "in") {
                    syntax_error(token, fmt::format("mismatched input '{}' expecting {}",
                                                    token.text, kOperand));
                    return out;
                }
                if (token.text != "null") out->literal = token.text == "true";
        }
        advance();
        return out;
    }

    template <class Int>
    Int integer(std::string text, const Token& at, const char* type) {
        const std::size_t sign = text.starts_with('-') ? 1 : 0;
        const bool hex = text.substr(sign).starts_with("0x");
        if (hex) text.erase(sign, 2);
        const auto out = base::parse_number<Int>(text, hex ? 16 : 10);
        if (!out) fail(at.position, fmt::format("invalid {} literal", type));
        return out.value_or(0);
    }

    std::vector<Token> tokens_;
    Issues& issues_;
    std::size_t at_ = 0;
    int nesting_ = 0;
};

}  // namespace

std::string dotted_name(const Expr& e) {
    if (e.kind == Kind::kIdent) return e.name;
    if (e.kind != Kind::kSelect || e.optional) return "";
    const std::string before = dotted_name(*e.args[0]);
    return before.empty() ? "" : before + "." + e.name;
}

ExprPtr parse(std::string_view text, Issues* issues) {
    if (text.size() > kLongest) {
        issues->push_back(
            {0, fmt::format("expression code point size exceeds limit: size: {}, limit {}",
                            text.size(), kLongest)});
        return nullptr;
    }
    auto tokens = tokenize(text, issues);
    if (!issues->empty()) return nullptr;
    return Parser(std::move(tokens), issues).run();
}

}  // namespace api::cel
