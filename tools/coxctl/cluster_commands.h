#pragma once
// `coxctl cluster …`: a cluster of this machine's processes.

namespace CLI {
class App;
}

namespace tools {

// The commands run while the line is parsed and leave the process's exit code.
void add_cluster_commands(CLI::App& app, int* exit_code);
// Keeps the words after "cluster run ... --" from CLI11, which would split one such as [a,b].
// Returns the number of arguments that are left to parse.
int take_cluster_run_command(int argc, char** argv);

}  // namespace tools
