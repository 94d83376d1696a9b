#include "hosts/operations/secrets.h"

#include <fmt/format.h>

#include <boost/json.hpp>

#include "hosts/engine/joint_change.h"
#include "hosts/node/host_store.h"
#include "hosts/node/member_warning.h"
#include "hosts/operations/separate_hosts.h"
#include "hosts/system/progress.h"
#include "hosts/system/table.h"
#include "kvstore/admin/store_session.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {
namespace {

SecretsCluster secrets_cluster_at(const Target& store) {
    SecretsCluster cluster;
    cluster.call = [session = std::make_shared<StoreSession>(store.within(base::Millis(15'000)))](
                       const char* path, std::string request) {
        return session->begin(path, std::move(request)).get();
    };
    cluster.report = [](const std::string& line) { say("{}", line); };
    return cluster;
}

base::Result<SecretsCluster> open_secrets_cluster(const MasterHost& host) {
    TRY_VOID(host.check_serves_api());
    TRY(const Target store, host_target(host));
    SecretsCluster cluster = secrets_cluster_at(store);
    TRY(cluster.cluster_key, host.files().cluster_key());
    return cluster;
}

base::Status print_keys_and_counts(const SecretsCluster& cluster, const hosts::SecretKeys& keys,
                                   bool json) {
    using Mode = hosts::SecretKeys::Mode;
    TRY(const auto counts, count_secrets(cluster));
    const bool encrypts = keys.mode == Mode::kEncrypting;
    const char* state = keys.mode == Mode::kOff ? "disabled" : "disabling";
    if (encrypts) state = "enabled";
    const std::string key = encrypts ? keys.keys.front().name : "";
    if (json) {
        const boost::json::object status{
            {"encryption", state}, {"key", key}, {"secrets", boost::json::value_from(counts)}};
        fmt::print("{}\n", boost::json::serialize(status));
        return {};
    }
    fmt::print("encryption: {}\n", state);
    if (encrypts) fmt::print("key: {}\n", key);
    Table table({"STORED AS", "SECRETS"});
    for (const auto& [storage, count] : counts)
        table.add(storage, count);
    table.print();
    say("If --encryption-provider-config encrypts Secrets, writes use its provider instead of the "
        "cluster's keys.");
    return {};
}

}  // namespace

base::Status run_secrets_change(const MasterHost& host, SecretsChange change) {
    TRY(const SecretsCluster cluster, open_secrets_cluster(host));
    TRY_VOID(change_secrets(cluster, change));
    if (change != SecretsChange::kDisable) {
        say("done: take a new snapshot, because earlier ones hold Secrets as they were stored "
            "then");
        return {};
    }
    say("done: the cluster's keys encrypt no Secret");
    return {};
}

base::Status run_secrets_command(const MasterHost& host, const std::string& verb,
                                 const RollingOptions& options) {
    TRY_VOID(host.check_serves_api());
    const SecretsChange kind = verb == "disable"  ? SecretsChange::kDisable
                               : verb == "rotate" ? SecretsChange::kRotate
                                                  : SecretsChange::kEnable;
    JointChange change{kSecretsCommand, std::vector{verb}};
    change.plan = [&]() -> base::Result<std::string> {
        TRY(const SecretsCluster cluster, open_secrets_cluster(host));
        TRY(const hosts::SecretKeys keys, read_secret_keys(cluster));
        TRY_VOID(check_secrets_change(kind, keys.mode));
        const bool keeps_key =
            kind == SecretsChange::kEnable && keys.mode == hosts::SecretKeys::Mode::kEncrypting;
        return fmt::format("store all Secrets {}\ncompact the history\n",
                           kind == SecretsChange::kDisable ? "in plaintext"
                           : keeps_key                     ? "with the current key"
                                                           : "with a new key");
    };
    change.commit = [&] { return run_secrets_change(host, kind); };
    if (separate_role(host.files().directory()).empty())
        return run_joint_change(host, change, options);
    // Separate members have no agents, and no other operation that the lock would keep out.
    TRY(const std::string plan, change.plan());
    if (!options.dry_run) return change.commit();
    fmt::print("{}", plan);
    return {};
}

base::Status print_secrets_status(const std::string& directory, bool json) {
    TRY(const MasterHost host, MasterHost::open(directory));
    TRY(const SecretsCluster cluster, open_secrets_cluster(host));
    TRY(const hosts::SecretKeys keys, read_secret_keys(cluster));
    return print_keys_and_counts(cluster, keys, json);
}

base::Status print_secrets_status(const Target& store, bool json) {
    return print_keys_and_counts(secrets_cluster_at(store), hosts::SecretKeys(), json);
}

base::Status print_secrets_configuration(const MasterHost& host) {
    TRY(const SecretsCluster cluster, open_secrets_cluster(host));
    TRY(const hosts::SecretKeys keys, read_secret_keys(cluster));
    fmt::print("{}", keys.configuration());
    return {};
}

}  // namespace tools
