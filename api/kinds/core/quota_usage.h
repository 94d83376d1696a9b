#pragma once
// What resource quotas count. Pure.

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "api/object.h"
#include "api/quantity.h"
#include "api/scheme.h"
#include "api/v1.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
class ResourceQuota;
class ResourceQuotaSpec;
}  // namespace k8s::io::api::core::v1

namespace kinds {

// By the names of spec.hard.
using QuotaAmounts = std::map<std::string, api::Quantity>;

// The cached object with this namespace and name, or all of the namespace if the name is empty.
// With it, a ResourceClaim also counts as the extended resources of its DeviceClasses.
using ObjectLookup = std::function<std::vector<api::ObjectPtr>(
    const api::ResourceInfo& resource, const std::string& namespace_name, const std::string& name)>;

// Whether the object matches all scopes of the quota.
bool is_in_scope(const api::core::ResourceQuotaSpec& quota, const api::Message& object);
// What the object uses, by every name that a quota may have for it.
QuotaAmounts all_usage(const api::ResourceInfo& resource, const api::Message& object,
                       std::chrono::system_clock::time_point now,
                       const ObjectLookup& find = nullptr);

// What `object` takes of the quota: of what that limits, and where it is in its scopes.
QuotaAmounts quota_usage(const api::core::ResourceQuota& quota, const api::ResourceInfo& resource,
                         const api::Message& object, std::chrono::system_clock::time_point now,
                         const ObjectLookup& find = nullptr);

// Whether `name`, of spec.hard, counts objects of this resource.
bool counts(std::string_view name, const api::ResourceInfo& resource);

// What a quota on compute resources asks of every container and some do not say: "cpu for: a,b;
// memory for: a". "" for nothing.
std::string left_unsaid(const api::core::ResourceQuota& quota, const api::core::PodSpec& pod);

}  // namespace kinds
