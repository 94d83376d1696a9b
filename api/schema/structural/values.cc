// OpenAPI's rules for values, in the order and the words of kube-openapi's pkg/validation/validate,
// with the ratcheting of apiextensions-apiserver's pkg/apiserver/validation/ratcheting.go.

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>
#include <optional>
#include <unordered_set>

#include "api/codec/json_equal.h"
#include "api/codec/quote.h"
#include "api/codec/reader.h"
#include "api/schema/cel/formats.h"
#include "api/schema/cel/pattern.h"
#include "api/schema/cel/value.h"
#include "api/schema/structural/checks.h"
#include "api/schema/structural/numbers.h"
#include "api/schema/structural/path.h"

namespace api::structural {

namespace json = boost::json;

namespace {

// More faults than anybody reads are not told.
constexpr std::size_t kMostErrors = 200;

// What is wrong, and how much was right: of alternatives that all fail, the best one is told.
struct Result {
    FieldErrors errors;
    int matches = 0;

    bool valid() const { return errors.empty(); }
    bool is_full() const { return errors.size() >= kMostErrors; }
    void add(FieldError e) {
        const auto same = [&](const FieldError& other) {
            return other.path == e.path && other.type == e.type && other.detail == e.detail;
        };
        if (!is_full() && std::none_of(errors.begin(), errors.end(), same))
            errors.push_back(std::move(e));
    }
    void merge(Result other) {
        for (auto& e : other.errors)
            add(std::move(e));
        matches += other.matches;
    }
};

// What stood at the same place before, as far as places can be told apart. `node` is that of the
// structure, also within allOf and its kin.
struct Before {
    const json::value* value = nullptr;
    const Node* node = nullptr;
    const json::object* root = nullptr;  // instead of `value`: the whole object

    Before field(std::string_view name) const {
        const auto* object = value == nullptr ? root : value->if_object();
        const auto* v =
            object == nullptr ? nullptr : object->if_contains({name.data(), name.size()});
        const Node* child = node == nullptr ? nullptr : node->field(name);
        return v == nullptr || child == nullptr ? Before() : Before{v, child};
    }
};

bool has_duplicates(const json::array& list) {
    std::unordered_set<std::string> seen;
    return std::any_of(list.begin(), list.end(),
                       [&](const json::value& v) { return !seen.insert(shown(v)).second; });
}

class Checker {
  public:
    explicit Checker(std::string_view prefix) : prefix_(prefix) {}

    // `before` belongs to `v`; what is wrong in it and unchanged passes.
    Result place(const json::value& v, const Node& node, const Before& before,
                 const Path& at) const {
        Result out = value(v, node, before, at);
        if (!out.valid() && before.value != nullptr && is_unchanged(v, *before.value, before.node))
            out.errors.clear();
        return out;
    }

    Result value(const json::value& v, const Node& node, const Before& before,
                 const Path& at) const {
        Result out;
        out.merge(type(v, node, at));
        if (v.is_null()) {
            out.merge(enumeration(v, node, at));
            return out;
        }
        out.merge(alternatives(v, node, before, at));
        ++out.matches;
        if (const auto* s = v.if_string()) {
            out.merge(string({s->data(), s->size()}, node, at));
        } else if (is_number(v)) {
            out.merge(number(v, node, at));
        } else if (const auto* list = v.if_array()) {
            out.merge(items(*list, node, before, at));
        }
        out.merge(enumeration(v, node, at));
        if (const auto* object = v.if_object()) out.merge(fields(*object, node, before, at));
        out.matches += 3;
        return out;
    }

    // The object that is no value of another one.
    Result root(const json::object& object, const json::object* old, const Node& node) const {
        const bool as_value = !node.any_of.empty() || !node.one_of.empty() ||
                              !node.all_of.empty() || node.not_of != nullptr ||
                              !node.enumeration.empty();
        const Before before{nullptr, old == nullptr ? nullptr : &node, old};
        Result out =
            as_value ? value(object, node, before, Path()) : fields(object, node, before, Path());
        if (!out.valid() && old != nullptr && is_unchanged(object, *old, &node))
            std::erase_if(out.errors, [](const FieldError& e) {
                return e.path != "apiVersion" && e.path != "kind";
            });
        return out;
    }

  private:
    Result fields(const json::object& object, const Node& node, const Before& before,
                  const Path& at) const;

    // The place as a cause names it, and as a message does.
    std::string path(const Path& at) const {
        const std::string text = at.text();
        if (prefix_.empty()) return text;
        return text.empty() ? std::string(prefix_) : fmt::format("{}.{}", prefix_, text);
    }
    FieldError invalid(const Path& at, const json::value& v, std::string_view what) const {
        return FieldError::invalid_raw(path(at), shown(v),
                                       fmt::format("{} in body {}", at.text(), what));
    }
    // What upstream tells without a place.
    FieldError placeless(std::string text) const {
        return FieldError::invalid(prefix_.empty() ? "<nil>" : std::string(prefix_), "",
                                   std::move(text));
    }

