#include "hosts/worker/registration.h"

#include <fmt/chrono.h>
#include <unistd.h>

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "api/worker_names.h"
#include "hosts/system/http_call.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/own_address.h"
#include "hosts/worker/node_credentials.h"
#include "hosts/worker/supervisor.h"
#include "hosts/worker/worker_config.h"

namespace tools {

namespace {

// In kWorkerState, so that it outlasts a reboot. It exists from the Node's registration until the
// worker sees it deleted while it was schedulable.
constexpr const char* kRegisteredMark = "registered";

std::string own_node_query(const WorkerView& view) {
    return "/api/v1/nodes?fieldSelector=" +
           net::percent_encode("metadata.name=" + view.config.name);
}

bool is_cordoned(const json::value& node) {
    return value_at(node, "/spec/unschedulable") == true;
}

// A drain and a deletion may both fit between two reads, so it replays the changes since `version`.
base::Status note_last_cordon(const WorkerView& view, const std::string& version, bool* cordoned) {
    const ApiEndpoint api = node_api();
    TRY(const auto changes,
        http_call(fmt::format("{}{}&watch=true&timeoutSeconds=1&resourceVersion={}", api.url,
                              own_node_query(view), net::percent_encode(version)),
                  api.tls, api.timeout));
    for (const std::string& line : lines_of(changes.text())) {
        const auto change = api::parse_json(line).value_or(nullptr);
        if (string_at(change, "/type") == "DELETED")
            *cordoned = is_cordoned(value_at(change, "/object"));
        // The changes have been compacted, during a long partition.
        if (value_at(change, "/object/code") == 410) *cordoned = true;
    }
    return {};
}

// A kubelet cannot register as cordoned, and adds no labels or taints to a Node that exists.
json::object cordoned_node(const WorkerConfig& config) {
    json::object labels{{api::kWorkerLabel, "true"}};
    for (const std::string& label : config.labels)
        labels[label.substr(0, label.find('='))] = label.substr(label.find('=') + 1);
    json::array taints;
    for (const std::string& text : config.taints)
        if (const auto taint = parse_node_taint(text))
            taints.push_back(json::object{
                {"key", taint->key}, {"value", taint->value}, {"effect", taint->effect}});
    return {{"metadata", json::object{{"name", config.name}, {"labels", labels}}},
            {"spec", json::object{{"unschedulable", true}, {"taints", taints}}}};
}

std::string internal_address_of(const json::value& node) {
    for (const auto& address : array_at(node, "/status/addresses"))
        if (string_at(address, "/type") == "InternalIP") return string_at(address, "/address");
    return "";
}

bool has_kubelet_at(const std::string& ip) {
    const std::string address = net::Endpoint{ip, kKubeletPort}.to_string();
    return is_reachable(probe_ports({address}, base::Millis(1000))[address]);
}

}  // namespace

base::Result<json::value> NodeRegistration::follow(const WorkerView& view, bool kubelet_runs) {
    TRY(const json::value list, node_api().call("GET", own_node_query(view)));
    const json::value& node = value_at(list, "/items/0");
    if (node.is_null()) return handle_absence(view, kubelet_runs);
    version_ = string_at(list, "/metadata/resourceVersion");
    was_cordoned_ = is_cordoned(node);
    (void)update_file(worker_file(kRegisteredMark), "");
    TRY_VOID(check_rival(view, node, kubelet_runs));
    return node;
}

base::Error NodeRegistration::handle_absence(const WorkerView& view, bool kubelet_runs) {
    holds_kubelet_ = true;
    const std::string mark = worker_file(kRegisteredMark);
    if (!version_.empty()) {
        if (const auto noted = note_last_cordon(view, version_, &was_cordoned_); !noted)
            return noted.error();
        if (!was_cordoned_) ::unlink(mark.c_str());
        version_.clear();
    }
    holds_kubelet_ = ::access(mark.c_str(), F_OK) == 0;
    if (!holds_kubelet_)
        return base::not_found("The kubelet has not registered the Node. Read " +
                               worker_file("kubelet/log") + ".");
    if (kubelet_runs)
        return base::not_found(
            "The Node was deleted, and may have been drained. Run coxctl leave there. After coxctl "
            "stop and "
            "coxctl start, it returns cordoned.");
    const auto made = node_api().call("POST", "/api/v1/nodes", cordoned_node(view.config));
    return made ? base::not_found("The Node is returning cordoned") : made.error();
}

base::Status NodeRegistration::check_rival(const WorkerView& view, const json::value& node,
                                           bool kubelet_runs) {
    constexpr std::chrono::seconds kTwoRenewals{25};
    const std::string other = internal_address_of(node);
    if (other == view.address) owned_address_ = other;
    const bool is_elsewhere = !may_be_own(other) && has_kubelet_at(other);
    if (!is_elsewhere || kubelet_runs) {
        holds_kubelet_ = has_rival_ = false;
        renewal_.clear();
        // Our kubelet never writes another host's address.
        return is_elsewhere && owned_address_ == view.address ? report_rival(view, other)
                                                              : base::Status();
    }
    // That may be another Node's kubelet, if the hosts have swapped their addresses.
    holds_kubelet_ = true;
    const auto lease =
        node_api().call("GET", "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases/" +
                                   view.config.name);
    if (!lease && lease.error().code != base::Code::kNotFound) return lease.error();
    const std::string renewal = "at " + string_at(lease.value_or(nullptr), "/spec/renewTime");
    const auto now = std::chrono::steady_clock::now();
    if (renewal != renewal_) {
        has_rival_ = !renewal_.empty();
        renewal_ = renewal;
        renewed_ = now;
    }
    holds_kubelet_ = now < renewed_ + kTwoRenewals;
    if (!holds_kubelet_) return {};
    if (has_rival_) return report_rival(view, other);
    return base::Error(base::Code::kAlreadyExists,
                       "Waiting to see whether the kubelet at " + other + " runs as this Node");
}

// As an event, because the Node's annotation is the other host's.
base::Error NodeRegistration::report_rival(const WorkerView& view, const std::string& other) {
    const std::string& name = view.config.name;
    const std::string text = fmt::format(
        "Two hosts use the same Node name {}: {} and {}. On the copy, run coxctl leave, and join "
        "it with another --name. Do not delete the Node.",
        name, other, view.address);
    if (const auto now = std::chrono::steady_clock::now(); now >= next_event_) {
        const json::object event{
            {"metadata", json::object{{"generateName", name + "."}}},
            {"involvedObject", json::object{{"kind", "Node"}, {"name", name}, {"uid", name}}},
            {"source", json::object{{"component", "coxswain-worker"}, {"host", name}}},
            {"type", "Warning"},
            {"reason", "DuplicateNodeName"},
            {"message", text},
            {"lastTimestamp", fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr)))}};
        if (node_api().call("POST", "/api/v1/namespaces/default/events", event))
            next_event_ = now + std::chrono::minutes(2);
    }
    return {base::Code::kAlreadyExists, text};
}

}  // namespace tools
