#include "scheduler/resource_metrics.h"

#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "base/metrics.h"

namespace scheduler {
namespace {

const char* unit_label(std::string_view resource) {
    if (resource == "cpu") return "cores";
    if (resource == "memory" || resource == "storage" || resource == "ephemeral-storage" ||
        resource.starts_with("hugepages-"))
        return "bytes";
    return resource.starts_with("attachable-volumes-") ? "integer" : "";
}

base::Labels pod_labels(const api::core::Pod& pod, const std::string& resource) {
    const auto& spec = pod.spec();
    return {{"namespace", pod.metadata().namespace_()},
            {"node", spec.nodename()},
            {"pod", pod.metadata().name()},
            {"priority", spec.has_priority() ? std::to_string(spec.priority()) : ""},
            {"resource", resource},
            {"scheduler", spec.schedulername()},
            {"unit", unit_label(resource)}};
}

void add_pod_series(const api::core::Pod& pod, base::Registry* registry) {
    if (!pod.spec().nodename().empty() && api::is_terminal(pod)) return;
    for (const auto& [resource, amount] : api::pod_requests(pod, api::ResizeStatus::kIgnore))
        if (!amount.is_zero())
            registry->gauge_callback(
                "kube_pod_resource_request",
                "Resources that a pod requests. On the scheduler's /metrics/resources.",
                [value = amount.as_double()] { return value; }, pod_labels(pod, resource));
    for (const auto& [resource, amount] : api::pod_limits(pod, api::ResizeStatus::kIgnore))
        if (!amount.is_zero())
            registry->gauge_callback(
                "kube_pod_resource_limit",
                "Resource limits of a pod. On the scheduler's /metrics/resources.",
                [value = amount.as_double()] { return value; }, pod_labels(pod, resource));
}

// A family has its two comment lines only once.
void append_family(std::string_view text, std::string* family) {
    if (!family->empty() && !text.empty())
        text.remove_prefix(text.find('\n', text.find('\n') + 1) + 1);
    *family += text;
}

}  // namespace

base::Task<std::string> render_resource_metrics(std::shared_ptr<api::Client> client) {
    std::string requests;
    std::string limits;
    api::ListOptions options;
    options.limit = 500;
    do {
        CO_TRY(const api::List list,
               co_await client->list(api::resource_of<api::core::Pod>(), std::string(), options));
        base::Registry page;
        for (const auto& item : list.items)
            add_pod_series(api::as<api::core::Pod>(*item), &page);
        append_family(page.render("kube_pod_resource_request"), &requests);
        append_family(page.render("kube_pod_resource_limit"), &limits);
        options.continue_token = list.continue_token;
    } while (!options.continue_token.empty());
    co_return std::move(limits) + requests;
}

}  // namespace scheduler
