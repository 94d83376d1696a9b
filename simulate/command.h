#pragma once
// `coxswain simulate`, from its flags to its exit code. See docs/simulate.md.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace simulate {

inline constexpr int kExpectationFailed = 1;
inline constexpr int kBadInput = 2;
inline constexpr int kNoVerdict = 3;

struct CheckOptions {
    std::size_t nodes = 5;         // how many single nodes fail at least
    std::string upgrade = "auto";  // "replace", "in-place", or "auto": by the pool's provider
    bool skips_cures = false;
    std::vector<std::string> namespaces;
    std::string max_downtime = "0s";
    bool shows_all = false;
};

struct Command {
    enum class Mode { kRun, kCheck, kSize };
    Mode mode = Mode::kRun;
    CheckOptions check;
    std::size_t seeds = 3;  // of kSize

    std::vector<std::string> scenarios;
    // Where set, these four replace the scenario's.
    std::vector<std::string> cluster;
    std::vector<std::string> stages;
    std::string scheduler_config;
    std::optional<std::int64_t> seed;

    std::string kubeconfig;
    std::string context;
    std::vector<std::string> expect;
    std::vector<std::string> assume;
    std::string baseline;
    std::string html;
    std::string output = "text";
    bool verbose = false;
};

// Prints the report on stdout, and progress and errors on stderr. Returns the exit code.
// `command` has a scenario or, for a check, a cluster or a kubeconfig.
int run_command(const Command& command);

}  // namespace simulate
