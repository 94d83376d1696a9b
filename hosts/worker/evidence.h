#pragma once
// The evidence in a worker's problems, and the checks of its host that only report. A problem is
// one sentence, which its cure may follow. Blocking; main thread.

#include "hosts/worker/programs.h"

namespace tools {

// If `problem` refers to the log of a node program, it gets that log's recent error.
std::string with_logged_error(std::string problem);

// For a request to the API that has failed: what a probe of each of `servers` shows.
base::Error explain_api_error(const base::Error& error, const std::vector<std::string>& servers);

// Packets that a probe has lost.
struct LostPackets {
    std::string problem;             // without a full stop
    std::string ip;                  // their destination
    std::vector<std::string> words;  // that a firewall's rule about them may contain
    std::string traffic;             // what a firewall must allow, such as "UDP 8472"
};
// With the host's route to them, and the rules that may drop them.
base::Error explain_loss(const HostFacts& host, const LostPackets& lost);

// As probe_runtime(), with the reason that the worker's own containerd has logged. Unimplemented
// if it runs without its CRI plugin.
base::Status check_runtime(const WorkerConfig& config);
// Whether the programs that each new pod needs exist, and runc runs.
base::Status check_programs(const WorkerView& view);
// Whether the worker's file systems are writable, and the conntrack table has room.
base::Status check_host_limits();
// Fails with the fatal error of the control plane on this host, so that other hosts can see it.
base::Status check_own_server(const WorkerConfig& config);

}  // namespace tools
