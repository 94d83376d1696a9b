#pragma once
// KindRules: what differs between kinds. Built-in kinds have a row each (built_in.h), those of
// CustomResourceDefinitions do as their definition says (custom.h). What all kinds have in common
// when their objects are written: kind.h. Pure: objects in, objects and faults out. `resource` is
// the one that the rules are of.

#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/object.h"
#include "api/proto/autoscaling_v1.pb.h"
#include "base/result.h"
#include "api/kinds/cells.h"
#include "api/kinds/place.h"
#include "api/schema/apply/merge.h"
#include "api/schema/cel/type.h"
#include "api/schema/structural/schema.h"

namespace kinds {

using Warnings = std::vector<std::string>;

struct Facts {
    // The generation counts changes of all but metadata and status.
    bool generation = false;
    // What a client sends as status with a new object is kept (nodes register themselves with it).
    bool keep_status_on_create = false;
    // An update of the object itself also writes its status.
    bool keep_status_on_update = false;
    // A PUT on a name that does not exist creates it.
    bool create_on_update = false;
    // A PUT that names no version replaces whatever is there; false: it is refused.
    bool unconditional_update = true;
    // Who deletes one without saying what becomes of its dependents leaves them where they are.
    bool orphans_dependents = false;
    // What a client should know who deletes one so.
    const char* warning_on_delete = nullptr;
    // A deletion adds no finalizer for the garbage collector.
    bool ignores_propagation_policy = false;
    // There is a protobuf form of its objects.
    bool protobuf = true;
    // Strategic merge patches go by what a built-in type says of its fields.
    bool strategic_merge = true;
    // Upstream has no Go type for it, which shows in the words of some answers.
    bool unstructured = false;
    // Finalizers need not say whose they are.
    bool plain_finalizers = false;
    // No default of the spec depends on the rest of the object or the other way round, and these
    // rules never write to an unchanged spec. An update of the status or of the metadata can then
    // share the stored one (api/shared_spec.h).
    bool lends_spec = false;
    // An update raises the generation even if it only sets fields that a feature gate drops.
    bool counts_dropped_fields = false;
    // An update gets back annotations that it omits, so it may turn out to change nothing.
    bool restores_annotations = false;
    // Objects are deleted after --event-ttl.
    bool expires = false;
    // A deletion returns the object instead of a Status.
    bool returns_deleted = false;
    // Updates keep a node or a leader alive, so overload protection lets them through.
    bool is_heartbeat = false;
    // Objects are not stored, but computed when they are read.
    bool is_computed = false;
    // An object is cluster-scoped, but is authorized as if it were in the namespace of its name.
    bool is_own_namespace = false;
    // An object may be any number of times larger when it is decoded than when it is stored.
    bool expands_freely = false;
    // The field numbers of spec.nodeName, if the watch cache indexes it.
    std::span<const int> node_name_path;
    // What is wrong with metadata.name, "" for nothing.
    Place::Rule bad_name = api::bad_dns1123_subdomain;
};

class KindRules {
  public:
    using Resource = api::ResourceInfo;

    explicit KindRules(const Facts& facts) : facts_(facts) {}
    virtual ~KindRules() = default;
    const Facts& facts() const { return facts_; }

    // What is stored of an object.
    virtual std::string encode(const Resource& resource, const api::Message& object) const = 0;
    // Of what a client sent, or a patch made: drops what the kind does not know, and tells
    // `dropped` (may be null).
    virtual base::Status read(const Resource& resource, api::Message* object,
                              api::JsonProblems* dropped, api::structural::Nulls nulls) const = 0;
    // An object that is stored in another version, at `revision`, as this resource shows it.
    virtual api::ObjectPtr shown(const Resource& resource, api::ObjectPtr stored,
                                 std::int64_t revision) const = 0;
    // What users of this version should know; "" while it is not deprecated.
    virtual std::string deprecation(const Resource& resource) const = 0;
    // Forbidden while no new objects are taken.
    virtual base::Status may_create(const Resource& resource, std::string_view name) const = 0;

    virtual void set_defaults(const Resource& resource, api::Message* object) const = 0;
    // The same for what replaces `old`. It skips a spec that is known to be that of `old`.
    virtual void set_update_defaults(const Resource& resource, api::Message* object,
                                     const api::Message& old) const = 0;
    // Sets what a new object begins with.
    virtual void prepare(const Resource& resource, api::Message* object) const = 0;
    // Keeps of `old` what a write through `subresource` ("": the object itself) leaves alone.
    virtual void prepare_update(const Resource& resource, api::Message* object,
                                const api::Message& old, std::string_view subresource) const = 0;
    // Of an object that has just been marked for deletion: what has to happen before it ends.
    virtual void prepare_delete(api::Message* /*object*/) const {}
    // The seconds that a deletion leaves the object. Nullopt if the kind has no grace period.
    virtual std::optional<std::int64_t> grace_seconds(
        const api::Message& /*object*/, std::optional<std::int64_t> /*requested*/) const {
        return std::nullopt;
    }
    // Whether anything besides metadata.finalizers delays its deletion.
    virtual bool delays_deletion(const api::Message& /*object*/) const { return false; }
    // `at`: the object. After defaults.
    virtual void check_new(const Resource& resource, const api::Message& object,
                           const Place& at) const = 0;
    virtual void check_update(const Resource& resource, const api::Message& object,
                              const api::Message& old, std::string_view subresource,
                              const Place& at) const = 0;
    // What its writer should know though it is right. `old`: null when it is new.
    virtual Warnings warnings(const api::Message& object, const api::Message* old) const = 0;

    // The resources whose objects are the same things, this one among them.
    virtual std::vector<const Resource*> versions(const Resource& resource) const = 0;
    // That of a version; null when there is none.
    const Resource* in_version(const Resource& resource, const std::string& api_version) const;
    // How its fields are merged, and whose they are.
    virtual const api::apply::Type& type(const Resource& resource) const = 0;
    // What expressions can know of its objects beforehand.
    virtual api::cel::TypePtr expression_type(const Resource& resource) const = 0;
    // `before` and `after` are as they are stored.
    virtual api::apply::Difference compare(const Resource& resource, const api::Message& before,
                                           const api::Message& after) const = 0;
    // The set of a new object's fields but for `left_out`, as JSON.
    virtual std::string fields_of_new(const Resource& resource, const api::Message& object,
                                      std::string_view left_out) const = 0;

    // Of a resource that has this subresource.
    virtual base::Result<api::autoscaling::Scale> scale(const Resource& resource,
                                                        const api::Message& object) const = 0;
    virtual base::Status set_replicas(const Resource& resource, api::Message* object,
                                      std::int32_t replicas) const = 0;
    // Field selectors beside name and namespace: the label, and where the field stands.
    virtual std::map<std::string, std::string> selectable(const Resource& resource) const = 0;
    // The columnDefinitions of a Table, and the row of an object that is as `resource` shows it.
    virtual boost::json::array columns(const Resource& resource) const = 0;
    virtual Cells cells(const Resource& resource, const api::Message& object,
                        const CellContext& context) const = 0;

  private:
    const Facts facts_;
};

const KindRules& rules_of(const api::ResourceInfo& resource);

}  // namespace kinds
