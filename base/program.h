#pragma once
// Program: another program whose output this process reads. It is found in PATH, and runs without
// a shell. Its standard error is ours. Blocking; one thread.

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"

namespace base {

class Program {
  public:
    struct Options {
        std::vector<std::string> command;                // its name, and its arguments
        std::map<std::string, std::string> environment;  // in addition to ours
        std::string input = "/dev/null";                 // "": our standard input
    };

    // NotFound if the program or its input does not exist.
    static Result<std::unique_ptr<Program>> start(Options options);
    ~Program() { (void)wait(); }
    Program(const Program&) = delete;
    Program& operator=(const Program&) = delete;

    // A descriptor for its standard output, until wait().
    int output() const { return output_; }
    // Closes that, and waits for the program. InvalidArgument unless it has exited with code 0.
    Status wait();

  private:
    Program() = default;

    std::string name_;
    int pid_ = 0;
    int output_ = -1;
};

}  // namespace base
