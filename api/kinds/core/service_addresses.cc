#include "api/kinds/core/service_addresses.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec/json.h"
#include "api/proto/core_v1_service.pb.h"
#include "api/kinds/addresses.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using Spec = api::core::ServiceSpec;
using List = google::protobuf::RepeatedPtrField<std::string>;

std::string shown_or_null(const List& list) {
    return list.empty() ? "null" : shown(list);
}

void keep_first(List* list) {
    if (list->size() > 1) list->DeleteSubrange(1, list->size() - 1);
}

bool is_headless(const Spec& spec) {
    return spec.clusterip() == "None";
}

void check_lone_fields(const Spec& spec, const Place& at) {
    const Place ips = at / "clusterIPs";
    const std::string& first = spec.clusterip();
    if (!first.empty() && spec.clusterips().empty())
        ips.required();
    else if (!first.empty() && spec.clusterips(0) != first)
        ips.invalid_json(shown_or_null(spec.clusterips()), "first value must match `clusterIP`");
    else if (first.empty() && !spec.clusterips().empty())
        ips.invalid_json(shown_or_null(spec.clusterips()),
                         "must be empty when `clusterIP` is not specified");
    std::set<std::string_view> seen;
    for (int i = 0; i < spec.ipfamilies_size(); ++i) {
        const Place family = (at / "ipFamilies")[i];
        family.is_one_of(spec.ipfamilies(i), {"IPv4", "IPv6"});
        if (!seen.insert(spec.ipfamilies(i)).second) family.duplicate(spec.ipfamilies(i));
    }
    if (spec.has_ipfamilypolicy())
        (at / "ipFamilyPolicy")
            .is_one_of(spec.ipfamilypolicy(),
                       {"PreferDualStack", "RequireDualStack", "SingleStack"});
}

void check_single_stack(const Spec& spec, const Place& at) {
    const auto refuse = [&](const List& list, const char* what) {
        if (list.size() > 1)
            (at / "ipFamilyPolicy")
                .invalid("SingleStack", fmt::format("must be 'RequireDualStack' or "
                                                    "'PreferDualStack' when multiple {} are "
                                                    "specified",
                                                    what));
    };
    refuse(spec.clusterips(), "cluster IPs");
    refuse(spec.ipfamilies(), "IP families");
}

// Whether each of them is one, so that they can be looked at together.
bool are_addresses(const List& ips, const Place& at) {
    bool right = true;
    for (int i = 0; i < ips.size(); ++i) {
        if (i == 0 && ips[0] == "None") {
            if (ips.size() == 1) continue;
            right = false;
            at.invalid_json(shown_or_null(ips), "'None' must be the first and only value");
        } else {
            right = at[i].obeys(ips[i], bad_legacy_ip) && right;
        }
    }
    return right;
}

}  // namespace

bool has_address(const Spec& spec) {
    return spec.type() != "ExternalName";
}

bool has_node_ports(const Spec& spec) {
    return spec.type() == "NodePort" || spec.type() == "LoadBalancer";
}

bool has_health_port(const Spec& spec) {
    return spec.type() == "LoadBalancer" && spec.externaltrafficpolicy() == "Local";
}

void keep_addresses(Spec* spec, const Spec& before) {
    const bool same_ips = spec->clusterip() == before.clusterip();
    if (has_address(*spec) && has_address(before)) {
        if (spec->clusterip().empty()) spec->set_clusterip(before.clusterip());
        if (spec->clusterips().empty()) *spec->mutable_clusterips() = before.clusterips();
        if (spec->ipfamilies().empty()) *spec->mutable_ipfamilies() = before.ipfamilies();
        if (!spec->has_ipfamilypolicy() && before.has_ipfamilypolicy())
            spec->set_ipfamilypolicy(before.ipfamilypolicy());
    }
    // Of both families of before, one is enough now.
    if (spec->ipfamilypolicy() == "SingleStack") {
        if (std::ranges::equal(spec->clusterips(), before.clusterips()))
            keep_first(spec->mutable_clusterips());
        if (std::ranges::equal(spec->ipfamilies(), before.ipfamilies()))
            keep_first(spec->mutable_ipfamilies());
    }
    if (!has_address(*spec) && has_address(before) && same_ips) {
        spec->clear_clusterip();
        spec->clear_clusterips();
    }
    if (!has_address(*spec) && has_address(before)) {
        if (std::ranges::equal(spec->ipfamilies(), before.ipfamilies())) spec->clear_ipfamilies();
        if (spec->ipfamilypolicy() == before.ipfamilypolicy()) spec->clear_ipfamilypolicy();
    }
    if (has_address(*spec) && !has_address(before) && spec->externalname() == before.externalname())
        spec->clear_externalname();
}

void match_addresses(Spec* spec, const Spec* before) {
    const bool is_new_only = before == nullptr || before->clusterips().empty()
                                 ? spec->clusterips().empty()
                                 : spec->clusterip() != before->clusterip() &&
                                       std::ranges::equal(spec->clusterips(), before->clusterips());
    if (!is_new_only) return;
    spec->clear_clusterips();
    if (!spec->clusterip().empty()) spec->add_clusterips(spec->clusterip());
}

