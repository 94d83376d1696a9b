#include "tools/coxctl/command_line.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>

#include "tools/usage.h"

namespace tools {

namespace {

using Words = std::vector<std::string>;

// A command line, read as a call of one command.
struct Reading {
    CLI::App* command = nullptr;
    std::size_t depth = 0;     // how many names the command has
    Words head;                // those names, with any flags that only a parent has
    std::vector<Words> flags;  // each with its value
    Words operands;
    std::optional<Words> after_mark;  // what follows "--"
    int foreign_flags = 0;            // before the last name
    std::string unfinished;           // the last word, if it is a flag that lacks its value
};

// As in CLI11, neither a negative number nor text such as -----BEGIN is a flag.
bool is_flag_word(const std::string& word) {
    std::string name, value;
    return CLI::detail::split_long(word, name, value) ||
           (CLI::detail::split_short(word, name, value) && (word[1] < '0' || word[1] > '9'));
}

// A group of commands knows the flags of all of them, so that a mistyped name is reported as such.
const CLI::Option* find_flag(const CLI::App& command, const std::string& name) {
    const CLI::Option* found = command.get_option_no_throw(name);
    if (command.get_require_subcommand_min() == 0) return found;
    for (const CLI::App* sub : command.get_subcommands({}))
        if (found == nullptr) found = find_flag(*sub, name);
    return found;
}

// Splits --name=value, -ovalue and -o=value.
Words split_flag(const std::string& word) {
    const std::size_t end = word[1] == '-' ? word.find('=') : 2;
    if (end >= word.size()) return {word};
    return {word.substr(0, end), word.substr(word[end] == '=' ? end + 1 : end)};
}

// Nothing if `words` do not name the last command of `path`.
std::optional<Reading> read_as(const std::vector<CLI::App*>& path, const Words& words) {
    Reading out{.command = path.back()};
    const auto is_named = [&] { return out.depth + 1 == path.size(); };
    for (auto word = words.begin(); word != words.end(); ++word) {
        if (*word == "--") {
            out.after_mark.emplace(word + 1, words.end());
            break;
        }
        if (!is_flag_word(*word)) {
            if (is_named()) {
                out.operands.push_back(*word);
                continue;
            }
            if (!path[out.depth + 1]->check_name(*word)) return std::nullopt;
            out.head.push_back(*word);
            ++out.depth;
            continue;
        }
        Words flag = split_flag(*word);
        const CLI::Option* option = find_flag(*out.command, flag.front());
        bool is_parents = false;
        // Another command's flag says whether the next word is a value. CLI11 rejects it later.
        if (option == nullptr && !is_named()) {
            is_parents =
                out.depth > 0 && path[out.depth]->get_option_no_throw(flag.front()) != nullptr;
            option = find_flag(*path.front(), flag.front());
            ++out.foreign_flags;
        }
        if (option == nullptr || option->get_items_expected_min() == 0) {
            flag = {*word};
        } else if (flag.size() == 1 && word + 1 == words.end()) {
            out.unfinished = *word;
            break;
        } else if (flag.size() == 1) {
            flag.push_back(*++word);
        }
        if (is_parents) {
            out.head.insert(out.head.end(), flag.begin(), flag.end());
            continue;
        }
        out.flags.push_back(std::move(flag));
    }
    if (!is_named()) return std::nullopt;
    return out;
}

// Keeps the reading with the most names, among the commands at and below the end of `path`.
void find_best_reading(std::vector<CLI::App*> path, const Words& words, Reading* best) {
    if (auto reading = read_as(path, words);
        reading && (best->command == nullptr || std::pair(reading->depth, -reading->foreign_flags) >
                                                    std::pair(best->depth, -best->foreign_flags)))
        *best = std::move(*reading);
    path.push_back(nullptr);
    for (CLI::App* sub : path[path.size() - 2]->get_subcommands({})) {
        path.back() = sub;
        if (std::ranges::any_of(words, [sub](auto& word) { return sub->check_name(word); }))
            find_best_reading(path, words, best);
    }
}

// What a command takes besides flags.
struct Positionals {
    explicit Positionals(CLI::App& command) {
        for (CLI::Option* option : command.get_options()) {
            if (!option->get_positional()) continue;
            if (option->get_name() == "command") {
                program = option;
                continue;
            }
            required += option->get_required() ? 1 : 0;
            room += option->get_items_expected_max();
        }
    }

    std::ptrdiff_t required = 0;
    std::ptrdiff_t room = 0;
    CLI::Option* program = nullptr;
};

// Gives the program to its positional directly, because CLI11 would split a word such as [a,b].
// `marked` is the index of the first operand after "--".
void take_program(const Positionals& positionals, std::ptrdiff_t marked, Words* operands) {
    std::ptrdiff_t start = std::min(positionals.room, std::ssize(*operands));
    if (positionals.required < positionals.room) {
        if (marked > start)
            throw CLI::ValidationError(
                fmt::format("unexpected argument {:?}. Put -- before a command.",
                            operands->at(std::size_t(start))));
        if (marked > 0) start = marked;
    }
    positionals.program->allow_extra_args(false);
    positionals.program->add_result(Words(operands->begin() + start, operands->end()));
    operands->resize(std::size_t(start));
}

// CLI11 applies the variables of all commands, and commands share the storage of their flags.
void keep_only_variables_of(const CLI::App* chosen, CLI::App* app) {
    if (app != chosen)
        for (CLI::Option* option : app->get_options())
            option->envname("");
    for (CLI::App* sub : app->get_subcommands({}))
        keep_only_variables_of(chosen, sub);
}

}  // namespace

std::vector<std::string> arrange_command_line(CLI::App& app, const Words& words) {
    Reading reading;
    find_best_reading({&app}, words, &reading);
    CLI::App& command = *reading.command;
    keep_only_variables_of(&command, &app);
    for (CLI::Option* option : command.get_options())
        if (option->nonpositional() && option->get_allow_extra_args())
            option->allow_extra_args(false);

    const Positionals positionals(command);
    const bool is_group = !command.get_subcommands({}).empty();
    Words operands = std::move(reading.operands);
    const std::ptrdiff_t marked = std::ssize(operands);
    if (reading.after_mark) std::ranges::copy(*reading.after_mark, std::back_inserter(operands));
    if (positionals.program != nullptr) take_program(positionals, marked, &operands);

    Words out = reading.head;
    const auto append = [&out](const Words& more) {
        std::ranges::copy(more, std::back_inserter(out));
    };
    // A group reports its first unknown word, which should be the mistyped command.
    if (command.get_require_subcommand_min() > 0) append(std::exchange(operands, {}));
    for (const Words& flag : reading.flags)
        append(flag.size() == 1 ? split_empty_values(command, flag) : flag);
    if (!reading.unfinished.empty()) return append({reading.unfinished}), out;
    if (positionals.room > 0 && !is_group)
        operands.insert(operands.begin(), "--");
    else if (reading.after_mark && marked <= std::ssize(operands))
        operands.insert(operands.begin() + marked, "--");
    append(operands);
    return out;
}

}  // namespace tools
