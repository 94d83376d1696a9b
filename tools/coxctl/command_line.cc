#include "tools/coxctl/command_line.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <optional>

#include "net/http.h"
#include "tools/usage.h"

namespace tools {

namespace {

using Words = std::vector<std::string>;

struct Operand {
    std::string word;
    // If only operands stand between a list flag and this one, that flag's index. Otherwise -1.
    std::ptrdiff_t list_flag = -1;
};

// A command line, read as a call of one command.
struct Reading {
    CLI::App* command = nullptr;
    std::size_t depth = 0;     // how many names the command has
    Words head;                // those names, with any flags that only a parent has
    std::vector<Words> flags;  // each with its value
    std::vector<Operand> operands;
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

// CLI11's own form of a list, --flag [A,B], as --flag A --flag B.
Words expand_brackets(const Words& flag) {
    const std::string& value = flag[1];
    if (value.size() < 3 || value.front() != '[' || value.back() != ']') return flag;
    Words out;
    for (const std::string& item : CLI::detail::split(value.substr(1, value.size() - 2), ','))
        out.insert(out.end(), {flag[0], item});
    return out;
}

// Nothing if `words` do not name the last command of `path`.
std::optional<Reading> read_as(const std::vector<CLI::App*>& path, const Words& words) {
    Reading out{.command = path.back()};
    const auto is_named = [&] { return out.depth + 1 == path.size(); };
    std::ptrdiff_t list_flag = -1;
    for (auto word = words.begin(); word != words.end(); ++word) {
        if (*word == "--") {
            out.after_mark.emplace(word + 1, words.end());
            break;
        }
        if (!is_flag_word(*word)) {
            if (is_named()) {
                out.operands.push_back({*word, list_flag});
                continue;
            }
            if (!path[out.depth + 1]->check_name(*word)) return std::nullopt;
            out.head.push_back(*word);
            ++out.depth;
            list_flag = -1;
            continue;
        }
        list_flag = -1;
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
        if (flag.size() == 2 && option->get_allow_extra_args()) {
            list_flag = std::ssize(out.flags);
            flag = expand_brackets(flag);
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
            // put's value is optional only because standard input can replace it.
            required += option->get_required() || option->get_name() == "value" ? 1 : 0;
            room += option->get_items_expected_max();
        }
    }

    std::ptrdiff_t required = 0;
    std::ptrdiff_t room = 0;
    CLI::Option* program = nullptr;
};

enum class Likeness {
    kNoAddress,
    kHostAndPort,  // as a key such as user:1 has them too
    kIpAndPort,
    kSibling,  // a URL, or an address with the same host or the same port
};

// How much `word` looks like a further address after `first`.
Likeness likeness_of(const std::string& first, const std::string& word) {
    const auto known = net::Endpoint::parse(first.substr(0, first.find(',')));
    const auto next = net::Endpoint::parse(word.substr(0, word.find(',')));
    const bool is_url = word.find("://") != word.npos;
    if (!known || !next || (!is_url && word.find('/') != word.npos)) return Likeness::kNoAddress;
    if (is_url || next->host == known->host || next->port == known->port) return Likeness::kSibling;
    const bool is_ip =
        word.starts_with('[') || next->host.find_first_not_of("0123456789.") == word.npos;
    return is_ip && next->host.find_first_of(".:") != word.npos ? Likeness::kIpAndPort
                                                                : Likeness::kHostAndPort;
}

// Whether `word`, which is one of `count` operands that the command has room for, belongs to
// `flag` instead. `has_key`: whether another operand certainly is the command's key.
bool continues_addresses(const Words& flag, const std::string& word, std::ptrdiff_t count,
                         bool has_key) {
    const Likeness likeness = likeness_of(flag.at(1), word);
    if (has_key) return likeness != Likeness::kNoAddress;
    // Either guess could make del delete the wrong range.
    if (likeness == Likeness::kIpAndPort && count > 1)
        throw CLI::ValidationError(
            flag.front(), word +
                              " may be an address or a key; separate addresses with commas, "
                              "and put -- before keys");
    return likeness >= Likeness::kIpAndPort;
}

// Scripts may write --endpoints A B or --set A B. This repeats the flag for B.
void continue_lists(const Positionals& positionals, Reading* reading) {
    const bool takes_marked = positionals.program == nullptr && positionals.room > 0;
    const std::ptrdiff_t marked =
        reading->after_mark && takes_marked ? std::ssize(*reading->after_mark) : 0;
    const bool has_key = marked > 0 || std::ranges::any_of(reading->operands, [](auto& one) {
                             return one.list_flag < 0;
                         });
    std::ptrdiff_t count = std::ssize(reading->operands) + marked;
    std::vector<Operand> kept;
    for (Operand& operand : reading->operands) {
        const bool is_next =
            operand.list_flag >= 0 && (kept.empty() || kept.back().list_flag != operand.list_flag);
        Words* flag = is_next ? &reading->flags[std::size_t(operand.list_flag)] : nullptr;
        if (is_next && count > positionals.required &&
            (count > positionals.room ||
             continues_addresses(*flag, operand.word, count, has_key))) {
            flag->insert(flag->end(), {flag->front(), operand.word});
            --count;
        } else {
            kept.push_back(std::move(operand));
        }
    }
    reading->operands = std::move(kept);
}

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
    // The words after lock's name are its program, and not the rest of a list.
    if (!is_group && (positionals.program == nullptr || positionals.required < positionals.room))
        continue_lists(positionals, &reading);
    Words operands;
    for (Operand& operand : reading.operands)
        operands.push_back(std::move(operand.word));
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
