#include "api/kinds/custom.h"

#include <array>
#include <set>

#include "api/codec/duplicates.h"
#include "api/codec/json.h"
#include "api/codec/json_equal.h"
#include "api/proto/custom.pb.h"
#include "api/status.h"
#include "api/kinds/object_type.h"
#include "api/kinds/scale.h"
#include "api/schema/apply/message_types.h"
#include "api/schema/custom_resource.h"
#include "api/schema/settled_spec.h"
#include "api/schema/structural/scale.h"

namespace kinds {

namespace {

// Makes a member of `object` what it is in `from`.
void take_member(boost::json::object* object, const boost::json::object& from, const char* name) {
    if (const auto* value = from.if_contains(name))
        (*object)[name] = *value;
    else
        object->erase(name);
}

using coxswain::api::CustomObject;

// The length of the leading members that both objects have in the same text, with the brace or the
// comma after them. The status usually comes last, so that covers an unchanged spec.
std::size_t common_members(std::string_view a, std::string_view b) {
    const auto common = static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
    std::size_t out = 1;
    int depth = 0;
    for (std::size_t i = 0; i <= common && i < std::min(a.size(), b.size()); ++i) {
        const auto ends_member = [](char c) { return c == ',' || c == '}'; };
        if (depth == 1 && ends_member(a[i]) && ends_member(b[i])) out = i + 1;
        if (a[i] == '{' || a[i] == '[') ++depth;
        if (a[i] == '}' || a[i] == ']') --depth;
        if (a[i] != '"') continue;
        for (++i; i < common && a[i] != '"'; ++i)
            if (a[i] == '\\') ++i;
    }
    return out;
}

// Both objects without those members and without managedFields, which are most of their JSON.
std::array<CustomObject, 2> differing_parts(const api::Message& a, const api::Message& b) {
    std::array out{api::as<CustomObject>(a), api::as<CustomObject>(b)};
    const std::size_t common = common_members(out[0].fields(), out[1].fields());
    for (CustomObject& one : out) {
        one.mutable_metadata()->clear_managedfields();
        one.set_fields(common < one.fields().size() ? "{" + one.fields().substr(common) : "");
    }
    return out;
}

bool has_status(const api::ResourceInfo& resource) {
    return resource.subresource("status") != nullptr;
}

class CustomRules final : public KindRules {
  public:
    CustomRules()
        : KindRules({.generation = true,
                     .unconditional_update = false,
                     .protobuf = false,
                     .strategic_merge = false,
                     .unstructured = true,
                     .plain_finalizers = true,
                     .expands_freely = true}) {}

    std::string encode(const Resource& resource, const api::Message& object) const override {
        return api::to_json(object,
                            {std::string(resource.storage_version), std::string(resource.kind)});
    }

    base::Status read(const Resource& resource, api::Message* object, api::JsonProblems* dropped,
                      api::structural::Nulls nulls) const override {
        return api::read_custom(resource, object, dropped, nulls);
    }

    api::ObjectPtr shown(const Resource& resource, api::ObjectPtr stored,
                         std::int64_t revision) const override {
        return api::complete_custom(resource, std::move(stored), revision,
                                    resource.custom->stored());
    }

    std::string deprecation(const Resource& resource) const override {
        return resource.custom->deprecation();
    }

    base::Status may_create(const Resource& resource, std::string_view name) const override {
        // The objects of a definition that is going away are being removed.
        if (!api::is_deleting(resource.custom->definition())) return {};
        return api::forbidden(resource.qualified(), name,
                              "create not allowed while custom resource definition is terminating");
    }

    void set_defaults(const Resource& resource, api::Message* object) const override {
        api::set_custom_defaults(resource, object);
    }

    void set_update_defaults(const Resource& resource, api::Message* object,
                             const api::Message& old) const override {
        const api::SettledSpec spec(resource, old);
        const auto stub = spec.stub_of(*object);
        if (stub) set_defaults(resource, stub.get());
        if (!stub || !spec.restore(stub.get())) return set_defaults(resource, object);
        static_cast<CustomObject*>(object)->set_fields(api::as<CustomObject>(*stub).fields());
    }

    void prepare(const Resource& resource, api::Message* object) const override {
        if (!has_status(resource)) return;
        auto fields = api::custom_fields(*object);
        if (fields.erase("status") == 0) return;
        resource.custom->schema().set_defaults(&fields);
        api::set_custom_fields(object, fields);
    }

    void prepare_update(const Resource& resource, api::Message* object, const api::Message& old,
                        std::string_view subresource) const override {
        const std::string& stored = api::as<CustomObject>(old).fields();
        if (api::as<CustomObject>(*object).fields() == stored) return;
        // Earlier releases stored other text for the same value, which is no reason for a write.
        const auto keep_stored = [&] { static_cast<CustomObject*>(object)->set_fields(stored); };
        if (subresource == "status") {
            const auto parts = differing_parts(*object, old);
            const auto now = api::custom_fields(parts[0]), was = api::custom_fields(parts[1]);
            if (api::objects_equal(now, was)) return keep_stored();
            if (now.size() == now.count("status") && was.size() == was.count("status")) return;
        }
        auto fields = api::custom_fields(*object);
        const auto before = api::custom_fields(old);
        if (subresource == "status")
            take_member(&fields, std::exchange(fields, before), "status");
        else if (has_status(resource))
            take_member(&fields, before, "status");
        if (api::objects_equal(fields, before)) return keep_stored();
        api::set_custom_fields(object, fields);
        auto* m = api::mutable_meta(object);
        if (subresource != "status") m->set_generation(m->generation() + 1);
    }

