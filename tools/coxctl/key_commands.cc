// Commands on keys: get, list, put and del.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <iostream>

#include "base/blocking.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/deletion_guard.h"
#include "tools/coxctl/key_operation.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_connection.h"
#include "tools/coxctl/commands.h"

namespace tools {

namespace {

struct KeyFlags : KeyOperation {
    bool streams = false;
    bool force = false;
} key_flags;

void print_range(const pb::RangeResponse& response) {
    if (print_for_write_out(response)) return;
    if (as_json() && (!as_yaml() || key_flags.count_only || response.kvs().empty()))
        return print_json(json::object{{"revision", response.header().revision()},
                                       {"count", response.count()},
                                       {"more", response.more()},
                                       {"kvs", kvs_json(response.kvs())}});
    if (key_flags.count_only) return fmt::print("{}\n", response.count());
    // etcdctl prints the empty value of a key too.
    const bool omits_value = key_flags.keys_only && etcdctl_flags().write_out != "simple";
    for (const auto& kv : response.kvs())
        if (as_yaml())
            print_kv_yaml(kv, kv_json(kv), "");
        else
            fmt::print("{}{}", key_flags.values_only ? "" : key_text(kv.key()),
                       omits_value ? "" : value_text(kv.value()));
    if (response.more())
        fmt::print(stderr, "coxctl: {} of {} keys shown\n", response.kvs_size(), response.count());
}

base::Task<pb::RangeResponse> stream_range(base::Loop* loop, Target store, std::string request) {
    constexpr const char* kPath = "/etcdserverpb.KV/RangeStream";
    StoreConnection connection(*loop, store);
    CO_TRY(const auto stream, co_await connection.open(kPath, request));
    stream->half_close();
    base::Timer silence(*loop);
    pb::RangeResponse whole;
    for (pb::RangeStreamResponse chunk;; whole.MergeFrom(chunk.range_response())) {
        silence.after(store.timeout, [stream] { stream->cancel(); });
        const auto message = co_await stream->read();
        if (!message) co_return message.error().with_context("--stream");
        if (!*message) co_return whole;
        if (!chunk.ParseFromString(**message)) co_return store.undecodable(kPath);
    }
}

base::Status get_keys() {
    if (key_flags.values_only && (as_json() || (!etcdctl_flags().write_out.empty() &&
                                                etcdctl_flags().write_out != "simple")))
        return base::invalid_argument("--print-value-only needs the default output format");
    TRY(const pb::RangeRequest request, key_flags.range_request());
    TRY(const Target store, target());
    const auto stream = [&](base::Loop& loop) {
        return stream_range(&loop, store, request.SerializeAsString());
    };
    TRY(const auto response,
        key_flags.streams ? base::run_blocking<pb::RangeResponse>(stream) : store.call(request));
    print_range(response);
    if (response.count() == 0 && !key_flags.range.key.starts_with('/') &&
        ::isatty(STDERR_FILENO) == 1)
        fmt::print(stderr, "no such datastore key; for Kubernetes objects, use kubectl get\n");
    return {};
}

base::Status delete_keys() {
    const pb::DeleteRangeRequest request = key_flags.delete_request();
    if (!key_flags.force) TRY_VOID(check_deletion(request));
    TRY(const auto response, call(request));
    json::object out{{"revision", response.header().revision()}, {"deleted", response.deleted()}};
    if (key_flags.prev_kv) out["prev_kvs"] = kvs_json(response.prev_kvs());
    std::string text = fmt::format("{}\n", response.deleted());
    for (const auto& kv : response.prev_kvs())
        text += kv_text(kv);
    return print_response(response, out, text);
}

base::Status put_key() {
    TRY(pb::PutRequest request, key_flags.put_request());
    const bool lacks_value = !has_flag("value") && !key_flags.ignores_value;
    if (lacks_value && ::isatty(STDIN_FILENO) == 1)
        fmt::print(stderr, "Type the value, and end it with Ctrl-D.\n");
    if (lacks_value || key_flags.value == "-")
        request.set_value(std::string(std::istreambuf_iterator<char>(std::cin), {}));
    if (lacks_value && request.value().empty())
        return base::invalid_argument("value is required, as an argument or on standard input");
    TRY(const auto response, call(request));
    json::object out{{"revision", response.header().revision()}};
    if (response.has_prev_kv()) out["prev_kv"] = kv_json(response.prev_kv());
    return print_response(response, out,
                          "OK\n" + (response.has_prev_kv() ? kv_text(response.prev_kv()) : ""));
}

void add_get_command(CLI::App& app) {
    KeyFlags& flags = key_flags;
    auto* get = etcdctl_command(app, "get", "Print a key or a range of keys.", get_keys);
    flags.add_get_options(get);
    get->add_flag("--stream", flags.streams,
                  "Use the RangeStream call, which needs less memory on the member.");
}

}  // namespace

void add_key_commands(CLI::App& app) {
    KeyFlags& flags = key_flags;
    add_get_command(app);
    auto* list = etcdctl_command(app, "list", "List the keys that have a prefix.", [] {
        key_flags.range.is_prefix = true;
        key_flags.keys_only = true;
        return get_keys();
    });
    list->add_option("prefix", flags.range.key, "Key prefix. Default: all keys.");
    list->add_option("--limit", flags.limit, "Maximum number of keys to return.");
    list->add_option("--rev", flags.revision, "Read at this revision.");

    flags.add_put_options(etcdctl_command(app, "put", "Write a key.", put_key));

    auto* del = etcdctl_command(app, "del", "Delete a key or a range of keys.", delete_keys);
    flags.add_del_options(del);
    del->add_flag("--force", flags.force, kForceDeletionHelp);
}

}  // namespace tools
