#include "api/kinds/core/claims.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/quantity.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/amounts.h"
#include "api/kinds/core/core.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;
using api::Quantity;

std::string short_access_modes(const google::protobuf::RepeatedPtrField<std::string>& modes) {
    return joined(modes, [](const std::string& m) {
        return m == "ReadWriteOnce"      ? "RWO"
               : m == "ReadOnlyMany"     ? "ROX"
               : m == "ReadWriteMany"    ? "RWX"
               : m == "ReadWriteOncePod" ? "RWOP"
                                         : m;
    });
}

void check_access_modes(const google::protobuf::RepeatedPtrField<std::string>& modes,
                        const Place& at) {
    bool has_pod = false, has_other = false;
    for (const auto& mode : modes) {
        at.is_one_of(mode, {"ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"});
        (mode == "ReadWriteOncePod" ? has_pod : has_other) = true;
    }
    if (has_pod && has_other) at.forbidden("may not use ReadWriteOncePod with other access modes");
}

namespace {

using Claim = core::PersistentVolumeClaim;
using Spec = core::PersistentVolumeClaimSpec;

template <class Reference>
void check_data_source(const Reference& source, const Place& at) {
    (at / "name").needs(source.name());
    (at / "kind").needs(source.kind());
    if (source.apigroup().empty()) {
        if (source.kind() != "PersistentVolumeClaim")
            at.invalid(source.kind(),
                       "must be 'PersistentVolumeClaim' when referencing the default apiGroup");
    } else {
        (at / "apiGroup").obeys(source.apigroup(), api::bad_dns1123_subdomain);
    }
}

void check_data_sources(const Spec& spec, const Place& at) {
    if (spec.has_datasource()) check_data_source(spec.datasource(), at / "dataSource");
    if (spec.has_datasourceref()) check_data_source(spec.datasourceref(), at / "dataSourceRef");
    if (const auto& from = spec.datasourceref().namespace_(); !from.empty())
        (at / "dataSourceRef" / "namespace").obeys(from, api::bad_dns1123_label);
    if (!spec.has_datasource() || !spec.has_datasourceref()) return;
    const auto& one = spec.datasource();
    const auto& other = spec.datasourceref();
    // The value shown is none.
    if (one.apigroup() != other.apigroup() || one.kind() != other.kind() ||
        one.name() != other.name())
        at.invalid_json("{}", "must match dataSourceRef");
}

// --- what the server fills in

// Both names of the source are kept the same. Sources of other namespaces are not there yet.
void copy_data_source(Spec* spec) {
    const auto copy = [](const auto& from, auto* to) {
        to->set_kind(from.kind());
        to->set_name(from.name());
        if (from.has_apigroup()) to->set_apigroup(from.apigroup());
    };
    if (!spec->datasourceref().namespace_().empty()) spec->clear_datasourceref();
    if (spec->has_datasource() && !spec->has_datasourceref())
        copy(spec->datasource(), spec->mutable_datasourceref());
    else if (spec->has_datasourceref() && !spec->has_datasource())
        copy(spec->datasourceref(), spec->mutable_datasource());
}

// --- changes

std::string annotated_class(const Claim& claim) {
    const auto& all = claim.metadata().annotations();
    const auto it = all.find(api::kStorageClassKey);
    return it == all.end() ? "" : it->second;
}

// A claim may be given a class later: the one of its annotation, where it has one.
bool gets_class(const Claim& now, const Claim& old) {
    if (old.spec().has_storageclassname() || !now.spec().has_storageclassname()) return false;
    const std::string had = annotated_class(old);
    return had.empty() || had == now.spec().storageclassname();
}

void check_size(const Claim& now, const Claim& old, const Place& at) {
    const auto storage = [](const auto& amounts) {
        const auto it = amounts.find("storage");
        return it == amounts.end() ? Quantity() : Quantity::from(it->second);
    };
    const Quantity wanted = storage(now.spec().resources().requests());
    if (wanted < storage(old.spec().resources().requests()) &&
        wanted <= storage(old.status().capacity()))
        (at / "resources" / "requests" / "storage")
            .forbidden("field can not be less than status.capacity");
}

void check_claim_update(const Claim& now, const Claim& old, const Place& root) {
    const Place at = root / "spec";
    Spec spec = now.spec();
    Spec before = old.spec();
    copy_data_source(&before);
    if (before.volumename().empty()) spec.clear_volumename();
    if (gets_class(now, old))
        spec.clear_storageclassname();
    else if (annotated_class(now) != annotated_class(old))
        (root / "metadata" / "annotations" / api::kStorageClassKey)
            .invalid(annotated_class(now), "field is immutable");
    if (now.status().phase() == "Bound") {
        const auto& requests = before.resources().requests();
        if (const auto had = requests.find("storage"); had != requests.end())
            (*spec.mutable_resources()->mutable_requests())["storage"] = had->second;
        spec.clear_volumeattributesclassname();
        if (before.has_volumeattributesclassname())
            spec.set_volumeattributesclassname(before.volumeattributesclassname());
    }
    if (go_json(spec) != go_json(before))
        at.forbidden(
            "spec is immutable after creation except resources.requests and "
            "volumeAttributesClassName for bound claims");
    check_size(now, old, at);
    if (now.spec().volumemode() != before.volumemode())
        (root / "volumeMode").invalid(now.spec().volumemode(), "field is immutable");
    if (!old.status().has_currentvolumeattributesclassname()) return;
    const Place attributes = at / "volumeAttributesClassName";
    if (!now.spec().has_volumeattributesclassname())
        attributes.forbidden(
            "update to nil is forbidden when status.currentVolumeAttributesClassName is not nil");
    else if (now.spec().volumeattributesclassname().empty() &&
             !before.volumeattributesclassname().empty())
        attributes.forbidden(
            "update to empty string is forbidden when status.currentVolumeAttributesClassName is "
            "not nil");
}

// Of what a claim says of its growth, only storage can be told.
bool check_grown_name(std::string_view name, const Place& at) {
    if (!at.obeys(name, api::bad_qualified_name)) return false;
    const auto slash = name.find('/');
    const bool is_own = slash == name.npos || name.substr(0, slash).ends_with("kubernetes.io");
    return !is_own || at.is_one_of(name, {"storage"});
}

constexpr const char* kStates[] = {"ControllerResizeInProgress", "ControllerResizeInfeasible",
                                   "NodeResizeInProgress", "NodeResizeInfeasible",
                                   "NodeResizePending"};

void check_claim_status(const Claim& now, const Claim& /*old*/, const Place& root) {
    const auto& status = now.status();
    const Place at = root / "status";
    for (const auto name : names_of(status.capacity()))
        check_basic_amount(status.capacity().at(std::string(name)), (at / "capacity").key(name));
    const Place states = at / "allocatedResourceStatuses";
    for (const auto name : names_of(status.allocatedresourcestatuses())) {
        check_grown_name(name, states);
        const std::string& state = status.allocatedresourcestatuses().at(std::string(name));
        // The value shown is the name.
        if (std::ranges::find(kStates, state) == std::end(kStates))
            states.not_supported(name,
                                 {kStates[0], kStates[1], kStates[2], kStates[3], kStates[4]});
    }
    const Place grown = at / "allocatedResources";
    for (const auto name : names_of(status.allocatedresources())) {
        const auto& amount = status.allocatedresources().at(std::string(name));
        if (check_grown_name(name, grown) && check_basic_amount(amount, grown.key(name)))
            check_amount(name, amount, grown.key(name));
    }
}

// The older of the two fields knows claims and snapshots, and nothing else.
void drop_unknown_source(Spec* spec) {
    const auto& source = spec->datasource();
    const bool is_known =
        source.apigroup().empty()
            ? source.kind() == "PersistentVolumeClaim"
            : source.apigroup() == "snapshot.storage.k8s.io" && source.kind() == "VolumeSnapshot";
    if (!is_known && !spec->has_datasourceref()) spec->clear_datasource();
}

// Before Kubernetes 1.24, PVCs had no dataSourceRef.
void complete_stored_claim(Claim* claim) {
    if (claim->spec().has_datasource()) copy_data_source(claim->mutable_spec());
}

void prepare_claim(Claim* claim) {
    claim->mutable_status()->set_phase("Pending");
    drop_unknown_source(claim->mutable_spec());
    copy_data_source(claim->mutable_spec());
}

void prepare_claim_update(Claim* claim, const Claim& old, std::string_view subresource) {
    if (!subresource.empty()) return;
    if (!old.spec().has_datasource()) drop_unknown_source(claim->mutable_spec());
    copy_data_source(claim->mutable_spec());
}

void check_claim(const Claim& claim, const Place& at) {
    check_claim_spec(claim.spec(), at / "spec");
}

Warnings claim_warnings(const Claim& claim, const Claim* /*old*/) {
    Warnings out;
    if (claim.metadata().annotations().contains(api::kStorageClassKey))
        out.push_back(
            fmt::format("metadata.annotations[{}]: deprecated since v1.8; use "
                        "\"storageClassName\" attribute instead",
                        api::kStorageClassKey));
    Notes notes(&out);
    const Place resources = Place("spec", nullptr) / "resources";
    warn_of_fractions(claim.spec().resources().requests(), resources / "requests", &notes);
    warn_of_fractions(claim.spec().resources().limits(), resources / "limits", &notes);
    return out;
}

Cells claim_cells(const api::core::PersistentVolumeClaim& p, const CellContext& c) {
    std::string phase = p.status().phase();
    if (api::is_deleting(p)) phase = "Terminating";
    const bool bound = !p.spec().volumename().empty();
    return {
        p.metadata().name(),
        phase,
        p.spec().volumename(),
        bound ? or_else(amount_text(p.status().capacity(), "storage"), "0") : "",
        bound ? short_access_modes(p.status().accessmodes()) : "",
        api::storage_class_of(p),
        p.spec().has_volumeattributesclassname() ? p.spec().volumeattributesclassname() : "<unset>",
        age_of(p, c),
        p.spec().has_volumemode() ? p.spec().volumemode() : "<unset>"};
}

}  // namespace

