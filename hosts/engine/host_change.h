#pragma once
// An operation that gives this host a node, or new data for its node: `init`, `join`, `standby`,
// `restore` and the recoveries. It takes the course of the others, but its lock and its record
// (hosts/node/host_record.h) are on this host. Blocking; main thread.

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/file.h"
#include "hosts/node/master_host.h"

namespace tools {

inline constexpr const char* kInitCommand = "coxctl init";

struct HostChange {
    std::string command;
    // The arguments, beside the HostOptions, that decide which node it creates. If all are those of
    // an interrupted run that has prepared its node, only `finish` runs. Nullopt if it needs an
    // existing node.
    std::optional<std::string> creates;
    bool adds_worker = false;  // in `finish`
    // Checks the preconditions, changes nothing, and prints the steps of a dry run.
    std::function<base::Result<MasterHost>()> plan;
    // All but the start. If it fails or is interrupted, the files of a new node are removed.
    std::function<base::Status(MasterHost&)> prepare;
    // Starts the node, and waits for it. With `resumes`, the node may have served already.
    std::function<base::Status(const MasterHost&, bool resumes)> finish;
};

// Returns the node, or nullopt after a dry run.
base::Result<std::optional<MasterHost>> run_host_change(const HostOptions& options,
                                                        const HostChange& change, bool dry_run);
// Ends the recorded operation, if there is one. The node must be ready.
base::Status conclude_host_change(const MasterHost& host);
// Unavailable while another command is changing the host with that directory.
base::Result<std::unique_ptr<base::PlaceInUse>> lock_host(const std::string& directory);

}  // namespace tools
