#pragma once
// coxctl's help, and its responses to a mistyped command line.

namespace CLI {
class App;
}

namespace tools {

// Parses the command line, which runs the command. Returns 0, or the exit code of a usage error.
int parse_with_help(CLI::App& app, int argc, char** argv);

}  // namespace tools
