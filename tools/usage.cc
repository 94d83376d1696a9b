#include "tools/usage.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <numeric>
#include <sstream>
#include <utility>
#include <vector>

#include "tools/describe.h"

namespace tools {

namespace {

std::string help_row(const std::string& name, const std::string& text, std::size_t column) {
    constexpr std::size_t kWidth = 100;
    std::string out, line = name;
    bool is_full = name.size() >= column && column > 0;
    for (const std::string& word : CLI::detail::split(text, ' ')) {
        if (std::exchange(is_full, false) || line.size() + word.size() >= kWidth)
            out += std::exchange(line, "") + "\n";
        line.resize(std::max(column, line.empty() ? 0 : line.size() + 1), ' ');
        line += word;
    }
    return out + line + "\n";
}

class HelpFormatter final : public CLI::Formatter {
  public:
    explicit HelpFormatter(std::span<const CommandGroup> groups) : groups_(groups) {}

    std::string make_description(const CLI::App* app) const override {
        return help_row("", app->get_description(), 0);
    }
    std::string make_option(const CLI::Option* option, bool /*is_positional*/) const override {
        const OptionText text = option_text(*option);
        std::string help = text.help;
        if (!text.default_value.empty()) help += " Default: " + text.default_value + ".";
        if (!option->get_envname().empty()) help += " Environment: " + option->get_envname() + ".";
        return help_row("  " + text.names + (text.value.empty() ? "" : " " + text.value), help, 30);
    }
    std::string make_subcommand(const CLI::App* command) const override {
        const std::string text = command->get_description() + " ";
        return help_row("  " + command->get_name(), text.substr(0, text.find(". ")), 22);
    }
    std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
        if (groups_.empty()) return Formatter::make_subcommands(app, mode);
        std::string out;
        auto rest = app->get_subcommands({});
        for (const auto& [title, names] : groups_) {
            out += fmt::format("\n{}:\n", title);
            for (const std::string& name : CLI::detail::split(names, ' ')) {
                if (name.empty()) continue;
                out += make_subcommand(app->get_subcommand(name));
                std::erase(rest, app->get_subcommand(name));
            }
        }
        for (const CLI::App* command : rest)
            if (!command->get_group().empty()) out += make_subcommand(command);
        return out;
    }

  private:
    std::span<const CommandGroup> groups_;
};

struct Example {
    std::string command_line;
    std::string text;  // indented, with its comment
};

bool runs(const Example& example, const std::string& command) {
    return (example.command_line + " ").starts_with(command + " ");
}

// `examples` are those that run `app` or one of its commands.
void show_examples(CLI::App& app, std::vector<Example> examples) {
    std::string of_commands;
    for (CLI::App* sub : app.get_subcommands({})) {
        const std::string name = whole_name(*sub);
        const auto theirs = std::ranges::stable_partition(
            examples, [&name](const Example& one) { return !runs(one, name); });
        if (!theirs.empty()) of_commands += theirs.front().text;
        show_examples(*sub, {theirs.begin(), theirs.end()});
        examples.erase(theirs.begin(), theirs.end());
    }
    std::string own;
    for (const Example& example : examples)
        own += example.text;
    app.footer("Examples:" + own + of_commands);
}

std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    std::iota(row.begin(), row.end(), 0);
    for (const char c : a) {
        std::size_t diagonal = row[0]++;
        for (std::size_t j = 1; j < row.size(); ++j)
            diagonal = std::exchange(
                row[j], std::min({row[j] + 1, row[j - 1] + 1, diagonal + (c == b[j - 1] ? 0 : 1)}));
    }
    return row.back();
}

// The question whether the user meant a flag or a command that is similar to `word`, or "".
std::string suggestion(const CLI::App& command, const std::string& word) {
    std::string out;
    std::size_t least = std::min<std::size_t>(6, 2 * word.size() - 1);  // three edits
    for (const Candidate& one : complete_words(command, {word.starts_with('-') ? "--" : ""})) {
        // Among equals, swapped letters win.
        const std::size_t cost = 2 * edit_distance(word, one.word) +
                                 (std::ranges::is_permutation(word, one.word) ? 0 : 1);
        if (cost >= least) continue;
        least = cost;
        out = fmt::format("Did you mean {}?", one.word);
    }
    return out;
}

