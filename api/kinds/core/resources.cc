#include "api/kinds/core/resources.h"
#include "api/pod.h"
#include "api/kinds/shared.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "api/names.h"
#include "api/proto/core_v1_podspec.pb.h"
#include "api/quantity.h"
#include "api/kinds/core/amounts.h"

namespace kinds {

namespace core = api::core;
using api::Quantity;

namespace {

constexpr std::string_view kHuge = "hugepages-";
constexpr std::string_view kOfContainers[] = {"cpu", "memory", "ephemeral-storage"};

void check_container_name(std::string_view name, const Place& at) {
    check_resource_name(name, at);
    if (name.find('/') == name.npos) {
        if (!name.starts_with(kHuge) && std::ranges::count(kOfContainers, name) == 0)
            at.invalid(name, "must be a standard resource for containers");
    } else if (!is_native_resource(name) && !is_extended_resource(name)) {
        at.invalid(name, "doesn't follow extended resource name standard");
    }
}

void check_pod_level_name(std::string_view name, const Place& at) {
    if (at.obeys(name, api::bad_qualified_name) && !name.starts_with(kHuge))
        at.is_one_of(name, {"cpu", "hugepages-", "memory"});
}

// A page's size is in the name.
void check_pages(std::string_view name, const api::resource::Quantity& amount, const Place& at) {
    if (!name.starts_with(kHuge)) return;
    const auto size = Quantity::parse(name.substr(kHuge.size()));
    const std::int64_t bytes = size ? size->value() : 0;
    if (bytes <= 0 || Quantity::from(amount).value() % bytes != 0)
        at.invalid(amount.string(),
                   fmt::format("{} is not positive integer multiple of {}", amount.string(), name));
}

// Whether one of the texts is "name/…".
bool has_part(const std::set<std::string>& texts, const std::string& name) {
    const auto first = texts.lower_bound(name + "/");
    return first != texts.end() && first->starts_with(name + "/");
}

void check_claims(const core::ResourceRequirements& resources, const Place& at,
                  const std::set<std::string_view>& known) {
    constexpr std::size_t kMostShown = 100;
    std::set<std::string> taken;
    for (int i = 0; i < resources.claims_size(); ++i) {
        const auto& claim = resources.claims(i);
        const Place one = (at / "claims")[i];
        if (claim.name().empty()) {
            one.required();
            continue;
        }
        if (!claim.request().empty())
            (one / "request").obeys(claim.request(), api::bad_dns1123_label);
        const std::string all = claim.name();
        const std::string part = all + "/" + claim.request();
        const bool twice = claim.request().empty() ? taken.contains(all) || has_part(taken, all)
                                                   : taken.contains(all) || taken.contains(part);
        if (twice) one.duplicate(claim.request().empty() || taken.contains(all) ? all : part);
        taken.insert(claim.request().empty() ? all : part);
        if (known.contains(claim.name())) continue;
        const std::string rule = "must be one of the names in pod.spec.resourceClaims";
        if (known.empty())
            one.not_found(claim.name(), rule + " which is empty");
        else if (known.size() > kMostShown)
            one.not_found(claim.name());
        else
            one.not_found(claim.name(), fmt::format("{}: {}", rule, fmt::join(known, ", ")));
    }
}

}  // namespace

bool is_native_resource(std::string_view name) {
    return name.find('/') == name.npos || name.find("kubernetes.io/") != name.npos;
}

bool is_extended_resource(std::string_view name) {
    return !is_native_resource(name) && !name.starts_with("requests.") &&
           api::bad_qualified_name("requests." + std::string(name)).empty();
}

void check_container_resource(std::string_view name, const api::resource::Quantity& amount,
                              const Place& at) {
    check_container_name(name, at);
    check_amount(name, amount, at);
}

namespace {

using Amounts = google::protobuf::Map<std::string, api::resource::Quantity>;

// What some resources may not be: asked for without a limit, or more or less than it.
void check_limit(std::string_view name, const api::resource::Quantity& amount,
                 const Amounts& limits, const Place& at) {
    const auto limit = limits.find(std::string(name));
    const bool stands = name.starts_with(kHuge) || !is_native_resource(name);
    if (limit == limits.end()) {
        if (stands) (at / "limits").required("Limit must be set for non overcommitable resources");
        return;
    }
    const Quantity most = Quantity::from(limit->second);
    const Quantity wanted = Quantity::from(amount);
    const auto refuse = [&](const char* how) {
        (at / "requests")
            .invalid(amount.string(),
                     fmt::format("must be {} {} limit of {}", how, name, most.to_string()));
    };
    if (stands && wanted != most)
        refuse("equal to");
    else if (!stands && wanted > most)
        refuse("less than or equal to");
}

using CheckName = void (*)(std::string_view name, const Place& at);

void check_amounts(const core::ResourceRequirements& resources, const Place& at, CheckName check) {
    bool has_pages = false;
    bool has_cpu_or_memory = false;
    const auto look = [&](std::string_view name, const api::resource::Quantity& amount,
                          const Place& one) {
        check(name, one);
        check_amount(name, amount, one);
        check_pages(name, amount, one);
        has_pages = has_pages || name.starts_with(kHuge);
        has_cpu_or_memory = has_cpu_or_memory || name == "cpu" || name == "memory";
    };
    for (const auto name : names_of(resources.limits()))
        look(name, resources.limits().at(std::string(name)), (at / "limits").key(name));
    for (const auto name : names_of(resources.requests())) {
        const auto& amount = resources.requests().at(std::string(name));
        look(name, amount, (at / "requests").key(name));
        check_limit(name, amount, resources.limits(), at);
    }
    if (has_pages && !has_cpu_or_memory) at.forbidden("HugePages require cpu or memory");
}

}  // namespace

void check_resources(const core::ResourceRequirements& resources, const Place& at,
                     const std::set<std::string_view>& claims) {
    check_amounts(resources, at, check_container_name);
    check_claims(resources, at, claims);
}

void check_pod_level_resources(const core::PodSpec& pod, const Place& at,
                               const std::set<std::string_view>& claims) {
    if (!pod.has_resources()) return;
    const auto& resources = pod.resources();
    if (pod.os().name() == "windows") at.forbidden("may not be set for a windows pod");
    if (!resources.claims().empty())
        (at / "claims").forbidden("claims may not be set for Resources at pod-level");
    check_amounts(resources, at, check_pod_level_name);
    check_claims(resources, at, claims);
    const auto check_sum = [&](const Amounts& amounts, const api::ResourceTotals& sums,
                               std::string_view field) {
        for (const auto name : names_of(amounts)) {
            const auto& amount = amounts.at(std::string(name));
            const auto sum = sums.find(std::string(name));
            if (sum == sums.end() || Quantity::from(amount) >= sum->second) continue;
            if (field == "limits" && !name.starts_with(kHuge)) continue;
            (at / field)
                .key(name)
                .invalid(
                    amount.string(),
                    fmt::format("must be greater than or equal to aggregate container {} of {}",
                                field, sum->second.to_string()));
        }
    };
    check_sum(resources.requests(), api::container_requests(pod), "requests");
    check_sum(resources.limits(), api::container_limits(pod), "limits");
    for (int i = 0; i < pod.containers_size(); ++i) {
        const auto& own = pod.containers(i).resources().limits();
        for (const auto name : names_of(own)) {
            const auto most = resources.limits().find(std::string(name));
            const auto& limit = own.at(std::string(name));
            if (most != resources.limits().end() &&
                Quantity::from(limit) > Quantity::from(most->second))
                ((at / "containers")[i].key(name) / "limits")
                    .invalid(limit.string(), "must be less than or equal to pod limits of " +
                                                 Quantity::from(most->second).to_string());
        }
    }
}

}  // namespace kinds
