#include "api/schema/custom_resource.h"

#include <algorithm>
#include <charconv>
#include <tuple>

#include "api/codec/json_equal.h"
#include "api/codec/raw_json.h"
#include "api/codec/server_json.h"
#include "api/conditions.h"
#include "api/proto/custom.pb.h"
#include "api/util.h"
#include "base/built_once.h"
#include "base/bytes.h"
#include "base/sha256.h"

namespace api {
namespace {

using apiextensions::CustomResourceDefinition;
using apiextensions::CustomResourceDefinitionVersion;

const std::string& storage_version(const CustomResourceDefinition& d) {
    for (const auto& v : d.spec().versions())
        if (v.storage()) return v.name();
    return d.spec().versions(0).name();
}

// Two resources with the same identity are one.
std::string identity(const ResourceInfo& r) {
    std::string out;
    const auto add = [&](std::string_view word) { out.append(word) += '\n'; };
    for (const auto word :
         {r.group, r.version, r.plural, r.kind, r.own_list_kind, r.singular, r.storage_version})
        add(word);
    add(r.namespaced ? "namespaced" : "cluster");
    for (const auto& sub : r.subresources)
        add(sub.name);
    for (const auto* list : {&r.short_names, &r.categories}) {
        add("");
        for (const auto word : *list)
            add(word);
    }
    return out;
}

// Its objects would lie among those of the built-in resource.
bool is_built_in(std::string_view group, std::string_view plural) {
    const auto& all = all_resources();
    return std::any_of(all.begin(), all.end(),
                       [&](const auto& r) { return r.group == group && r.plural == plural; });
}

std::shared_ptr<const structural::Schema> schema_of(
    const CustomResourceDefinitionVersion& version) {
    if (version.has_schema())
        if (auto made = structural::Schema::make(&version.schema().openapiv3schema())) return made;
    // Of a definition that was stored without being checked, nothing is known.
    return structural::Schema::make(nullptr);
}

}  // namespace

CompiledSchema::CompiledSchema(const CustomResourceDefinitionVersion& version)
    : schema(schema_of(version)), type(*schema) {}

std::shared_ptr<const CompiledSchema> CompiledSchema::of(
    const CustomResourceDefinitionVersion& version) {
    static auto* const all = new base::BuiltOnce<CompiledSchema>;
    return all->get(version.has_schema() ? base::sha256(stable_bytes(version.schema())) : "",
                    [&] { return std::make_unique<CompiledSchema>(version); });
}

CustomResource::CustomResource(const CustomResourceDefinition& d, int index) {
    const auto& v = d.spec().versions(index);
    const auto word = [&](std::string text) -> std::string_view {
        words_.push_back(std::make_unique<const std::string>(std::move(text)));
        return *words_.back();
    };
    const auto words = [&](const auto& list) {
        std::vector<std::string_view> all;
        for (const auto& text : list)
            all.push_back(word(text));
        return all;
    };
    const auto& names = d.status().acceptednames();
    info_.group = word(d.spec().group());
    info_.version = word(v.name());
    info_.kind = word(names.kind());
    info_.own_list_kind = word(names.listkind());
    info_.plural = word(names.plural());
    info_.singular = word(names.singular());
    info_.short_names = words(names.shortnames());
    info_.categories = words(names.categories());
    info_.namespaced = d.spec().scope() == "Namespaced";
    info_.verbs = {"delete", "deletecollection", "get",    "list",
                   "patch",  "create",           "update", "watch"};
    const std::vector<std::string_view> verbs{"get", "patch", "update"};
    if (v.subresources().has_status())
        info_.subresources.push_back({"status", "", info_.kind, verbs});
    if (v.subresources().has_scale())
        info_.subresources.push_back({"scale", "autoscaling/v1", "Scale", verbs});
    info_.storage_prefix = word("/registry/" + d.spec().group() + "/" + names.plural());
    info_.storage_version = word(d.spec().group() + "/" + storage_version(d));
    const std::string hash = base::sha256(std::string(info_.storage_version) + "/" + names.kind());
    info_.storage_version_hash = word(base::base64_encode(hash.substr(0, 8)));
    info_.message_name = kCustomObject;
    info_.custom = this;
}

void CustomResource::set(const Ptr<CustomResourceDefinition>& definition, int index) {
    const bool same = definition_ != nullptr && index == index_ &&
                      definition_->metadata().uid() == definition->metadata().uid() &&
                      definition_->metadata().generation() == definition->metadata().generation();
    definition_ = definition;
    index_ = index;
    info_.generation = definition->metadata().generation();
    info_.converted_by_webhook = definition->spec().conversion().strategy() == "Webhook";
    if (same) return;
    compiled_.reset();
    columns_.reset();
}

const CustomResource& CustomResource::stored() const {
    for (const auto* other : versions_)
        if (other->version().storage()) return *other;
    return *this;
}

std::string CustomResource::deprecation() const {
    if (!version().deprecated()) return {};
    if (version().has_deprecationwarning()) return version().deprecationwarning();
    const std::string kind = " " + std::string(info_.kind);
    std::string out = info_.api_version() + kind + " is deprecated";
    const CustomResource* better = this;
    for (const auto* other : versions_)
        if (other->version().served() && !other->version().deprecated() &&
            is_preferred_version(other->info_.version, better->info_.version))
            better = other;
    if (better != this) out += "; use " + better->info_.api_version() + kind;
    return out;
}

const CompiledSchema& CustomResource::compiled() const {
    if (compiled_ == nullptr) compiled_ = CompiledSchema::of(version());
    return *compiled_;
}

const structural::Schema& CustomResource::schema() const {
    return *compiled().schema;
}

const structural::Columns& CustomResource::columns() const {
    if (columns_ == nullptr) columns_ = std::make_unique<const structural::Columns>(version());
    return *columns_;
}

const apply::Type& CustomResource::type() const {
    return compiled().type.root();
}

void CustomResources::set(const Ptr<CustomResourceDefinition>& definition) {
    erase(definition->metadata().name());
    const auto& names = definition->status().acceptednames();
    if (!has_condition(*definition, "Established") || names.plural().empty() ||
        is_built_in(definition->spec().group(), names.plural()))
        return;
    Versions found;
    std::vector<CustomResource*> all;
    // Objects and their managedFields may still be in a version that is not served.
    for (int i = 0; i < definition->spec().versions_size(); ++i) {
        const auto& version = definition->spec().versions(i);
        auto made = std::make_unique<CustomResource>(*definition, i);
        auto& known = known_[identity(made->info())];
        if (known == nullptr) known = std::move(made);
        known->set(definition, i);
        all.push_back(known.get());
        if (version.served()) found.served.push_back(known.get());
        if (version.storage()) found.stored = known.get();
    }
    for (auto* resource : all) {
        resource->versions_.assign(all.begin(), all.end());
        // With several versions, an object may have been written by the schema of another one.
        resource->info_.complete_since =
            all.size() == 1 ? version_of(*definition) : std::numeric_limits<std::int64_t>::max();
    }
    std::sort(found.served.begin(), found.served.end(), [](const auto* a, const auto* b) {
        return is_preferred_version(a->info().version, b->info().version);
    });
    definitions_[definition->metadata().name()] = std::move(found);
}

void CustomResources::erase(std::string_view name) {
    if (const auto it = definitions_.find(name); it != definitions_.end()) definitions_.erase(it);
}

const ResourceInfo* CustomResources::find(std::string_view group, std::string_view version,
                                          std::string_view plural) const {
    const auto it = definitions_.find(std::string(plural) + "." + std::string(group));
    if (it == definitions_.end()) return nullptr;
    for (const auto* resource : it->second.served)
        if (resource->info().version == version) return &resource->info();
    return nullptr;
}

std::vector<const ResourceInfo*> CustomResources::all() const {
    std::vector<const ResourceInfo*> out;
    for (const auto& [name, versions] : definitions_)
        for (const auto* resource : versions.served)
            out.push_back(&resource->info());
    return out;
}

std::vector<const ResourceInfo*> CustomResources::preferred() const {
    std::vector<const ResourceInfo*> out;
    for (const auto& [name, versions] : definitions_)
        if (const auto& served = versions.served; !served.empty()) {
            const bool stored =
                std::find(served.begin(), served.end(), versions.stored) != served.end();
            out.push_back(stored ? &versions.stored->info() : &served[0]->info());
        }
    return out;
}

const ResourceInfo* CustomResources::stored(std::string_view name) const {
    const auto it = definitions_.find(name);
    return it == definitions_.end() || it->second.stored == nullptr ? nullptr
                                                                    : &it->second.stored->info();
}

ObjectPtr complete_custom(const ResourceInfo& resource, ObjectPtr object, std::int64_t revision,
                          const CustomResource& stored) {
    if (revision >= resource.complete_since) return object;
    auto fields = custom_fields(*object);
    const auto before = fields;
    // It gets the defaults of the version that it is stored in, and none of the one that shows it.
    stored.schema().prune(&fields);
    stored.schema().set_defaults(&fields);
    if (&stored != resource.custom) resource.custom->schema().prune(&fields);
    if (objects_equal(fields, before)) return object;
    auto out = clone(*object);
    set_custom_fields(out.get(), fields);
    return out;
}

bool has_condition(const CustomResourceDefinition& definition, std::string_view type) {
    const auto* c = find_condition(definition.status().conditions(), type);
    return c != nullptr && c->status() == "True";
}

bool is_preferred_version(std::string_view a, std::string_view b) {
    // Greater is better: stable over beta over alpha over anything else, then the numbers.
    using Rank = std::tuple<int, int, int>;
    const auto rank = [](std::string_view v) -> Rank {
        const auto number = [&](int* out) {
            if (v.starts_with('-')) return false;
            const auto [end, ec] = std::from_chars(v.data(), v.data() + v.size(), *out);
            if (ec != std::errc()) return false;
            v.remove_prefix(static_cast<std::size_t>(end - v.data()));
            return true;
        };
        int major = 0, minor = 0;
        if (!v.starts_with('v')) return {0, 0, 0};
        v.remove_prefix(1);
        if (!number(&major)) return {0, 0, 0};
        if (v.empty()) return {3, major, 0};
        const int stability = v.starts_with("beta") ? 2 : v.starts_with("alpha") ? 1 : 0;
        if (stability == 0) return {0, 0, 0};
        v.remove_prefix(stability == 2 ? 4 : 5);
        if (!number(&minor) || !v.empty()) return {0, 0, 0};
        return {stability, major, minor};
    };
    const Rank left = rank(a), right = rank(b);
    return left != right ? left > right : a < b;
}

boost::json::object custom_fields(const Message& object) {
    const auto& text = as<coxswain::api::CustomObject>(object).fields();
    if (text.empty()) return {};
    // Text gets there through the codec only, which has read it once.
    auto fields = parse_server_json(text);
    CHECK(fields.has_value() && fields->is_object(), "an object's fields are no JSON");
    return std::move(fields->get_object());
}

void set_custom_fields(Message* object, const boost::json::object& fields) {
    CHECK(object->GetDescriptor() == coxswain::api::CustomObject::descriptor());
    auto* custom = static_cast<coxswain::api::CustomObject*>(object);
    if (fields.empty())
        custom->clear_fields();
    else
        custom->set_fields(canonical_json(fields));
}

base::Status read_custom(const ResourceInfo& resource, Message* object, JsonProblems* dropped,
                         structural::Nulls nulls) {
    auto fields = custom_fields(*object);
    resource.custom->schema().prune(&fields, dropped, nulls);
    TRY_VOID(resource.custom->schema().read_embedded(&fields, dropped));
    set_custom_fields(object, fields);
    return {};
}

void set_custom_defaults(const ResourceInfo& resource, Message* object) {
    auto fields = custom_fields(*object);
    resource.custom->schema().set_defaults(&fields);
    set_custom_fields(object, fields);
}

}  // namespace api
