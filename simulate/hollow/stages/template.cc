#include "simulate/hollow/stages/template.h"

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <map>
#include <optional>

#include "simulate/hollow/stages/template_lexer.h"

namespace tools::stages {

namespace json = boost::json;

struct Pipeline;

// A value, or a function where it stands first.
struct Term {
    enum class Kind { kValue, kDot, kVariable, kFunction, kPipeline };
    Kind kind = Kind::kValue;
    json::value value;
    std::string name;  // of a variable
    const Function* function = nullptr;
    std::shared_ptr<const Pipeline> inner;
    std::vector<std::string> fields;  // of what it is
};
using Command = std::vector<Term>;
struct Pipeline {
    std::vector<Command> commands;
};

struct Node {
    enum class Kind { kText, kOutput, kDeclare, kAssign, kIf, kRange, kWith };
    Kind kind = Kind::kText;
    std::string text;    // or the name of a variable
    std::string second;  // range $first, $second := …
    Pipeline pipeline;
    std::shared_ptr<const Block> then;
    std::shared_ptr<const Block> otherwise;
};
struct Block {
    std::vector<Node> nodes;
};

namespace {

// How deep blocks and parentheses may stand in each other.
constexpr int kMostDepth = 100;

class Parser {
  public:
    explicit Parser(std::vector<Token> tokens) : tokens_(std::move(tokens)) {}

    base::Result<std::shared_ptr<const Block>> all() {
        TRY(auto out, block());
        if (at_ != tokens_.size()) return fault("unexpected {{" + tokens_[at_].text + "}}");
        return out;
    }

  private:
    using Kind = Token::Kind;

    const Token* peek() const { return at_ < tokens_.size() ? &tokens_[at_] : nullptr; }
    bool take(Kind kind, std::string_view text = {}) {
        const Token* token = peek();
        if (token == nullptr || token->kind != kind || (!text.empty() && token->text != text))
            return false;
        ++at_;
        return true;
    }
    base::Error fault(const std::string& what) const {
        const int line = tokens_.empty() ? 1 : tokens_[std::min(at_, tokens_.size() - 1)].line;
        return base::invalid_argument(fmt::format("template, line {}: {}", line, what));
    }
    base::Status close() {
        if (take(Kind::kClose)) return {};
        return fault(peek() == nullptr ? "unclosed action"
                                       : "unexpected \"" + peek()->text + "\" in an action");
    }

    // Up to {{end}} or {{else}}, which are left.
    base::Result<std::shared_ptr<const Block>> block() {
        if (++depth_ > kMostDepth) return fault("blocks are nested too deeply");
        auto out = std::make_shared<Block>();
        while (peek() != nullptr) {
            if (peek()->kind == Kind::kText) {
                Node text;
                text.text = tokens_[at_++].text;
                out->nodes.push_back(std::move(text));
                continue;
            }
            const Token* word = at_ + 1 < tokens_.size() ? &tokens_[at_ + 1] : nullptr;
            if (word != nullptr && word->kind == Kind::kWord &&
                (word->text == "end" || word->text == "else"))
                break;
            ++at_;  // {{
            TRY(Node node, action());
            out->nodes.push_back(std::move(node));
        }
        --depth_;
        return std::shared_ptr<const Block>(std::move(out));
    }

    base::Result<Node> action() {
        for (const auto& [word, kind] :
             {std::pair("if", Node::Kind::kIf), std::pair("range", Node::Kind::kRange),
              std::pair("with", Node::Kind::kWith)})
            if (take(Kind::kWord, word)) return control(kind);
        for (const char* word : {"define", "template", "block", "break", "continue"})
            if (peek() != nullptr && peek()->kind == Kind::kWord && peek()->text == word)
                return fault("{{" + std::string(word) + "}} is not supported");
        Node out;
        out.kind = Node::Kind::kOutput;
        TRY_VOID(declaration(&out));
        TRY(out.pipeline, pipeline());
        TRY_VOID(close());
        return out;
    }

    // `$x :=`, `$x =`, `$i, $x :=` where there is one.
    base::Status declaration(Node* out) {
        const std::size_t begin = at_;
        if (peek() == nullptr || peek()->kind != Kind::kVariable) return {};
        const std::string first = tokens_[at_++].text;
        std::string second;
        if (take(Kind::kSign, ",")) {
            if (peek() == nullptr || peek()->kind != Kind::kVariable)
                return fault("expected a variable after the comma");
            second = tokens_[at_++].text;
        }
        const bool declares = take(Kind::kSign, ":=");
        if (!declares && !take(Kind::kSign, "=")) {
            at_ = begin;
            return {};
        }
        if (out->kind == Node::Kind::kOutput)
            out->kind = declares ? Node::Kind::kDeclare : Node::Kind::kAssign;
        out->text = first;
        out->second = second;
        return {};
    }