    Result type(const json::value& v, const Node& node, const Path& at) const;
    Result enumeration(const json::value& v, const Node& node, const Path& at) const;
    Result string(std::string_view s, const Node& node, const Path& at) const;
    Result number(const json::value& v, const Node& node, const Path& at) const;
    Result items(const json::array& list, const Node& node, const Before& before,
                 const Path& at) const;
    Result alternatives(const json::value& v, const Node& node, const Before& before,
                        const Path& at) const;
    Result any_of(const json::value& v, const Node& node, const Before& before,
                  const Path& at) const;
    Result one_of(const json::value& v, const Node& node, const Before& before,
                  const Path& at) const;
    Result all_of(const json::value& v, const Node& node, const Before& before,
                  const Path& at) const;

    std::string_view prefix_;
};

std::string_view type_name(const json::value& v) {
    if (v.is_null()) return "null";
    if (v.is_bool()) return "boolean";
    if (v.is_string()) return "string";
    if (v.is_array()) return "array";
    if (v.is_object()) return "object";
    return is_integer(v) ? "integer" : "number";
}

bool has_type(const json::value& v, const Node& node) {
    if (v.is_null()) return node.nullable;
    // 3.0 is an integer.
    const bool whole = is_number(v) && (is_integer(v) || is_whole(as_double(v)));
    switch (node.type) {
        case Node::Type::kAny:
            return !node.int_or_string || v.is_string() || whole;
        case Node::Type::kObject:
            return v.is_object();
        case Node::Type::kArray:
            return v.is_array();
        case Node::Type::kString:
            return v.is_string();
        case Node::Type::kBoolean:
            return v.is_bool();
        case Node::Type::kNumber:
            return is_number(v);
        case Node::Type::kInteger:
            return whole;
    }
    return true;
}

Result Checker::type(const json::value& v, const Node& node, const Path& at) const {
    Result out;
    const std::string_view types = type_names(node);
    if (types.empty() || has_type(v, node)) {
        out.matches = 1;
        return out;
    }
    // Numbers, booleans and objects are measured by the format, where there is one.
    const bool by_format = !node.format.empty() && !v.is_string() && !v.is_array() && !v.is_null();
    const std::string_view format = is_integer(v) ? "int64" : v.is_double() ? "float64" : "";
    const std::string is = json_quote(by_format ? format : type_name(v));
    out.add(FieldError::type_invalid(path(at), is,
                                     fmt::format("{} in body must be of type {}: {}", at.text(),
                                                 by_format ? node.format : types, is)));
    return out;
}

Result Checker::enumeration(const json::value& v, const Node& node, const Path& at) const {
    Result out;
    const auto same = [&](const json::value& allowed) {
        if (is_number(v) && is_number(allowed)) return as_double(v) == as_double(allowed);
        return json_equal(v, allowed);
    };
    const auto& all = node.enumeration;
    if (all.empty() || std::any_of(all.begin(), all.end(), same)) return out;
    std::string detail;
    for (const auto& allowed : all) {
        const std::string text =
            allowed.is_string() ? std::string(allowed.get_string()) : shown(allowed);
        detail += (detail.empty() ? "supported values: " : ", ") + json_quote(text);
    }
    out.add({FieldError::Type::kNotSupported, path(at), shown(v), std::move(detail)});
    return out;
}

Result Checker::string(std::string_view s, const Node& node, const Path& at) const {
    Result out;
    const json::value v(json::string_view(s.data(), s.size()));
    const auto length = static_cast<std::int64_t>(cel::count_characters(s));
    if (node.max_length && length > *node.max_length) {
        out.add(FieldError::too_long(path(at), static_cast<std::size_t>(*node.max_length)));
    } else if (node.min_length && length < *node.min_length) {
        out.add(invalid(at, v, fmt::format("should be at least {} chars long", *node.min_length)));
    } else if (!node.pattern.empty() && !(node.regex && node.regex->matches(s))) {
        std::string fault;
        if (!node.regex)
            if (const auto pattern = cel::Pattern::compile(node.pattern); !pattern)
                fault = ", but pattern is invalid: " + pattern.error().message;
        out.add(invalid(at, v, fmt::format("should match '{}{}'", node.pattern, fault)));
    }
    if (!node.format.empty() && node.type != Node::Type::kInteger && !has_format(node.format, s))
        out.add(FieldError::type_invalid(
            path(at), shown(v),
            fmt::format("{} in body must be of type {}: {}", at.text(), node.format, shown(v))));
    return out;
}

Result Checker::number(const json::value& v, const Node& node, const Path& at) const {
    Result out;
    for (const auto& fault : number_faults(v, node)) {
        if (fault.factor)
            out.add(FieldError::invalid_raw(
                path(at), go_float(*fault.factor),
                fmt::format("factor MultipleOf declared for {} must be positive: {}", at.text(),
                            go_float(*fault.factor))));
        else if (fault.placeless)
            out.add(placeless(fmt::format("{} in {}", fault.text, at.text())));
        else
            out.add(invalid(at, v, fault.text));
    }
    ++out.matches;
    return out;
}

Result Checker::items(const json::array& list, const Node& node, const Before& before,
                      const Path& at) const {
    Result out;
    if (node.items != nullptr) {
        static const Node kNone;
        const KeyIndex index(before.value, before.node == nullptr ? kNone : *before.node);
        for (std::size_t i = 0; i < list.size() && !out.is_full(); ++i) {
            const json::value* old = index.find(list[i]);
            const Before item = old == nullptr ? Before() : Before{old, before.node->items.get()};
            out.merge(place(list[i], *node.items, item, at.index(i)));
        }
    }
    const auto size = static_cast<std::int64_t>(list.size());
    if (node.min_items && size < *node.min_items)
        out.add(invalid(at, size, fmt::format("should have at least {} items", *node.min_items)));
    if (node.max_items && size > *node.max_items)
        out.add(
            FieldError::too_many(path(at), list.size(), static_cast<std::size_t>(*node.max_items)));
    if (node.unique_items && has_duplicates(list))
        out.add(
            FieldError::invalid(path(at), "", at.text() + " in body shouldn't contain duplicates"));
    ++out.matches;
    return out;
}

Result Checker::fields(const json::object& object, const Node& node, const Before& before,
                       const Path& at) const {
    Result out;
    const auto size = static_cast<std::int64_t>(object.size());
    if (node.min_properties && size < *node.min_properties)
        out.add(invalid(at, size,
                        fmt::format("should have at least {} properties", *node.min_properties)));
    if (node.max_properties && size > *node.max_properties)
        out.add(FieldError::too_many(path(at), object.size(),
                                     static_cast<std::size_t>(*node.max_properties)));
    for (const auto& field : object) {
        const std::string_view name(field.key().data(), field.key().size());
        // The object's own type must be right whatever it was.
        const bool anew = at.is_root() && (name == "apiVersion" || name == "kind");
        if (out.is_full() && !anew) continue;
        if (const Node* child = node.field(name)) {
            out.merge(
                place(field.value(), *child, anew ? Before() : before.field(name), at.field(name)));
        } else if (node.has_additional && !node.additional_allowed) {
            out.add(FieldError::invalid(
                path(at), name, at.field(name).text() + " in body is a forbidden property"));
        }
    }
    for (const auto& name : node.required)
        if (!object.contains({name.data(), name.size()}))
            out.add(FieldError::required(path(at.field(name)), ""));
    return out;
}

Result Checker::alternatives(const json::value& v, const Node& node, const Before& before,
                             const Path& at) const {
    Result out;
    if (!node.any_of.empty()) out.merge(any_of(v, node, before, at));
    if (!node.one_of.empty()) out.merge(one_of(v, node, before, at));
    if (!node.all_of.empty()) out.merge(all_of(v, node, before, at));
    if (node.not_of != nullptr && value(v, *node.not_of, before, at).valid())
        out.add(placeless(json_quote(at.text()) + " must not validate the schema (not)"));
    ++out.matches;
    return out;
}

Result Checker::any_of(const json::value& v, const Node& node, const Before& before,
                       const Path& at) const {
    std::optional<Result> best;
    for (const auto& schema : node.any_of) {
        Result one = value(v, *schema, before, at);
        if (one.valid()) return one;
        if (!best || one.matches > best->matches) best = std::move(one);
    }
    Result out;
    out.add(placeless(json_quote(at.text()) + " must validate at least one schema (anyOf)"));
    out.merge(std::move(*best));
    return out;
}

Result Checker::one_of(const json::value& v, const Node& node, const Before& before,
                       const Path& at) const {
    std::optional<Result> best, first;
    int valid = 0;
    for (const auto& schema : node.one_of) {
        Result one = value(v, *schema, before, at);
        if (one.valid()) {
            if (++valid == 1) first = std::move(one);
        } else if (!best || one.matches > best->matches) {
            best = std::move(one);
        }
    }
    if (valid == 1) return std::move(*first);
    Result out;
    out.add(placeless(fmt::format(
        "{} must validate one and only one schema (oneOf). {}", json_quote(at.text()),
        valid == 0 ? "Found none valid" : fmt::format("Found {} valid alternatives", valid))));
    if (valid == 0) out.merge(std::move(*best));
    return out;
}

Result Checker::all_of(const json::value& v, const Node& node, const Before& before,
                       const Path& at) const {
    Result out;
    std::size_t valid = 0;
    for (const auto& schema : node.all_of) {
        Result one = value(v, *schema, before, at);
        valid += one.valid() ? 1 : 0;
        out.merge(std::move(one));
    }
    if (valid != node.all_of.size())
        out.add(placeless(json_quote(at.text()) + " must validate all the schemas (allOf)" +
                          (valid == 0 ? ". None validated" : "")));
    return out;
}

void append(Result result, FieldErrors* errors) {
    for (auto& e : result.errors)
        errors->push_back(std::move(e));
}

}  // namespace

void check_values(const json::object& object, const json::object* old, const Node& node,
                  FieldErrors* errors) {
    append(Checker("").root(object, old, node), errors);
}

void check_values(const json::value& value, const json::value* old, const Node& node,
                  std::string_view prefix, FieldErrors* errors) {
    append(Checker(prefix).place(value, node, {old, old == nullptr ? nullptr : &node}, Path()),
           errors);
}

}  // namespace api::structural
