#include "simulate/hollow/stages/query.h"

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <cctype>
#include <optional>

#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "simulate/hollow/stages/functions.h"

namespace tools::stages {

namespace json = boost::json;

struct QueryNode {
    enum class Kind {
        kDot,
        kValue,
        kField,   // of `left`; the name is `value`
        kAt,      // [n]
        kEach,    // []
        kPipe,    // left | right
        kOr,      // left // right
        kSelect,  // select(left)
        kNot,
        kLength,
        kCompare,
        kBoth,    // left and right
        kEither,  // left or right
    };
    Kind kind = Kind::kDot;
    json::value value;
    std::string sign;
    bool is_quiet = false;  // with a ? behind it
    std::shared_ptr<const QueryNode> left;
    std::shared_ptr<const QueryNode> right;
};

namespace {

using Kind = QueryNode::Kind;
using NodePtr = std::shared_ptr<const QueryNode>;

constexpr int kMostDepth = 100;

NodePtr node(Kind kind, NodePtr left = nullptr, NodePtr right = nullptr, json::value value = {}) {
    auto out = std::make_shared<QueryNode>();
    out->kind = kind;
    out->left = std::move(left);
    out->right = std::move(right);
    out->value = std::move(value);
    return out;
}

class Parser {
  public:
    explicit Parser(std::string_view text) : text_(text) {}

    base::Result<NodePtr> all() {
        TRY(NodePtr out, pipe());
        skip();
        if (at_ < text_.size()) return fault();
        return out;
    }

  private:
    base::Error fault() const {
        return base::invalid_argument(fmt::format("cannot parse the query {} at \"{}\"", text_,
                                                  text_.substr(std::min(at_, text_.size()))));
    }
    void skip() {
        while (at_ < text_.size() && std::isspace(static_cast<unsigned char>(text_[at_])) != 0)
            ++at_;
    }
    bool take(std::string_view sign) {
        skip();
        if (!text_.substr(at_).starts_with(sign)) return false;
        at_ += sign.size();
        return true;
    }
    bool is_name(std::size_t at) const {
        return at < text_.size() &&
               (std::isalnum(static_cast<unsigned char>(text_[at])) != 0 || text_[at] == '_');
    }
    std::string name() {
        const std::size_t begin = at_;
        while (is_name(at_))
            ++at_;
        return std::string(text_.substr(begin, at_ - begin));
    }
    bool take_word(std::string_view word) {
        skip();
        if (!text_.substr(at_).starts_with(word) || is_name(at_ + word.size())) return false;
        at_ += word.size();
        return true;
    }

    base::Result<NodePtr> pipe() {
        if (++depth_ > kMostDepth) return fault();
        TRY(NodePtr out, otherwise());
        while (take("|")) {
            TRY(NodePtr right, otherwise());
            out = node(Kind::kPipe, std::move(out), std::move(right));
        }
        --depth_;
        return out;
    }
    base::Result<NodePtr> otherwise() {
        TRY(NodePtr out, either());
        if (!take("//")) return out;
        TRY(NodePtr right, otherwise());
        return node(Kind::kOr, std::move(out), std::move(right));
    }
    base::Result<NodePtr> either() {
        TRY(NodePtr out, both());
        while (take_word("or")) {
            TRY(NodePtr right, both());
            out = node(Kind::kEither, std::move(out), std::move(right));
        }
        return out;
    }
    base::Result<NodePtr> both() {
        TRY(NodePtr out, comparison());
        while (take_word("and")) {
            TRY(NodePtr right, comparison());
            out = node(Kind::kBoth, std::move(out), std::move(right));
        }
        return out;
    }
    base::Result<NodePtr> comparison() {
        TRY(NodePtr left, path());
        for (const char* sign : {"==", "!=", "<=", ">=", "<", ">"}) {
            if (!take(sign)) continue;
            TRY(NodePtr right, path());
            auto out = std::make_shared<QueryNode>();
            out->kind = Kind::kCompare;
            out->sign = sign;
            out->left = std::move(left);
            out->right = std::move(right);
            return NodePtr(std::move(out));
        }
        return left;
    }

