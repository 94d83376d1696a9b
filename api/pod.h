#pragma once
// Pod rules that the API server, the controllers, the scheduler and hollow nodes must agree on:
// terminal phases, tolerations and resource totals. Pure functions that cannot fail; any thread.

#include <map>
#include <string>

#include "api/quantity.h"
#include "api/v1.h"

namespace k8s::io::api::core::v1 {
class Pod;
class PodSpec;
class Taint;
class Toleration;
}  // namespace k8s::io::api::core::v1

namespace api {

// Whether the phase is Succeeded or Failed.
bool is_terminal(const core::Pod& pod);

bool tolerates(const core::Toleration& toleration, const core::Taint& taint);
// Whether any toleration of the pod matches the taint.
bool tolerates(const core::PodSpec& pod, const core::Taint& taint);

// By resource name. A resource that nothing mentions has no entry. Sums saturate.
using ResourceTotals = std::map<std::string, Quantity>;

// The most that the containers need at one time: regular containers and sidecars add up, and each
// other init container runs alone beside the sidecars that precede it.
ResourceTotals container_requests(const core::PodSpec& pod);
ResourceTotals container_limits(const core::PodSpec& pod);

// During an in-place resize, the spec, what the kubelet has allocated and what the runtime has
// applied can differ. Where the status is used, the largest counts, and the spec of an infeasible
// resize does not count.
enum class ResizeStatus {
    kIgnore,
    kOfContainers,  // as ResourceQuota counts
    kOfPod,         // also the pod-level status, as the scheduler counts
};

// The container totals, replaced by pod-level resources where set, plus the pod overhead. A
// container with no request for a resource in `defaults` counts with that amount.
ResourceTotals pod_requests(const core::Pod& pod, ResizeStatus status,
                            const ResourceTotals& defaults = {});
// As pod_requests(). The overhead is added only to resources that have a limit.
ResourceTotals pod_limits(const core::Pod& pod, ResizeStatus status);
// What those two read of the status. Pods with equal results and equal specs have equal totals.
std::string resize_status_of(const core::Pod& pod);

}  // namespace api
