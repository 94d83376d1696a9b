#pragma once
// Supervisor: keeps node programs running as their plans say. They are daemons, so a new service
// process adopts them.
//
// A program reads a copy of the operator's drop-ins. Changed ones are on trial for its first
// minute, and it returns to the previous ones if it keeps exiting. Blocking; main thread.

#include "hosts/system/daemon.h"
#include "hosts/worker/programs.h"

namespace tools {

class Supervisor {
  public:
    // Starts the program, or restarts it if its plan, its inputs or its executable have changed.
    // One that keeps exiting waits longer each time, and is an error until it has run for a while.
    base::Status keep_running(const ProgramPlan& plan, const HostFacts& host);
    // For a program that runs but does not work. Kills it, and fails the trial of its drop-ins.
    base::Status repair(const std::string& name);
    base::Status stop(const std::string& name);
    // All but CoreDNS, which the pods that keep running need.
    base::Status stop_node_programs();
    bool runs(const std::string& name) { return daemon(name).pid() != 0; }
    // Fails if a program runs, but is stopped or has no free file descriptors.
    base::Status check_processes();

  private:
    SupervisedDaemon& daemon(const std::string& name);
    // Call it before each attempt to start the program.
    void note_exit(const std::string& name);

    struct Run {
        std::optional<std::uintmax_t> log_start;  // of a run whose exit is yet to be noted
        std::string exit_line;                    // of the last one that has ended by itself
    };

    std::map<std::string, Run> runs_;
    std::map<std::string, SupervisedDaemon> daemons_;
};

// For the programs that one runs: containerd its shim, kube-proxy nft, and flanneld iptables.
std::string path_variable(const HostFacts& host);
// Changes whenever the file does, or a file below the directory.
std::string stamp_of(const std::filesystem::path& path);
// Creates its directory too. An unchanged file keeps its stamp.
base::Status update_file(const std::filesystem::path& path, const std::string& content);

}  // namespace tools
