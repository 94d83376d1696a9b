#include "hosts/operations/revocation.h"

#include <boost/json.hpp>

#include "api/client/kubeconfig.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "base/sha256.h"
#include "hosts/engine/joint_change.h"
#include "hosts/keys/key_handover.h"
#include "hosts/keys/quorum_time.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/node/member_warning.h"
#include "hosts/objects/derived_objects.h"
#include "hosts/operations/credentials.h"
#include "hosts/operations/secrets.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "hosts/system/table.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

constexpr base::Millis kApplyTimeout{90'000};
// Listeners check their files every two seconds, on a tick of up to one second.
constexpr base::Millis kListenersReload{3000};

struct MemberKeyring {
    ClusterNode member;
    std::string public_key;
    std::int64_t serial = 0;  // of the keyring that it has applied
};

// From the member itself: the holder of a lost node's disk can still write to the datastore.
base::Result<MemberKeyring> query_member(const MasterHost& host, const ClusterNode& member) {
    base::Result<base::ProcessStatus> process =
        base::unavailable(fmt::format("{:x} has never started", member.id));
    if (!member.client_url.empty())
        process = fetch_process_status(member.client_url, host.tls().client(), base::Millis(5000));
    if (!process)
        return base::unavailable(
            fmt::format("member {} does not respond ({})", member.name, process.error().message));
    if (process->keyring)
        return MemberKeyring{member, process->keyring->public_key, process->keyring->serial};
    return base::Error(
        base::Code::kFailedPrecondition,
        "member " + member.name + " has not applied its keyring yet; see coxctl doctor");
}

class KeyringChange {
  public:
    // With `needs_all`, a member that is down is an error unless it is in `lost`.
    static base::Result<KeyringChange> begin(const MasterHost& host, bool needs_all,
                                             const std::vector<std::string>& lost = {}) {
        TRY_VOID(host.check_serves_api());
        TRY(const Target store, host_target(host));
        TRY(const auto list, current_members(store));
        KeyringChange out(host);
        for (const auto& member : list.nodes) {
            if (std::ranges::count(lost, member.name) > 0) continue;
            auto state = query_member(host, member);
            if (state)
                out.members_.push_back(std::move(*state));
            else if (state.error().code == base::Code::kFailedPrecondition)
                return state.error();
            else if (needs_all)
                return base::unavailable(state.error().message +
                                         " and would be locked out; start or remove it");
            else
                say("{}; it applies the change when it rejoins", state.error().message);
        }
        return out;
    }

    base::Result<hosts::Keyring> apply(const std::function<base::Status(hosts::Keyring*)>& change,
                                       const std::string& new_cluster_key = {}) const {
        const auto numbered = [&change](hosts::Keyring* keyring) {
            ++keyring->serial;
            return change(keyring);
        };
        TRY(auto keyring, change_keyring(host_, numbered, new_cluster_key));
        for (const auto& known : members_) {
            const auto applied = retry_verbosely(kApplyTimeout, [&]() -> base::Status {
                TRY(const auto now, query_member(host_, known.member));
                if (now.serial >= keyring.serial) return {};
                return base::unavailable("see the log of member " + known.member.name);
            });
            if (!applied)
                return applied.error().with_context("the change is stored but not yet in force");
        }
        return keyring;
    }

    // Waits until every member has applied all earlier changes.
    base::Result<hosts::Keyring> settle() const {
        return apply([](hosts::Keyring*) { return base::Status(); });
    }

    bool has(const std::string& client_url) const {
        return std::ranges::any_of(members_,
                                   [&](auto& one) { return one.member.client_url == client_url; });
    }

    std::vector<std::string> public_keys() const {
        std::vector<std::string> out(members_.size());
        std::ranges::transform(members_, out.begin(), &MemberKeyring::public_key);
        return out;
    }

  private:
    explicit KeyringChange(const MasterHost& host) : host_(host) {}

    const MasterHost& host_;
    std::vector<MemberKeyring> members_;
};

// `add` runs with the lock held, and returns the name of the entry that it has added.
base::Status revoke_certificates(
    const MasterHost& host, const std::string& user, const RollingOptions& options,
    const std::function<base::Result<std::string>(net::Revocations*)>& add) {
    if (user.starts_with("system:coxswain:") || user == hosts::kKubeletClientUser)
        return base::invalid_argument(user +
                                      " is the control plane itself; use coxctl revoke keys");
    TRY_VOID(host.check_serves_api());
    TRY_VOID(hosts::QuorumTime::measure(host.files()).check_not_outvoted());
    std::unique_ptr<KeyringChange> members;
    JointChange change{"coxctl revoke"};
    change.plan = [&]() -> base::Result<std::string> {
        TRY(const auto found, KeyringChange::begin(host, false));
        members = std::make_unique<KeyringChange>(found);
        net::Revocations trial;
        TRY_VOID(add(&trial));
        return fmt::format("add an entry for {:?} to the revocations of all members\n", user);
    };
    change.commit = [&]() -> base::Status {
        TRY_VOID(members->apply([&](hosts::Keyring* keyring) -> base::Status {
            TRY(const std::string entry, add(&keyring->revoked));
            keyring->revoked_users[entry] = user;
            return {};
        }));
        std::this_thread::sleep_for(kListenersReload);
        if (user == hosts::kAdminUser) say("{} has a valid certificate", host.files().kubeconfig());
        return {};
    };
    return run_joint_change(host, change, options);
}

base::Status check_no_workers(const MasterHost& host) {
    TRY(const auto nodes, call_api(host, "GET", "/api/v1/nodes?limit=1"));
    if (array_at(nodes, "/items").empty()) return {};
    return failed_precondition(
        "this locks out every kubelet and user with a certificate of a revoked CA; "
        "read coxctl runbook worker-credentials, then add --force");
}

base::Result<std::string> cluster_key_digest(const MasterHost& host) {
    TRY(const std::string key, host.files().cluster_key());
    return base::hex_encode(base::sha256(key));
}

// `commit` ends with distrust_old_cas(). The record is cluster_key_digest(), followed by `lost`.
base::Status run_revocation(const MasterHost& host, JointChange change,
                            const std::vector<std::string>& lost, const RollingOptions& options,
                            const std::function<base::Status(const KeyringChange&)>& commit) {
    TRY_VOID(host.check_serves_api());
    // Before the lock, which a clock that is years off fails to take with a TLS error.
    TRY_VOID(hosts::QuorumTime::measure(host.files()).check_not_outvoted());
    std::unique_ptr<KeyringChange> members;
    change.restarts_members = true;
    change.plan = [&, own = change.plan]() -> base::Result<std::string> {
        TRY(const std::string digest, cluster_key_digest(host));
        change.record = std::vector{digest};
        std::ranges::copy(lost, std::back_inserter(*change.record));
        TRY(const auto found, KeyringChange::begin(host, true, lost));
        members = std::make_unique<KeyringChange>(found);
        TRY(const std::string text, own());
        hosts::QuorumTime time = hosts::QuorumTime::measure(host.files());
        // An attacker who has a lost node controls its clock.
        std::erase_if(time.offsets, [&](const auto& one) { return !members->has(one.first); });
        TRY_VOID(time.check_unanimous());
        if (!options.force) TRY_VOID(check_no_workers(host));
        return text + "restart all members without the old CAs\n";
    };
    change.commit = [&] { return commit(*members); };
    return run_joint_change(host, change, options);
}

// Every member must already have certificates of the newest CAs.
base::Status distrust_old_cas(const MasterHost& host, const KeyringChange& change,
                              const hosts::Keyring& applied) {
    say("restarting all members without the old CAs");
    TRY(const auto keyring, change.apply([&applied](hosts::Keyring* k) -> base::Status {
        if (k->masters.front().pair.key != applied.masters.front().pair.key)
            return base::unavailable("the CAs were rotated meanwhile; run the command again");
        for (auto* cas : {&k->masters, &k->users, &k->front_proxy})
            for (std::size_t i = 1; i < cas->size(); ++i)
                (*cas)[i].is_revoked = true;
        k->restart_serial = k->serial;
        return {};
    }));
    TRY_VOID(host.wait_ready(kApplyTimeout));
    return retry_for(kApplyTimeout, [&] {
        return withdraw_revoked_cas({host.api_url(), host.api_tls()}, keyring);
    });
}

base::Result<std::string> plan_new_keys(const MasterHost& host,
                                        const std::vector<std::string>& lost) {
    TRY(const Target store, host_target(host));
    TRY(const auto list, current_members(store));
    std::string plan;
    for (const auto& name : lost) {
        if (name == host.name())
            return base::invalid_argument(name + " is this node; run the command on another one");
        if (list.find(&ClusterNode::name, name) == nullptr)
            return base::not_found("the cluster has no member " + name +
                                   "; if it is already removed, run coxctl revoke keys");
        plan += "remove member " + name + "\n";
    }
    return plan + "delete all join tokens, and replace cluster.key, the CAs and the other keys\n";
}

base::Status remove_lost_members(const MasterHost& host, const std::vector<std::string>& lost) {
    TRY(const Target store, host_target(host));
    TRY(const auto list, current_members(store));
    for (const auto& member : list.nodes) {
        if (std::ranges::count(lost, member.name) == 0) continue;
        TRY_VOID(retry_for(base::Millis(15'000), [&] { return remove_member(store, member.id); }));
        say("removed {} from the cluster", member.name);
    }
    return {};
}

base::Result<hosts::Keyring> replace_keys(const MasterHost& host, const KeyringChange& change) {
    // A node cannot skip a cluster key.
    TRY_VOID(retry_for(base::Millis(15'000), [&] { return change.settle(); }));
    // A join token would yield the new keys.
    TRY_VOID(delete_all_tokens(host));
    TRY(const std::string old_key, host.files().cluster_key());
    const std::string new_key = base::random_bytes(base::kSealKeyBytes);
    const auto replace = [&](hosts::Keyring* k) -> base::Status {
        TRY(k->handover, hosts::hand_over(old_key, new_key, change.public_keys()));
        TRY_VOID(hosts::renew(k, host.lifetimes(), hosts::Clock::now(), true));
        TRY(net::SigningKey accounts, net::make_signing_key());
        k->accounts = std::move(accounts.private_pem);
        if (k->is_adopted) k->account_public_keys = std::move(accounts.public_pem);
        if (k->secrets.mode == hosts::SecretKeys::Mode::kEncrypting) k->secrets.add_key();
        return {};
    };
    return change.apply(replace, new_key);
}

// The API servers create and publish a new one when they start.
base::Status discard_front_proxy_ca(const MasterHost& host) {
    TRY(const Target target, host_target(host));
    StoreSession store(target);
    TRY_VOID(commit_txn(store, deletion_of_prefix("/coxswain/front-proxy")));
    const json::object patch{{"data", json::object{{kFrontProxyCas, nullptr}}}};
    TRY_VOID(call_api(host, "PATCH", kAuthenticationConfig, patch));
    return {};
}

base::Status retire_old_keys(const MasterHost& host, const KeyringChange& change,
                             const hosts::Keyring& keyring) {
    say("all members have new keys. Back up the new {}; earlier snapshots need the earlier one",
        host.files().path("cluster.key"));
    TRY_VOID(retry_for(kApplyTimeout, [&] { return discard_front_proxy_ca(host); }));
    TRY_VOID(distrust_old_cas(host, change, keyring));
    TRY_VOID(retry_for(kApplyTimeout, [&] { return delete_all_tokens(host); }));
    if (keyring.secrets.mode == hosts::SecretKeys::Mode::kEncrypting)
        TRY_VOID(run_secrets_change(host, SecretsChange::kEnable));
    if (!keyring.external_cas.empty() || (keyring.is_adopted && keyring.front_proxy.empty()))
        say("warning: the certificates of an external CA stay valid until you replace that CA");
    say("revoked the old keys; {} has a valid certificate", host.files().kubeconfig());
    return {};
}

}  // namespace

base::Status revoke_kubeconfig(const MasterHost& host, const std::string& file,
                               const RollingOptions& options) {
    if (file.empty()) return base::invalid_argument("the kubeconfig's path must not be empty");
    TRY(const api::Kubeconfig config, api::read_kubeconfig(file));
    auto source = config.client.tls.value_or(net::ClientTls()).certificate;
    if (source.empty())
        return base::invalid_argument(
            file + " has no client certificate; to revoke a token, delete its ServiceAccount");
    if (source.pem.empty()) {
        TRY(source.pem, base::read_file(source.file));
    }
    TRY(const auto info, in_context(net::parse_certificate(source.pem), file));
    TRY_VOID(revoke_certificates(host, info.common_name, options, [&](net::Revocations* list) {
        return list->add_key(info.public_key);
    }));
    if (!options.dry_run) say("revoked the certificate in {}", file);
    return {};
}

base::Status revoke_user(const MasterHost& host, const std::string& user,
                         const RollingOptions& options) {
    if (user.empty()) return base::invalid_argument("the user's name must not be empty");
    std::optional<hosts::Clock::time_point> until;
    const auto add = [&](net::Revocations* list) -> base::Result<std::string> {
        if (!until) {
            const auto time = hosts::QuorumTime::measure(host.files());
            TRY_VOID(time.check_confirmed());
            // The fastest clock has dated the latest certificate. A replacement needs a later date.
            const auto ahead = time.lead() + std::chrono::seconds(1);
            until = hosts::Clock::now() + ahead;
            if (!options.dry_run && time.lead() > std::chrono::seconds(2))
                say("waiting {} s, because another node's clock is ahead", ahead.count());
            if (!options.dry_run) std::this_thread::sleep_for(ahead + base::Millis(1100));
        }
        return list->add_user(user, hosts::Clock::to_time_t(*until - net::kBackdating));
    };
    TRY_VOID(revoke_certificates(host, user, options, add));
    if (!options.dry_run)
        say("revoked all certificates that {} had, if any. Check the name: the cluster keeps no "
            "list of users",
            user);
    return {};
}

base::Status print_revocations(const MasterHost& host, bool as_json) {
    TRY(hosts::Keyring keyring, stored_keyring(host));
    Table table({"KIND", "NAME", "COVERS"});
    json::array items;
    const auto add = [&](const char* kind, const std::string& name, const char* field,
                         const std::string& value, const char* label) {
        items.push_back(json::object{{"kind", kind}, {"name", name}, {field, value}});
        table.add(kind, name.empty() ? "(not recorded)" : fmt::format("{:?}", name), label + value);
    };
    for (const auto& [entry, limit] : keyring.revoked.entries()) {
        const std::string& user = keyring.revoked_users[entry];
        if (limit == net::Revocations::kForever)
            add("kubeconfig", user, "publicKey", "sha256:" + entry.substr(entry.find(':') + 1),
                "the public key ");
        else
            add("user", user, "issuedUntil",
                utc_text(hosts::Clock::from_time_t(limit) + net::kBackdating),
                "certificates issued until ");
    }
    for (const auto* cas : {&keyring.masters, &keyring.users, &keyring.front_proxy})
        for (const hosts::Authority& ca : *cas) {
            if (!ca.is_revoked) continue;
            TRY(const auto info, net::parse_certificate(ca.pair.certificate));
            TRY(const std::string digest, hosts::fingerprint(ca.pair.certificate));
            add("ca", info.common_name, "fingerprint", digest, "the certificates of ");
        }
    fmt::print("{}", as_json ? json::serialize(json::object{{"revocations", items}}) + "\n"
                             : table.text());
    return {};
}

base::Status revoke_old_cas(const MasterHost& host, const RollingOptions& options) {
    const auto plan = [&]() -> base::Result<std::string> {
        TRY(const hosts::Keyring before, host.files().open_keyring());
        if (before.masters.size() > 1 || before.users.size() > 1) return "";
        return base::not_found("there is no old CA; run coxctl certs renew --rotate-ca first");
    };
    const auto commit = [&](const KeyringChange& change) -> base::Status {
        TRY(const auto keyring, change.settle());
        TRY_VOID(distrust_old_cas(host, change, keyring));
        say("revoked the old CAs; {} has a valid certificate", host.files().kubeconfig());
        return {};
    };
    return run_revocation(host, {.command = kRevokeCasCommand, .plan = plan}, {}, options, commit);
}

base::Status revoke_keys(const MasterHost& host, const std::vector<std::string>& lost,
                         const RollingOptions& options) {
    const auto plan = [&] { return plan_new_keys(host, lost); };
    const auto commit = [&](const KeyringChange& change) -> base::Status {
        TRY_VOID(remove_lost_members(host, lost));
        TRY(const auto keyring, replace_keys(host, change));
        return retire_old_keys(host, change, keyring);
    };
    return run_revocation(host, {.command = kRevokeKeysCommand, .plan = plan}, lost, options,
                          commit);
}

base::Status resume_revoke_keys(const MasterHost& host, const std::vector<std::string>& record,
                                const RollingOptions& options) {
    TRY(const std::string digest, cluster_key_digest(host));
    if (digest != record.front()) {
        const auto plan = [] { return base::Result<std::string>(""); };
        const auto commit = [&](const KeyringChange& change) -> base::Status {
            TRY(const auto keyring, change.settle());
            return retire_old_keys(host, change, keyring);
        };
        return run_revocation(host, {.command = kRevokeKeysCommand, .plan = plan}, {}, options,
                              commit);
    }
    TRY(const auto nodes, list_nodes(host, host.client_url(), base::Millis(5000)));
    for (const ClusterNode& node : nodes)
        if (std::ranges::count(record, node.name) > 0)
            return base::invalid_argument(
                fmt::format("{0} is still a member; run coxctl revoke node {0}, or coxctl revoke "
                            "keys if that is a new host",
                            node.name));
    return revoke_keys(host, {}, options);
}

}  // namespace tools
