// ApiProber's facts about the Nodes.

#include <fmt/chrono.h>

#include <boost/json.hpp>
#include <future>
#include <set>

#include "api/worker_names.h"
#include "hosts/doctor/api_facts.h"
#include "hosts/system/http_call.h"
#include "hosts/system/log_evidence.h"
#include "hosts/worker/layout.h"

namespace tools {

namespace {

constexpr std::size_t kMaxEvents = 10;

// A kubelet reports these at each start on some hosts, and works.
constexpr std::string_view kStartNotices[] = {"InvalidDiskCapacity", "Rebooted", "CgroupV1",
                                              "PossibleMemoryBackedVolumesOnDisk"};
constexpr const char* kSandboxReasons[] = {"FailedCreatePodSandBox", "FailedCreatePodContainer",
                                           "FailedPodSandBoxStatus", "FailedKillPod"};

WorkerPorts ports_of_worker(const json::value& node) {
    constexpr std::uint16_t kProxyHealthPort = 10256;
    const auto port =
        std::uint16_t(number_at(node, "/status/daemonEndpoints/kubeletEndpoint/Port"));
    for (const auto& address : array_at(node, "/status/addresses"))
        if (const std::string ip = string_at(address, "/address");
            string_at(address, "/type") == "InternalIP")
            return {net::Endpoint{ip, port == 0 ? kKubeletPort : port}.to_string(),
                    net::Endpoint{ip, kProxyHealthPort}.to_string()};
    return {};
}

void add_conditions_of(const json::value& node, const std::string& name, Kubelets* out) {
    for (const auto& condition : array_at(node, "/status/conditions")) {
        const std::string type = string_at(condition, "/type");
        const std::string status = string_at(condition, "/status");
        const std::string message = as_clause(string_at(condition, "/message"));
        if (type == "Ready") {
            (status == "True" ? out->ready : out->not_ready).push_back(name);
            if (status == "True")
                out->ready_since[name] = string_at(condition, "/lastTransitionTime");
            if (status == "False") out->reasons[name] = message;
        } else if (status == "True" &&
                   (type.ends_with("Pressure") || type == "NetworkUnavailable")) {
            out->conditions[fmt::format("{}: {}", type, message)].push_back(name);
        }
    }
}

void add_node(const json::value& node, Kubelets* out) {
    const std::string name = string_at(node, "/metadata/name");
    out->by_version[string_at(node, "/status/nodeInfo/kubeletVersion")].push_back(name);
    add_conditions_of(node, name, out);
    const bool is_own = object_at(node, "/metadata/labels").contains(api::kWorkerLabel);
    if (is_own) out->ports[name] = ports_of_worker(node);
    const auto problems = std::string("/metadata/annotations/") + api::kWorkerProblems;
    for (std::string& line : lines_of(string_at(node, problems))) {
        std::erase_if(line, [](unsigned char c) { return c < ' '; });
        out->problems[line].push_back(name);
    }
    if (out->ready.empty() || out->ready.back() != name) return;
    out->cordoned += int(value_at(node, "/spec/unschedulable") == true);
    out->own += int(is_own);
}

std::string kubelet_error(const ApiEndpoint& server, const std::string& node,
                          base::Millis timeout) {
    const auto response =
        http_call(server.url + "/api/v1/nodes/" + net::percent_encode(node) + "/proxy/healthz",
                  server.tls, timeout);
    if (!response) return response.error().message;
    if (response->status == 200) return "";
    return fmt::format("HTTP status {}, {:.300}", response->status, response->text());
}

std::string time_of(const json::value& event) {
    return std::max({string_at(event, "/lastTimestamp"), string_at(event, "/eventTime"),
                     string_at(event, "/series/lastObservedTime")});
}

// The newest first.
base::Result<json::array> warnings_with(const ApiProber& api, const std::string& selector) {
    TRY(const json::value list,
        api.call("GET", "/api/v1/events?limit=500&fieldSelector=" +
                            net::percent_encode("type=Warning," + selector)));
    json::array out = array_at(list, "/items");
    std::ranges::sort(out, std::greater(), time_of);
    return out;
}

NodeEvent event_on(std::string node, const json::value& event) {
    return {std::move(node), "", as_clause(string_at(event, "/reason")), time_of(event),
            as_clause(string_at(event, "/message"))};
}

// A kubelet repeats an event only every five minutes, so the pod says whether it still applies.
bool still_applies(const json::value& event, const json::value& pod) {
    if (string_at(pod, "/metadata/uid") != string_at(event, "/involvedObject/uid")) return false;
    if (!string_at(pod, "/metadata/deletionTimestamp").empty()) return true;
    const std::string phase = string_at(pod, "/status/phase");
    return phase != "Succeeded" && phase != "Failed" &&
           std::ranges::none_of(array_at(pod, "/status/conditions"), [](const auto& condition) {
               return string_at(condition, "/type") == "PodReadyToStartContainers" &&
                      string_at(condition, "/status") == "True";
           });
}

// One for each Node.
base::Status add_sandbox_events(const ApiProber& api, const std::string& reason,
                                std::vector<NodeEvent>* out) {
    constexpr int kMaxPods = 20;
    TRY(const json::array events, warnings_with(api, "involvedObject.kind=Pod,reason=" + reason));
    std::set<std::string> nodes;
    for (int read = 0; const json::value& event : events) {
        if (nodes.contains(string_at(event, "/source/host"))) continue;
        if (++read > kMaxPods || out->size() >= kMaxEvents) break;
        const std::string space = string_at(event, "/involvedObject/namespace");
        const std::string name = string_at(event, "/involvedObject/name");
        const auto pod =
            api.call("GET", fmt::format("/api/v1/namespaces/{}/pods/{}", net::percent_encode(space),
                                        net::percent_encode(name)));
        if (!pod || !still_applies(event, *pod)) continue;
        out->push_back(event_on(string_at(*pod, "/spec/nodeName"), event));
        out->back().pod = fmt::format("{}/{}", space, name);
        nodes.insert(out->back().node);
    }
    return {};
}

}  // namespace

base::Result<Kubelets> ApiProber::kubelets() const {
    Kubelets out;
    for (std::string next;;) {
        TRY(const json::value page,
            call("GET", "/api/v1/nodes?limit=500&continue=" + net::percent_encode(next)));
        for (const auto& node : array_at(page, "/items"))
            add_node(node, &out);
        next = string_at(page, "/metadata/continue");
        if (next.empty()) return out;
    }
}

TextByName ApiProber::kubelet_errors(const std::vector<std::string>& nodes) const {
    constexpr std::size_t kAtOnce = 32;
    const base::Millis timeout = time_left() / 2;
    TextByName out;
    for (std::size_t next = 0; next < nodes.size() && time_left() >= timeout;) {
        std::map<std::string, std::future<std::string>> calls;
        for (; next < nodes.size() && calls.size() < kAtOnce; ++next)
            calls[nodes[next]] =
                std::async(std::launch::async, kubelet_error, server, nodes[next], timeout);
        for (auto& [node, error] : calls)
            out[node] = error.get();
    }
    return out;
}

base::Result<std::vector<NodeEvent>> ApiProber::node_events(const Kubelets& kubelets) const {
    const std::string recent = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr) - 300));
    // A Node that has become ready has overcome its earlier faults.
    TextByName nodes = kubelets.ready_since;
    for (const std::string& name : kubelets.not_ready)
        nodes[name] = "";
    std::vector<NodeEvent> out;
    if (nodes.empty()) return out;
    for (const char* reason : kSandboxReasons)
        TRY_VOID(add_sandbox_events(*this, reason, &out));
    TRY(const json::array events, warnings_with(*this, "involvedObject.kind=Node"));
    std::set<std::pair<std::string, std::string>> seen;
    for (const json::value& event : events)
        if (const NodeEvent one = event_on(string_at(event, "/involvedObject/name"), event);
            nodes.contains(one.node) && one.time >= std::max(recent, nodes[one.node]) &&
            seen.size() < kMaxEvents && std::ranges::count(kStartNotices, one.reason) == 0 &&
            seen.emplace(one.node, one.reason).second)
            out.push_back(one);
    return out;
}

}  // namespace tools
