#pragma once
// `coxctl explain-scheduling`. Runs while the line is parsed and leaves the process's exit code.

namespace CLI {
class App;
}

namespace tools {

void add_explain_command(CLI::App& app, int* exit_code);

}  // namespace tools
