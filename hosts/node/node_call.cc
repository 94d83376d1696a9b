#include "hosts/node/node_call.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "base/seal.h"
#include "base/sha256.h"
#include "hosts/node/host_store.h"
#include "hosts/system/http_call.h"

namespace tools {

namespace {

base::Result<std::string> message_key(const hosts::HostFiles& files, const std::string& purpose) {
    TRY(const std::string key, files.cluster_key());
    return base::sha256("coxswain node agent " + purpose + '\0' + key);
}

}  // namespace

base::Result<std::string> seal_node_message(const hosts::HostFiles& files,
                                            const std::string& purpose,
                                            const json::value& message) {
    TRY(const std::string key, message_key(files, purpose));
    return base::seal(key, json::serialize(message));
}

base::Result<json::value> open_node_message(const hosts::HostFiles& files,
                                            const std::string& purpose, std::string_view sealed) {
    TRY(const std::string key, message_key(files, purpose));
    TRY(const std::string text, base::unseal(key, sealed));
    boost::system::error_code ec;
    // config.yaml may have comments in another encoding.
    json::parse_options options;
    options.allow_invalid_utf8 = true;
    json::value out = json::parse(text, ec, {}, options);
    if (ec) return base::invalid_argument(purpose + ": " + ec.message());
    return out;
}

base::Result<std::vector<ClusterNode>> list_nodes(const MasterHost& host,
                                                  const std::string& client_url,
                                                  base::Millis timeout) {
    TRY(const Target store, host_target(host, {client_url}));
    TRY(Membership list, known_members(store.within(timeout)));
    std::vector<ClusterNode> out = std::move(list.nodes);
    if (out.empty()) return base::unavailable(client_url + " has not received the membership yet");
    std::ranges::sort(out, {}, &ClusterNode::name);
    return out;
}

base::Result<Target> voters_target(const MasterHost& host, base::Millis timeout) {
    std::vector<std::string> urls;
    if (const auto nodes = list_nodes(host, host.client_url(), timeout))
        for (const ClusterNode& node : *nodes)
            if (!node.is_learner && !node.client_url.empty())
                urls.insert(node.name == host.name() ? urls.begin() : urls.end(), node.client_url);
    TRY(Target out, host_target(host, urls));
    out.timeout = timeout;
    return out;
}

base::Result<json::value> call_node(const MasterHost& host, const ClusterNode& node,
                                    const std::string& operation, const json::value& request,
                                    base::Millis timeout) {
    if (node.client_url.empty()) return base::unavailable(node.name + ": it has never started");
    TRY(std::string body, seal_node_message(host.files(), operation, request));
    const auto response = http_call(node.client_url + std::string(kNodePath) + operation,
                                    host.tls().client(), timeout, std::move(body));
    if (!response) return response.error().with_context(node.name);
    if (response->status == 200)
        return open_node_message(host.files(), operation + " response", response->text());
    return base::Error(
        response->status == 403 ? base::Code::kPermissionDenied : base::Code::kFailedPrecondition,
        node.name + ": " + std::string(response->text()));
}

base::Result<NodeReport> report_after_restart(const MasterHost& host, const ClusterNode& node,
                                              const std::string& process, bool needs_api) {
    constexpr base::Millis kTimeout{5000};  // for a handshake and a linearizable read
    TRY(auto report, ask_node<NodeReport>(host, node, "report", nullptr, kTimeout));
    if (report.process == process) return base::unavailable(node.name + " has not restarted");
    if (node.is_learner) return report;
    const auto ready = needs_api && node.serves_api()
                           ? http_get(report.api + "/readyz", host.api_tls(), kTimeout)
                           : http_get(node.client_url + "/readyz/linearizable_read",
                                      host.tls().client(), kTimeout);
    if (!ready) return ready.error().with_context(node.name + " is not ready");
    return report;
}

base::Result<std::string> http_get(const std::string& url, const net::ClientTls& tls,
                                   base::Millis timeout) {
    TRY(const auto response, http_call(url, tls, timeout));
    std::string body(response.text());
    if (response.status == 200) return body;
    std::string message = fmt::format("HTTP status {}", response.status);
    for (const std::string& line : lines_of(body))
        if (line.starts_with("[-]")) message += ", " + line.substr(3, line.find(':') - 3);
    return base::unavailable(message);
}

}  // namespace tools
