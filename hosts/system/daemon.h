#pragma once
// Daemon: a process that outlives the one that starts it. Its directory has its output in `log`.
// The files `pid` and `pid.identity` there are only for another process that has to find it: a
// later command, or a supervisor that has restarted or was upgraded. An object that has started or
// found the process knows it without them. Blocking; one thread.

#include <chrono>
#include <string>
#include <vector>

#include "base/program.h"

namespace tools {

class Daemon {
  public:
    // `name`: in errors.
    Daemon(std::string name, std::string directory)
        : name_(std::move(name)), directory_(std::move(directory)) {}

    const std::string& name() const { return name_; }
    std::string path(const char* file) const { return directory_ + "/" + file; }
    std::string log() const { return path("log"); }
    // 0: it does not run.
    int pid() const;
    // In a session of its own. An error when the program cannot be started at all.
    // Unless `orphan_signal` is 0, it gets that signal when the calling thread ends.
    // `environment` overrides ours.
    base::Status start(std::vector<std::string> command, int orphan_signal = 0,
                       std::map<std::string, std::string> environment = {}) const {
        return launch({.command = std::move(command),
                       .environment = std::move(environment),
                       .orphan_signal = orphan_signal});
    }
    // Does nothing unless it runs. With `to_group`, its children get the signal too.
    void send(int signal, bool to_group = false) const;
    // `signal` to the process, then waits until it is gone; false when it did not run. After
    // SIGTERM's patience SIGKILL follows.
    base::Result<bool> stop(int signal) const;
    // Deletes the files that name the process.
    void forget() const;
    // The last lines of its log, for an error message.
    std::string log_tail() const;

  protected:
    base::Status launch(base::Program::Options options) const;
    // Writes the files that name the process which launch() has started, unless that is done.
    base::Status record() const;

  private:
    std::string identity_of(int pid, const std::string& start) const;

    std::string name_;
    std::string directory_;
    // The process that was last seen. Its start time tells it from a later one with its number.
    mutable int known_pid_ = 0;
    mutable std::string known_start_;
    mutable bool needs_record_ = false;
};

// A daemon that a service keeps running. The service must reap its children.
class SupervisedDaemon : public Daemon {
  public:
    using Daemon::Daemon;

    // One step of the service's loop. It rotates the log, and starts the process unless it runs.
    // After each early exit, it waits a second longer before the next start, up to ten.
    base::Status keep_running(base::Program::Options options);
    // True from the second exit in a row, until the process has run for a while.
    bool keeps_exiting() const { return exits_ >= 2; }
    // Whether it has been running for that long, or was found running.
    bool has_run_for(std::chrono::seconds time) const {
        return pid() != 0 && std::chrono::steady_clock::now() > started_ + time;
    }
    // Forgets the exits, for a new configuration.
    void reset_backoff() { exits_ = 0, was_started_ = false; }

  private:
    std::chrono::steady_clock::time_point started_;
    int exits_ = 0;
    bool was_started_ = false;  // and its exit is yet to be counted
};

}  // namespace tools
