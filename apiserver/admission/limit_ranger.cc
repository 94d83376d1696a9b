// LimitRanger: a namespace's LimitRanges say what containers get that ask for nothing, and how much
// or little containers, pods and volume claims may ask for.

#include <fmt/format.h>

#include <algorithm>

#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_persistentvolume.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/quantity.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "api/kinds/core/pod_usage.h"

namespace apiserver {

namespace core = api::core;

namespace {

using Amounts = kinds::ResourceAmounts;
using Usage = kinds::PodUsage;
using kinds::amount_of;

std::vector<std::string> sorted_keys(const Amounts& amounts) {
    std::vector<std::string> out;
    for (const auto& [key, value] : amounts)
        out.push_back(key);
    std::ranges::sort(out);
    return out;
}

// Collects what is wrong with one usage, in upstream's words.
class Judge {
  public:
    Judge(const core::LimitRangeItem& item, const Usage& usage, std::vector<std::string>* faults)
        : item_(item), usage_(usage), faults_(faults) {}

    void check() {
        for (const auto& resource : sorted_keys(item_.min()))
            check_least(resource);
        // Claims have no limits.
        for (const auto& resource : sorted_keys(item_.max()))
            check_most(resource, item_.type() != "PersistentVolumeClaim");
        for (const auto& resource : sorted_keys(item_.maxlimitrequestratio()))
            check_ratio(resource);
    }

  private:
    void tell(std::string_view kind, const std::string& resource, const api::Quantity& bound,
              const std::string& why) {
        faults_->push_back(fmt::format("{} {} usage per {} is {}{}", kind, resource, item_.type(),
                                       bound.to_string(), why));
    }
    void check_least(const std::string& resource) {
        const auto least = *amount_of(item_.min(), resource);
        const auto request = amount_of(usage_.requests, resource);
        const auto limit = amount_of(usage_.limits, resource);
        if (!request)
            tell("minimum", resource, least, ".  No request is specified");
        else if (*request < least)
            tell("minimum", resource, least, ", but request is " + request->to_string());
        else if (limit && *limit < least)
            tell("minimum", resource, least, ", but limit is " + limit->to_string());
    }
    void check_most(const std::string& resource, bool has_limits) {
        const auto most = *amount_of(item_.max(), resource);
        const auto request = amount_of(usage_.requests, resource);
        const auto limit = amount_of(usage_.limits, resource);
        if (has_limits && !limit)
            tell("maximum", resource, most, ".  No limit is specified");
        else if (has_limits && *limit > most)
            tell("maximum", resource, most, ", but limit is " + limit->to_string());
        else if (!has_limits && !request)
            tell("maximum", resource, most, ".  No request is specified");
        else if (request && *request > most)
            tell("maximum", resource, most, ", but request is " + request->to_string());
    }
    void check_ratio(const std::string& resource) {
        const auto most = *amount_of(item_.maxlimitrequestratio(), resource);
        const auto request = amount_of(usage_.requests, resource);
        const auto limit = amount_of(usage_.limits, resource);
        const std::string told = fmt::format("{} max limit to request ratio per {} is {}, but ",
                                             resource, item_.type(), most.to_string());
        if (!request || request->is_zero())
            faults_->push_back(told + "no request is specified or request is 0");
        else if (!limit || limit->is_zero())
            faults_->push_back(told + "no limit is specified or limit is 0");
        else if (const double ratio = limit->as_double() / request->as_double();
                 ratio > most.as_double())
            faults_->push_back(told + fmt::format("provided ratio is {:f}", ratio));
    }

