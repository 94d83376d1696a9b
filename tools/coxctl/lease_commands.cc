// `coxctl lease`.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>

#include "base/blocking.h"
#include "tools/coxctl/commands.h"
#include "tools/coxctl/responses.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_connection.h"

namespace tools {

namespace {

bool is_simple_write_out() {
    return etcdctl_flags().write_out == "simple";
}

std::string lease_name(std::int64_t id) {
    return fmt::format("{:0{}x}", id, is_simple_write_out() ? 16 : 1);
}

base::Status grant_lease(std::int64_t ttl) {
    TRY(const auto response, call(hosts::lease_of(ttl)));
    const std::string name = lease_name(response.id());
    return print_response(response, {{"id", name}, {"ttl", response.ttl()}},
                          fmt::format("lease {} granted with TTL({}s)\n", name, response.ttl()));
}

base::Status revoke_lease(const std::string& text) {
    pb::LeaseRevokeRequest request;
    TRY(const std::int64_t id, lease_id(text));
    request.set_id(id);
    TRY(const auto response, call(request));
    return print_response(
        response, {{"id", lease_name(id)}, {"revision", response.header().revision()}},
        fmt::format("lease {} revoked\n", is_simple_write_out() ? lease_name(id) : text));
}

base::Result<pb::LeaseTimeToLiveResponse> time_to_live(const std::string& text, bool with_keys) {
    pb::LeaseTimeToLiveRequest request;
    TRY(const std::int64_t id, lease_id(text));
    request.set_id(id);
    request.set_keys(with_keys);
    return call(request);
}

json::object lease_json(const std::string& id, const pb::LeaseTimeToLiveResponse& lease) {
    return {{"id", id},
            {"ttl", lease.ttl()},
            {"granted_ttl", lease.grantedttl()},
            {"keys", json::array(lease.keys().begin(), lease.keys().end())}};
}

base::Status show_lease(const std::string& id) {
    TRY(const auto lease, time_to_live(id, true));
    if (lease.ttl() < 0) return base::not_found("no such lease: " + id);
    std::string text =
        fmt::format("lease {}: {} of {} s remaining\n", id, lease.ttl(), lease.grantedttl());
    for (const auto& key : lease.keys())
        text += key_text(key);
    return print_response(lease, lease_json(id, lease), text);
}

base::Status print_time_to_live(const std::string& id, bool with_keys) {
    TRY(const auto lease, time_to_live(id, with_keys));
    std::string state =
        fmt::format("granted with TTL({}s), remaining({}s)", lease.grantedttl(), lease.ttl());
    if (with_keys) state += fmt::format(", attached keys([{}])", fmt::join(lease.keys(), " "));
    if (lease.ttl() == -1 && lease.grantedttl() == 0) state = "already expired";
    json::object out = lease_json(id, lease);
    if (!with_keys) out.erase("keys");
    return print_response(lease, out,
                          fmt::format("lease {:016x} {}\n", lease.id(), one_line(state)));
}

// Renews the lease whenever a third of its time is over.
base::Task<void> keep_lease_alive(base::Loop* loop, Target store, std::int64_t id, bool once) {
    const base::Millis timeout = store.timeout;
    const auto deadline = std::chrono::steady_clock::now() + timeout;
    StoreConnection connection(*loop, std::move(store));
    for (base::Millis patience = timeout;;) {
        const auto response = co_await connection.renew(id, patience);
        const auto now = std::chrono::steady_clock::now();
        if (!response) {
            const bool is_unreachable = !connection.is_connected() && patience == timeout &&
                                        !net::maybe_processed(response.error());
            if (is_unreachable || (once && now > deadline)) co_return response.error();
            patience = timeout;
            CO_TRY_VOID(co_await connection.recover(response.error()));
            continue;
        }
        const std::string name = lease_name(id);
        const json::object out{{"id", name}, {"ttl", response->ttl()}};
        (void)print_response(
            *response, out,
            fmt::format("lease {} keepalived with TTL({})\n", name, response->ttl()));
        if (once) co_return base::Status();
        const base::Millis third(response->ttl() * 1000 / 3);
        // A member that hangs leaves time for another one.
        patience = std::min(timeout, third);
        CO_TRY_VOID(co_await base::sleep_for(third));
    }
}

base::Status list_leases() {
    TRY(const auto response, call(pb::LeaseLeasesRequest()));
    json::array leases;
    std::string text =
        is_simple_write_out() ? fmt::format("found {} leases\n", response.leases_size()) : "";
    for (const auto& lease : response.leases()) {
        leases.emplace_back(lease_name(lease.id()));
        text += lease_name(lease.id()) + '\n';
    }
    return print_response(response, {{"leases", std::move(leases)}}, text);
}

}  // namespace

void add_lease_commands(CLI::App& app) {
    static std::int64_t ttl = 0;
    static std::string text;
    static bool with_keys = false, once = false;
    auto* group = add_group(app, "lease", "Manage datastore leases.");
    const auto add = [&](const char* name, const char* help, base::Status (*run)()) {
        auto* command = etcdctl_command(*group, name, help, run);
        add_required(command, "id", text, "Hexadecimal lease ID.");
        return command;
    };
    etcdctl_command(*group, "grant", "Create a lease.", [] { return grant_lease(ttl); })
        ->add_option("ttl", ttl, "Time to live, in seconds.")
        ->required();
    add("revoke", "Revoke a lease and delete its keys.", [] { return revoke_lease(text); });
    add("show", "Show a lease's remaining TTL and its keys.", [] { return show_lease(text); });
    add("timetolive", "Show a lease's remaining TTL as etcdctl does, also if it has expired.", [] {
        return print_time_to_live(text, with_keys);
    })->add_flag("--keys", with_keys, "Also show the lease's keys.");
    add("keep-alive", "Renew a lease continuously until interrupted.", []() -> base::Status {
        TRY(const std::int64_t id, lease_id(text));
        TRY(const Target store, target());
        return base::run_blocking<void>(
            [&](base::Loop& loop) { return keep_lease_alive(&loop, store, id, once); });
    })->add_flag("--once", once, "Renew the lease once and exit.");
    etcdctl_command(*group, "list", "List all leases.", list_leases);
}

}  // namespace tools
