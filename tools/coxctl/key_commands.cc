// Commands on keys: get, list, put and del.

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <iostream>

#include "base/blocking.h"
#include "kvstore/proto/rpc.pb.h"
#include "tools/coxctl/key_range.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_connection.h"
#include "tools/coxctl/commands.h"

namespace tools {

namespace {

struct KeyFlags {
    KeyRange range;
    bool prev_kv = false;
    // get
    bool serializable = false;
    std::string consistency = "l";
    bool keys_only = false;
    bool count_only = false;
    bool values_only = false;
    bool streams = false;
    std::string order;
    std::string sort_by;
    std::int64_t limit = 0;
    std::int64_t revision = 0;
    std::int64_t min_create = 0, max_create = 0, min_mod = 0, max_mod = 0;
    // put
    std::string value;
    std::string lease;
    bool ignores_value = false;
    bool ignores_lease = false;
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

base::Result<pb::RangeRequest> range_request(const KeyFlags& flags) {
    if (flags.max_create > 0 && flags.min_create > flags.max_create)
        return base::invalid_argument("--min-create-rev is greater than --max-create-rev");
    if (flags.max_mod > 0 && flags.min_mod > flags.max_mod)
        return base::invalid_argument("--min-mod-rev is greater than --max-mod-rev");
    pb::RangeRequest request;
    flags.range.fill(&request);
    request.set_serializable(flags.serializable || flags.consistency == "s");
    request.set_keys_only(flags.keys_only);
    request.set_count_only(flags.count_only);
    request.set_limit(flags.limit);
    request.set_revision(flags.revision);
    request.set_min_create_revision(flags.min_create);
    request.set_max_create_revision(flags.max_create);
    request.set_min_mod_revision(flags.min_mod);
    request.set_max_mod_revision(flags.max_mod);
    auto order = pb::RangeRequest::NONE;
    auto by = pb::RangeRequest::KEY;
    (void)pb::RangeRequest::SortOrder_Parse(flags.order, &order);
    (void)pb::RangeRequest::SortTarget_Parse(flags.sort_by == "MODIFY" ? "MOD" : flags.sort_by,
                                             &by);
    request.set_sort_order(order);
    request.set_sort_target(by);
    return request;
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
    TRY(const pb::RangeRequest request, range_request(key_flags));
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
    pb::DeleteRangeRequest request;
    key_flags.range.fill(&request);
    request.set_prev_kv(key_flags.prev_kv);
    TRY(const auto response, call(request));
    json::object out{{"revision", response.header().revision()}, {"deleted", response.deleted()}};
    if (key_flags.prev_kv) out["prev_kvs"] = kvs_json(response.prev_kvs());
    std::string text = fmt::format("{}\n", response.deleted());
    for (const auto& kv : response.prev_kvs())
        text += kv_text(kv);
    return print_response(response, out, text);
}

base::Status put_key() {
    pb::PutRequest request;
    if (!key_flags.lease.empty()) {
        TRY(const auto id, in_context(lease_id(key_flags.lease), "--lease"));
        request.set_lease(id);
    }
    request.set_key(key_flags.range.key);
    request.set_value(key_flags.value);
    const bool lacks_value = !has_flag("value") && !key_flags.ignores_value;
    if (lacks_value && ::isatty(STDIN_FILENO) == 1)
        fmt::print(stderr, "Type the value, and end it with Ctrl-D.\n");
    if (lacks_value || key_flags.value == "-")
        request.set_value(std::string(std::istreambuf_iterator<char>(std::cin), {}));
    if (lacks_value && request.value().empty())
        return base::invalid_argument("value is required, as an argument or on standard input");
    request.set_prev_kv(key_flags.prev_kv);
    request.set_ignore_value(key_flags.ignores_value);
    request.set_ignore_lease(key_flags.ignores_lease);
    TRY(const auto response, call(request));
    json::object out{{"revision", response.header().revision()}};
    if (response.has_prev_kv()) out["prev_kv"] = kv_json(response.prev_kv());
    return print_response(response, out,
                          "OK\n" + (response.has_prev_kv() ? kv_text(response.prev_kv()) : ""));
}

void add_get_command(CLI::App& app) {
    KeyFlags& flags = key_flags;
    auto* get = etcdctl_command(app, "get", "Print a key or a range of keys.", get_keys);
    flags.range.add_to(get);
    get->add_option("--rev", flags.revision, "Read at this revision.");
    get->add_option("--limit", flags.limit, "Maximum number of keys to return.");
    get->add_flag("--serializable", flags.serializable,
                  "Read from the contacted member without a quorum. The result may be stale.");
    get->add_option("--consistency", flags.consistency,
                    "l for a linearizable read, or s for the same as --serializable.")
        ->check(CLI::IsMember({"l", "s"}));
    get->add_flag("--keys-only", flags.keys_only, "Print keys without their values.");
    get->add_flag("--count-only", flags.count_only, "Print only the number of keys.");
    get->add_flag("--print-value-only", flags.values_only, "Print values without their keys.");
    get->add_option("--order", flags.order, "Order of the results.")
        ->transform(CLI::IsMember({"ASCEND", "DESCEND"}, CLI::ignore_case));
    get->add_option("--sort-by", flags.sort_by, "Field by which the results are sorted.")
        ->transform(
            CLI::IsMember({"CREATE", "KEY", "MODIFY", "VALUE", "VERSION"}, CLI::ignore_case));
    get->add_option("--min-create-rev", flags.min_create, "Omit keys created before this revision.");
    get->add_option("--max-create-rev", flags.max_create, "Omit keys created after this revision.");
    get->add_option("--min-mod-rev", flags.min_mod, "Omit keys last written before this revision.");
    get->add_option("--max-mod-rev", flags.max_mod, "Omit keys last written after this revision.");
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

    auto* put = etcdctl_command(app, "put", "Write a key.", put_key);
    add_required(put, "key", flags.range.key, "Key to write.");
    auto* value = put->add_option(
        "value", flags.value, "Value to write. Without it, or with -, standard input is the value.");
    put->add_option("--lease", flags.lease, "Hexadecimal ID of the lease to attach the key to.");
    put->add_flag("--prev-kv", flags.prev_kv, "Also print the previous keys and values.");
    put->add_flag("--ignore-value", flags.ignores_value, "Keep the key's current value.")
        ->excludes(value);
    put->add_flag("--ignore-lease", flags.ignores_lease, "Keep the key's current lease.");

    auto* del = etcdctl_command(app, "del", "Delete a key or a range of keys.", delete_keys);
    flags.range.add_to(del)->required();
    del->add_flag("--prev-kv", flags.prev_kv, "Also print the previous keys and values.");
    del->add_flag("--range")
        ->description("Fail unless range-end is given. A range is deleted without a delay.")
        ->needs("range-end");
}

}  // namespace tools
