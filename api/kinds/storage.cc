// The group storage: what drivers of storage say of themselves and of nodes, and which volumes are
// attached. Classes have a file of their own.

#include "api/kinds/storage.h"

#include <algorithm>
#include <cctype>
#include <map>
#include <set>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/quantity.h"
#include "api/release.h"
#include "api/util.h"
#include "base/ascii.h"
#include "api/kinds/cells.h"
#include "api/kinds/conditions.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::storage::CSIDriver;
using api::storage::CSINode;
using api::storage::CSINodeDriver;
using api::storage::CSIStorageCapacity;
using api::storage::VolumeAttachment;
constexpr const char* kStands = "field is immutable";

void check_attachment(const VolumeAttachment& attachment, const Place& root) {
    const auto& spec = attachment.spec();
    const auto& source = spec.source();
    const Place at = root / "spec";
    const Place name = at / "source" / "persistentVolumeName";
    const char* one = "must specify exactly one of inlineVolumeSpec and persistentVolumeName";
    check_caseless_name(spec.attacher(), at / "attacher");
    if (source.has_inlinevolumespec() && source.has_persistentvolumename())
        (at / "source").forbidden(one);
    else if (!source.has_inlinevolumespec() && !source.has_persistentvolumename())
        (at / "source").required(one);
    else if (source.has_persistentvolumename() && source.persistentvolumename().empty())
        name.required("must specify non empty persistentVolumeName");
    else if (source.has_inlinevolumespec())
        check_inline_volume(source.inlinevolumespec(), at / "source" / "inlineVolumeSpec");
    if (source.has_persistentvolumename())
        name.obeys(source.persistentvolumename(), api::bad_dns1123_subdomain);
    (at / "nodeName").obeys(spec.nodename(), api::bad_dns1123_subdomain);
}

void check_attachment_update(const VolumeAttachment& now, const VolumeAttachment& old,
                             const Place& at) {
    if (!api::equivalent(now.spec(), old.spec())) (at / "spec").changed();
}

void check_attachment_status(const VolumeAttachment& now, const VolumeAttachment& /*old*/,
                             const Place& root) {
    constexpr std::size_t kMostBytes = 256 << 10;
    constexpr std::size_t kMostMessage = 1024;
    const auto& status = now.status();
    const Place at = root / "status";
    std::size_t size = 0;
    for (const auto& [key, value] : status.attachmentmetadata())
        size += key.size() + value.size();
    if (size > kMostBytes) (at / "attachmentMetadata").too_long(kMostBytes);
    const auto check_error = [](const api::storage::VolumeError& error, const Place& place) {
        if (error.message().size() > kMostMessage) (place / "message").too_long(kMostMessage);
        if (error.has_errorcode()) (place / "errorCode").is_within(error.errorcode(), 0, kMostId);
    };
    check_error(status.attacherror(), at / "attachError");
    check_error(status.detacherror(), at / "detachError");
}

void check_node_driver(const CSINodeDriver& driver, const Place& at) {
    constexpr std::size_t kLongest = 256;
    check_driver_name(driver.name(), at / "name");
    const Place id = at / "nodeID";
    id.needs(driver.nodeid());
    if (driver.nodeid().size() > kLongest)
        id.invalid(driver.nodeid(), "must be 256 characters or less");
    if (driver.allocatable().has_count())
        (at / "allocatable" / "count").is_not_negative(driver.allocatable().count());
    std::set<std::string_view> keys;
    for (const auto& key : driver.topologykeys()) {
        if (!key.empty() && !keys.insert(key).second) at.duplicate(key);
        at.needs(key);
        at.obeys(key, api::bad_qualified_name);
    }
}

void check_csi_node(const CSINode& node, const Place& root) {
    const auto& drivers = node.spec().drivers();
    const Place at = root / "spec" / "drivers";
    std::set<std::string_view> names;
    for (int i = 0; i < drivers.size(); ++i) {
        check_node_driver(drivers[i], at[i]);
        if (!names.insert(drivers[i].name()).second) (at[i] / "name").duplicate(drivers[i].name());
    }
}

// Drivers come and go; one that stays tells the same.
void check_csi_node_update(const CSINode& now, const CSINode& old, const Place& root) {
    // How many volumes fit may change.
    const auto fixed_part = [](CSINodeDriver driver) {
        if (api::is_enabled("MutableCSINodeAllocatableCount")) driver.clear_allocatable();
        return driver;
    };
    std::map<std::string_view, CSINodeDriver> had;
    for (const auto& driver : old.spec().drivers())
        had.emplace(driver.name(), fixed_part(driver));
    for (const auto& driver : now.spec().drivers())
        if (const auto it = had.find(driver.name());
            it != had.end() && go_json(fixed_part(driver)) != go_json(it->second))
            (root / "spec" / "drivers").invalid_json(go_json(driver), kStands);
}

