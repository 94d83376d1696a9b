#include "api/kinds/built_in.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <unordered_map>

#include "api/codec/envelope.h"
#include "api/codec/equal.h"
#include "api/release.h"
#include "api/shared_spec.h"
#include "api/util.h"
#include "api/kinds/columns.h"
#include "api/kinds/groups.h"
#include "api/kinds/kind.h"
#include "api/kinds/object_type.h"
#include "api/kinds/ratchet.h"
#include "api/kinds/scale.h"
#include "api/kinds/selectable.h"
#include "api/schema/apply/message_types.h"
#include "api/schema/conversion/conversion.h"

namespace kinds {

namespace {

using google::protobuf::FieldDescriptor;

const FieldDescriptor* field(const api::Message& m, const char* name) {
    return m.GetDescriptor()->FindFieldByName(name);
}

// Makes field `name` of `object` what it is in `from`.
void take_field(api::Message* object, const api::Message& from, const char* name) {
    const auto* f = field(*object, name);
    if (f == nullptr || f->is_repeated() || f->message_type() == nullptr) return;
    const auto* reflection = object->GetReflection();
    if (!reflection->HasField(from, f)) return reflection->ClearField(object, f);
    const api::Message& wanted = reflection->GetMessage(from, f);
    if (auto* part = reflection->MutableMessage(object, f); !api::same(*part, wanted))
        part->CopyFrom(wanted);
}

// But for metadata and status: some kinds have no spec around what they say.
bool same_content(const api::Message& a, const api::Message& b) {
    const auto& fields = api::codec::type_info(a);
    return std::all_of(fields.begin(), fields.end(), [&](const auto& f) {
        return f.name == "metadata" || f.name == "status" || api::codec::is_equal(a, b, f);
    });
}

// What an earlier version stored may lack a default of this one: getting it is no change.
std::unique_ptr<api::Message> with_defaults(const api::Message& stored) {
    auto out = api::clone(stored);
    set_defaults(out.get());
    return out;
}

class BuiltInRules final : public KindRules {
  public:
    explicit BuiltInRules(const BuiltIn& own) : KindRules(own.facts), own_(own) {}

    std::string encode(const Resource& resource, const api::Message& object) const override {
        const std::string version(api::storage_version_of(resource).api_version);
        return api::encode_envelope({version, std::string(resource.kind)}, object);
    }

    // Who decodes it tells what a message does not know.
    base::Status read(const Resource& /*resource*/, api::Message* /*object*/,
                      api::JsonProblems* /*dropped*/,
                      api::structural::Nulls /*nulls*/) const override {
        return {};
    }

    api::ObjectPtr shown(const Resource& resource, api::ObjectPtr stored,
                         std::int64_t /*revision*/) const override {
        return api::in_version(std::move(stored), resource);
    }

    std::string deprecation(const Resource& /*resource*/) const override {
        return own_.deprecation;
    }

    base::Status may_create(const Resource& /*resource*/,
                            std::string_view /*name*/) const override {
        return {};
    }

    void set_defaults(const Resource& /*resource*/, api::Message* object) const override {
        kinds::set_defaults(object);
    }

    void set_update_defaults(const Resource& /*resource*/, api::Message* object,
                             const api::Message& old) const override {
        if (!api::shares_spec(*object, old)) return kinds::set_defaults(object);
        api::codec::type_info(*object).slots.at("status").field->for_each_message(
            object, [](api::Message* status) { kinds::set_defaults(status); });
    }

    void complete_stored(api::Message* object) const {
        kinds::set_defaults(object);
        if (own_.complete_stored != nullptr) own_.complete_stored(object);
    }

    void prepare(const Resource& resource, api::Message* object) const override {
        if (resource.subresource("status") != nullptr && !facts().keep_status_on_create)
            if (const auto* f = field(*object, "status"))
                object->GetReflection()->ClearField(object, f);
        if (own_.prepare != nullptr) own_.prepare(object);
        kinds::set_defaults(object);
    }

    void prepare_update(const Resource& resource, api::Message* object, const api::Message& old,
                        std::string_view subresource) const override {
        if (subresource == "status") {
            take_field(object, old, "spec");
        } else if (resource.subresource("status") != nullptr && subresource != "approval" &&
                   subresource != "binding" && !facts().keep_status_on_update) {
            take_field(object, old, "status");
        }
        if (own_.prepare_update != nullptr) own_.prepare_update(object, old, subresource);
        // What the old object had may lack what has become a default since.
        set_update_defaults(resource, object, old);
        // A node's name is no wish of the pod's owner.
        const bool counts = subresource != "status" && subresource != "binding";
        if (facts().generation && counts && !same_content(*object, old) &&
            !same_content(*object, *with_defaults(old)))
            api::mutable_meta(object)->set_generation(api::meta_of(old).generation() + 1);
    }

    void prepare_delete(api::Message* object) const override {
        if (own_.prepare_delete != nullptr) own_.prepare_delete(object);
    }

    std::optional<std::int64_t> grace_seconds(
        const api::Message& object, std::optional<std::int64_t> requested) const override {
        if (own_.grace_seconds == nullptr) return std::nullopt;
        return own_.grace_seconds(object, requested);
    }

