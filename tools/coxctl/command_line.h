#pragma once
// The rules of coxctl's command line that CLI11 lacks. They apply to every command, and follow from
// its CLI11 definition alone. Main thread.
//
// - A flag may stand anywhere before "--", also before or between the command's names.
// - A list flag takes one word, and may be repeated.
// - A positional named "command" takes a program and its arguments verbatim. They follow the other
//   positionals, and need "--" if one of those is optional.
// - Only the flags of the chosen command read their environment variables.

#include <string>
#include <vector>

namespace CLI {
class App;
}

namespace tools {

// Prepares `app` for one parse, and returns `words` in the order in which CLI11 understands them:
// the command's names, its flags, and its arguments. Mistakes are left for CLI11 to report, except
// that it throws a CLI::ParseError for a program that lacks its "--".
std::vector<std::string> arrange_command_line(CLI::App& app, const std::vector<std::string>& words);

}  // namespace tools
