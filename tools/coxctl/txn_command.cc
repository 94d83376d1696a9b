// `coxctl txn`.

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <charconv>
#include <sstream>

#include "base/ascii.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"

namespace tools {

namespace {

// `key = value`, `mod(key) > 3`, `version(key) = 0`, `create(key) = 5`, `lease(key) = 0`.
base::Result<pb::Compare> parse_compare(std::string text) {
    pb::Compare out;
    const auto op = text.find_first_of("=<>!");
    if (op == std::string::npos)
        return base::invalid_argument("--if \"" + text +
                                      "\": expected one of the operators = != < >");
    const bool unequal = text[op] == '!' && op + 1 < text.size() && text[op + 1] == '=';
    out.set_result(unequal           ? pb::Compare::NOT_EQUAL
                   : text[op] == '=' ? pb::Compare::EQUAL
                   : text[op] == '<' ? pb::Compare::LESS
                                     : pb::Compare::GREATER);
    const std::string left(base::trim(text.substr(0, op), " "));
    const std::string right(base::trim(text.substr(op + (unequal ? 2 : 1)), " "));
    const auto open = left.find('(');
    if (open == std::string::npos || left.back() != ')') {
        out.set_target(pb::Compare::VALUE);
        out.set_key(left);
        out.set_value(right);
        return out;
    }
    const std::string what = left.substr(0, open);
    out.set_key(left.substr(open + 1, left.size() - open - 2));
    std::int64_t number = 0;
    const auto [end, ec] = std::from_chars(right.data(), right.data() + right.size(), number);
    if (ec != std::errc() || end != right.data() + right.size())
        return base::invalid_argument("--if \"" + text + "\": " + right + " is not a number");
    if (what == "mod") {
        out.set_target(pb::Compare::MOD);
        out.set_mod_revision(number);
    } else if (what == "create") {
        out.set_target(pb::Compare::CREATE);
        out.set_create_revision(number);
    } else if (what == "version") {
        out.set_target(pb::Compare::VERSION);
        out.set_version(number);
    } else if (what == "lease") {
        out.set_target(pb::Compare::LEASE);
        out.set_lease(number);
    } else {
        return base::invalid_argument("--if \"" + text + "\": " + what +
                                      " is not one of mod, create, version, lease");
    }
    return out;
}

// `put key value`, `get key`, `del key`.
base::Result<pb::RequestOp> parse_op(const std::string& text) {
    std::istringstream words(text);
    std::string verb, key, value;
    words >> verb >> key;
    std::getline(words >> std::ws, value);
    pb::RequestOp out;
    if (key.empty()) return base::invalid_argument("operation \"" + text + "\" has no key");
    if (verb == "put") {
        out.mutable_request_put()->set_key(key);
        out.mutable_request_put()->set_value(value);
    } else if (verb == "get") {
        out.mutable_request_range()->set_key(key);
    } else if (verb == "del") {
        out.mutable_request_delete_range()->set_key(key);
    } else {
        return base::invalid_argument("operation \"" + text + "\" must begin with put, get or del");
    }
    return out;
}

base::Status txn(const std::vector<std::string>& ifs, const std::vector<std::string>& thens,
                 const std::vector<std::string>& elses) {
    pb::TxnRequest request;
    for (const auto& word : ifs) {
        TRY(*request.add_compare(), parse_compare(word));
    }
    for (const auto& word : thens) {
        TRY(*request.add_success(), parse_op(word));
    }
    for (const auto& word : elses) {
        TRY(*request.add_failure(), parse_op(word));
    }
    TRY(auto response, call(request));
    json::array responses;
    std::string text = response.succeeded() ? "SUCCESS\n" : "FAILURE\n";
    for (const auto& r : response.responses()) {
        json::object out;
        if (r.has_response_put()) out["put"] = "OK";
        if (r.has_response_delete_range()) out["deleted"] = r.response_delete_range().deleted();
        if (r.has_response_range()) out["kvs"] = kvs_json(r.response_range().kvs());
        text += json::serialize(out) + "\n";
        responses.push_back(std::move(out));
    }
    return print_response(response,
                          {{"revision", response.header().revision()},
                           {"succeeded", response.succeeded()},
                           {"responses", responses}},
                          text);
}

}  // namespace

void add_txn_command(CLI::App& app) {
    static std::vector<std::string> ifs, thens, elses;
    auto* txn_command =
        etcdctl_command(app, "txn",
                        "Run a transaction: evaluate the comparisons, then apply one "
                        "of two lists of operations atomically.",
                        [] { return txn(ifs, thens, elses); });
    txn_command->add_option("--if", ifs,
                            "Comparison, such as \"key = value\", \"mod(key) > 3\" or "
                            "\"version(key) = 0\". All comparisons must hold.");
    txn_command->add_option("--then", thens,
                            "Operation to apply if all comparisons hold: \"put key value\", \"get "
                            "key\" or \"del key\".");
    txn_command->add_option("--else", elses,
                            "Operation to apply if any comparison fails, in the format of --then.");
}

}  // namespace tools
