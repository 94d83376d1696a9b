// What is particular to stateful sets.

#include <set>

#include "api/proto/apps_v1.pb.h"
#include "api/quantity.h"
#include "api/release.h"
#include "api/util.h"
#include "api/kinds/apps.h"
#include "api/kinds/apps_status.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/claims.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace {

using api::apps::StatefulSet;
using Spec = api::apps::StatefulSetSpec;
constexpr Called kCalled{"StatefulSet", "statefulset", ""};

void check_strategy(const api::apps::StatefulSetUpdateStrategy& strategy, const Place& at) {
    if (strategy.type().empty())
        at.required();
    else if (strategy.type() != "RollingUpdate" && strategy.type() != "OnDelete")
        at.invalid_json(go_json(strategy), "must be 'RollingUpdate' or 'OnDelete'");
    if (!strategy.has_rollingupdate()) return;
    const auto& rolling = strategy.rollingupdate();
    const Place place = at / "rollingUpdate";
    if (strategy.type() != "RollingUpdate")
        return place.invalid_json(go_json(rolling),
                                  "only allowed for updateStrategy 'RollingUpdate'");
    (place / "partition").is_not_negative(rolling.partition());
    if (!rolling.has_maxunavailable()) return;
    const Place most = place / "maxUnavailable";
    check_part(rolling.maxunavailable(), most);
    if (is_none(rolling.maxunavailable()))
        most.invalid_json(shown(rolling.maxunavailable()), "cannot be 0");
}

// Each pod of a set is called by its number, and has volumes of its own.
void check_pods(const Spec& spec, const Place& at) {
    std::set<std::string> claimed;
    for (const auto& claim : spec.volumeclaimtemplates()) {
        const std::string& name = claim.metadata().name();
        const Place volume =
            (at / "template" / "spec" / "volumes")[static_cast<int>(claimed.size())];
        if (!claimed.insert(name).second) continue;
        (volume / "name").needs(name, api::bad_dns1123_label);
        (volume / "persistentVolumeClaim" / "claimName").needs(name);
    }
    const auto& pod = spec.template_().spec();
    if (pod.hostname().empty() && pod.subdomain().empty())
        return check_selected(spec, at, kCalled, claimed);
    Spec unnamed = spec;
    unnamed.mutable_template_()->mutable_spec()->clear_hostname();
    unnamed.mutable_template_()->mutable_spec()->clear_subdomain();
    check_selected(unnamed, at, kCalled, claimed);
}

void check_stateful_set(const StatefulSet& set, const Place& root) {
    const auto& spec = set.spec();
    const Place at = root / "spec";
    const std::string& policy = spec.podmanagementpolicy();
    const Place management = at / "podManagementPolicy";
    if (policy.empty())
        management.required();
    else if (policy != "OrderedReady" && policy != "Parallel")
        management.invalid(policy, "must be 'OrderedReady' or 'Parallel'");
    check_strategy(spec.updatestrategy(), at / "updateStrategy");
    if (spec.has_persistentvolumeclaimretentionpolicy()) {
        const auto& retention = spec.persistentvolumeclaimretentionpolicy();
        const Place kept = at / "persistentVolumeClaimRetentionPolicy";
        (kept / "whenDeleted").is_one_of(retention.whendeleted(), {"Retain", "Delete"});
        (kept / "whenScaled").is_one_of(retention.whenscaled(), {"Retain", "Delete"});
    }
    (at / "replicas").is_not_negative(spec.replicas());
    (at / "minReadySeconds").is_not_negative(spec.minreadyseconds());
    (at / "ordinals" / "start").is_not_negative(spec.ordinals().start());
    check_pods(spec, at);
}

void check_new_stateful_set(const StatefulSet& set, const Place& at) {
    if (!set.spec().servicename().empty())
        (at / "spec" / "serviceName").obeys(set.spec().servicename(), api::bad_dns1123_label);
    const auto& claims = set.spec().volumeclaimtemplates();
    for (int i = 0; i < claims.size(); ++i)
        check_claim_spec(claims[i].spec(), (at / "spec" / "volumeClaimTemplates")[i] / "spec");
}

