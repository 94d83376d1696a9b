#include "api/kinds/core/pod_status.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/names.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/release.h"
#include "api/kinds/addresses.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/container_status.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

// `field`: podIPs or hostIPs; `one`: what its first one has to be.
template <class Addresses>
void check_addresses(const Addresses& now, const Addresses& old, const std::string& one,
                     const char* field, const char* refusal, const Place& status) {
    const Place at = status / field;
    std::set<std::string_view> known;
    for (const auto& address : old)
        known.insert(address.ip());
    std::string shown;
    int families[2] = {0, 0};
    for (int i = 0; i < now.size(); ++i) {
        const std::string& ip = now[i].ip();
        if (!known.contains(ip)) at[i].obeys(ip, bad_legacy_ip);
        ++families[is_ipv6(ip) ? 1 : 0];
        shown += (i == 0 ? "{\"IP\":\"" : ",{\"IP\":\"") + ip + "\"}";
    }
    const auto malformed =
        now.size() < 2 ? now.end() : std::ranges::find_if(now, [](const auto& address) {
            return bad_legacy_ip(address.ip()).starts_with("must be a valid IP");
        });
    if (malformed != now.end() && !known.contains(malformed->ip()))
        at.internal(fmt::format("failed to check for dual stack with error:invalid IP[{}]: {}",
                                malformed - now.begin(), malformed->ip()));
    if (!now.empty() && one.empty() && std::string_view(field) == "podIPs")
        at.invalid_json("[" + shown + "]",
                        "podIP and podIPs must either both be set or both be unset");
    if (families[0] > 1 || families[1] > 1)
        at.invalid_json("[" + shown + "]", "may specify no more than one IP for each IP family");
    if (!now.empty() && now[0].ip() != one) (at[0] / "ip").invalid(now[0].ip(), refusal);
}

void check_conditions(const core::PodStatus& status, const Place& at) {
    for (int i = 0; i < status.conditions_size(); ++i) {
        const auto& c = status.conditions(i);
        if (c.observedgeneration() < 0)
            (at[i] / "observedGeneration")
                .invalid_number(c.observedgeneration(), "must be a non-negative integer");
        if (c.type() != "PodScheduled" && c.type() != "Ready" && c.type() != "Initialized")
            (at[i] / "Type").obeys(c.type(), api::bad_qualified_name);
    }
}

void check_nominated_node(const core::Pod& pod, const core::Pod& old, const Place& at) {
    const std::string& name = pod.status().nominatednodename();
    if (name.empty() || name == old.status().nominatednodename()) return;
    at.obeys(name, api::bad_dns1123_subdomain);
    if (!pod.spec().nodename().empty() && api::is_enabled("ClearingNominatedNodeNameAfterBinding"))
        at.forbidden("may not be set on pods that are already bound to a node");
}

void check_claim_statuses(const core::Pod& pod, const Place& at) {
    std::set<std::string_view> known, seen;
    for (const auto& claim : pod.spec().resourceclaims())
        known.insert(claim.name());
    for (int i = 0; i < pod.status().resourceclaimstatuses_size(); ++i) {
        const auto& status = pod.status().resourceclaimstatuses(i);
        if (!known.contains(status.name()))
            (at[i] / "name")
                .invalid(status.name(), "must match the name of an entry in `spec.resourceClaims`");
        if (!seen.insert(status.name()).second) (at[i] / "name").duplicate(status.name());
        if (status.has_resourceclaimname())
            (at[i] / "resourceClaimName")
                .obeys(status.resourceclaimname(), api::bad_dns1123_subdomain);
    }
}

void check_extended_claim(const core::Pod& pod, const Place& at) {
    if (!pod.status().has_extendedresourceclaimstatus()) return;
    const auto& claim = pod.status().extendedresourceclaimstatus();
    const Place mappings = at / "requestMappings";
    if (claim.requestmappings().empty())
        mappings.required("at least one request mapping is required");
    std::map<std::string_view, const core::Container*> containers;
    for (const auto* list : {&pod.spec().initcontainers(), &pod.spec().containers()})
        for (const auto& c : *list)
            containers.emplace(c.name(), &c);
    std::set<std::string> seen;
    for (int i = 0; i < claim.requestmappings_size(); ++i) {
        const auto& m = claim.requestmappings(i);
        const auto c = containers.find(m.containername());
        if (c == containers.end())
            (mappings[i] / "containerName")
                .invalid(m.containername(),
                         "must match the name of an entry in spec.initContainers.name or "
                         "spec.containers.name");
        else if (!c->second->resources().requests().contains(m.resourcename()))
            (mappings[i] / "resourceName")
                .invalid(m.resourcename(),
                         "must match the extended resource name of an entry in "
                         "spec.initContainers.resources.requests or "
                         "spec.containers.resources.requests");
        (at / "requestName").obeys(m.requestname(), api::bad_dns1123_label);
        if (seen.insert(m.containername() + "/" + m.resourcename() + "/" + m.requestname()).second)
            continue;
        (mappings[i] / "containerName").duplicate(m.containername());
        (mappings[i] / "resourceName").duplicate(m.resourcename());
        (mappings[i] / "requestName").duplicate(m.requestname());
    }
    (at / "resourceClaimName").needs(claim.resourceclaimname(), api::bad_dns1123_subdomain);
}

}  // namespace

void complete_pod_status(core::PodStatus* status, const core::PodStatus& old) {
    if (status->qosclass().empty()) status->set_qosclass(old.qosclass());
    if (status->observedgeneration() == 0 && old.observedgeneration() != 0)
        status->set_observedgeneration(old.observedgeneration());
    if (!status->has_extendedresourceclaimstatus() && old.has_extendedresourceclaimstatus())
        *status->mutable_extendedresourceclaimstatus() = old.extendedresourceclaimstatus();
}

void check_pod_status(const core::Pod& pod, const core::Pod& old, const Place& root) {
    const auto& status = pod.status();
    const auto& before = old.status();
    const Place at = root / "status";
    check_pod_annotations_update(pod.metadata().annotations(), old.metadata().annotations(),
                                 root / "metadata" / "annotations");
    check_pod_annotations(changed_annotations(pod.metadata(), old.metadata()), pod.spec(),
                          root / "metadata" / "annotations");
    check_conditions(status, at / "conditions");
    check_nominated_node(pod, old, at / "nominatedNodeName");
    if (status.observedgeneration() < 0)
        (at / "observedGeneration")
            .invalid_number(status.observedgeneration(), "must be a non-negative integer");
    if (status.qosclass() != before.qosclass() && !before.qosclass().empty())
        (at / "qosClass").invalid(status.qosclass(), "field is immutable");
    check_container_statuses(pod, old, at);
    check_claim_statuses(pod, at / "resourceClaimStatuses");
    check_extended_claim(pod, at / "extendedResourceClaimStatus");
    check_addresses(status.podips(), before.podips(), status.podip(), "podIPs",
                    "must be equal to `podIP`", at);
    check_addresses(status.hostips(), before.hostips(), status.hostip(), "hostIPs",
                    "must be equal to `hostIP`", at);
}

}  // namespace kinds