std::vector<std::string> unknown_words(const CLI::App& command) {
    std::vector<std::string> out = command.remaining();
    std::erase(out, "--");
    return out;
}

// Rewords the two messages of CLI11 that describe its parser instead of the mistake.
std::string problem_of(const CLI::ParseError& error) {
    constexpr std::string_view kConversion = "Could not convert: ";
    const std::string_view text = error.what();
    if (error.get_exit_code() == int(CLI::ExitCodes::ArgumentMismatch) &&
        text.ends_with(" missing"))
        return fmt::format("{} needs a value", text.substr(0, text.find(':')));
    if (const auto equals = text.find(" = "); text.starts_with(kConversion) && equals != text.npos)
        return fmt::format("{}: invalid value {:?}",
                           text.substr(kConversion.size(), equals - kConversion.size()),
                           text.substr(equals + 3));
    return std::string(text);
}

}  // namespace

void format_help(CLI::App& app, std::span<const CommandGroup> groups) {
    app.formatter(std::make_shared<HelpFormatter>(groups));
    for (CLI::App* command : app.get_subcommands({}))
        format_help(*command);
}

void add_examples(CLI::App& app, std::string_view examples) {
    std::vector<Example> all;
    std::string text;
    for (const std::string& line : CLI::detail::split(std::string(examples), '\n')) {
        if (line.empty()) continue;
        text += "\n  " + line;
        if (!line.starts_with('#')) all.push_back({line, std::exchange(text, "")});
    }
    std::erase_if(all, [name = whole_name(app)](const Example& one) { return !runs(one, name); });
    show_examples(app, std::move(all));
}

std::string whole_name(const CLI::App& app, char between) {
    return app.get_parent() ? whole_name(*app.get_parent(), between) + between + app.get_name()
                            : app.get_name();
}

std::vector<std::string> split_empty_values(const CLI::App& command,
                                            const std::vector<std::string>& words) {
    std::vector<std::string> out;
    for (const std::string& word : words) {
        const std::string name = word.substr(0, word.find('='));
        const CLI::Option* flag = name.starts_with("--") && word == name + "="
                                      ? command.get_option_no_throw(name)
                                      : nullptr;
        if (flag == nullptr)
            out.push_back(word);
        else if (flag->get_items_expected_min() > 0)
            out.insert(out.end(), {name, ""});
        else
            throw CLI::ValidationError(name, R"(expected true or false, not "")");
    }
    return out;
}

int print_usage_error(std::string_view command, std::string_view problem) {
    fmt::print(stderr, "{0}: {1}\nRun {0} --help for its usage and examples.\n", command, problem);
    return kUsageError;
}

int print_unknown_word(const CLI::App& command, std::string word, const Advice& advice) {
    const bool is_flag = word.starts_with('-');
    // The value may be a password.
    if (is_flag) word.resize(std::min(word.size(), word.find('=')));
    const char* kind = is_flag                               ? "unknown flag"
                       : command.get_subcommands({}).empty() ? "unexpected argument"
                                                             : "unknown command";
    std::string help = advice ? advice(command, word) : "";
    if (help.empty()) help = suggestion(command, word);
    return print_usage_error(whole_name(command), fmt::format("{} {:?}{}{}", kind, word,
                                                              help.empty() ? "" : ". ", help));
}

int print_parse_result(const CLI::App& app, const CLI::ParseError& error, const Advice& advice) {
    if (error.get_exit_code() == 0) {
        std::ostringstream out;
        app.exit(error, out, out);
        fmt::print("{}", out.str());
        return 0;
    }
    const CLI::App* command = &app;
    while (unknown_words(*command).empty() && !command->get_subcommands().empty())
        command = command->get_subcommands().front();
    if (const auto unknown = unknown_words(*command); !unknown.empty())
        return print_unknown_word(*command, unknown.front(), advice);
    if (command->get_require_subcommand_min() == 0 || !app.parsed())
        return print_usage_error(whole_name(*command), problem_of(error));
    fmt::print(stderr, "{}: a command is required\n\n{}", whole_name(*command), app.help());
    return kUsageError;
}

}  // namespace tools
