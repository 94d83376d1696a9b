// apiextensions-apiserver's pkg/apis/apiextensions/validation/cel_validation.go, and apiserver's
// pkg/cel/common/schemas.go for how large values may be.

#include "api/schema/structural/rule_cost.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <optional>

#include "api/field_errors.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/schema/cel/cost.h"
#include "api/schema/structural/definition_checks.h"
#include "api/schema/structural/rules.h"

namespace api::structural {

using cel::Extent;

namespace {

constexpr std::uint64_t kRuleLimit = 10'000'000, kSchemaLimit = 100'000'000;
constexpr std::uint64_t kLargestRequest = 3 << 20;

std::uint64_t natural(std::int64_t v) {
    return v < 0 ? 0 : static_cast<std::uint64_t>(v);
}

// What a value takes at least in JSON.
std::uint64_t least_size(const Node& node) {
    if (node.int_or_string) return 1;
    switch (node.type) {
        case Node::Type::kInteger:
        case Node::Type::kNumber:
            return 1;
        case Node::Type::kBoolean:
            return 4;
        case Node::Type::kString:
            return node.format == "duration"    ? 3
                   : node.format == "date"      ? 12
                   : node.format == "date-time" ? 21
                                                : 2;
        default:
            break;
    }
    std::uint64_t out = 2;
    if (node.type == Node::Type::kObject && node.additional == nullptr)
        for (const auto& name : node.required)
            if (const auto it = node.properties.find(name); it != node.properties.end() &&
                                                            it->second->rule_type != nullptr &&
                                                            !it->second->default_value)
                out += name.size() + least_size(*it->second) + 4;
    return out;
}

std::uint64_t longest_text(const Node& node) {
    if (node.format == "duration" || node.format == "date-time") return 32;
    if (node.format == "date") return 12;
    if (node.max_length) return natural(*node.max_length) * (node.format == "byte" ? 1 : 4);
    std::uint64_t longest = 0;
    for (const auto& v : node.enumeration)
        if (v.is_string()) longest = std::max<std::uint64_t>(longest, v.get_string().size());
    return node.enumeration.empty() ? kLargestRequest - 2 : longest;
}

class Checker {
  public:
    // `root` is the schema of a whole object.
    Checker(const Node& root, bool each, FieldErrors* errors)
        : root_(root), each_(each), errors_(*errors) {}

    // `count`: how many values of this schema an object has at most; nullopt: no schema says.
    void check(const Props& schema, const Node& node, const std::string& path,
               std::optional<std::uint64_t> count) {
        if (!node.any_rules) return;
        rules(schema, node, path, count);
        std::optional<std::uint64_t> below = count;
        const bool list = node.type == Node::Type::kArray;
        const auto& most = list ? node.max_items : node.max_properties;
        if (list || node.additional != nullptr)
            below = count && most ? std::optional(cel::multiply_costs(*count, natural(*most)))
                                  : std::nullopt;
        if (node.items != nullptr)
            check(schema.items().schema(), *node.items, path + ".items", below);
        if (node.additional != nullptr)
            check(schema.additionalproperties().schema(), *node.additional,
                  path + ".additionalProperties", below);
        for (const auto& [name, property] : node.properties)
            check(schema.properties().at(name), *property, property_path(path, name), below);
    }

    void check_total(const std::string& path) {
        if (total_ <= kSchemaLimit) return;
        std::stable_sort(expensive_.begin(), expensive_.end(),
                         [](const auto& a, const auto& b) { return a.second > b.second; });
        expensive_.resize(std::min<std::size_t>(expensive_.size(), 4));
        for (const auto& [rule, cost] : expensive_)
            errors_.push_back(FieldError::forbidden(
                rule,
                "contributed to estimated rule cost total exceeding cost limit for entire "
                "OpenAPIv3 schema"));
        refuse(path,
               "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema",
               total_, kSchemaLimit);
    }