void check_token(const api::storage::TokenRequest& token, const Place& at) {
    constexpr std::int64_t kLeast = 600;
    constexpr std::int64_t kMost = std::int64_t{1} << 32;
    const Place place = at / "expirationSeconds";
    const std::int64_t seconds = token.expirationseconds();
    if (!token.has_expirationseconds()) return;
    if (seconds < kLeast)
        place.invalid_number(seconds, "may not specify a duration less than 10 minutes");
    if (seconds > kMost)
        place.invalid_number(seconds, "may not specify a duration larger than 2^32 seconds");
}

void check_driver(const CSIDriver& driver, const Place& root) {
    constexpr std::int64_t kSoonest = 10;
    const auto& spec = driver.spec();
    const Place at = root / "spec";
    if (spec.has_fsgrouppolicy())
        (at / "fsGroupPolicy")
            .is_one_of(spec.fsgrouppolicy(), {"File", "None", "ReadWriteOnceWithFSType"});
    std::set<std::string_view> audiences;
    for (int i = 0; i < spec.tokenrequests_size(); ++i) {
        const Place one = (at / "tokenRequests")[i];
        const std::string& audience = spec.tokenrequests(i).audience();
        if (!audiences.insert(audience).second) (one / "audience").duplicate(audience);
        check_token(spec.tokenrequests(i), one);
    }
    for (const auto& mode : spec.volumelifecyclemodes())
        (at / "volumeLifecycleModes").is_one_of(mode, {"Persistent", "Ephemeral"});
    const std::int64_t period = spec.nodeallocatableupdateperiodseconds();
    if (spec.has_nodeallocatableupdateperiodseconds() && period < kSoonest)
        (at / "nodeAllocatableUpdatePeriodSeconds")
            .invalid_number(period, "must be greater than or equal to 10 seconds");
    if (spec.has_serviceaccounttokeninsecrets() && spec.tokenrequests().empty())
        (at / "serviceAccountTokenInSecrets")
            .invalid_json(spec.serviceaccounttokeninsecrets() ? "true" : "false",
                          "serviceAccountTokenInSecrets is set but no tokenRequests are specified");
}

void check_driver_update(const CSIDriver& now, const CSIDriver& old, const Place& at) {
    const auto sorted = [](const CSIDriver& driver) {
        const auto& modes = driver.spec().volumelifecyclemodes();
        return std::set<std::string>(modes.begin(), modes.end());
    };
    if (now.spec().attachrequired() != old.spec().attachrequired())
        (at / "spec" / "attachedRequired")
            .invalid_json(now.spec().attachrequired() ? "true" : "false", kStands);
    if (sorted(now) != sorted(old)) {
        std::string text;
        for (const auto& mode : now.spec().volumelifecyclemodes())
            text += (text.empty() ? "\"" : ",\"") + mode + '"';
        (at / "spec" / "volumeLifecycleModes").invalid_json("[" + text + "]", kStands);
    }
}

// Counts changes from nothing on.
void prepare_driver_update(CSIDriver* now, const CSIDriver& old, std::string_view /*subresource*/) {
    if (!api::equivalent(now->spec(), old.spec()))
        now->mutable_metadata()->set_generation(old.metadata().generation() + 1);
}

Warnings driver_warnings(const CSIDriver& driver, const CSIDriver* /*old*/) {
    if (!api::is_enabled("CSIServiceAccountTokenSecrets")) return {};
    if (driver.spec().tokenrequests().empty() || driver.spec().has_serviceaccounttokeninsecrets())
        return {};
    return {
        "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true "
        "to prevent possible logging of tokens in volume attributes"};
}

void check_capacity(const CSIStorageCapacity& capacity, const Place& at) {
    check_selector(capacity.nodetopology(), at / "nodeTopology");
    (at / "storageClassName").obeys(capacity.storageclassname(), api::bad_dns1123_subdomain);
    if (api::Quantity::from(capacity.capacity()).sign() < 0)
        (at / "capacity")
            .invalid(capacity.capacity().string(), "must be greater than or equal to 0");
}

Warnings capacity_warnings(const CSIStorageCapacity& capacity, const CSIStorageCapacity* /*old*/) {
    Warnings out;
    Notes notes(&out);
    const Place at("nodeTopology", nullptr);
    const auto& all = capacity.nodetopology().matchexpressions();
    for (int i = 0; i < all.size(); ++i)
        if (const auto text = old_label(all[i].key()); !text.empty())
            notes.add((at / "matchExpressions")[i] / "key", "{} is {}", all[i].key(), text);
    for (const auto key : names_of(capacity.nodetopology().matchlabels()))
        if (const auto text = old_label(key); !text.empty())
            notes.add(at / "matchLabels" / key, "{}", text);
    return out;
}

