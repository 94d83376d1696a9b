// `coxctl txn`.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <array>
#include <boost/json.hpp>
#include <iostream>

#include "base/ascii.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/deletion_guard.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/txn_text.h"

namespace tools {

namespace {

// One of the three lists of a transaction.
struct TxnPart {
    const char* flag;
    const char* prompt;  // etcdctl's
    std::vector<std::string> given{};
};

struct TxnFlags {
    std::array<TxnPart, 3> parts{{{"--if", "compares"},
                                  {"--then", "success requests (get, put, del)"},
                                  {"--else", "failure requests (get, put, del)"}}};
    bool is_interactive = false;
    bool force = false;
};

// `part` is an index of TxnFlags::parts.
base::Status add_to_txn(std::size_t part, std::string_view text, pb::TxnRequest* out) {
    if (part == 0) {
        TRY(*out->add_compare(), parse_comparison(text));
    } else {
        TRY(*(part == 1 ? out->add_success() : out->add_failure()), parse_txn_operation(text));
    }
    return {};
}

base::Result<pb::TxnRequest> transaction_of_flags(const TxnFlags& flags) {
    pb::TxnRequest out;
    for (std::size_t part = 0; const TxnPart& one : flags.parts) {
        for (const std::string& text : one.given)
            TRY_VOID(
                in_context(add_to_txn(part, text, &out), fmt::format("{} '{}'", one.flag, text)));
        ++part;
    }
    return out;
}

// An empty line ends each list, so that input that was cut short is never applied.
base::Result<pb::TxnRequest> transaction_of_input(const TxnFlags& flags) {
    constexpr const char* kForm =
        "expected the comparisons, the operations on success and those on failure, each followed "
        "by one empty line";
    const bool is_typed = flags.is_interactive || ::isatty(STDIN_FILENO) == 1;
    pb::TxnRequest out;
    int number = 0;
    std::string line;
    const auto read_line = [&] {
        ++number;
        if (!std::getline(std::cin, line)) return false;
        line = std::string(base::trim(line, " \t\r"));
        return true;
    };
    const auto where = [&] { return fmt::format("standard input, line {}", number); };
    for (std::size_t part = 0; const TxnPart& one : flags.parts) {
        if (is_typed) fmt::print(flags.is_interactive ? stdout : stderr, "{}:\n", one.prompt);
        (void)std::fflush(stdout);
        while (read_line() && !line.empty())
            TRY_VOID(in_context(add_to_txn(part, line, &out), where()));
        if (!std::cin)
            return base::invalid_argument(fmt::format("standard input ends early: {}", kForm));
        ++part;
    }
    while (!is_typed && read_line())
        if (!line.empty())
            return base::invalid_argument(
                fmt::format("{} follows the end of the transaction: {}", where(), kForm));
    return out;
}

json::object operation_json(const pb::ResponseOp& response) {
    json::object out;
    if (response.has_response_put()) out["put"] = "OK";
    if (response.response_put().has_prev_kv())
        out["prev_kv"] = kv_json(response.response_put().prev_kv());
    const pb::DeleteRangeResponse& deletion = response.response_delete_range();
    if (response.has_response_delete_range()) out["deleted"] = deletion.deleted();
    if (!deletion.prev_kvs().empty()) out["prev_kvs"] = kvs_json(deletion.prev_kvs());
    const pb::RangeResponse& range = response.response_range();
    if (response.has_response_range()) out["kvs"] = kvs_json(range.kvs());
    if (range.count() != range.kvs_size()) out["count"] = range.count();
    return out;
}

// As etcdctl prints it.
std::string operation_text(const pb::ResponseOp& response) {
    const pb::PutResponse& put = response.response_put();
    if (response.has_response_put())
        return "OK\n" + (put.has_prev_kv() ? kv_text(put.prev_kv()) : "");
    const pb::DeleteRangeResponse& deletion = response.response_delete_range();
    const pb::RangeResponse& range = response.response_range();
    const bool is_get = response.has_response_range();
    std::string out = is_get ? "" : fmt::format("{}\n", deletion.deleted());
    for (const auto& kv : is_get ? range.kvs() : deletion.prev_kvs())
        out += kv_text(kv);
    // After --count-only.
    return out.empty() && range.count() > 0 ? fmt::format("{}\n", range.count()) : out;
}

base::Status run_txn(const TxnFlags& flags) {
    const bool reads_input =
        std::ranges::all_of(flags.parts, [](const TxnPart& one) { return one.given.empty(); });
    TRY(const pb::TxnRequest txn,
        reads_input ? transaction_of_input(flags) : transaction_of_flags(flags));
    for (const auto* operations : {&txn.success(), &txn.failure()})
        for (const pb::RequestOp& one : *operations)
            if (!flags.force) TRY_VOID(check_deletion(one.request_delete_range()));
    TRY(const auto response, call(txn));
    const bool as_etcdctl = reads_input || !etcdctl_flags().write_out.empty();
    json::array responses;
    std::string text = response.succeeded() ? "SUCCESS\n" : "FAILURE\n";
    for (const pb::ResponseOp& one : response.responses()) {
        responses.push_back(operation_json(one));
        text += as_etcdctl ? "\n" + operation_text(one) : json::serialize(responses.back()) + "\n";
    }
    return print_response(response,
                          {{"revision", response.header().revision()},
                           {"succeeded", response.succeeded()},
                           {"responses", responses}},
                          text);
}

}  // namespace

void add_txn_command(CLI::App& app) {
    static TxnFlags flags;
    auto* command = etcdctl_command(
        app, "txn",
        "Run a transaction: evaluate the comparisons, then apply one of two lists of operations "
        "atomically. Without --if, --then and --else, it reads standard input as etcdctl does.",
        [] { return run_txn(flags); });
    auto& [comparisons, success, failure] = flags.parts;
    command->add_option(comparisons.flag, comparisons.given,
                        "Comparison, such as 'value(\"key\") = \"text\"', 'mod(key) > 3' or "
                        "'version(key) = 0'. All comparisons must hold.");
    command->add_option(success.flag, success.given,
                        "Operation to apply if all comparisons hold: a put, get or del with its "
                        "arguments and flags, such as 'put key \"two words\"'.");
    command->add_option(failure.flag, failure.given,
                        "Operation to apply if any comparison fails, in the format of --then.");
    command->add_flag("--force", flags.force, kForceDeletionHelp);
    command->add_flag("-i,--interactive", flags.is_interactive, "Prompt for each of the lists.")
        ->excludes(comparisons.flag, success.flag, failure.flag);
}

}  // namespace tools
