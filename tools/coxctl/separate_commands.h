#pragma once
// The command line of hosts/operations/separate_hosts.h. Main thread.

namespace CLI {
class App;
}

namespace tools {

// Adds `coxctl separate`. The chosen command runs during parsing, and sets `*exit_code`.
void add_separate_commands(CLI::App& app, int* exit_code);

}  // namespace tools
