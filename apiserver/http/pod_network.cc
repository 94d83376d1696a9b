#include "apiserver/http/pod_network.h"

#include "api/codec/envelope.h"
#include "api/proto/core_v1_pod.pb.h"

namespace apiserver {

namespace {

api::core::Pod reduced_to_network(const api::core::Pod& pod) {
    api::core::Pod out;
    auto* metadata = out.mutable_metadata();
    metadata->set_name(pod.metadata().name());
    metadata->set_namespace_(pod.metadata().namespace_());
    metadata->set_uid(pod.metadata().uid());
    *metadata->mutable_labels() = pod.metadata().labels();

    out.mutable_spec()->set_nodename(pod.spec().nodename());
    out.mutable_spec()->set_hostnetwork(pod.spec().hostnetwork());
    auto* ports = out.mutable_spec()->add_containers()->mutable_ports();
    const auto add_named_ports = [ports](const api::core::Container& container) {
        for (const auto& port : container.ports()) {
            if (port.name().empty()) continue;
            auto* kept = ports->Add();
            kept->set_name(port.name());
            kept->set_protocol(port.protocol());
            kept->set_containerport(port.containerport());
        }
    };
    for (const auto& container : pod.spec().containers())
        add_named_ports(container);
    for (const auto& container : pod.spec().initcontainers())
        if (container.restartpolicy() == "Always") add_named_ports(container);

    auto* status = out.mutable_status();
    status->set_phase(pod.status().phase());
    status->set_hostip(pod.status().hostip());
    status->set_podip(pod.status().podip());
    *status->mutable_podips() = pod.status().podips();
    return out;
}

}  // namespace

std::optional<AccessRequest> pod_network_request(const User& user, const AccessRequest& denied) {
    if (!denied.is_resource || !denied.api_group.empty() || denied.resource != "pods" ||
        !denied.subresource.empty() || (denied.verb != "list" && denied.verb != "watch") ||
        !denied.field_selector.empty() || !user.in_group("system:nodes"))
        return std::nullopt;
    AccessRequest out = denied;
    out.subresource = "network";
    return out;
}

CachedPtr pod_network_of(const CachedPtr& pod) {
    // Every node is sent the same change, so they share its encoding.
    thread_local std::weak_ptr<const Cached> source;
    thread_local CachedPtr view;
    thread_local Cached::Kept encodings;
    if (source.lock() == pod) return view;
    const std::string bytes = api::encode_envelope(
        {"v1", "Pod"}, reduced_to_network(api::as<api::core::Pod>(*pod->object())));
    source = pod;
    view = Cached::make(pod->resource(), pod->key(), pod->revision(), bytes);
    CHECK(view != nullptr, "{} was valid when it was cached", pod->key());
    encodings = view->keep();
    return view;
}

}  // namespace apiserver