  private:
    void rules(const Props& schema, const Node& node, const std::string& path,
               std::optional<std::uint64_t> count) {
        if (node.rules.empty() || node.rule_type == nullptr) return;
        const Extent* self = extent(node);
        const std::uint64_t times = count ? *count : kLargestRequest / (least_size(node) + 1);
        for (int i = 0; i < schema.xkubernetesvalidations_size(); ++i) {
            const auto& rule = schema.xkubernetesvalidations(i);
            const std::vector<cel::Variable> variables = {
                {"self", node.rule_type},
                {"oldSelf",
                 rule.optionaloldself() ? cel::optional_of(node.rule_type) : node.rule_type}};
            const std::string at = fmt::format("{}.x-kubernetes-validations[{}]", path, i);
            observe(at + ".rule", "estimated rule cost",
                    cel::multiply_costs(cel::estimate_cost(rule.rule(), variables, *self), times));
            if (node.rules[static_cast<std::size_t>(i)].message_program)
                observe(at + ".messageExpression", "estimated messageExpression cost",
                        cel::estimate_cost(rule.messageexpression(), variables, *self));
        }
    }

    void observe(const std::string& path, const char* what, std::uint64_t cost) {
        if (each_ && cost > kRuleLimit && has_room(&errors_)) refuse(path, what, cost, kRuleLimit);
        total_ = cel::add_costs(total_, cost);
        if (cost >= kSchemaLimit / 100) expensive_.emplace_back(path, cost);
    }

    void refuse(const std::string& path, const char* what, std::uint64_t cost,
                std::uint64_t limit) {
        const double factor = static_cast<double>(cost) / static_cast<double>(limit);
        const std::string times = factor > 100   ? "more than 100x"
                                  : factor < 1.5 ? fmt::format("{:f}x", factor)
                                                 : fmt::format("{:.1f}x", factor);
        errors_.push_back(FieldError::forbidden(
            path, fmt::format(
                      "{} exceeds budget by factor of {} (try simplifying the rule, or adding "
                      "maxItems, maxProperties, and maxLength where arrays, maps, and strings are "
                      "declared)",
                      what, times)));
    }

    const Extent* extent(const Node& node) {
        Extent out;
        if (node.int_or_string || node.type == Node::Type::kString) out.size = longest_text(node);
        if (node.items != nullptr) {
            out.element = extent(*node.items);
            out.size = node.max_items ? natural(*node.max_items)
                                      : (kLargestRequest - 2) / (least_size(*node.items) + 1);
        } else if (node.additional != nullptr) {
            out.element = extent(*node.additional);
            out.size = node.max_properties
                           ? natural(*node.max_properties)
                           : (kLargestRequest - 2) / (least_size(*node.additional) + 6);
        }
        for (const auto& [name, property] : node.properties)
            out.fields[cel::escape_name(name)] = extent(*property);
        if (&node == &root_ || node.embedded) add_meta(node, &out);
        return keep(std::move(out));
    }

    const Extent* keep(Extent extent) {
        extents_.push_back(std::move(extent));
        return &extents_.back();
    }

    // What every object has. Names are short, whatever the schema says.
    void add_meta(const Node& node, Extent* out) {
        constexpr std::uint64_t kLongestName = 253;
        const Node* metadata = node.field("metadata");
        Extent names;
        for (const char* field : {"name", "generateName"}) {
            const Node* own = metadata == nullptr ? nullptr : metadata->field(field);
            const std::uint64_t most =
                own != nullptr && own->max_length ? natural(*own->max_length) : kLongestName;
            names.fields[field] = keep({4 * std::min(most, kLongestName), nullptr, {}});
        }
        out->fields["metadata"] = keep(std::move(names));
        for (const char* field : {"apiVersion", "kind"})
            out->fields[field] = keep({kLargestRequest - 2, nullptr, {}});
    }

    const Node& root_;
    bool each_;
    FieldErrors& errors_;
    std::deque<Extent> extents_;
    std::uint64_t total_ = 0;
    std::vector<std::pair<std::string, std::uint64_t>> expensive_;
};

}  // namespace

void check_rule_costs(const Props& schema, const Node& node, bool each, const std::string& path,
                      FieldErrors* errors) {
    Checker checker(node, each, errors);
    checker.check(schema, node, path, 1);
    checker.check_total(path);
}

}  // namespace api::structural
