#pragma once
// `coxctl cluster chaos`: its flags and its output.

namespace CLI {
class App;
}

namespace tools {

// The command runs while the line is parsed. It sets the exit code to 1 after a violation, and to 2
// if the test cannot start.
void add_chaos_command(CLI::App& cluster, int* exit_code);

}  // namespace tools