void check_capacity_update(const CSIStorageCapacity& now, const CSIStorageCapacity& old,
                           const Place& at) {
    if (now.has_nodetopology() != old.has_nodetopology() ||
        !api::equivalent(now.nodetopology(), old.nodetopology()))
        (at / "nodeTopology").invalid_json(api::to_json(now.nodetopology()), kStands);
    if (now.storageclassname() != old.storageclassname())
        (at / "storageClassName").invalid(now.storageclassname(), kStands);
}

Cells attachment_cells(const api::storage::VolumeAttachment& a, const CellContext& c) {
    return {a.metadata().name(), a.spec().attacher(),   a.spec().source().persistentvolumename(),
            a.spec().nodename(), a.status().attached(), age_of(a, c)};
}

Cells csi_node_cells(const api::storage::CSINode& object, const CellContext& c) {
    return {object.metadata().name(), object.spec().drivers_size(), age_of(object, c)};
}

Cells csi_driver_cells(const api::storage::CSIDriver& object, const CellContext& c) {
    const auto& spec = object.spec();
    std::vector<std::string> audiences;
    for (const auto& t : spec.tokenrequests())
        audiences.push_back(t.audience());
    return {object.metadata().name(),
            !spec.has_attachrequired() || spec.attachrequired(),
            spec.podinfoonmount(),
            spec.storagecapacity(),
            or_else(joined(audiences), "<unset>"),
            spec.requiresrepublish(),
            or_none(joined(spec.volumelifecyclemodes())),
            age_of(object, c)};
}

}  // namespace

void check_driver_name(std::string_view name, const Place& at) {
    constexpr std::size_t kLongest = 63;
    if (!at.needs(name)) return;
    if (name.size() > kLongest) at.too_long(kLongest);
    if (auto wrong = api::bad_dns1123_subdomain(base::to_lower(name)); !wrong.empty())
        at.invalid(name, std::move(wrong));
}

void check_caseless_name(std::string_view name, const Place& at) {
    constexpr std::size_t kLongest = 63;
    if (!at.needs(name)) return;
    if (name.size() > kLongest)
        at.note(api::FieldError::Type::kTooLong, "", "may not be more than 63 characters");
    if (!api::bad_dns1123_subdomain(base::to_lower(name)).empty())
        at.invalid(name,
                   "an RFC 1123 subdomain must consist of alphanumeric characters, '-' or '.', and "
                   "must start and end with an alphanumeric character (e.g. 'Example.com', regex "
                   "used for validation is "
                   R"('[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*'))");
}

Rows storage_kinds() {
    constexpr Facts kFacts{.unconditional_update = false};
    return {
        {"storageclasses", storage_class_rules()},
        {"volumeattributesclasses", volume_attributes_class_rules()},
        {"csidrivers",
         {.facts = {.unconditional_update = false, .returns_deleted = true},
          .prepare_update = typed<prepare_driver_update>,
          .check = typed<check_driver>,
          .check_update = typed<check_driver_update>,
          .warnings = typed<driver_warnings>,
          .defaults =
              {.constants = {{"storage.v1.CSIDriverSpec", "attachRequired", "true"},
                             {"storage.v1.CSIDriverSpec", "podInfoOnMount", "false"},
                             {"storage.v1.CSIDriverSpec", "storageCapacity", "false"},
                             {"storage.v1.CSIDriverSpec", "fsGroupPolicy",
                              "ReadWriteOnceWithFSType"},
                             {"storage.v1.CSIDriverSpec", "requiresRepublish", "false"},
                             {"storage.v1.CSIDriverSpec", "seLinuxMount", "false"},
                             {"storage.v1.CSIDriverSpec", "preventPodSchedulingIfMissing", "false"},
                             {"storage.v1.CSIDriverSpec", "volumeLifecycleModes", "Persistent"}}},
          .cells = typed<csi_driver_cells>}},
        {"csinodes",
         {.facts = {.unconditional_update = false, .returns_deleted = true},
          .check = typed<check_csi_node>,
          .check_update = typed<check_csi_node_update>,
          .cells = typed<csi_node_cells>}},
        {"csistoragecapacities",
         {.facts = kFacts,
          .check = typed<check_capacity>,
          .check_update = typed<check_capacity_update>,
          .warnings = typed<capacity_warnings>}},
        {"volumeattachments",
         {.facts = {.unconditional_update = false, .returns_deleted = true},
          .check = typed<check_attachment>,
          .check_update = typed<check_attachment_update>,
          .check_status = typed<check_attachment_status>,
          .cells = typed<attachment_cells>}}};
}

}  // namespace kinds
