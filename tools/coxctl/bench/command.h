#pragma once
// `coxctl bench`: its flags, its targets and its progress.

namespace CLI {
class App;
}

namespace tools {

// The command runs while the line is parsed, and sets the exit code.
void add_bench_command(CLI::App& app, int* exit_code);

}  // namespace tools
