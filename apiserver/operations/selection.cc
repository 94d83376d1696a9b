#include "apiserver/operations/selection.h"

#include <fmt/format.h>

#include "api/status.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/selectable.h"
#include "api/schema/conversion/conversion.h"
#include "api/schema/custom_resource.h"
#include "base/bytes.h"

namespace apiserver {
namespace {

// The field numbers of a path such as "spec.clusterIP"; empty unless it leads to a single string.
std::vector<int> wire_path(const google::protobuf::Descriptor* type, std::string_view path) {
    std::vector<int> out;
    for (;;) {
        const auto dot = path.find('.');
        const auto* field =
            type == nullptr ? nullptr : type->FindFieldByName(std::string(path.substr(0, dot)));
        if (field == nullptr || field->is_repeated()) return {};
        out.push_back(field->number());
        if (dot == std::string_view::npos)
            return field->cpp_type() == field->CPPTYPE_STRING ? out : std::vector<int>();
        type = field->message_type();
        path.remove_prefix(dot + 1);
    }
}

}  // namespace

base::Result<Selection> Selection::parse(const api::ResourceInfo& resource,
                                         std::string namespace_name, std::string name,
                                         std::string_view labels, std::string_view fields,
                                         Shard shard) {
    Selection out;
    out.shard_ = std::move(shard);
    out.prefix_ = resource.storage_key(namespace_name, "");
    out.in_namespace_ = resource.namespaced && !namespace_name.empty();
    out.spans_namespaces_ = resource.namespaced && namespace_name.empty();
    if (!name.empty()) out.name_ = "/" + name;
    auto parsed_labels = api::LabelSelector::parse(labels);
    if (!parsed_labels) return api::bad_request(parsed_labels.error().message);
    out.labels_ = std::move(*parsed_labels);
    auto parsed_fields = api::FieldSelector::parse(fields);
    if (!parsed_fields) return api::bad_request(parsed_fields.error().message);
    out.fields_ = std::move(*parsed_fields);
    std::map<std::string, std::string> known;
    for (auto& term : out.fields_.terms()) {
        if (term.field == "metadata.name" || term.field == "metadata.namespace") continue;
        if (known.empty()) {
            known = kinds::rules_of(resource).selectable(resource);
            std::erase_if(known,
                          [](const auto& row) { return row.first.starts_with("metadata."); });
        }
        const auto it = known.find(term.field);
        if (it == known.end()) {
            if (known.empty() && !kinds::rules_of(resource).facts().unstructured)
                return api::bad_request(
                    fmt::format("\"{}\" is not a known field selector: only \"metadata.name\", "
                                "\"metadata.namespace\"",
                                term.field));
            return api::bad_request("field label not supported: " + term.field);
        }
        term.field = it->second;
    }
    const auto is_own = [](const auto& term) { return !term.field.starts_with("metadata."); };
    if (!resource.has_own_message() && std::ranges::any_of(out.fields_.terms(), is_own)) {
        if (resource.converted_by_webhook)
            std::swap(out.fields_, out.shown_fields_);
        else
            out.defaulted_as_ = &resource;
    }
    // A name is compared with the key, which needs no decoding. Kubelets select secrets by name.
    if (const auto* one = out.fields_.required("metadata.name"); one && out.name_.empty())
        out.name_ = "/" + *one;
    const bool is_indexed = !kinds::rules_of(resource).facts().node_name_path.empty();
    if (const auto* node = out.fields_.required("spec.nodeName"); node && is_indexed)
        out.node_ = *node;
    // With a slash, a name would match the end of a namespace too.
    const bool is_plain_name = out.name_.size() > 1 && out.name_.rfind('/') == 0;
    auto& terms = out.fields_.terms();
    std::erase_if(terms, [&](const auto& term) {
        if (!term.equal) return false;
        if (term.field == "metadata.name") return is_plain_name && "/" + term.value == out.name_;
        return term.field == "spec.nodeName" && term.value == out.node_;
    });
    terms.shrink_to_fit();
    if (!resource.has_own_message()) return out;
    const auto* type = api::stored_as(resource).prototype().GetDescriptor();
    for (const auto& term : terms)
        out.wire_paths_.push_back(wire_path(type, term.field));
    if (std::ranges::any_of(out.wire_paths_, [](const auto& path) { return path.empty(); }))
        out.wire_paths_.clear();
    return out;
}

std::string Selection::topic() const {
    if (is_one_key()) return prefix_ + name_.substr(1);
    if (node_ && !node_->empty()) return *node_;
    return in_namespace_ ? prefix_ : "";
}

std::string Selection::signature() const {
    if (!name_.empty() || node_ || (labels_.empty() && fields_.empty() && shard_.is_whole()))
        return "";
    // Not with {:?}, which escapes the byte 0xA0 and the character U+00A0 alike.
    std::string out;
    base::append_field(&out, 1, labels_.to_string());
    if (!shard_.is_whole()) base::append_field(&out, 6, shard_.text());
    if (defaulted_as_ != nullptr)
        base::append_field(
            &out, 5, fmt::format("{} {}", fmt::ptr(defaulted_as_), defaulted_as_->generation));
    for (const auto& term : fields_.terms()) {
        base::append_field(&out, 2, term.field);
        base::append_field(&out, term.equal ? 3 : 4, term.value);
    }
    return out;
}

void Selection::for_each_candidate(const ObjectCache& cache, const ObjectCache::Visit& visit,
                                   std::string_view from) const {
    if (is_one_key()) {
        if (const auto object = cache.find(topic()); object && object->key() >= from) visit(object);
    } else if (node_ && !node_->empty()) {
        cache.for_each_on_node(*node_, prefix_, visit, from);
    } else {
        cache.for_each(prefix_, visit, from);
    }
}

bool Selection::matches(const CachedPtr& object) const {
    if (!name_.empty() && !object->key().ends_with(name_)) return false;
    if (node_ && object->node() != *node_) return false;
    for (const auto& requirement : labels_.requirements()) {
        const auto found = object->label(requirement.key);
        const std::string value(found.value_or(""));
        if (!requirement.matches(found ? &value : nullptr)) return false;
    }
    if (!shard_.contains(*object)) return false;
    if (fields_.empty()) return true;
    // in_version() returns null if the CRD gained a conversion webhook since parse().
    const auto defaulted = defaulted_as_ ? Cached::in_version(object, *defaulted_as_) : nullptr;
    return matches_fields(defaulted ? *defaulted : *object);
}

bool Selection::matches_fields(const Cached& object) const {
    if (wire_paths_.empty() || !object.is_protobuf()) {
        const auto held = object.object();
        return fields_.matches(
            [&](std::string_view path) { return kinds::selectable_field(*held, path); });
    }
    return std::ranges::equal(
        fields_.terms(), wire_paths_, [&](const auto& term, const auto& path) {
            return (object.sections().find(path).value_or("") == term.value) == term.equal;
        });
}

bool Selection::matches_shown(const Cached& object) const {
    if (!needs_shown()) return true;
    const auto held = object.object();
    return shown_fields_.matches(
        [&](std::string_view path) { return kinds::selectable_field(*held, path); });
}

}  // namespace apiserver
