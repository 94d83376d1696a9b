#include "api/kinds/core/qos_class.h"

#include <map>

#include "api/proto/core_v1_podspec.pb.h"
#include "api/quantity.h"
#include "api/release.h"

namespace kinds {

namespace core = api::core;
using api::Quantity;

namespace {

using Sums = std::map<std::string, Quantity>;

// Adds up what counts; how many of them there are.
template <class Amounts>
int add(const Amounts& amounts, Sums* sums) {
    int count = 0;
    for (const char* name : {"cpu", "memory"}) {
        const auto found = amounts.find(name);
        if (found == amounts.end() || Quantity::from(found->second).sign() <= 0) continue;
        (*sums)[name] += Quantity::from(found->second);
        ++count;
    }
    return count;
}

}  // namespace

std::string qos_class(const core::PodSpec& pod) {
    Sums requests, limits;
    bool all_limited = true;
    const auto look = [&](const core::ResourceRequirements& resources) {
        auto asked = resources.requests();
        for (const auto& limit : resources.limits())
            asked.insert(limit);
        add(asked, &requests);
        all_limited = add(resources.limits(), &limits) == 2 && all_limited;
    };
    if (!pod.resources().requests().empty() || !pod.resources().limits().empty() ||
        (pod.has_resources() && !api::is_enabled("PodLevelResourcesFixKubeletQOSClass"))) {
        look(pod.resources());
    } else {
        for (const auto& c : pod.containers())
            look(c.resources());
        for (const auto& c : pod.initcontainers())
            look(c.resources());
    }
    if (requests.empty() && limits.empty()) return "BestEffort";
    return all_limited && requests == limits ? "Guaranteed" : "Burstable";
}

}  // namespace kinds
