// `coxctl txn`.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <charconv>
#include <sstream>

#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_commands.h"

namespace tools {

namespace pb = etcdserverpb;
namespace json = boost::json;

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
    auto trim = [](const std::string& s) {
        const auto a = s.find_first_not_of(' ');
        const auto b = s.find_last_not_of(' ');
        return a == std::string::npos ? std::string() : s.substr(a, b - a + 1);
    };
    std::string left = trim(text.substr(0, op));
    const std::string right = trim(text.substr(op + (unequal ? 2 : 1)));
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
    for (const auto& text : ifs) {
        TRY(*request.add_compare(), parse_compare(text));
    }
    for (const auto& text : thens) {
        TRY(*request.add_success(), parse_op(text));
    }
    for (const auto& text : elses) {
        TRY(*request.add_failure(), parse_op(text));
    }
    TRY(auto response, call(request));
    json::array responses;
    for (const auto& r : response.responses()) {
        json::object out;
        if (r.has_response_put()) out["put"] = "OK";
        if (r.has_response_delete_range()) out["deleted"] = r.response_delete_range().deleted();
        if (r.has_response_range()) {
            json::array kvs;
            for (const auto& kv : r.response_range().kvs())
                kvs.push_back(kv_json(kv));
            out["kvs"] = std::move(kvs);
        }
        responses.push_back(std::move(out));
    }
    if (print_for_write_out(response)) return {};
    if (as_json())
        return print_json(json::object{{"revision", response.header().revision()},
                                       {"succeeded", response.succeeded()},
                                       {"responses", responses}}),
               base::Status();
    fmt::print("{}\n", response.succeeded() ? "SUCCESS" : "FAILURE");
    for (const auto& r : responses)
        fmt::print("{}\n", json::serialize(r));
    return {};
}

}  // namespace

void add_txn_command(CLI::App& app, int* exit_code) {
    static std::vector<std::string> ifs, thens, elses;
    auto* txn_command =
        etcdctl_command(app, exit_code, "txn",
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
