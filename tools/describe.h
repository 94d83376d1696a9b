#pragma once
// What a program says of its own command line, from the definitions that it parses by: manual pages
// and completion. main() asks before it parses. The commands stand in no list:
//
//   PROGRAM completion bash|zsh|fish    the shell's script
//   PROGRAM __complete WORD…            what the last word may become; for these scripts
//   PROGRAM __manual DIRECTORY          writes a page for the program, and one for each command
//   PROGRAM __flags                     tab-separated lines for tools/generate_reference.py:
//                                       per command, its name and description; per flag, the
//                                       command, names, value, default, variable, description
//                                       and heading; per line of an example, the command,
//                                       "example" and the line

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace CLI {
class App;
class Option;
}

namespace tools {

// A flag or an argument, as the help and the reference show it.
struct OptionText {
    std::string names;  // as in "-o, --output"
    std::string value;  // its type or its choices; empty for an argument or a boolean flag
    std::string default_value;
    std::string help;
};
OptionText option_text(const CLI::Option& option);

struct Candidate {
    std::string word;
    std::string help;
};
// A flag or an argument whose value is being completed.
struct OpenValue {
    const CLI::App& command;
    const CLI::Option& option;
    // The values of the flags before it, by each flag's first long name, without the dashes.
    const std::map<std::string, std::string>& flags;
};
// Lists the values that the definition of the command line cannot know.
using ValueSource = std::function<std::vector<std::string>(const OpenValue&)>;

// `words`: what stands behind the program's name, the last one perhaps half written. None: a file,
// or anything.
std::vector<Candidate> complete_words(const CLI::App& app, const std::vector<std::string>& words,
                                      const ValueSource& values = {});

// A page in man(7): of the program, or of one of its commands with all that is below it. `version`
// as in "coxctl 0.1.0".
std::string manual_page(const CLI::App& app, int section, const std::string& version);

bool asks_for_description(int argc, char** argv);
// `section`: of the manual. Answers the exit code.
int describe(const CLI::App& app, int section, const std::string& version, int argc, char** argv,
             const ValueSource& values = {});

}  // namespace tools
