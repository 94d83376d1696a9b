#pragma once
// The operations of a NodeAgent, each with its request and its response. They block, and throw if
// the request lacks a field.

#include <boost/json/value.hpp>

#include "hosts/lifecycle/agent/node_agent.h"
#include "hosts/lifecycle/master_host.h"
#include "hosts/lifecycle/spec/spec.h"

namespace tools {

// As of the server's start. Immutable.
struct RunningNode {
    MasterHost host;
    std::string config;  // config.yaml
    Spec settings;
    std::string process;  // random
    NodeAgent::Options options;
};

using NodeResult = base::Result<boost::json::value>;
using NodeOperation = NodeResult(const RunningNode& node, const boost::json::value& request);

// inspection.cc. The responses contain no secrets.
NodeOperation report_node;     // -> the facts that are cheap to get
NodeOperation report_backup;   // -> {scheduled, overdue, file, next, age, uploadError}
NodeOperation inspect_backup;  // -> the same, with {damage} if that file would not restore
NodeOperation probe_servers;   // {webhooks: [ServerProbe], timeout} -> {webhooks, issuers}

// configuration.cc. `spec` is spec_lines(), whose files `config` may name.
NodeOperation read_node_config;     // -> {config, directory, state}
NodeOperation check_node_config;    // {config, spec}, or null for config.yaml
NodeOperation try_node_config;      // {config, spec, replaces, patience}; restarts
NodeOperation confirm_node_config;  // {process}
NodeOperation revert_node_config;   // {reason}; restarts if there was a trial

// backup/staged_restore.cc.
NodeOperation receive_snapshot;  // {offset, bytes}
NodeOperation stage_restore;     // {id, sha256, cluster, members, bump, keep}
NodeOperation commit_restore;    // {id}; restarts
NodeOperation discard_restore;

}  // namespace tools
