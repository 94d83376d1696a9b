#include "hosts/operations/join_host.h"

#include <fmt/format.h>

#include <thread>

#include "base/file.h"
#include "base/pem.h"
#include "hosts/keys/join.h"
#include "hosts/node/cluster_lock.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/system/http_call.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/operations/standby.h"
#include "hosts/balancer/vip.h"
#include "kvstore/errors.h"
#include "hosts/engine/host_change.h"
#include "hosts/node/host_record.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{60'000};
constexpr base::Millis kCallTimeout{10'000};
constexpr base::Millis kOthersJoin{5000};
constexpr std::chrono::minutes kOperationTime{10};

// What this host asks with; the same when it asks again.
base::Result<net::CertificateRequest> own_request(const MasterHost& host) {
    const std::string file = host.files().path(kJoining);
    net::CertificateRequest out;
    const std::string before = base::read_file(file).value_or("");
    if (const auto blocks = base::pem_blocks(before); blocks.size() == 2) {
        out.key = blocks[0].text;
        out.request = blocks[1].text;
        return out;
    }
    TRY(out, net::make_request(host.name()));
    TRY_VOID(base::make_directories(host.files().directory(), 0700));
    TRY_VOID(base::write_file_atomic(file, out.key + out.request, 0600));
    return out;
}

base::Result<hosts::JoinAnswer> ask(const MasterHost& host, const ApiEndpoint& api,
                                    const std::string& token, const net::CertificateRequest& own) {
    const hosts::JoinRequest request{token, host.name(), {host.address()}, own.request};
    const auto send = [&] {
        return http_call(api.url + std::string(hosts::kJoinPath), api.tls, kCallTimeout,
                         json_of(request));
    };
    // Just after a CA rotation, the listener presents its previous certificate until it reloads.
    TRY(const net::Response answer,
        retry_for(base::Millis(5000), send,
                  [](const base::Error& error) { return !net::maybe_processed(error); }));
    if (answer.status != 200)
        return base::Error(base::Code::kPermissionDenied, std::string(answer.text()));
    return hosts::decode_join_answer(answer.text());
}

// The wildcard address on which the API server of the node at `client_url` listens, or "". A VIP
// that moves between the nodes, as with kube-vip, needs the same on all of them.
base::Result<std::string> api_wildcard_of(const MasterHost& host, const std::string& client_url) {
    TRY(const json::value other, call_node(host, {client_url, client_url}, "config-read"));
    TRY(const Config config, parse_config(string_at(other, "/config"), client_url + ": config.yaml"));
    TRY(const auto api, net::Endpoint::parse(config.api.listen_api));
    return is_everywhere(api.host) ? api.host : "";
}

base::Status write_files(MasterHost& host, const hosts::JoinAnswer& answer,
                         const std::string& key) {
    TRY(const hosts::Keyring keyring, hosts::open_keyring(answer.keyring, answer.cluster_key));
    std::string how = "join:";
    for (const auto& url : answer.stores)
        how += "\n  - " + url;
    how += host.is_standby() ? "\nstandby: true\n" : host.is_arbiter() ? "\narbiter: true\n" : "\n";
    TRY_VOID(base::write_file_atomic(host.files().master(), key + answer.certificate, 0600));
    TRY_VOID(host.write(keyring, answer.cluster_key, how));
    TRY(const Config config, host.config());
    TRY_VOID(check_vip(config));
    // With the credentials that it has just written.
    TRY(const std::string wildcard, api_wildcard_of(host, answer.stores.front()));
    if (wildcard.empty()) return {};
    TRY(const auto api, net::Endpoint::parse(host.api_url()));
    if (!can_listen(wildcard, api.port)) {
        say("port {} is in use on another address of this host, so the API server listens only on "
            "{}, unlike the other node's",
            api.port, api.host);
        return {};
    }
    host.set_api_wildcard(wildcard);
    return host.write(keyring, answer.cluster_key, how);
}

bool is_running(const MasterHost& host, const ClusterNode& member) {
    return !member.client_url.empty() &&
           http_call(member.client_url + "/livez", host.tls().client(), base::Millis(2000));
}

// Others may join at the same time: one member that is not ready yet is enough at a time.
bool may_be_added_later(const base::Error& error) {
    return error.code == base::Code::kUnavailable || error.code == base::Code::kDeadlineExceeded ||
           kvstore::errors::is(error, kvstore::errors::unhealthy());
}

// Makes room for this host in the store, in the place of the one that it replaces. With `repeats`,
// an interrupted run may have removed that one.
base::Status add_member(const MasterHost& host, const JoinOptions& options, const Target& store,
                        bool repeats) {
    TRY(const auto list, current_members(store));
    const auto* old = list.find(&ClusterNode::name, options.replaces);
    if (!options.replaces.empty() && (old != nullptr || !repeats)) {
        if (old == nullptr)
            return base::invalid_argument("--replace " + options.replaces +
                                          ": the cluster has no such member");
        if (!options.force && is_running(host, *old))
            return failed_precondition(
                fmt::format("--replace {0}: that member is running. Run coxctl leave on {0} and "
                            "join without --replace, or add --force",
                            options.replaces));
        TRY_VOID(remove_member(store, old->id));
        say("removed {} from the cluster", options.replaces);
    } else if (const auto* other = list.find(&ClusterNode::name, host.name())) {
        if (other->peer_url == host.peer_url()) return {};
        return failed_precondition(
            fmt::format("the cluster already has a member named {0}; choose another "
                        "--name, or replace that member with --replace {0}",
                        host.name()));
    }
    pb::MemberAddRequest request;
    request.add_peerurls(host.peer_url());
    request.set_islearner(host.is_standby());
    const auto until = std::chrono::steady_clock::now() + kReadyTimeout;
    for (;;) {
        const auto added = store.call(request);
        if (added) return {};
        // A call that was answered too late may have been carried out.
        if (kvstore::errors::is(added.error(), kvstore::errors::peer_url_exists())) {
            TRY(const auto now, current_members(store));
            if (now.find(&ClusterNode::peer_url, host.peer_url()) != nullptr) return {};
        }
        const bool is_full =
            kvstore::errors::is(added.error(), kvstore::errors::too_many_learners());
        // A master that joins is one without a vote, for a moment.
        if (is_full && std::chrono::steady_clock::now() > until - kReadyTimeout + kOthersJoin)
            return added.error().with_context(
                "the cluster already has the maximum number of learners and standbys "
                "(--max-learners)");
        if ((!is_full && !may_be_added_later(added.error())) ||
            std::chrono::steady_clock::now() > until)
            return added.error().with_context("the cluster cannot add a member now");
        std::this_thread::sleep_for(base::Millis(300));
    }
}

// An operation plans with the members that it finds, and would leave this one with revoked keys or
// replaced data. Null if the datastore is full: no operation can begin then.
base::Result<std::unique_ptr<ClusterLock>> lock_for_join(const MasterHost& host,
                                                         const Target& store) {
    const auto deadline = std::chrono::steady_clock::now() + kOperationTime;
    for (;;) {
        auto lock = ClusterLock::acquire(host, "coxctl join", &store);
        if (lock || std::chrono::steady_clock::now() > deadline) return lock;
        if (lock.error().code == base::Code::kResourceExhausted) return {nullptr};
        if (lock.error().code != base::Code::kAborted) return lock;
        say("{}", lock.error().message);
    }
}

// To the cluster: by its name, and with a vote unless it is a standby.
base::Status wait_until_known(const MasterHost& host) {
    TRY(const Target store, host_target(host, host.known_voters()));
    const bool standby = host.is_standby();
    const auto until = std::chrono::steady_clock::now() + kReadyTimeout;
    for (;;) {
        const auto list = current_members(store);
        const ClusterNode* own = list ? list->find(&ClusterNode::peer_url, host.peer_url()) : nullptr;
        if (own != nullptr && (standby || !own->is_learner) && own->name == host.name()) return {};
        // It returns the end of the log.
        if (!has_systemd() && !host.runs()) return host.wait_ready(base::Millis(0));
        if (std::chrono::steady_clock::now() > until)
            return base::unavailable(
                "this node is running but is still a learner; check coxctl member list for its "
                "promotion");
        std::this_thread::sleep_for(base::Millis(100));
    }
}

void describe(const MasterHost& host, const JoinOptions& options, const std::string& api) {
    fmt::print(
        "fetch a certificate and the cluster's keys from {} into {}\n"
        "write {}\n"
        "add {} to the datastore{}{}\n"
        "{}\n",
        api, host.files().directory(), host.config_file(), host.peer_url(),
        host.is_standby() ? " as a learner" : host.is_arbiter() ? " as an arbiter" : "",
        options.replaces.empty() ? "" : ", replacing " + options.replaces, host.describe_start());
}

// Writes this host's files, and adds its member. Returns the cluster's lock.
base::Result<std::unique_ptr<ClusterLock>> enter_cluster(MasterHost& host,
                                                         const JoinOptions& options,
                                                         const ApiEndpoint& api, bool repeats) {
    TRY(const net::CertificateRequest own, own_request(host));
    TRY(const hosts::JoinAnswer answer, ask(host, api, options.token, own));
    TRY_VOID(write_files(host, answer, own.key));
    // Before the member is added: the cluster's settings may name files that this host lacks.
    TRY_VOID(check_config(host.config_file()));
    if (options.check) TRY_VOID(options.check(host, {api.url, host.api_tls()}));
    TRY(const Target store, host_target(host, answer.stores));
    auto lock = lock_for_join(host, store);
    // The keys may have been revoked meanwhile.
    const auto keys = lock ? stored_keyring(host, answer.stores, store.timeout) : lock.error();
    if (!keys)
        return keys.error().with_context(
            "this host has not joined (after coxctl revoke, use a new token)");
    TRY_VOID(add_member(host, options, store, repeats));
    return lock;
}

}  // namespace