    bool delays_deletion(const api::Message& object) const override {
        return own_.delays_deletion != nullptr && own_.delays_deletion(object);
    }

    void check_new(const Resource& /*resource*/, const api::Message& object,
                   const Place& at) const override {
        if (own_.check != nullptr) own_.check(object, at);
        if (own_.check_new != nullptr) own_.check_new(object, at);
    }

    void check_update(const Resource& /*resource*/, const api::Message& object,
                      const api::Message& old, std::string_view subresource,
                      const Place& at) const override {
        if (subresource.empty()) {
            if (own_.check != nullptr) check_again(object, old, at);
            if (own_.check_update != nullptr) check_change(object, old, at);
        } else if (subresource == "status") {
            if (own_.check_status != nullptr) own_.check_status(object, old, at);
        } else if (own_.check_part != nullptr) {
            own_.check_part(object, old, subresource, at);
        }
    }

    Warnings warnings(const api::Message& object, const api::Message* old) const override {
        return own_.warnings == nullptr ? Warnings() : own_.warnings(object, old);
    }

    std::vector<const Resource*> versions(const Resource& resource) const override {
        const Resource* stored = &api::stored_as(resource);
        std::vector<const Resource*> out;
        for (const auto& other : api::all_resources())
            if (other.kind == resource.kind && !other.storage_prefix.empty() &&
                &api::stored_as(other) == stored)
                out.push_back(&other);
        return out;
    }

    const api::apply::Type& type(const Resource& resource) const override {
        return api::apply::type_of(resource.prototype().GetDescriptor());
    }

    api::cel::TypePtr expression_type(const Resource& resource) const override {
        return message_type(resource.prototype().GetDescriptor());
    }

    api::apply::Difference compare(const Resource& resource, const api::Message& before,
                                   const api::Message& after) const override {
        if (api::is_stored_as_served(resource)) return api::apply::compare(before, after);
        return api::apply::compare(*api::convert(before, resource), *api::convert(after, resource));
    }

    std::string fields_of_new(const Resource& resource, const api::Message& object,
                              std::string_view left_out) const override {
        if (api::is_stored_as_served(resource)) return api::apply::fields_of_new(object, left_out);
        return api::apply::fields_of_new(*api::convert(object, resource), left_out);
    }

    base::Result<api::autoscaling::Scale> scale(const Resource& /*resource*/,
                                                const api::Message& object) const override {
        return built_in_scale(object);
    }

    base::Status set_replicas(const Resource& /*resource*/, api::Message* object,
                              std::int32_t replicas) const override {
        set_built_in_replicas(object, replicas);
        return {};
    }

    std::map<std::string, std::string> selectable(const Resource& resource) const override {
        return built_in_selectable(resource);
    }

    boost::json::array columns(const Resource& resource) const override {
        const auto& stored = as_stored(resource);
        return stored.own_.cells == nullptr ? plain_columns() : built_in_columns(resource.kind);
    }

    Cells cells(const Resource& resource, const api::Message& object,
                const CellContext& context) const override {
        const auto& own = as_stored(resource).own_;
        if (own.cells == nullptr) return plain_cells(object);
        const Resource& stored = api::stored_as(resource);
        return own.cells(&stored == &resource ? object : *api::convert(object, stored), context);
    }

  private:
    // The rules of the resource as which its objects are stored.
    static const BuiltInRules& as_stored(const Resource& resource) {
        return static_cast<const BuiltInRules&>(built_in_rules(api::stored_as(resource)));
    }

    void check_again(const api::Message& object, const api::Message& old, const Place& at) const {
        FieldErrors now;
        own_.check(object, Place("", &now));
        if (now.empty()) return;
        FieldErrors before;
        own_.check(old, Place("", &before));
        note_new(std::move(now), before, at.errors());
    }

    void check_change(const api::Message& object, const api::Message& old, const Place& at) const {
        FieldErrors found;
        own_.check_update(object, old, Place("", &found));
        if (found.empty()) return;
        const auto defaulted = with_defaults(old);
        if (!api::same(*defaulted, old)) return own_.check_update(object, *defaulted, at);
        for (auto& error : found)
            api::add_error(at.errors(), std::move(error));
    }

    const BuiltIn own_;
};

auto make_table() {
    std::unordered_map<const api::ResourceInfo*, const BuiltInRules*> out;
    static std::deque<BuiltInRules> all;
    for (const auto& group : groups()) {
        for (const auto& row : group.rows) {
            const BuiltInRules& rules = all.emplace_back(row.rules);
            for (const auto& resource : api::all_resources())
                if (resource.plural == row.plural && resource.group == group.name)
                    out.emplace(&resource, &rules);
        }
    }
    return out;
}

}  // namespace

const KindRules& built_in_rules(const api::ResourceInfo& resource) {
    static const BuiltInRules plain{BuiltIn{}};
    static const auto table = make_table();
    const auto it = table.find(&resource);
    return it == table.end() ? plain : *it->second;
}

void complete_stored(const api::ResourceInfo& resource, api::Message* object) {
    static_cast<const BuiltInRules&>(built_in_rules(resource)).complete_stored(object);
}

}  // namespace kinds