    // A term, and what is taken of it.
    base::Result<NodePtr> path() {
        TRY(NodePtr out, term());
        for (;;) {
            if (at_ < text_.size() && text_[at_] == '.' && at_ + 1 < text_.size() &&
                (is_name(at_ + 1) || text_[at_ + 1] == '"')) {
                ++at_;
                TRY(out, field(std::move(out)));
            } else if (text_.substr(at_).starts_with(".[")) {
                ++at_;
            } else if (at_ < text_.size() && text_[at_] == '[') {
                ++at_;
                TRY(out, brackets(std::move(out)));
            } else if (at_ < text_.size() && text_[at_] == '?') {
                ++at_;
                auto quiet = std::make_shared<QueryNode>(*out);
                quiet->is_quiet = true;
                out = std::move(quiet);
            } else {
                return out;
            }
        }
    }

    base::Result<json::value> quoted() {
        std::size_t end = at_ + 1;
        while (end < text_.size() && text_[end] != '"')
            end += text_[end] == '\\' ? 2 : 1;
        if (end >= text_.size()) return fault();
        auto out = api::parse_json(text_.substr(at_, end + 1 - at_));
        if (!out) return fault();
        at_ = end + 1;
        return out;
    }

    base::Result<NodePtr> field(NodePtr of) {
        if (at_ < text_.size() && text_[at_] == '"') {
            TRY(json::value key, quoted());
            return node(Kind::kField, std::move(of), nullptr, std::move(key));
        }
        return node(Kind::kField, std::move(of), nullptr, json::string(name()));
    }

    base::Result<NodePtr> brackets(NodePtr of) {
        if (take("]")) return node(Kind::kEach, std::move(of));
        skip();
        json::value key;
        if (at_ < text_.size() && text_[at_] == '"') {
            TRY(key, quoted());
        } else {
            const bool negative = take("-");
            const std::string digits = name();
            if (digits.empty() || digits.size() > 9 ||
                digits.find_first_not_of("0123456789") != digits.npos)
                return fault();
            key = (negative ? -1 : 1) * std::atoll(digits.c_str());
        }
        if (!take("]")) return fault();
        const Kind kind = key.is_string() ? Kind::kField : Kind::kAt;
        return node(kind, std::move(of), nullptr, std::move(key));
    }

    base::Result<NodePtr> term() {
        skip();
        const std::string_view rest = text_.substr(at_);
        if (rest.empty()) return fault();
        if (rest[0] == '.') {
            ++at_;
            if (at_ < text_.size() && (is_name(at_) || text_[at_] == '"'))
                return field(node(Kind::kDot));
            return node(Kind::kDot);
        }
        if (rest[0] == '"') {
            TRY(json::value value, quoted());
            return node(Kind::kValue, nullptr, nullptr, std::move(value));
        }
        if (take("(")) {
            TRY(NodePtr out, pipe());
            if (!take(")")) return fault();
            return out;
        }
        if (take_word("select")) {
            if (!take("(")) return fault();
            TRY(NodePtr inner, pipe());
            if (!take(")")) return fault();
            return node(Kind::kSelect, std::move(inner));
        }
        if (take_word("not")) return node(Kind::kNot);
        if (take_word("length")) return node(Kind::kLength);
        const std::size_t end = rest.find_first_not_of("-+.eE0123456789truefalsn");
        const auto value = api::parse_json(rest.substr(0, end));
        if (!value || is_name(at_ + std::min(end, rest.size()))) return fault();
        at_ += std::min(end, rest.size());
        return node(Kind::kValue, nullptr, nullptr, *value);
    }

