#pragma once
// Program: a child process. It is found in PATH, and runs without a shell and with no signal
// blocked. Blocking, except for poll() and send(); used by one thread at a time.

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"

namespace base {

// How a program has ended.
struct ProgramExit {
    int code = -1;   // -1 after a signal, or if the status is unknown
    int signal = 0;  // the one that killed it

    bool is_success() const { return code == 0; }
    // Such as "exited with status 1".
    std::string text() const;
};

class Program {
  public:
    // For Options::output. The parent reads a pipe from output().
    static constexpr int kPipe = -1;
    // The number that Options::passed_fd has in the child.
    static constexpr int kPassedFd = 3;

    // With any but kShared, a terminal's signals do not reach the child, and it inherits no
    // descriptors beyond those that its options name.
    enum class Group : std::uint8_t { kShared, kOwn, kOwnSession };

    struct Options {
        std::vector<std::string> command;                // its name, and its arguments
        std::map<std::string, std::string> environment;  // in addition to ours
        std::string input = "/dev/null";                 // "": our standard input
        int output = kPipe;                              // or one of our descriptors
        bool merges_errors = false;  // its standard error goes to `output`, and not to ours
        Group group = Group::kShared;
        int passed_fd = -1;      // needs a group of its own
        int orphan_signal = 0;   // it gets this signal when the calling thread ends
        std::string executable;  // if it is not the first word of `command`
    };

    // Returns once the child executes the program. NotFound if that or its input does not exist.
    static Result<std::unique_ptr<Program>> start(Options options);
    // Kills it and waits for it, unless it has ended or was released.
    ~Program();
    Program(const Program&) = delete;
    Program& operator=(const Program&) = delete;

    int pid() const { return pid_; }
    // A descriptor for its standard output if that is kPipe, until wait().
    int output() const { return output_; }
    // Does nothing once it has ended.
    void send(int signal) const;
    // How it has ended, or nothing while it runs.
    const std::optional<ProgramExit>& poll();
    // Closes output(), and waits for the program. InvalidArgument unless it has exited with code 0.
    Status wait();
    // Lets it outlive this object. The caller must reap it, or exit.
    void release() { exit_.emplace(); }

  private:
    Program() = default;
    void reap(int wait_flags);

    std::string name_;
    int pid_ = 0;
    int output_ = -1;
    std::optional<ProgramExit> exit_ = ProgramExit();  // empty while it runs
};

struct ProgramResult {
    ProgramExit exit;
    std::string output;  // empty unless it was Program::kPipe
};

// Runs a program to its end. It fails only as Program::start() does. With a `timeout`, the program
// gets a process group of its own, which is killed when the time is over.
Result<ProgramResult> run_program(Program::Options options,
                                  std::optional<std::chrono::milliseconds> timeout = {});

}  // namespace base
