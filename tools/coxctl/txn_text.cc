#include "tools/coxctl/txn_text.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <boost/locale/encoding_utf.hpp>
#include <charconv>

#include "base/ascii.h"
#include "tools/coxctl/command_line.h"
#include "tools/coxctl/key_operation.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

constexpr std::string_view kSpaces = " \t\r\n";

// Consumes a text from its start.
class TxnScanner {
  public:
    explicit TxnScanner(std::string_view text) : rest_(text) {}

    std::string_view rest() const { return rest_; }
    // False if nothing follows them.
    bool skip_spaces() {
        take_any_of(kSpaces);
        return !rest_.empty();
    }
    bool skip(char c) { return rest_.starts_with(c) && !take(1).empty(); }
    std::string_view take_any_of(std::string_view chars) {
        return take(rest_.find_first_not_of(chars));
    }

    // A string in one of `quotes`, or else the text up to white space or one of `ends`.
    base::Result<std::string> take_word(std::string_view quotes, std::string_view ends = "") {
        for (const std::string_view curly : {"“", "”", "‘", "’"})
            if (rest_.starts_with(curly))
                return base::invalid_argument(fmt::format("{} is not a quote; use \"", curly));
        if (rest_.empty() || quotes.find(rest_[0]) == quotes.npos)
            return std::string(
                take(std::min(rest_.find_first_of(kSpaces), rest_.find_first_of(ends))));
        const char quote = take(1)[0];
        std::string out;
        while (!skip(quote)) {
            if (rest_.empty())
                return base::invalid_argument(fmt::format("the closing {} is missing", quote));
            TRY(const std::string next,
                quote == '"' && skip('\\') ? take_escape() : std::string(take(1)));
            out += next;
        }
        return out;
    }

    // An operand of a comparison. Without quotes it cannot be empty, as an unset variable leaves
    // it.
    base::Result<std::string> take_operand(std::string_view what, std::string_view ends = "") {
        skip_spaces();
        const std::size_t before = rest_.size();
        TRY(std::string out, take_word("\"'`", ends));
        if (rest_.size() == before)
            return base::invalid_argument(fmt::format("the {} is missing", what));
        skip_spaces();
        return out;
    }

  private:
    std::string_view take(std::size_t count) {
        const std::string_view out = rest_.substr(0, count);
        rest_.remove_prefix(out.size());
        return out;
    }

    // What follows a backslash in a string literal of Go.
    base::Result<std::string> take_escape() {
        constexpr std::string_view kLetters = R"(abfnrtv\")", kBytes = "\a\b\f\n\r\t\v\\\"";
        const char kind = rest_.empty() ? ' ' : rest_[0];
        if (const auto at = kLetters.find(kind); at != kLetters.npos && skip(kind))
            return std::string(1, kBytes[at]);
        const std::size_t length = skip('x') ? 2 : skip('u') ? 4 : skip('U') ? 8 : 3;
        const std::string_view digits = take(length);
        std::uint32_t code = 0;
        const auto read = std::from_chars(digits.data(), digits.data() + digits.size(), code,
                                          length == 3 ? 8 : 16);
        const bool is_complete = std::cmp_equal(read.ptr - digits.data(), length);
        if (is_complete && length <= 3 && code <= 0xff)
            return std::string(1, static_cast<char>(code));
        if (is_complete && length > 3 && boost::locale::utf::is_valid_codepoint(code))
            return boost::locale::conv::utf_to_utf<char>(std::u32string(1, code));
        return base::invalid_argument(
            fmt::format(R"(invalid escape \{}; write a backslash as \\)", kind));
    }

    std::string_view rest_;
};

base::Result<pb::Compare::CompareResult> comparison_operator(std::string_view text) {
    if (text == "=") return pb::Compare::EQUAL;
    if (text == "!=") return pb::Compare::NOT_EQUAL;
    if (text == "<") return pb::Compare::LESS;
    if (text == ">") return pb::Compare::GREATER;
    return base::invalid_argument(
        fmt::format("expected one of the operators = != < >, not {:?}", text));
}

