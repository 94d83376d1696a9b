#pragma once
// coxctl's help, and its responses to a mistyped command line.

namespace CLI {
class App;
}

namespace tools {

// Groups the commands, and gives each its examples. Call it after the last one is added.
void add_help(CLI::App& app);

// Parses the command line, which runs the command. Returns 0, or kUsageError.
int parse_with_help(CLI::App& app, int argc, char** argv);

}  // namespace tools
