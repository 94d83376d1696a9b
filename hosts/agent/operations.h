#pragma once
// The operations of a NodeAgent, each with its request and its response. They block, and throw if
// the request lacks a field.

#include <boost/json/value.hpp>

#include "hosts/agent/follower.h"
#include "hosts/agent/node_agent.h"
#include "hosts/node/master_host.h"
#include "hosts/node/messages.h"
#include "hosts/settings/spec.h"
#include "hosts/system/described_json.h"

namespace tools {

// As of the server's start. Immutable, except for the follower.
struct RunningNode {
    MasterHost host;
    Config values;  // what its settings mean
    Spec overrides;
    std::string process;  // random
    NodeAgent::Options options;
    std::unique_ptr<SpecFollower> follower;

    // Those in effect, with the overrides. On the follower's thread.
    Spec settings() const {
        Spec out = overrides;
        out.merge(parse_spec(follower->running(), "").value_or(Spec()));
        return out;
    }
};

using NodeResult = base::Result<boost::json::value>;
using NodeOperation = NodeResult(const RunningNode& node, const boost::json::value& request);

// inspection.cc. The responses contain no secrets.
NodeOperation report_node;     // -> NodeReport
NodeOperation report_process;  // -> ProcessReport
NodeOperation report_backup;   // -> BackupReport
NodeOperation inspect_backup;  // -> the same, after reading the whole snapshot
NodeOperation probe_servers;   // {webhooks: [ServerProbe], timeout} -> ProbeReport
NodeOperation probe_links;     // {addresses, timeout, fullSize} -> the result of probe_ports()

// configuration.cc. `spec` is spec_lines(), whose files `config` may name.
NodeOperation read_node_config;     // -> NodeConfig
NodeOperation check_node_config;    // {config, spec}, or null for config.yaml
NodeOperation try_node_config;      // {config, spec, replaces, rollout, patience}; restarts
NodeOperation confirm_node_config;  // {process}
NodeOperation revert_node_config;   // {reason}; restarts if there was a trial

// backup/staged_restore.cc.
NodeOperation receive_snapshot;  // {offset, bytes}
NodeOperation stage_restore;     // {id, sha256, cluster, members, bump, keep}
NodeOperation commit_restore;    // {id}; restarts
NodeOperation discard_restore;

}  // namespace tools
