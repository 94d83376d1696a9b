#include "tools/describe.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/algorithm/string.hpp>

#include "base/file.h"
#include "tools/usage.h"

namespace tools {

namespace {

std::vector<const CLI::App*> commands_of(const CLI::App& app) {
    return app.get_subcommands([](const CLI::App* sub) { return !sub->get_group().empty(); });
}

std::vector<const CLI::Option*> options_of(const CLI::App& app, bool positional) {
    return app.get_options([&](const CLI::Option* o) {
        return !o->get_group().empty() && o->nonpositional() != positional;
    });
}

bool takes_value(const CLI::Option& o) {
    return o.get_items_expected_max() > 0;
}

// Of "TEXT:{table,json}".
std::vector<std::string> choices_of(const CLI::Option& o) {
    const std::string type = o.get_type_name();
    const auto open = type.find('{'), close = type.find('}');
    if (open == type.npos || close == type.npos) return {};
    return CLI::detail::split(type.substr(open + 1, close - open - 1), ',');
}

// "--help" and "-h".
std::vector<std::string> names_of(const CLI::Option& o) {
    std::vector<std::string> out;
    for (const auto& name : o.get_snames())
        out.push_back("-" + name);
    for (const auto& name : o.get_lnames())
        out.push_back("--" + name);
    return out;
}

// The lines that add_examples() has put below the help's last heading, without their indentation.
std::vector<std::string> examples_of(const CLI::App& app) {
    std::vector<std::string> out;
    for (const std::string& line : CLI::detail::split(app.get_footer(), '\n'))
        if (line.starts_with("  ")) out.push_back(line.substr(2));
    return out;
}

// --- the manual

// Text as man(7) wants it, also where there is no UTF-8.
std::string escaped(std::string text) {
    boost::replace_all(text, "…", "...");
    std::string out;
    if (text.starts_with('.') || text.starts_with('\'')) out = "\\&";
    for (const char c : text)
        out += c == '\\' ? "\\e" : c == '-' ? "\\-" : c == '\n' ? " " : std::string(1, c);
    return out;
}

std::string value_of(const CLI::Option& o) {
    const auto choices = choices_of(o);
    if (!choices.empty()) return fmt::format("{}", fmt::join(choices, "|"));
    std::string type = o.get_type_name();
    return type.substr(0, type.find(':'));
}

std::string default_of(const CLI::Option& o) {
    const std::string text = o.get_default_str();
    return text == "[]" || text == "{}" || text == "\"\"" ? "" : text;
}

void add_option(const CLI::Option& o, std::string* out) {
    *out += ".TP\n";
    std::vector<std::string> names;
    if (o.nonpositional())
        for (const auto& name : names_of(o))
            names.push_back("\\fB" + escaped(name) + "\\fR");
    else
        names.push_back("\\fI" + escaped(o.get_name()) + "\\fR");
    *out += fmt::format("{}", fmt::join(names, ", "));
    if (o.nonpositional() && takes_value(o)) *out += " \\fI" + escaped(value_of(o)) + "\\fR";
    *out += "\n" + escaped(o.get_description());
    if (o.get_required()) *out += " (required)";
    if (const auto text = default_of(o); takes_value(o) && !text.empty())
        *out += "\n.br\nDefault: " + escaped(text);
    if (!o.get_envname().empty()) *out += "\n.br\nEnvironment: " + escaped(o.get_envname());
    *out += "\n";
}

std::string synopsis(const CLI::App& app, const std::string& name) {
    std::string out = "\\fB" + escaped(name) + "\\fR";
    if (!commands_of(app).empty()) return out + " \\fICOMMAND\\fR [\\fIOPTION\\fR]...";
    for (const auto* o : options_of(app, false))
        if (o->get_required())
            out += " " + escaped(names_of(*o).back()) + " \\fI" + escaped(value_of(*o)) + "\\fR";
    out += " [\\fIOPTION\\fR]...";
    for (const auto* o : options_of(app, true)) {
        const std::string more = o->get_items_expected_max() > 1 ? "..." : "";
        const std::string word = "\\fI" + escaped(o->get_name()) + "\\fR" + more;
        out += o->get_required() ? " " + word : " [" + word + "]";
    }
    return out;
}

void add_options(const CLI::App& app, std::string* out) {
    for (const bool positional : {true, false})
        for (const auto* o : options_of(app, positional))
            add_option(*o, out);
}

// What is below a command, each with its options.
void add_commands(const CLI::App& app, const std::string& name, std::string* out) {
    for (const auto* sub : commands_of(app)) {
        const std::string whole = name + " " + sub->get_name();
        *out += ".SS " + synopsis(*sub, whole) + "\n" + escaped(sub->get_description()) + "\n";
        add_options(*sub, out);
        add_commands(*sub, whole, out);
    }
}

base::Status write_manual(const CLI::App& app, int section, const std::string& version,
                          const std::string& directory) {
    const auto file = fmt::format("{}/{}.{}", directory, whole_name(app, '-'), section);
    TRY_VOID(base::write_file_atomic(file, manual_page(app, section, version)));
    if (app.get_parent()) return {};
    for (const auto* sub : commands_of(app))
        TRY_VOID(write_manual(*sub, section, version, directory));
    return {};
}

// --- the flag listing

void print_flags(const CLI::App& app) {
    const auto print_line = [&](std::vector<std::string> fields) {
        for (auto& field : fields)
            std::ranges::replace_if(
                field, [](char c) { return c == '\n' || c == '\t'; }, ' ');
        fmt::print("{}\t{}\n", whole_name(app, ' '), fmt::join(fields, "\t"));
    };
    print_line({app.get_description()});
    for (const std::string& line : examples_of(app))
        print_line({"example", line});
    for (const bool positional : {true, false})
        for (const auto* o : options_of(app, positional)) {
            if (o == app.get_help_ptr()) continue;
            const OptionText text = option_text(*o);
            print_line({text.names, text.value, text.default_value, o->get_envname(), text.help,
                 o->get_group() == "Options" ? "" : o->get_group()});
        }
    for (const auto* sub : commands_of(app))
        print_flags(*sub);
}

// --- completion

const CLI::App* command_named(const CLI::App& app, const std::string& name) {
    const auto all = commands_of(app);
    const auto found = std::ranges::find(all, name, [](const auto* c) { return c->get_name(); });
    return found == all.end() ? nullptr : *found;
}

constexpr std::string_view kBash = R"(# bash completion for PROGRAM
_PROGRAM() {
    local line
    COMPREPLY=()
    while IFS= read -r line; do
        COMPREPLY+=("${line%%$'\t'*}")
    done < <("${COMP_WORDS[0]}" __complete "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _PROGRAM PROGRAM
)";

constexpr std::string_view kZsh = R"(#compdef PROGRAM
compdef _PROGRAM PROGRAM
_PROGRAM() {
    local line
    local -a found
    for line in "${(@f)$("${words[1]}" __complete "${(@)words[2,CURRENT]}" 2>/dev/null)}"; do
        [[ -z $line ]] || found+=("${${line%%$'\t'*}//:/\\:}:${line#*$'\t'}")
    done
    if (( $#found )); then _describe PROGRAM found; else _files; fi
}
[[ "$funcstack[1]" != _PROGRAM ]] || _PROGRAM "$@"
)";

constexpr std::string_view kFish = R"(# fish completion for PROGRAM
function __PROGRAM_complete
    set -l words (commandline -opc)
    set -l word (commandline -ct)
    set -l found ($words[1] __complete $words[2..-1] "$word" 2>/dev/null)
    if set -q found[1]
        printf '%s\n' $found
    else
        __fish_complete_path "$word"
    end
end
complete -c PROGRAM -f -a '(__PROGRAM_complete)'
)";

int print_script(const std::string& name, std::string_view shell) {
    std::string text(shell == "bash"   ? kBash
                     : shell == "zsh"  ? kZsh
                     : shell == "fish" ? kFish
                                       : "");
    if (text.empty()) return print_usage_error(name, "completion needs bash, zsh or fish");
    fmt::print("{}", boost::replace_all_copy(text, "PROGRAM", name));
    return 0;
}

}  // namespace

OptionText option_text(const CLI::Option& option) {
    const bool is_flag = option.nonpositional();
    return {is_flag ? fmt::to_string(fmt::join(names_of(option), ", ")) : option.get_name(),
            is_flag && takes_value(option) ? value_of(option) : "", default_of(option),
            option.get_description() + (option.get_required() ? " (required)" : "")};
}

std::string manual_page(const CLI::App& app, int section, const std::string& version) {
    const std::string page = whole_name(app, '-');
    const std::string title = boost::to_upper_copy(page);
    std::string out = fmt::format(
        ".TH {} {} \"\" \"{}\"\n.SH NAME\n{} \\- {}\n.SH SYNOPSIS\n{}\n", title, section, version,
        escaped(page), escaped(app.get_description()), synopsis(app, whole_name(app, ' ')));
    const auto commands = commands_of(app);
    if (!commands.empty()) out += ".SH COMMANDS\n";
    if (app.get_parent())
        add_commands(app, whole_name(app, ' '), &out);
    else
        for (const auto* sub : commands)
            out += fmt::format(".TP\n.BR {} ({})\n{}\n", escaped(page + "-" + sub->get_name()),
                               section, escaped(sub->get_description()));
    out += ".SH OPTIONS\n";
    add_options(app, &out);
    out += ".SH EXAMPLES\n.nf\n";
    for (const std::string& line : examples_of(app))
        out += escaped(line) + "\n";
    out += ".fi\n";
    if (app.get_parent())
        out += fmt::format(".SH SEE ALSO\n.BR {} ({})\n",
                           escaped(whole_name(*app.get_parent(), '-')), section);
    return out;
}

std::vector<Candidate> complete_words(const CLI::App& app, const std::vector<std::string>& words,
                                      const ValueSource& values) {
    const CLI::App* at = &app;
    const CLI::Option* open = nullptr;  // its value comes next
    std::map<std::string, std::string> flags;
    std::string* last_value = nullptr;
    const auto note_flag = [&](const CLI::Option& o, const std::string& value) {
        if (!o.get_lnames().empty()) last_value = &(flags[o.get_lnames().front()] = value);
    };
    std::string last = words.empty() ? "" : words.back();
    for (std::size_t i = 0; i + 1 < words.size(); ++i) {
        const std::string& word = words[i];
        if (word == "=") continue;  // bash takes --flag=value apart
        if (word == ":" && last_value != nullptr && i + 2 < words.size()) {  // and host:port
            *last_value += word + words[++i];
        } else if (open != nullptr) {
            note_flag(*std::exchange(open, nullptr), word);
        } else if (word.starts_with('-')) {
            const auto equals = word.find('=');
            const auto* option = at->get_option_no_throw(word.substr(0, equals));
            if (option == nullptr || !takes_value(*option)) continue;
            if (equals == word.npos)
                open = option;
            else
                note_flag(*option, word.substr(equals + 1));
        } else if (const auto* sub = command_named(*at, word)) {
            at = sub;
        }
    }
    if (last == "=") last.clear();
    std::vector<Candidate> all;
    const auto add_choices = [&](const CLI::Option& o, const std::string& before) {
        for (const auto& choice : choices_of(o))
            all.push_back({before + choice, o.get_description()});
        if (!values) return;
        // A shell puts a candidate on the command line without quoting it.
        const auto is_plain = boost::is_alnum() || boost::is_any_of("-_.");
        for (const auto& value : values({*at, o, flags}))
            if (boost::all(value, is_plain)) all.push_back({before + value, o.get_description()});
    };
    const auto commands = commands_of(*at);
    const auto positionals = options_of(*at, true);
    if (open != nullptr) {
        add_choices(*open, "");
    } else if (const auto equals = last.find('='); last.starts_with('-') && equals != last.npos) {
        const auto* option = at->get_option_no_throw(last.substr(0, equals));
        if (option != nullptr) add_choices(*option, last.substr(0, equals + 1));
    } else if (last.starts_with('-') || (commands.empty() && positionals.empty())) {
        for (const auto* o : options_of(*at, false))
            for (const auto& name : names_of(*o))
                all.push_back({name, o->get_description()});
    } else {
        for (const auto* sub : commands)
            all.push_back({sub->get_name(), sub->get_description()});
        for (const auto* o : positionals)
            add_choices(*o, "");
    }
    std::erase_if(all, [&](const Candidate& c) { return !c.word.starts_with(last); });
    return all;
}

bool asks_for_description(int argc, char** argv) {
    const std::string_view first = argc > 1 ? argv[1] : "";
    return first == "completion" || first == "__complete" || first == "__manual" ||
           first == "__flags";
}

int describe(const CLI::App& app, int section, const std::string& version, int argc, char** argv,
             const ValueSource& values) {
    const std::vector<std::string> words(argv + 2, argv + argc);
    if (std::string_view(argv[1]) == "completion")
        return print_script(app.get_name(), words.size() == 1 ? words[0] : "");
    if (std::string_view(argv[1]) == "__complete") {
        for (const auto& c : complete_words(app, words, values))
            fmt::print("{}\t{}\n", c.word, c.help.substr(0, c.help.find('\n')));
        return 0;
    }
    if (std::string_view(argv[1]) == "__flags") return print_flags(app), 0;
    const std::string directory = words.empty() ? "." : words[0];
    auto written = base::make_directories(directory, 0755);
    if (written) written = write_manual(app, section, version, directory);
    if (written) return 0;
    fmt::print(stderr, "{}: {}\n", app.get_name(), written.error().message);
    return 1;
}

}  // namespace tools