base::Result<std::optional<MasterHost>> join_host(const JoinOptions& options) {
    TRY(const std::string url, api_url_of(options));
    HostOptions wanted = options.host;
    wanted.role = options.role;
    const bool is_standby = options.role == NodeRole::kStandby;
    const bool repeats = read_host_record(wanted.directory).has_value();
    ApiEndpoint api;
    std::unique_ptr<ClusterLock> lock;
    // Not the token, which may have expired since an interrupted run.
    HostChange change{is_standby ? "coxctl standby" : "coxctl join", options.ca_hash,
                      options.add_worker != nullptr};
    change.plan = [&]() -> base::Result<MasterHost> {
        TRY(const MasterHost host, MasterHost::plan(wanted, {}, url));
        TRY(api, verify_cluster(options));
        say("{} at {} {} the cluster at {}", host.name(), host.address(),
            is_standby ? "is becoming a standby of" : "is joining", url);
        if (options.dry_run) describe(host, options, url);
        return host;
    };
    change.prepare = [&](MasterHost& host) -> base::Status {
        TRY(lock, enter_cluster(host, options, api, repeats));
        return {};
    };
    change.finish = [&](const MasterHost& host, bool resumes) -> base::Status {
        if (resumes && was_removed(host))
            return failed_precondition(
                "its member has been removed meanwhile; run coxctl leave --force "
                "here, and join again with a new token");
        TRY_VOID(host.start());
        TRY_VOID(wait_until_known(host));
        TRY_VOID(is_standby ? wait_until_it_follows(host, kReadyTimeout)
                            : host.wait_ready(kReadyTimeout));
        lock = nullptr;
        return options.add_worker ? options.add_worker(host) : base::Status();
    };
    return run_host_change(wanted, change, options.dry_run);
}

}  // namespace tools