    base::Result<Node> control(Node::Kind kind) {
        Node out;
        out.kind = kind;
        TRY_VOID(declaration(&out));
        TRY(out.pipeline, pipeline());
        TRY_VOID(close());
        TRY(out.then, block());
        if (!take(Kind::kOpen)) return fault("missing {{end}}");
        if (take(Kind::kWord, "else")) {
            if (take(Kind::kWord, "if")) {
                auto inner = std::make_shared<Block>();
                TRY(Node next, control(Node::Kind::kIf));
                inner->nodes.push_back(std::move(next));
                out.otherwise = std::move(inner);
                return out;  // the inner one took {{end}}
            }
            TRY_VOID(close());
            TRY(out.otherwise, block());
            if (!take(Kind::kOpen)) return fault("missing {{end}}");
        }
        if (!take(Kind::kWord, "end")) return fault("missing {{end}}");
        TRY_VOID(close());
        return out;
    }

    base::Result<Pipeline> pipeline() {
        if (++depth_ > kMostDepth) return fault("parentheses are nested too deeply");
        Pipeline out;
        do {
            Command command;
            for (;;) {
                TRY(auto next, term());
                if (!next) break;
                if (next->kind == Term::Kind::kFunction && !command.empty()) {
                    // A function without arguments is a value, too.
                    auto inner = std::make_shared<Pipeline>();
                    inner->commands.push_back({std::move(*next)});
                    next = Term();
                    next->kind = Term::Kind::kPipeline;
                    next->inner = std::move(inner);
                }
                command.push_back(std::move(*next));
            }
            if (command.empty()) return fault("a value is missing");
            out.commands.push_back(std::move(command));
        } while (take(Kind::kSign, "|"));
        --depth_;
        return out;
    }

    base::Result<std::optional<Term>> term() {
        Term out;
        const Token* token = peek();
        if (token == nullptr) return std::optional<Term>();
        switch (token->kind) {
            case Kind::kValue:
                out.value = token->value;
                ++at_;
                return std::optional(std::move(out));
            case Kind::kField:
                out.kind = Term::Kind::kDot;
                break;
            case Kind::kVariable:
                out.kind = Term::Kind::kVariable;
                out.name = token->text;
                ++at_;
                break;
            case Kind::kWord:
                out.kind = Term::Kind::kFunction;
                out.function = find_function(token->text);
                if (out.function == nullptr)
                    return fault("function \"" + token->text + "\" not defined");
                ++at_;
                return std::optional(std::move(out));
            default: {
                if (!take(Kind::kSign, "(")) return std::optional<Term>();
                out.kind = Term::Kind::kPipeline;
                TRY(Pipeline inner, pipeline());
                out.inner = std::make_shared<const Pipeline>(std::move(inner));
                if (!take(Kind::kSign, ")")) return fault("unclosed left paren");
            }
        }
        // Fields stand without a blank before them, but for those of the dot.
        while (peek() != nullptr && peek()->kind == Kind::kField &&
               (!peek()->is_apart || (out.kind == Term::Kind::kDot && out.fields.empty()))) {
            if (!peek()->text.empty()) out.fields.push_back(peek()->text);
            ++at_;
            if (out.kind == Term::Kind::kDot && out.fields.empty()) break;
        }
        return std::optional(std::move(out));
    }

    std::vector<Token> tokens_;
    std::size_t at_ = 0;
    int depth_ = 0;
};

class Run {
  public:
    Run(const json::value& root, const Surroundings& around) : around_(around) {
        variables_.emplace_back("$", root);
    }

    base::Status block(const Block& block, const json::value& dot) {
        const std::size_t scope = variables_.size();
        for (const auto& node : block.nodes) {
            TRY_VOID(run(node, dot));
            if (out.size() > Template::kMostBytes)
                return base::invalid_argument("the template's output exceeds 3 MiB");
        }
        variables_.resize(scope);
        return {};
    }

    std::string out;

  private:
    base::Status run(const Node& node, const json::value& dot) {
        if (node.kind == Node::Kind::kText) {
            out += node.text;
            return {};
        }
        TRY(json::value value, evaluate(node.pipeline, dot));
        switch (node.kind) {
            case Node::Kind::kDeclare:
                variables_.emplace_back(node.text, std::move(value));
                return {};
            case Node::Kind::kAssign:
                return assign(node.text, std::move(value));
            case Node::Kind::kRange:
                return range(node, value, dot);
            case Node::Kind::kIf:
            case Node::Kind::kWith: {
                const std::size_t scope = variables_.size();
                const bool holds = is_true(value);
                if (!node.text.empty()) variables_.emplace_back(node.text, value);
                base::Status done;
                if (holds)
                    done = block(*node.then, node.kind == Node::Kind::kWith ? value : dot);
                else if (node.otherwise != nullptr)
                    done = block(*node.otherwise, dot);
                variables_.resize(scope);
                return done;
            }
            default:
                out += to_text(value);
                return {};
        }
    }