void check_stateful_set_update(const StatefulSet& set, const StatefulSet& old, const Place& at) {
    const auto& now = set.spec();
    const auto stands = [&](const char* field, const auto& shown) {
        if (auto value = shown(now); value != shown(old.spec()))
            (at / "spec" / field).invalid_json(std::move(value), "field is immutable");
    };
    stands("selector", [](const auto& spec) {
        return spec.has_selector() ? go_json(spec.selector()) : "null";
    });
    stands("volumeClaimTemplates", [](const auto& spec) {
        return "[" + joined(spec.volumeclaimtemplates(), go_json) + "]";
    });
    stands("serviceName",
           [](const auto& spec) { return api::json_text(spec.servicename().c_str()); });
    stands("podManagementPolicy",
           [](const auto& spec) { return api::json_text(spec.podmanagementpolicy().c_str()); });
}

Warnings stateful_set_warnings(const StatefulSet& set, const StatefulSet* old) {
    Warnings out = warn_of_template(set, old);
    Notes notes(&out);
    for (int i = 0; i < set.spec().volumeclaimtemplates_size(); ++i) {
        const auto& resources = set.spec().volumeclaimtemplates(i).spec().resources();
        const Place at = Place("spec.volumeClaimTemplates", nullptr)[i] /
                         (old == nullptr ? "resources" : "Spec.resources");
        warn_of_fractions(resources.requests(), at / "requests", &notes);
        warn_of_fractions(resources.limits(), at / "limits", &notes);
    }
    // A label value has 63 characters; a dash and a hash of up to 10 follow the name.
    constexpr std::size_t kLongestName = 52;
    if (old == nullptr && set.metadata().name().size() > kLongestName)
        out.push_back(fmt::format(
            "metadata.name: with more than {} characters, pods may fail to be created, because the "
            "name and a hash must fit in the controller-revision-hash label",
            kLongestName));
    if (set.spec().revisionhistorylimit() < 0)
        out.emplace_back(
            "spec.revisionHistoryLimit: a negative value retains all historical revisions; a value "
            ">= 0 is recommended");
    return out;
}

Cells stateful_set_cells(const api::apps::StatefulSet& s, const CellContext& c) {
    return {s.metadata().name(),
            fmt::format("{}/{}", s.status().readyreplicas(), s.spec().replicas()), age_of(s, c),
            container_names(s.spec().template_().spec()),
            container_images(s.spec().template_().spec())};
}

void complete_stateful_set(api::apps::StatefulSetSpec* spec) {
    auto* strategy = spec->mutable_updatestrategy();
    if (strategy->type().empty()) {
        strategy->set_type("RollingUpdate");
        strategy->mutable_rollingupdate();
    }
    if (strategy->type() == "RollingUpdate" && strategy->has_rollingupdate()) {
        auto* rolling = strategy->mutable_rollingupdate();
        if (!rolling->has_partition()) rolling->set_partition(0);
        if (!rolling->has_maxunavailable() && api::is_enabled("MaxUnavailableStatefulSet"))
            *rolling->mutable_maxunavailable() = api::int_or_string(1);
    }
    spec->mutable_persistentvolumeclaimretentionpolicy();
}

}  // namespace

BuiltIn stateful_set_rules() {
    return {
        .facts = {.generation = true, .lends_spec = true, .bad_name = api::bad_dns1123_label},
        .check = typed<check_stateful_set>,
        .check_new = typed<check_new_stateful_set>,
        .check_update = typed<check_stateful_set_update>,
        .check_status = typed<check_stateful_set_status>,
        .warnings = typed<stateful_set_warnings>,
        .defaults = {.constants = {{"apps.v1.StatefulSetSpec", "podManagementPolicy",
                                    "OrderedReady"},
                                   {"apps.v1.StatefulSetSpec", "replicas", "1"},
                                   {"apps.v1.StatefulSetSpec", "revisionHistoryLimit", "10"},
                                   {"apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy",
                                    "whenDeleted", "Retain"},
                                   {"apps.v1.StatefulSetPersistentVolumeClaimRetentionPolicy",
                                    "whenScaled", "Retain"}},
                     .completions = {{"apps.v1.StatefulSetSpec", typed<complete_stateful_set>}}},
        .cells = typed<stateful_set_cells>};
}

}  // namespace kinds
