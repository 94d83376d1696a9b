#pragma once
// The help and the usage errors of coxctl and coxswain, so that all commands have one layout, one
// form of message and one exit code. Main thread.

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class ParseError;
}  // namespace CLI

namespace tools {

// EX_USAGE. Commands report their results with the codes 1 to 3, as coxctl doctor does, and a
// script must not take a mistyped flag for one of those.
inline constexpr int kUsageError = 64;

struct CommandGroup {
    const char* title;
    const char* names;  // separated by spaces
};

// Wraps the help of `app` and its commands at 100 columns. The commands of `app` are listed under
// `groups`, if there are any, and those that none names under the last. `groups` must outlive it.
void format_help(CLI::App& app, std::span<const CommandGroup> groups = {});

// Ends the help of `app` and of its commands with their examples. Each line of `examples` is a
// whole command line, or a comment (#) on the next one. An example belongs to the command that it
// runs, and a group of commands also shows the first example of each.
void add_examples(CLI::App& app, std::string_view examples);

// The program's name and those of the commands down to `app`, as in "coxctl token create".
std::string whole_name(const CLI::App& app, char between = ' ');

// `words` for command.parse(), with the value of each --NAME= as a word of its own. CLI11 would
// turn such a switch on, and give any other flag the next word. Throws CLI::ValidationError for a
// switch.
std::vector<std::string> split_empty_values(const CLI::App& command,
                                            const std::vector<std::string>& words);

// Prints "COMMAND: PROBLEM" and how to get help on standard error. Returns kUsageError.
int print_usage_error(std::string_view command, std::string_view problem);

// The sentence that follows the message on `word`, which `command` does not know. With "", the
// most similar flag or command is suggested.
using Advice = std::function<std::string(const CLI::App& command, const std::string& word)>;

// As print_usage_error(), for a flag, command or argument that `command` does not take.
int print_unknown_word(const CLI::App& command, std::string word, const Advice& advice = {});

// Prints what ended app.parse(): the help, the version or a usage error. Returns the exit code.
int print_parse_result(const CLI::App& app, const CLI::ParseError& error,
                       const Advice& advice = {});

}  // namespace tools