    void check_new(const Resource& resource, const api::Message& object,
                   const Place& at) const override {
        const auto now = json_to_check(resource, object);
        check_scale(resource, now, false, at);
        resource.custom->schema().validate(now.as_object(), nullptr, at.errors());
    }

    void check_update(const Resource& resource, const api::Message& object, const api::Message& old,
                      std::string_view subresource, const Place& at) const override {
        const bool is_status = subresource == "status";
        if (is_status && at.errors()->empty() && is_valid_status(resource, object, old)) return;
        check_whole(resource, object, old, is_status, at);
    }

    Warnings warnings(const api::Message& object, const api::Message* old) const override {
        std::set<std::string_view> added;
        for (const std::string& name : api::meta_of(object).finalizers())
            if (name.find('/') == name.npos) added.insert(name);
        for (const char* standard : {"orphan", "foregroundDeletion", "kubernetes"})
            added.erase(standard);
        if (old != nullptr)
            for (const std::string& name : api::meta_of(*old).finalizers())
                added.erase(name);
        Warnings out;
        for (const std::string_view name : added)
            if (out.size() < api::kMaxProblems)
                out.push_back(fmt::format(
                    "metadata.finalizers: {:?}: prefer a domain-qualified finalizer name {}to "
                    "avoid accidental conflicts with other finalizer writers",
                    name, name.find('.') == name.npos ? "" : "including a path (/) "));
        return out;
    }

    std::vector<const Resource*> versions(const Resource& resource) const override {
        std::vector<const Resource*> out;
        for (const auto* version : resource.custom->versions())
            out.push_back(&version->info());
        return out;
    }

    const api::apply::Type& type(const Resource& resource) const override {
        return resource.custom->type();
    }

    api::cel::TypePtr expression_type(const Resource& resource) const override {
        return custom_type(*resource.custom);
    }

    api::apply::Difference compare(const Resource& resource, const api::Message& before,
                                   const api::Message& after) const override {
        const auto parts = differing_parts(before, after);
        return api::apply::compare(parts[0], parts[1], type(resource));
    }

    std::string fields_of_new(const Resource& resource, const api::Message& object,
                              std::string_view left_out) const override {
        auto fields = compare(resource, resource.prototype(), object).changed();
        fields.cut({.text = std::string(left_out)});
        return fields.to_json();
    }

    base::Result<api::autoscaling::Scale> scale(const Resource& resource,
                                                const api::Message& object) const override {
        return custom_scale(resource, object);
    }

    base::Status set_replicas(const Resource& resource, api::Message* object,
                              std::int32_t replicas) const override {
        return set_custom_replicas(resource, object, replicas);
    }

    std::map<std::string, std::string> selectable(const Resource& resource) const override {
        std::map<std::string, std::string> out;
        for (const auto& field : resource.custom->version().selectablefields()) {
            // ".spec.colour" is selected as spec.colour.
            const auto path = field.jsonpath().substr(1);
            out.emplace(path, path);
        }
        return out;
    }

    boost::json::array columns(const Resource& resource) const override {
        return resource.custom->columns().definitions();
    }

    Cells cells(const Resource& resource, const api::Message& object,
                const CellContext& context) const override {
        return resource.custom->columns().cells(json_of(resource, object).as_object(), context.now);
    }

  private:
    static boost::json::value json_of(const Resource& resource, const api::Message& object) {
        return api::to_value(object, {resource.api_version(), std::string(resource.kind)});
    }

    // No schema speaks of managedFields, which are often half of an object.
    static boost::json::value json_to_check(const Resource& resource, const api::Message& object) {
        const auto bare = api::clone(object);
        api::mutable_meta(bare.get())->clear_managedfields();
        return json_of(resource, *bare);
    }

    static void check_whole(const Resource& resource, const api::Message& object,
                            const api::Message& old, bool is_status, const Place& at) {
        const auto now = json_to_check(resource, object);
        const auto before = json_to_check(resource, old);
        check_scale(resource, now, is_status, at);
        const auto& schema = resource.custom->schema();
        if (is_status)
            schema.validate_status(now.as_object(), before.as_object(), at.errors());
        else
            schema.validate(now.as_object(), &before.as_object(), at.errors());
    }

    // True only if a status update is valid whatever its unchanged spec says.
    static bool is_valid_status(const Resource& resource, const api::Message& object,
                                const api::Message& old) {
        const auto& scale = resource.custom->version().subresources().scale();
        if (resource.custom->schema().has_rules_on_spec() ||
            scale.labelselectorpath().starts_with(".spec"))
            return false;
        const api::SettledSpec spec(resource, old);
        const auto stub = spec.stub_of(object);
        FieldErrors errors;
        if (stub) check_whole(resource, *stub, *spec.stub_of(old), true, Place("", &errors));
        return stub && errors.empty();
    }

    static void check_scale(const Resource& resource, const boost::json::value& object,
                            bool status_only, const Place& at) {
        const auto& parts = resource.custom->version().subresources();
        if (parts.has_scale())
            api::structural::check_scale(parts.scale(), object.as_object(), status_only,
                                         at.errors());
    }
};

}  // namespace

const KindRules& custom_rules() {
    static const CustomRules rules;
    return rules;
}

}  // namespace kinds