void check_claim_spec(const Spec& spec, const Place& at) {
    if (spec.accessmodes().empty())
        (at / "accessModes").required("at least 1 access mode is required");
    if (spec.has_selector()) check_selector(spec.selector(), at / "selector");
    check_access_modes(spec.accessmodes(), at / "accessModes");
    const Place storage = (at / "resources").key("storage");
    const auto& requests = spec.resources().requests();
    if (const auto wanted = requests.find("storage"); wanted == requests.end())
        storage.required();
    else
        check_positive(wanted->second, storage);
    if (!spec.storageclassname().empty())
        (at / "storageClassName").obeys(spec.storageclassname(), api::bad_dns1123_subdomain);
    if (spec.has_volumemode())
        (at / "volumeMode").is_one_of(spec.volumemode(), {"Block", "Filesystem"});
    check_data_sources(spec, at);
    if (!spec.volumeattributesclassname().empty())
        (at / "volumeAttributesClassName")
            .obeys(spec.volumeattributesclassname(), api::bad_dns1123_subdomain);
}

BuiltIn claim_rules() {
    return {.facts = {.returns_deleted = true},
            .complete_stored = typed<complete_stored_claim>,
            .prepare = typed<prepare_claim>,
            .prepare_update = typed<prepare_claim_update>,
            .check = typed<check_claim>,
            .check_update = typed<check_claim_update>,
            .check_status = typed<check_claim_status>,
            .warnings = typed<claim_warnings>,
            .defaults = {.constants = {{"core.v1.PersistentVolumeClaimStatus", "phase", "Pending"},
                                       {"core.v1.PersistentVolumeClaimSpec", "volumeMode",
                                        "Filesystem"}}},
            .cells = typed<claim_cells>};
}

}  // namespace kinds
