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
    base::Status stop_all();

  private:
    SupervisedDaemon& daemon(const std::string& name);

    std::map<std::string, SupervisedDaemon> daemons_;
};

// Changes whenever the file does, or a file below the directory.
std::string stamp_of(const std::filesystem::path& path);
// Creates its directory too. An unchanged file keeps its stamp.
base::Status update_file(const std::filesystem::path& path, const std::string& content);

}  // namespace tools
