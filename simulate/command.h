#pragma once
// `coxswain simulate`, from its flags to its exit code. See docs/simulate.md.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace simulate {

inline constexpr int kExpectationFailed = 1;
inline constexpr int kBadInput = 2;

struct Command {
    std::vector<std::string> scenarios;
    // Where set, these four replace the scenario's.
    std::vector<std::string> cluster;
    std::vector<std::string> stages;
    std::string scheduler_config;
    std::optional<std::int64_t> seed;

    std::vector<std::string> expect;
    std::string baseline;
    std::string html;
    std::string output = "text";
    bool verbose = false;
};

// Prints the report on stdout, and progress and errors on stderr. Returns the exit code.
int run_command(const Command& command);

}  // namespace simulate
