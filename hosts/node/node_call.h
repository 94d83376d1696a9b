#pragma once
// Calls to a control-plane node's agent (node_agent.h). A call is a POST to the datastore's client
// port, so it needs no quorum and no API server. That port may also admit applications, so both
// bodies are JSON that is sealed with a key derived from cluster.key. Blocking; any thread.

#include <boost/json/value.hpp>
#include <string>
#include <vector>

#include "base/cluster_version.h"
#include "hosts/node/master_host.h"
#include "hosts/node/messages.h"
#include "hosts/system/described_json.h"
#include "kvstore/admin/store_call.h"

namespace tools {

// The operation's name follows.
inline constexpr std::string_view kNodePath = "/coxswain/v1/node/";

// `purpose` is the operation's name, followed by " response" for a response.
base::Result<std::string> seal_node_message(const hosts::HostFiles& files,
                                            const std::string& purpose,
                                            const boost::json::value& message);
base::Result<boost::json::value> open_node_message(const hosts::HostFiles& files,
                                                   const std::string& purpose,
                                                   std::string_view sealed);

struct ClusterNode {
    std::string name;        // its ID in hex if it has never started
    std::string client_url;  // empty if it has never started
    std::string peer_url;
    std::uint64_t id = 0;
    bool is_learner = false;
    bool is_arbiter = false;

    bool serves_api() const { return !is_learner && !is_arbiter; }
};

// The members by name, as the one at `client_url` knows them.
base::Result<std::vector<ClusterNode>> list_nodes(const MasterHost& host,
                                                  const std::string& client_url,
                                                  base::Millis timeout);

// The voters that this node's member knows, itself first. Without that member, host_target().
base::Result<Target> voters_target(const MasterHost& host, base::Millis timeout);

// FailedPrecondition if the operation fails, and PermissionDenied if the node has another
// cluster.key. Errors begin with the node's name.
base::Result<boost::json::value> call_node(const MasterHost& host, const ClusterNode& node,
                                           const std::string& operation,
                                           const boost::json::value& request = nullptr,
                                           base::Millis timeout = base::Millis(10'000));

// The same with a typed response (messages.h). Each operation on a cluster begins with the nodes'
// reports, so that is where one of a release that is too old is refused.
template <class Response>
base::Result<Response> ask_node(const MasterHost& host, const ClusterNode& node,
                                const std::string& operation,
                                const boost::json::value& request = nullptr,
                                base::Millis timeout = base::Millis(10'000)) {
    TRY(const auto response, call_node(host, node, operation, request, timeout));
    TRY(Response out, decode_json<Response>(response, "the response of " + node.name));
    if constexpr (std::is_same_v<Response, NodeReport>)
        if (out.cluster_version < base::kOldestClusterVersion)
            return base::Error(base::Code::kFailedPrecondition,
                               node.name + " " + base::kTooOldForCluster);
    return out;
}

// The node's report, if its process is no longer `process`, and is ready: its API server, or else
// only its datastore member.
base::Result<NodeReport> report_after_restart(const MasterHost& host, const ClusterNode& node,
                                              const std::string& process, bool needs_api = true);

// The body of a response with status 200. Unavailable for another status.
base::Result<std::string> http_get(const std::string& url, const net::ClientTls& tls,
                                   base::Millis timeout);

}  // namespace tools