base::Status set_compared_value(std::string_view target, const std::string& text,
                                pb::Compare* out) {
    if (target == "value" || target == "val") {
        out->set_target(pb::Compare::VALUE);
        out->set_value(text);
        return {};
    }
    if (target == "lease") {
        TRY(const std::int64_t id, lease_id(text));
        out->set_target(pb::Compare::LEASE);
        out->set_lease(id);
        return {};
    }
    const auto parsed = base::parse_number<std::int64_t>(text);
    const std::int64_t number = parsed.value_or(0);
    if (target == "mod" || target == "m") {
        out->set_target(pb::Compare::MOD);
        out->set_mod_revision(number);
    } else if (target == "create" || target == "c") {
        out->set_target(pb::Compare::CREATE);
        out->set_create_revision(number);
    } else if (target == "version" || target == "ver") {
        out->set_target(pb::Compare::VERSION);
        out->set_version(number);
    } else {
        return base::invalid_argument(
            fmt::format("{:?} is not one of value, version, create, mod, lease", target));
    }
    if (parsed) return {};
    return base::invalid_argument(fmt::format("{} is not a number", text.empty() ? "\"\"" : text));
}

}  // namespace

base::Result<std::vector<std::string>> split_etcdctl_words(std::string_view line) {
    std::vector<std::string> out;
    for (TxnScanner scanner(line); scanner.skip_spaces();) {
        TRY(out.emplace_back(), scanner.take_word("\"'"));
        if (scanner.take_any_of(kSpaces).empty() && !scanner.rest().empty())
            return base::invalid_argument(
                fmt::format("expected a space between the closing quote and {:?}", scanner.rest()));
    }
    return out;
}

base::Result<pb::Compare> parse_comparison(std::string_view text) {
    TxnScanner scanner(text);
    std::string target = "value";
    // A plain key ends at a quote or a backslash, so that a misplaced one is an error.
    TRY(std::string key, scanner.take_operand("key", "\"'`\\()=!<>"));
    if (scanner.skip('(')) {
        target = key;
        TRY(key, scanner.take_operand("key", "\"'`\\()"));
        if (!scanner.skip(')'))
            return base::invalid_argument(
                fmt::format("expected ) after the key {:?}; put the key in double quotes", key));
        scanner.skip_spaces();
    }
    if (key.empty()) return base::invalid_argument("the key is empty");
    pb::Compare out;
    out.set_key(key);
    TRY(const auto result, comparison_operator(scanner.take_any_of("=!<>~")));
    out.set_result(result);
    TRY(const std::string value, scanner.take_operand("value"));
    if (!scanner.rest().empty())
        return base::invalid_argument(
            fmt::format("unexpected {:?}; write one comparison, and put its value in double quotes",
                        scanner.rest()));
    TRY_VOID(set_compared_value(target, value, &out));
    return out;
}

base::Result<pb::RequestOp> parse_txn_operation(std::string_view text) {
    TRY(std::vector<std::string> words, split_etcdctl_words(text));
    const std::string verb = words.empty() ? "" : words.front();
    if (verb != "get" && verb != "put" && verb != "del")
        return base::invalid_argument("an operation must begin with put, get or del");
    KeyOperation given;
    CLI::App app;
    app.set_help_flag();
    CLI::App* command = app.add_subcommand(verb);
    if (verb == "get") given.add_get_options(command);
    if (verb == "put") given.add_put_options(command);
    if (verb == "del") given.add_del_options(command);
    command->get_option("key")->required();
    try {
        words = arrange_command_line(app, words);
        app.parse(std::vector(words.rbegin(), words.rend()));
    } catch (const CLI::ParseError& error) {
        words = app.remaining(true);
        std::erase(words, "--");
        if (words.empty()) return base::invalid_argument(error.what());
        return base::invalid_argument(fmt::format(
            "unexpected {:?}; see coxctl {} --help, and put a value with spaces in double quotes",
            words.front(), verb));
    }
    pb::RequestOp out;
    if (verb == "get") {
        TRY(*out.mutable_request_range(), given.range_request());
    } else if (verb == "del") {
        *out.mutable_request_delete_range() = given.delete_request();
    } else if (command->count("value") > 0 || given.ignores_value) {
        TRY(*out.mutable_request_put(), given.put_request());
    } else {
        return base::invalid_argument(R"(the value is missing; write an empty one as "")");
    }
    return out;
}

}  // namespace tools
