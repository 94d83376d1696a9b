#pragma once
// Daemon: a process that outlives the one that starts it, known by two files in a directory: `pid`
// and `log`, its output. Blocking.

#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

class Daemon {
  public:
    // `name`: in errors.
    Daemon(std::string name, std::string directory)
        : name_(std::move(name)), directory_(std::move(directory)) {}

    std::string log() const { return directory_ + "/log"; }
    // 0: it does not run.
    int pid() const;
    // In a session of its own. An error when the program cannot be started at all.
    // Unless `orphan_signal` is 0, it gets that signal when the calling thread ends.
    base::Status start(std::vector<std::string> command, int orphan_signal = 0) const;
    // `signal` to the process, then waits until it is gone; false when it did not run. After
    // SIGTERM's patience SIGKILL follows.
    base::Result<bool> stop(int signal) const;

  private:
    std::string pid_file() const { return directory_ + "/pid"; }

    std::string name_;
    std::string directory_;
};

}  // namespace tools
