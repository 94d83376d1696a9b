#pragma once
// The command line of `coxswain simulate`.

#include <CLI/CLI.hpp>

#include "simulate/command.h"

namespace tools {

inline constexpr const char* kSimulateHelp =
    "Run a what-if scenario on a whole control plane in virtual time, and report the outcome.";

void add_flags(CLI::App& app, simulate::Command& command);
// `argv` begins with the command's name. Returns the exit code.
int run_simulate(int argc, char** argv);
// `coxswain __fixture REQUEST`: prints the result or the error of simulate::read_fixture().
int print_fixture(const char* request);

}  // namespace tools
