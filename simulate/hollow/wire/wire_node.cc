#include "simulate/hollow/wire/wire_node.h"

#include <fmt/format.h>

#include "api/proto/storage_v1.pb.h"
#include "api/util.h"
#include "simulate/hollow/hollow_objects.h"
#include "simulate/hollow/wire/encoding.h"

namespace tools::wire {
namespace {

// The kubelet's defaults.
constexpr base::Millis kLeasePeriod{10'000};
constexpr base::Millis kLeaseTimeout{10'000};
constexpr base::Millis kFirstLeaseRetry{200};
constexpr base::Millis kLastLeaseRetry{7'000};
constexpr base::Millis kStatusReportPeriod{300'000};

constexpr int kImages = 25;
constexpr int kZones = 3;
constexpr const char* kLeases = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
constexpr const char* kCsiNodes = "/apis/storage.k8s.io/v1/csinodes";

api::core::Node initial_node(const std::string& name, int index) {
    api::core::Node node = hollow_node(name);
    (*node.mutable_metadata()->mutable_labels())["topology.kubernetes.io/zone"] =
        fmt::format("zone-{}", index % kZones);
    set_node_status(&node, index, api::wall_now());
    // It serves no kubelet API, so the API server must have nothing to connect to.
    node.mutable_status()->clear_addresses();
    for (int i = 0; i < kImages; ++i) {
        auto* image = node.mutable_status()->add_images();
        image->add_names(fmt::format("registry.example/team/app-{0}@sha256:{0:064}", i));
        image->add_names(fmt::format("registry.example/team/app-{}:v1.2.3", i));
        image->set_sizebytes(123'456'789);
    }
    return node;
}

base::Status decode_into(std::string_view object, google::protobuf::Message* message) {
    if (!object.empty() && message->ParseFromArray(object.data(), static_cast<int>(object.size())))
        return {};
    return base::internal_error("cannot decode the response as " +
                                std::string(message->GetTypeName()));
}

}  // namespace

WireNode::WireNode(Fleet& fleet, Options options)
    : fleet_(fleet),
      options_(std::move(options)),
      kubelet_(fleet, options_.certificate.get(), "kubelet/hollow"),
      proxy_(fleet, options_.proxy_certificate, "kube-proxy/hollow"),
      events_(kubelet_, options_.name) {
    node_.mutable_metadata()->set_name(options_.name);
}

void WireNode::close() {
    kubelet_.close();
    proxy_.close();
    // One that is backing off has no request to fail, and tasks may be waiting for it.
    for (auto& reflector : reflectors_)
        reflector.stop();
    if (pods_) pods_->for_each_watch(&Reflector::stop);
}

void WireNode::start_watches() {
    const auto add = [this](Connection& connection, std::string path) {
        ReflectorOptions options;
        options.path = std::move(path);
        reflectors_.emplace_back(connection, std::move(options));
    };
    const std::string own_node =
        "/api/v1/nodes?fieldSelector=metadata.name%3D" + options_.name + "&";
    const std::string services = "/api/v1/services?fieldSelector=spec.clusterIP%21%3DNone&";
    const std::string proxied =
        "labelSelector=%21service.kubernetes.io%2Fheadless%2C"
        "%21service.kubernetes.io%2Fservice-proxy-name&";

    ReflectorOptions node;
    node.path = own_node;
    node.on_object = std::bind_front(&WireNode::on_node, this);
    reflectors_.emplace_back(kubelet_, std::move(node));
    add(kubelet_, services);
    add(kubelet_, "/apis/storage.k8s.io/v1/csidrivers?");
    add(kubelet_, "/apis/node.k8s.io/v1/runtimeclasses?");
    ReflectorOptions certificates;
    certificates.path =
        "/apis/certificates.k8s.io/v1/podcertificaterequests?fieldSelector=spec.nodeName%3D" +
        options_.name + "&";
    certificates.is_optional = true;  // since Kubernetes 1.37
    reflectors_.emplace_back(kubelet_, std::move(certificates));
    pods_.emplace(kubelet_, events_, options_.name, options_.index);

    add(proxy_, own_node);
    add(proxy_, services + proxied);
    add(proxy_, "/apis/discovery.k8s.io/v1/endpointslices?" + proxied);
    add(proxy_, "/apis/networking.k8s.io/v1/servicecidrs?");
}

void WireNode::on_node(std::string_view object, bool deleted) {
    api::core::Node node;
    if (deleted || !decode_into(object, &node) || !api::canonicalize(node.mutable_status())) return;
    node_.mutable_metadata()->set_uid(node.metadata().uid());
    *node_.mutable_status()->mutable_conditions() = node.status().conditions();
    const bool was_ready =
        std::exchange(is_ready_, is_ready(object, api::core::NodeStatus::kConditionsFieldNumber));
    if (was_ready && !is_ready_) ++fleet_.stats.nodes_not_ready;
}

base::Awaitable<void> WireNode::synced() {
    for (auto& reflector : reflectors_)
        co_await reflector.synced();
    co_await pods_->synced();
}

base::Awaitable<void> WireNode::join() {
    for (int failures = 0;; ++failures) {
        const base::Status registered = co_await register_node();
        if (registered) break;
        fleet_.stats.add_error(registered.error().with_context("register " + options_.name));
        if (!co_await base::sleep_for(fleet_.backoff(failures))) co_return;
    }
    api::core::ObjectReference self;
    self.set_kind("Node");
    self.set_name(options_.name);
    self.set_uid(options_.name);
    events_.record(self, "Starting", "Starting kubelet.");
    for (const char* reason :
         {"NodeHasSufficientMemory", "NodeHasNoDiskPressure", "NodeHasSufficientPID", "NodeReady"})
        events_.record(self, reason,
                       fmt::format("Node {} status is now: {}", options_.name, reason));
    fleet_.tasks.spawn("heartbeat", heartbeat());
}

base::Awaitable<void> WireNode::watch() {
    start_watches();
    co_await synced();
    ++fleet_.stats.nodes;
}

base::Awaitable<void> WireNode::relist() {
    for (auto& reflector : reflectors_)
        reflector.restart();
    pods_->for_each_watch(&Reflector::restart);
    co_await synced();
    ++fleet_.stats.nodes_relisted;
}

// Creates the Node, its CSINode and its Lease, or takes over those of an earlier run.
base::Task<void> WireNode::register_node() {
    const api::TypeMeta node_type{"v1", "Node"};
    Request request = object_request("POST", "/api/v1/nodes", node_type,
                                     initial_node(options_.name, options_.index));
    auto response = co_await kubelet_.call(std::move(request));
    if (!response && response.error().code == base::Code::kAborted) {
        request = get_request("/api/v1/nodes/" + options_.name);
        response = co_await kubelet_.call(std::move(request));
    }
    if (!response) co_return response.error();
    on_node(unwrap(*response), false);
    // Nodes that start together report at different times.
    status_due_ = fleet_.now() + fleet_.jittered(kStatusReportPeriod) - kStatusReportPeriod;

    request = get_request(fmt::format("{}/{}", kCsiNodes, options_.name));
    response = co_await kubelet_.call(std::move(request));
    if (!response && response.error().code == base::Code::kNotFound) {
        api::storage::CSINode csi_node;
        csi_node.mutable_metadata()->set_name(options_.name);
        auto* owner = csi_node.mutable_metadata()->add_ownerreferences();
        owner->set_apiversion("v1");
        owner->set_kind("Node");
        owner->set_name(options_.name);
        owner->set_uid(node_.metadata().uid());
        const api::TypeMeta type{"storage.k8s.io/v1", "CSINode"};
        request = object_request("POST", kCsiNodes, type, csi_node);
        response = co_await kubelet_.call(std::move(request));
    }
    if (!response) co_return response.error();
    co_return co_await renew_lease();
}

base::Awaitable<void> WireNode::heartbeat() {
    base::Millis pause = fleet_.jittered(kLeasePeriod) - kLeasePeriod;
    while (co_await base::sleep_for(pause)) {
        // A renewal lasts until it succeeds, so its latency includes the retries.
        const auto began = fleet_.now();
        for (auto retry = kFirstLeaseRetry;; retry = std::min(2 * retry, kLastLeaseRetry)) {
            kubelet_.check_alive();
            proxy_.check_alive();
            const base::Status renewed = co_await renew_lease();
            if (renewed) break;
            fleet_.stats.add_error(renewed.error().with_context("renew a Lease"));
            if (!co_await base::sleep_for(retry)) co_return;
        }
        fleet_.stats.lease.add(fleet_.now() - began);
        if (!is_ready_ || status_due_ <= fleet_.now()) {
            const base::Status reported = co_await report_status();
            if (!reported) fleet_.stats.add_error(reported.error().with_context("patch a Node"));
        }
        if (pods_) pods_->refresh_tokens();
        pause =
            kLeasePeriod - std::chrono::floor<base::Millis>(fleet_.now() - began) % kLeasePeriod;
    }
}

base::Task<void> WireNode::renew_lease() {
    const std::string path = fmt::format("{}/{}?timeout=10s", kLeases, options_.name);
    // After a failure, the server's version is unknown.
    auto lease = std::exchange(lease_, std::nullopt);
    if (!lease) {
        Request get = get_request(path);
        const auto found = co_await kubelet_.exchange(std::move(get), kLeaseTimeout);
        if (!found && found.error().code != base::Code::kNotFound) co_return found.error();
        lease.emplace();
        if (found) CO_TRY_VOID(decode_into(unwrap(*found), &*lease));
    }
    const bool exists = lease->has_metadata();
    tools::renew_lease(&*lease, node_, api::wall_now());
    const api::TypeMeta type{"coordination.k8s.io/v1", "Lease"};
    Request request =
        object_request(exists ? "PUT" : "POST", exists ? path : kLeases, type, *lease);
    CO_TRY(const auto response, co_await kubelet_.exchange(std::move(request), kLeaseTimeout));
    CO_TRY_VOID(decode_into(unwrap(response), &*lease));
    lease_ = std::move(lease);
    co_return base::Status();
}

base::Task<void> WireNode::report_status() {
    api::core::Node next = node_;
    set_node_status(&next, options_.index, api::wall_now());
    api::core::NodeStatus conditions;
    *conditions.mutable_conditions() = next.status().conditions();
    Request request;
    request.method = "PATCH";
    request.path = "/api/v1/nodes/" + options_.name + "/status?timeout=10s";
    request.body = status_patch(node_.status(), conditions, "");
    if (request.body.empty()) co_return base::Status();
    CO_TRY(const std::string response, co_await kubelet_.call(std::move(request)));
    on_node(unwrap(response), false);
    status_due_ = fleet_.now() + kStatusReportPeriod;
    co_return base::Status();
}

}  // namespace tools::wire