    const core::LimitRangeItem& item_;
    const Usage& usage_;
    std::vector<std::string>* faults_;
};

// Sets what is missing, and answers its names: "cpu, memory".
std::string fill(Amounts* to, const Amounts& defaults) {
    std::string set;
    for (const auto& resource : sorted_keys(defaults)) {
        if (to->contains(resource)) continue;
        (*to)[resource] = defaults.at(resource);
        set += (set.empty() ? "" : ", ") + resource;
    }
    return set;
}

// An annotation tells users what they did not write themselves.
void set_defaults(const core::LimitRange& range, core::Pod* pod) {
    std::string told;
    auto each = [&](auto* containers, const char* kind) {
        for (const auto& item : range.spec().limits()) {
            if (item.type() != "Container") continue;
            for (auto& c : *containers) {
                auto* resources = c.mutable_resources();
                auto say = [&](const std::string& set, const char* what) {
                    if (set.empty()) return;
                    told += fmt::format("{}{} {} for {} {}", told.empty() ? "" : "; ", set, what,
                                        kind, c.name());
                };
                say(fill(resources->mutable_requests(), item.defaultrequest()), "request");
                say(fill(resources->mutable_limits(), item.default_()), "limit");
            }
        }
    };
    each(pod->mutable_spec()->mutable_containers(), "container");
    each(pod->mutable_spec()->mutable_initcontainers(), "init container");
    if (!told.empty())
        (*pod->mutable_metadata()->mutable_annotations())["kubernetes.io/limit-ranger"] =
            "LimitRanger plugin set: " + told;
}

// Pod-level CPU and memory take the place of the containers' sums.
Usage usage_of_pod(const core::PodSpec& spec) {
    Usage out = kinds::usage_of_containers(spec);
    const auto take = [](const Amounts& from, Amounts* to) {
        for (const auto& [resource, amount] : from)
            if (resource == "cpu" || resource == "memory") (*to)[resource] = amount;
    };
    take(spec.resources().requests(), &out.requests);
    take(spec.resources().limits(), &out.limits);
    return out;
}

void check_pod(const core::LimitRange& range, const core::PodSpec& spec,
               std::vector<std::string>* faults) {
    auto each = [&](const core::LimitRangeItem& item, const auto& containers) {
        for (const auto& c : containers)
            Judge(item, {c.resources().requests(), c.resources().limits()}, faults).check();
    };
    for (const auto& item : range.spec().limits()) {
        if (item.type() == "Container") {
            each(item, spec.containers());
            each(item, spec.initcontainers());
        } else if (item.type() == "Pod") {
            Judge(item, usage_of_pod(spec), faults).check();
        }
    }
}

void check_claim(const core::LimitRange& range, const core::PersistentVolumeClaimSpec& spec,
                 std::vector<std::string>* faults) {
    for (const auto& item : range.spec().limits())
        if (item.type() == "PersistentVolumeClaim")
            Judge(item, {spec.resources().requests(), {}}, faults).check();
}

std::vector<api::Ptr<core::LimitRange>> ranges_for(CacheSet& caches, const api::Message& object) {
    std::vector<api::Ptr<core::LimitRange>> ranges;
    const auto& kind = api::resource_of<core::LimitRange>();
    caches.of(kind).for_each(kind.storage_key(api::meta_of(object).namespace_(), ""),
                             [&](const CachedPtr& cached) {
                                 ranges.push_back(api::as<core::LimitRange>(cached->object()));
                                 return true;
                             });
    return ranges;
}

// Each container can get a default or an error from each entry of each LimitRange.
base::Status check_size(const std::vector<api::Ptr<core::LimitRange>>& ranges,
                        const api::Message& object) {
    constexpr std::size_t kMaxProduct = 20'000;
    std::size_t entries = 0, containers = 1;
    for (const auto& range : ranges)
        for (const auto& item : range->spec().limits())
            entries += item.min().size() + item.max().size() + item.default_().size() +
                       item.defaultrequest().size() + item.maxlimitrequestratio().size();
    if (object.GetDescriptor() == core::Pod::descriptor()) {
        const auto& spec = api::as<core::Pod>(object).spec();
        containers = std::max(1, spec.containers_size() + spec.initcontainers_size());
    }
    if (entries * containers <= kMaxProduct) return {};
    return base::invalid_argument(fmt::format(
        "the namespace's LimitRanges have {} entries, and at most {} can be applied to this object",
        entries, kMaxProduct / containers));
}

}  // namespace

void set_limit_defaults(CacheSet& caches, api::Message* pod) {
    const auto ranges = ranges_for(caches, *pod);
    if (!check_size(ranges, *pod)) return;  // check_limits() rejects it
    for (const auto& range : ranges)
        set_defaults(*range, static_cast<core::Pod*>(pod));
}

base::Status check_limits(CacheSet& caches, const api::ResourceInfo& resource,
                          const api::Message& object) {
    const auto ranges = ranges_for(caches, object);
    if (const auto fits = check_size(ranges, object); !fits)
        return api::forbidden(resource.qualified(), name_in_errors(object), fits.error().message);
    std::vector<std::string> faults;
    for (const auto& range : ranges) {
        if (object.GetDescriptor() == core::Pod::descriptor())
            check_pod(*range, api::as<core::Pod>(object).spec(), &faults);
        else
            check_claim(*range, api::as<core::PersistentVolumeClaim>(object).spec(), &faults);
    }
    if (faults.empty()) return {};
    const std::string all = fmt::to_string(fmt::join(faults, ", "));
    return api::forbidden(resource.qualified(), name_in_errors(object),
                          faults.size() == 1 ? all : "[" + all + "]");
}

}  // namespace apiserver
