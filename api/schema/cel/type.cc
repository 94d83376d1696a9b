#include "api/schema/cel/type.h"

#include <algorithm>
#include <iterator>

#include "base/check.h"

namespace api::cel {
namespace {

using Kind = Type::Kind;

constexpr std::pair<std::string_view, Kind> kNames[] = {{"dyn", Kind::kDyn},
                                                        {"null", Kind::kNull},
                                                        {"bool", Kind::kBool},
                                                        {"int", Kind::kInt},
                                                        {"uint", Kind::kUint},
                                                        {"double", Kind::kDouble},
                                                        {"string", Kind::kString},
                                                        {"bytes", Kind::kBytes},
                                                        {"duration", Kind::kDuration},
                                                        {"timestamp", Kind::kTimestamp},
                                                        {"list", Kind::kList},
                                                        {"map", Kind::kMap},
                                                        {"optional_type", Kind::kOptional},
                                                        {"type", Kind::kType},
                                                        {"object", Kind::kObject}};

TypePtr make(Kind kind, std::vector<TypePtr> params) {
    auto out = std::make_shared<Type>();
    out->kind = kind;
    out->params = std::move(params);
    return out;
}

// Reads `*text` from its front.
TypePtr take_type(std::string_view* text) {
    const auto end = text->find_first_of("(,)");
    const std::string_view name = text->substr(0, end);
    text->remove_prefix(name.size());
    std::vector<TypePtr> params;
    if (text->starts_with('(')) {
        do {
            text->remove_prefix(text->starts_with(", ") ? 2 : 1);
            params.push_back(take_type(text));
        } while (text->starts_with(','));
        CHECK(text->starts_with(')'));
        text->remove_prefix(1);
    }
    for (const auto& [known, kind] : kNames)
        if (name == known) return params.empty() ? make_type(kind) : make(kind, std::move(params));
    auto out = std::make_shared<Type>();
    out->kind = name.size() == 1 ? Kind::kParam : Kind::kOpaque;
    out->name = name;
    return out;
}

}  // namespace

const Type::Field* Type::field(std::string_view escaped_name) const {
    auto it = fields.find(escaped_name);
    if (it == fields.end() && is_reserved(escaped_name))
        it = fields.find(escape_name(escaped_name));
    return it == fields.end() ? nullptr : &it->second;
}

std::string Type::text() const {
    if (kind == Kind::kOpaque || kind == Kind::kParam) return name;
    const auto* it = std::find_if(std::begin(kNames), std::end(kNames),
                                  [&](const auto& n) { return n.second == kind; });
    std::string out(it->first);
    for (std::size_t i = 0; i < params.size(); ++i)
        out += (i == 0 ? "(" : ", ") + params[i]->text();
    return params.empty() ? out : out + ")";
}

TypePtr make_type(Kind kind) {
    static const std::vector<TypePtr>* const kPlain = [] {
        auto* out = new std::vector<TypePtr>;
        for (int k = 0; k <= static_cast<int>(Kind::kParam); ++k)
            out->push_back(make(static_cast<Kind>(k), {}));
        return out;
    }();
    return (*kPlain)[static_cast<std::size_t>(kind)];
}

TypePtr list_of(TypePtr element) {
    return make(Kind::kList, {std::move(element)});
}
TypePtr map_of(TypePtr key, TypePtr value) {
    return make(Kind::kMap, {std::move(key), std::move(value)});
}
TypePtr optional_of(TypePtr value) {
    return make(Kind::kOptional, {std::move(value)});
}
TypePtr opaque(std::string_view name) {
    return parse_type(name);
}

TypePtr parse_type(std::string_view text) {
    TypePtr out = take_type(&text);
    CHECK(text.empty(), "{} behind a type", text);
    return out;
}

bool is_reserved(std::string_view word) {
    constexpr std::string_view kWords[] = {
        "true",     "false",   "null",      "in",       "as",  "break",  "const",
        "continue", "else",    "for",       "function", "if",  "import", "let",
        "loop",     "package", "namespace", "return",   "var", "void",   "while"};
    return std::find(std::begin(kWords), std::end(kWords), word) != std::end(kWords);
}

std::string escape_name(std::string_view name) {
    if (name.empty() || (name[0] >= '0' && name[0] <= '9')) return "";
    if (is_reserved(name)) return "__" + std::string(name) + "__";
    std::string out;
    for (std::size_t i = 0; i < name.size(); ++i) {
        const char c = name[i];
        const bool letter =
            (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
        if (c == '_' && i + 1 < name.size() && name[i + 1] == '_') {
            out += "__underscores__";
            ++i;
        } else if (letter || c == '_') {
            out += c;
        } else if (c == '.' || c == '-' || c == '/') {
            out += c == '.' ? "__dot__" : c == '-' ? "__dash__" : "__slash__";
        } else {
            return "";
        }
    }
    return out;
}

}  // namespace api::cel