void check_no_addresses(const Spec& spec, const Place& at) {
    constexpr const char* kWhy = "may not be set for ExternalName services";
    if (!spec.clusterip().empty() || !spec.clusterips().empty())
        (at / "clusterIPs").forbidden(kWhy);
    if (!spec.ipfamilies().empty()) (at / "ipFamilies").forbidden(kWhy);
    if (spec.has_ipfamilypolicy()) (at / "ipFamilyPolicy").forbidden(kWhy);
}

void check_service_addresses(const Spec& spec, const Place& at) {
    constexpr int kMost = 2;
    const std::size_t faults = at.errors()->size();
    check_lone_fields(spec, at);
    const List& ips = spec.clusterips();
    const Place place = at / "clusterIPs";
    const bool right = are_addresses(ips, place);
    if (ips.size() > kMost)
        return place.invalid_json(shown_or_null(ips), "may only hold up to 2 values");
    if (!right) return;
    const auto of_v6 = std::ranges::count_if(ips, is_ipv6);
    if (of_v6 > 1 || ips.size() - of_v6 > 1)
        place.invalid_json(shown_or_null(ips),
                           "may specify no more than one IP for each IP family");
    for (int i = 0; i < std::min(ips.size(), spec.ipfamilies_size()) && !is_headless(spec); ++i) {
        const std::string& family = spec.ipfamilies(i);
        if ((family == "IPv4" && is_ipv6(ips[i])) || (family == "IPv6" && !is_ipv6(ips[i])))
            place[i].invalid(
                ips[i],
                fmt::format("expected an {} value as indicated by `ipFamilies[{}]`", family, i));
    }
    if (at.errors()->size() == faults && spec.ipfamilypolicy() == "SingleStack")
        check_single_stack(spec, at);
}

void settle_families(Spec* spec, const std::vector<api::AddressRange>& ranges, const Place& at) {
    const auto is_configured = [&](const std::string& family) {
        return family == ranges.front().family() || family == ranges.back().family();
    };
    // Endpoints that the user manages may be of either family.
    const bool is_free = is_headless(*spec) && spec->selector().empty();
    if (!spec->has_ipfamilypolicy())
        spec->set_ipfamilypolicy(is_free ? "RequireDualStack" : "SingleStack");
    const std::string& policy = spec->ipfamilypolicy();
    if (policy == "SingleStack") check_single_stack(*spec, at);
    const List& ips = spec->clusterips();
    List* families = spec->mutable_ipfamilies();
    for (int i = families->size(); i < ips.size() && !is_headless(*spec); ++i) {
        const std::string family = is_ipv6(ips[i]) ? "IPv6" : "IPv4";
        if (!is_configured(family))
            (at / "clusterIPs")[i].invalid_json(shown_or_null(ips),
                                                family + " is not configured on this cluster");
        *families->Add() = family;
    }
    if (!at.errors()->empty()) return;
    if (families->empty()) *families->Add() = ranges.front().family();
    if (is_free || ranges.size() == 2) {
        const char* other = (*families)[0] == "IPv4" ? "IPv6" : "IPv4";
        if (families->size() == 1 && policy != "SingleStack") *families->Add() = other;
        return;
    }
    if (policy == "RequireDualStack")
        (at / "ipFamilyPolicy")
            .invalid(policy, "this cluster is not configured for dual-stack services");
    for (int i = 0; i < families->size(); ++i)
        if (!is_configured((*families)[i]))
            (at / "ipFamilies")[i].invalid((*families)[i], "not configured on this cluster");
}

void check_released_family(const Spec& now, const Spec& before, const Place& at) {
    const auto check = [&](const List& has, const List& had, const std::string& what) {
        if (now.ipfamilypolicy() != "SingleStack" && has.size() == 1 && had.size() > 1)
            (at / "ipFamilyPolicy")
                .invalid(now.ipfamilypolicy(),
                         "must be 'SingleStack' to release the secondary " + what);
    };
    check(now.clusterips(), before.clusterips(), "cluster IP");
    check(now.ipfamilies(), before.ipfamilies(), "IP family");
}

void check_address_changes(const Spec& now, const Spec& before, const Place& at) {
    if (!has_address(now) || !has_address(before) || (is_headless(now) && is_headless(before)))
        return;
    const auto check = [&](const List& has, const List& had, const char* field, const char* what) {
        const Place place = at / field;
        const bool same_size = has.size() == had.size();
        if (has.empty() && !had.empty())
            place[0].invalid_json(shown_or_null(has),
                                  fmt::format("primary {} can not be unset", what));
        // A second one may come and go.
        for (int i = 0; i < std::min(has.size(), had.size()) && (i == 0 || same_size); ++i)
            if (has[i] != had[i])
                place[i].invalid_json(shown_or_null(has), "may not change once set");
        if (has.size() == 1 && had.size() > 1 && now.ipfamilypolicy() != "SingleStack")
            (at / "ipFamilyPolicy")
                .invalid_json(now.has_ipfamilypolicy() ? '"' + now.ipfamilypolicy() + '"' : "null",
                              fmt::format("must be set to 'SingleStack' when releasing the "
                                          "secondary {}",
                                          what));
    };
    check(now.clusterips(), before.clusterips(), "clusterIPs", "clusterIP");
    check(now.ipfamilies(), before.ipfamilies(), "ipFamilies", "ipFamily");
}

}  // namespace kinds
