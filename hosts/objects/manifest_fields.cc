#include "hosts/objects/manifest_fields.h"

#include <algorithm>
#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>

#include "api/codec/json.h"
#include "base/bytes.h"
#include "base/sha256.h"
#include "hosts/node/host_api.h"
#include "hosts/system/aliases.h"

namespace tools {

namespace {

// The output of kubectl get has these.
constexpr std::string_view kGeneratedFields[] = {
    "/metadata/resourceVersion",
    "/metadata/uid",
    "/metadata/managedFields",
    "/metadata/ownerReferences",
    "/metadata/annotations/coxswain-manifest-digest",
    "/metadata/annotations/deployment.kubernetes.io~1revision",
    "/metadata/annotations/deprecated.daemonset.template.generation"};

// They hold a Job's UID, and are immutable.
constexpr std::string_view kGeneratedJobFields[] = {
    "/metadata/labels/controller-uid", "/metadata/labels/batch.kubernetes.io~1controller-uid",
    "/spec/selector", "/spec/template/metadata/labels/controller-uid",
    "/spec/template/metadata/labels/batch.kubernetes.io~1controller-uid"};

// Null removes the field. Does nothing if `root` lacks it.
void replace_field(json::value* root, std::string_view pointer, const json::value& value) {
    const std::size_t slash = pointer.rfind('/');
    const auto key = boost::replace_all_copy(std::string(pointer.substr(slash + 1)), "~1", "/");
    boost::system::error_code missing;
    json::value* parent = root->find_pointer(pointer.substr(0, slash), missing);
    if (parent == nullptr || !parent->is_object() || !parent->get_object().contains(key)) return;
    if (value.is_null())
        parent->get_object().erase(key);
    else
        parent->get_object()[key] = value;
}

// `map` is labels or annotations. The API server rejects one that is no map.
void add_metadata(json::value* object, const char* map, const char* key, std::string_view value) {
    json::value& entries = object->at("metadata").as_object()[map];
    if (entries.is_null()) entries.emplace_object();
    if (entries.is_object()) entries.get_object()[key] = value;
}

const json::value& member_of(const json::value& object, std::string_view key) {
    static const json::value null;
    const json::value* found = object.is_object() ? object.get_object().if_contains(key) : nullptr;
    return found != nullptr ? *found : null;
}

// One place in the object in the cluster, and in the fieldsV1 of two managers. Each may be null.
struct OwnedPlace {
    const json::value& live;
    const json::value& theirs;
    const json::value& ours;
};

void leave_out_taken(json::value* wanted, const OwnedPlace& at);

void leave_out_of_map(json::object* wanted, std::string_view step, const OwnedPlace& at) {
    const std::string_view key = step.substr(2);
    json::value* field = wanted->if_contains(key);
    if (field == nullptr) return;
    const OwnedPlace below{member_of(at.live, key), member_of(at.theirs, step),
                           member_of(at.ours, step)};
    if (below.theirs != json::object())
        leave_out_taken(field, below);
    else if (below.ours.is_null() && *field != below.live)
        wanted->erase(key);
}

void leave_out_of_list(json::array* wanted, std::string_view step, const OwnedPlace& at) {
    const json::value keys = api::parse_json(step.substr(2)).value_or(nullptr);
    if (!keys.is_object() || !at.live.is_array()) return;
    // A manifest may omit a key that has a default, such as a port's protocol.
    const auto has_keys = [&](const json::value& item) {
        return std::ranges::all_of(keys.get_object(), [&](const auto& key) {
            const json::value& own = member_of(item, key.key());
            return own.is_null() || own == key.value();
        });
    };
    const auto* live = std::ranges::find_if(at.live.get_array(), has_keys);
    auto* item = std::ranges::find_if(*wanted, has_keys);
    if (item != wanted->end() && live != at.live.get_array().end())
        leave_out_taken(item, {*live, member_of(at.theirs, step), member_of(at.ours, step)});
}

// Removes the fields to which the other manager has given a value of its own.
void leave_out_taken(json::value* wanted, const OwnedPlace& at) {
    if (!at.theirs.is_object()) return;
    for (const auto& entry : at.theirs.get_object()) {
        const std::string_view step = entry.key();
        if (step.starts_with("f:") && wanted->is_object())
            leave_out_of_map(&wanted->get_object(), step, at);
        if (step.starts_with("k:") && wanted->is_array())
            leave_out_of_list(&wanted->get_array(), step, at);
    }
}

void yield_to_controllers(json::value* wanted, const json::value& live) {
    const json::array entries = array_at(live, "/metadata/managedFields");
    json::value ours;
    for (const json::value& entry : entries)
        if (string_at(entry, "/manager") == kManifestManager) ours = value_at(entry, "/fieldsV1");
    for (const json::value& entry : entries)
        if (!string_at(entry, "/manager").starts_with("kubectl"))
            leave_out_taken(wanted, {live, value_at(entry, "/fieldsV1"), ours});
}

}  // namespace

json::value fields_to_apply(json::value manifest, const json::value& live,
                            const std::string& secret) {
    const std::string version = string_at(manifest, "/apiVersion");
    const std::string kind = string_at(manifest, "/kind");
    const bool is_rbac = version.starts_with("rbac.authorization.k8s.io/");
    for (const std::string_view pointer : kGeneratedFields)
        replace_field(&manifest, pointer, nullptr);
    if (is_rbac && !value_at(manifest, "/aggregationRule").is_null())
        replace_field(&manifest, "/rules", nullptr);
    const std::string text = api::json_text(manifest) + (kind == "Secret" ? secret : "");
    const std::string digest = base::hex_encode(base::sha256(text)).substr(0, 16);

    // No controller owns anything else of RBAC, and whatever else changes it grants access.
    if (!is_rbac && string_at(value_at(live, "/metadata/annotations"),
                              std::string("/") + kManifestDigest) == digest)
        yield_to_controllers(&manifest, live);
    if (version == "batch/v1" && kind == "Job" &&
        value_at(manifest, "/spec/manualSelector") != true)
        for (const std::string_view pointer : kGeneratedJobFields)
            replace_field(&manifest, pointer, value_at(live, pointer));
    add_metadata(&manifest, "annotations", kManifestDigest, digest);
    if (is_rbac && kind.ends_with("Binding"))
        add_metadata(&manifest, "labels", kManifestBinding, "true");
    return manifest;
}

}  // namespace tools
