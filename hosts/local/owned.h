#pragma once
// A directory and a command that do not outlive this process, even after SIGKILL. Blocking; main
// thread.

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

// A temporary directory for a local cluster. A process in its own session waits until this is
// destroyed or its owner ends. It then kills the cluster and removes the directory.
class OwnedDirectory {
  public:
    // The process must have one thread.
    static base::Result<std::unique_ptr<OwnedDirectory>> make();
    // Waits until all is gone.
    ~OwnedDirectory();
    OwnedDirectory(const OwnedDirectory&) = delete;
    OwnedDirectory& operator=(const OwnedDirectory&) = delete;

    const std::string& path() const { return path_; }
    // The cluster is then only stopped, and the directory stays. Says so on stderr.
    void keep() const;

  private:
    OwnedDirectory() = default;

    std::string path_;
    int lifeline_ = -1;
    int cleaner_ = -1;
};

// Runs a command with `output` as its stdout, and passes SIGHUP, SIGINT and SIGTERM on to it.
// Returns its status as a shell does: 126 or 127 if it cannot run, and 128 + N after signal N.
base::Result<int> run_owned(std::vector<std::string> command, int output);

}  // namespace tools
