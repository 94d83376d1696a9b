#pragma once
// ChildProcess: another run of this very program, even if its file has been replaced since. It
// inherits the environment, standard output and error, and one more descriptor. One thread, which
// has to outlive the child: the kernel ties a parent-death signal to the thread that spawned.

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace tools {

class ChildProcess {
  public:
    // `fd` becomes the child's `child_fd`. The child has its own process group, so that a
    // terminal's signals reach the parent only.
    static base::Result<std::unique_ptr<ChildProcess>> spawn(std::vector<std::string> argv, int fd,
                                                             int child_fd);
    // Kills it if it still runs.
    ~ChildProcess();
    ChildProcess(const ChildProcess&) = delete;
    ChildProcess& operator=(const ChildProcess&) = delete;

    int pid() const { return pid_; }
    // Does nothing once it has ended.
    void send(int signal) const;
    // Without waiting: how it ended, such as "exited with status 1"; nothing while it runs.
    const std::optional<std::string>& poll();

  private:
    explicit ChildProcess(int pid) : pid_(pid) {}

    int pid_;
    std::optional<std::string> outcome_;
};

}  // namespace tools