    std::string_view text_;
    std::size_t at_ = 0;
    int depth_ = 0;
};

// As jq has it: all but false and null.
bool holds(const json::value& v) {
    return !v.is_null() && !(v.is_bool() && !v.get_bool());
}

bool compares(const std::string& sign, const json::value& a, const json::value& b) {
    const bool numbers = a.is_number() && b.is_number();
    const double x = numbers ? a.to_number<double>() : 0;
    const double y = numbers ? b.to_number<double>() : 0;
    const bool same = numbers ? x == y : api::json_equal(a, b);
    if (sign == "==") return same;
    if (sign == "!=") return !same;
    const bool less = numbers ? x < y : to_text(a) < to_text(b);
    if (sign == "<") return less;
    if (sign == "<=") return less || same;
    return sign == ">" ? !less && !same : !less;
}

using Values = std::vector<json::value>;

// nullopt: it cannot be carried out.
std::optional<Values> run(const QueryNode& q, const json::value& dot);

std::optional<json::value> step(const QueryNode& q, const json::value& of) {
    if (of.is_null()) return json::value();
    if (q.kind == Kind::kField) {
        const auto* object = of.if_object();
        if (object == nullptr) return std::nullopt;
        const auto* found = object->if_contains(q.value.get_string());
        return found == nullptr ? json::value() : *found;
    }
    const auto* list = of.if_array();
    if (list == nullptr) return std::nullopt;
    const std::int64_t at = q.value.get_int64();
    const auto* found = list->if_contains(
        static_cast<std::size_t>(at < 0 ? at + static_cast<std::int64_t>(list->size()) : at));
    return found == nullptr ? json::value() : *found;
}

std::optional<Values> each_of(const QueryNode& q, const json::value& dot) {
    auto from = run(*q.left, dot);
    if (!from) return q.is_quiet ? std::optional(Values()) : std::nullopt;
    Values out;
    for (const auto& of : *from) {
        const auto* list = of.if_array();
        const auto* object = of.if_object();
        if (q.kind != Kind::kEach) {
            auto found = step(q, of);
            if (found)
                out.push_back(std::move(*found));
            else if (!q.is_quiet)
                return std::nullopt;
        } else if (list != nullptr) {
            out.insert(out.end(), list->begin(), list->end());
        } else if (object != nullptr) {
            for (const auto& entry : *object)
                out.push_back(entry.value());
        } else if (!q.is_quiet) {
            return std::nullopt;
        }
    }
    return out;
}

std::optional<Values> combined(const QueryNode& q, const json::value& dot) {
    const auto left = run(*q.left, dot);
    if (!left) return std::nullopt;
    Values out;
    for (const auto& a : *left) {
        const auto right = run(*q.right, q.kind == Kind::kPipe ? a : dot);
        if (!right) return std::nullopt;
        for (const auto& b : *right) {
            if (q.kind == Kind::kPipe)
                out.push_back(b);
            else if (q.kind == Kind::kCompare)
                out.emplace_back(compares(q.sign, a, b));
            else
                out.emplace_back(q.kind == Kind::kBoth ? holds(a) && holds(b)
                                                       : holds(a) || holds(b));
        }
    }
    return out;
}

std::optional<Values> run(const QueryNode& q, const json::value& dot) {
    switch (q.kind) {
        case Kind::kDot:
            return Values{dot};
        case Kind::kValue:
            return Values{q.value};
        case Kind::kField:
        case Kind::kAt:
        case Kind::kEach:
            return each_of(q, dot);
        case Kind::kSelect: {
            const auto tests = run(*q.left, dot);
            if (!tests) return std::nullopt;
            Values out;
            for (const auto& test : *tests)
                if (holds(test)) out.push_back(dot);
            return out;
        }
        case Kind::kOr: {
            Values out;
            const auto left = run(*q.left, dot);
            for (const auto& v : left.value_or(Values()))
                if (holds(v)) out.push_back(v);
            return out.empty() ? run(*q.right, dot) : out;
        }
        case Kind::kNot:
            return Values{json::value(!holds(dot))};
        case Kind::kLength: {
            std::size_t size = 0;
            if (const auto* list = dot.if_array()) size = list->size();
            if (const auto* object = dot.if_object()) size = object->size();
            if (const auto* string = dot.if_string()) size = string->size();
            return Values{json::value(static_cast<std::int64_t>(size))};
        }
        default:
            return combined(q, dot);
    }
}

}  // namespace

base::Result<Query> Query::parse(std::string_view text) {
    Query out;
    TRY(out.root_, Parser(text).all());
    return out;
}

std::vector<json::value> Query::run(const json::value& document) const {
    auto out = stages::run(*root_, document).value_or(Values());
    std::erase_if(out, [](const json::value& v) { return v.is_null(); });
    return out;
}

}  // namespace tools::stages