    base::Status assign(const std::string& name, json::value value) {
        for (auto it = variables_.rbegin(); it != variables_.rend(); ++it) {
            if (it->first != name) continue;
            it->second = std::move(value);
            return {};
        }
        return base::invalid_argument("undefined variable \"" + name + "\"");
    }

    base::Status range(const Node& node, const json::value& over, const json::value& dot) {
        const auto each = [&](const json::value& key, const json::value& item) -> base::Status {
            const std::size_t scope = variables_.size();
            const bool has_both = !node.second.empty();
            if (has_both) variables_.emplace_back(node.text, key);
            if (!node.text.empty())
                variables_.emplace_back(has_both ? node.second : node.text, item);
            TRY_VOID(block(*node.then, item));
            variables_.resize(scope);
            return {};
        };
        if (!is_true(over))
            return node.otherwise == nullptr ? base::Status() : block(*node.otherwise, dot);
        if (const auto* list = over.if_array()) {
            for (std::size_t i = 0; i < list->size(); ++i)
                TRY_VOID(each(static_cast<std::int64_t>(i), (*list)[i]));
            return {};
        }
        if (const auto* map = over.if_object()) {
            const std::map<std::string_view, const json::value*> sorted = [&] {
                std::map<std::string_view, const json::value*> all;
                for (const auto& entry : *map)
                    all.emplace(entry.key(), &entry.value());
                return all;
            }();
            for (const auto& [key, value] : sorted)
                TRY_VOID(each(json::string(key), *value));
            return {};
        }
        if (const auto* count = over.if_int64()) {
            for (std::int64_t i = 0; i < *count && out.size() <= Template::kMostBytes; ++i)
                TRY_VOID(each(i, i));
            return {};
        }
        return base::invalid_argument("range can't iterate over " + to_text(over));
    }

    base::Result<json::value> evaluate(const Pipeline& pipeline, const json::value& dot) {
        std::optional<json::value> last;
        for (const auto& command : pipeline.commands) {
            Arguments arguments;
            const Function* function =
                command[0].kind == Term::Kind::kFunction ? command[0].function : nullptr;
            for (std::size_t i = function == nullptr ? 0 : 1; i < command.size(); ++i) {
                TRY(json::value value, evaluate(command[i], dot));
                arguments.push_back(std::move(value));
            }
            if (last) arguments.push_back(std::move(*last));
            if (function == nullptr) {
                if (arguments.size() != 1)
                    return base::invalid_argument("can't give argument to non-function");
                last = std::move(arguments[0]);
                continue;
            }
            if (arguments.size() < function->least || arguments.size() > function->most)
                return base::invalid_argument(fmt::format("wrong number of args for {}: got {}",
                                                          function->name, arguments.size()));
            auto answer = function->call(arguments, around_);
            if (!answer) return answer.error().with_context(std::string(function->name));
            last = std::move(*answer);
        }
        return std::move(*last);
    }

    base::Result<json::value> evaluate(const Term& term, const json::value& dot) {
        json::value held;
        const json::value* value = &term.value;
        if (term.kind == Term::Kind::kDot) {
            value = &dot;
        } else if (term.kind == Term::Kind::kPipeline) {
            TRY(held, evaluate(*term.inner, dot));
            value = &held;
        } else if (term.kind == Term::Kind::kVariable) {
            const auto it = std::find_if(variables_.rbegin(), variables_.rend(),
                                         [&](const auto& v) { return v.first == term.name; });
            if (it == variables_.rend())
                return base::invalid_argument("undefined variable \"" + term.name + "\"");
            value = &it->second;
        }
        for (const auto& field : term.fields) {
            const auto* object = value->if_object();
            if (object == nullptr && !value->is_null())
                return base::invalid_argument(
                    fmt::format("can't evaluate field {} in {}", field, to_text(*value)));
            const auto* found = object == nullptr ? nullptr : object->if_contains(field);
            if (found == nullptr) return json::value();
            value = found;
        }
        return json::value(*value);
    }

    const Surroundings& around_;
    std::vector<std::pair<std::string, json::value>> variables_;
};

}  // namespace

base::Result<Template> Template::parse(std::string_view text) {
    TRY(auto tokens, tokenize(text));
    Template out;
    TRY(out.root_, Parser(std::move(tokens)).all());
    return out;
}

base::Result<std::string> Template::run(const json::value& dot, const Surroundings& around) const {
    if (root_ == nullptr) return std::string();
    Run run(dot, around);
    TRY_VOID(run.block(*root_, dot));
    return std::move(run.out);
}

}  // namespace tools::stages
