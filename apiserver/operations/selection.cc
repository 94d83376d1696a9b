#include "apiserver/operations/selection.h"

#include <fmt/format.h>

#include "api/status.h"
#include "kinds/kind_rules.h"
#include "kinds/selectable.h"
#include "schema/custom_resource.h"

namespace apiserver {
base::Result<Selection> Selection::parse(const api::ResourceInfo& resource,
                                         std::string namespace_name, std::string name,
                                         std::string_view labels, std::string_view fields) {
    Selection out;
    out.prefix_ = resource.storage_key(namespace_name, "");
    if (!name.empty()) out.name_ = "/" + name;
    auto parsed_labels = api::LabelSelector::parse(labels);
    if (!parsed_labels) return api::bad_request(parsed_labels.error().message);
    out.labels_ = std::move(*parsed_labels);
    auto parsed_fields = api::FieldSelector::parse(fields);
    if (!parsed_fields) return api::bad_request(parsed_fields.error().message);
    out.fields_ = std::move(*parsed_fields);
    auto known = kinds::rules_of(resource).selectable(resource);
    known.insert(
        {{"metadata.name", "metadata.name"}, {"metadata.namespace", "metadata.namespace"}});
    for (auto& term : out.fields_.terms()) {
        const auto it = known.find(term.field);
        if (it == known.end()) {
            if (known.size() == 2 && !kinds::rules_of(resource).facts().unstructured)
                return api::bad_request(
                    fmt::format("\"{}\" is not a known field selector: only \"metadata.name\", "
                                "\"metadata.namespace\"",
                                term.field));
            return api::bad_request("field label not supported: " + term.field);
        }
        term.field = it->second;
    }
    const auto is_own = [](const auto& term) { return !term.field.starts_with("metadata."); };
    if (resource.converted_by_webhook && std::ranges::any_of(out.fields_.terms(), is_own))
        std::swap(out.fields_, out.shown_fields_);
    // A name is compared with the key, which needs no decoding. Kubelets select secrets by name.
    if (const auto* one = out.fields_.required("metadata.name"); one && out.name_.empty())
        out.name_ = "/" + *one;
    if (const auto* node = out.fields_.required("spec.nodeName"); node && resource.kind == "Pod")
        out.node_ = *node;
    return out;
}

bool Selection::matches(const Cached& object) const {
    if (!object.key().ends_with(name_)) return false;
    if (node_ && object.node() != *node_) return false;
    if (labels_.empty() && fields_.empty()) return true;
    const auto held = object.object();
    if (!labels_.matches(api::meta_of(*held).labels())) return false;
    return fields_.matches(
        [&](std::string_view path) { return kinds::selectable_field(*held, path); });
}

bool Selection::matches_shown(const Cached& object) const {
    if (!needs_shown()) return true;
    const auto held = object.object();
    return shown_fields_.matches(
        [&](std::string_view path) { return kinds::selectable_field(*held, path); });
}

}  // namespace apiserver
