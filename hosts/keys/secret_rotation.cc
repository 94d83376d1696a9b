#include "hosts/keys/secret_rotation.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/counted.h"
#include "base/secretbox.h"
#include "hosts/coordination/put_at.h"
#include "hosts/keys/join.h"
#include "hosts/keys/keyring.h"
#include "hosts/keys/stored_keyring.h"
#include "hosts/system/aliases.h"
#include "kvstore/admin/rpc_table.h"

namespace tools {

namespace {

using SecretsMode = hosts::SecretKeys::Mode;

constexpr std::string_view kEncryptedPrefix = "k8s:enc:";
constexpr const char* kSecretsBegin = "/registry/secrets/";
constexpr const char* kSecretsEnd = "/registry/secrets0";
// API servers store the front-proxy CA like a Secret.
constexpr const char* kFrontProxyCa = "/coxswain/front-proxy";
constexpr std::int64_t kKeysPerPage = 20'000;
// Of the largest Secrets, this many fit into one response.
constexpr std::size_t kSecretsPerPage = 32;

template <class Request, class Response = ResponseTo<Request>>
base::Result<Response> call_kv(const SecretsCluster& cluster, const Request& request) {
    const char* path = Rpc<Request>::kPath;
    TRY(const std::string bytes, cluster.call(path, request.SerializeAsString()));
    Response response;
    if (!response.ParseFromString(bytes))
        return base::internal_error(fmt::format("{} returned a malformed response", path));
    return response;
}

base::Result<pb::RangeResponse> read_range(const SecretsCluster& cluster, std::string_view key,
                                           std::string end = {}, bool keys_only = false) {
    pb::RangeRequest request = hosts::range_of(key, std::move(end));
    request.set_keys_only(keys_only);
    request.set_limit(keys_only ? kKeysPerPage : std::int64_t{kSecretsPerPage});
    return call_kv(cluster, request);
}

// Visits each Secret that exists throughout the call. `on_page` gets the number of those visited
// so far, and their total.
base::Status for_each_secret(const SecretsCluster& cluster,
                             const std::function<base::Status(const mvccpb::KeyValue&)>& visit,
                             const std::function<void(std::size_t, std::size_t)>& on_page) {
    // A range counts all keys up to its end, so pages without known ends would take quadratic time.
    std::vector<std::string> keys;
    for (bool more = true; more;) {
        TRY(const auto page, read_range(cluster, keys.empty() ? kSecretsBegin : keys.back() + '\0',
                                        kSecretsEnd, true));
        for (const auto& kv : page.kvs())
            keys.push_back(kv.key());
        more = page.more();
    }
    for (std::size_t done = 0; done < keys.size();) {
        std::string from = keys[done];
        done = std::min(done + kSecretsPerPage, keys.size());
        for (bool more = true; more;) {
            TRY(const auto page, read_range(cluster, from, keys[done - 1] + '\0'));
            for (const auto& kv : page.kvs()) {
                TRY_VOID(visit(kv));
                from = kv.key() + '\0';
            }
            more = page.more();
        }
        on_page(done, keys.size());
    }
    return {};
}

// "secretbox:key1" for "k8s:enc:secretbox:v1:key1:…".
std::string storage_of(std::string_view value) {
    if (!value.starts_with(kEncryptedPrefix)) return "plaintext";
    const auto encryption = hosts::encryption_of(value);
    return encryption ? encryption->provider + ":" + encryption->key : "malformed";
}

base::Error keyring_changed() {
    return {base::Code::kAborted, "the keyring was changed by another command or a CA renewal"};
}

class SecretRotation {
  public:
    explicit SecretRotation(const SecretsCluster& cluster) : cluster_(cluster) {}

    hosts::SecretKeys& keys() { return keyring_.secrets; }

    base::Status load_keyring() {
        TRY(const auto found, read_range(cluster_, hosts::kKeyringKey));
        if (found.kvs().empty())
            return base::not_found("the datastore has no keyring yet; try again in a few seconds");
        TRY(keyring_, hosts::open_stored_keyring(found.kvs(0).value(), cluster_.cluster_key));
        revision_ = found.kvs(0).mod_revision();
        return {};
    }

    base::Status store_keyring() {
        TRY(std::string sealed, hosts::seal_keyring(keyring_, cluster_.cluster_key));
        TRY(const auto done,
            call_kv(cluster_, hosts::put_at(revision_, hosts::kKeyringKey, std::move(sealed))));
        if (!done.succeeded()) return keyring_changed();
        revision_ = done.header().revision();
        return {};
    }

    base::Status rewrite_all() {
        TRY(const auto ca, read_range(cluster_, kFrontProxyCa));
        if (!ca.kvs().empty()) TRY_VOID(rewrite(ca.kvs(0)));
        std::size_t tenths = 0;
        TRY_VOID(for_each_secret(
            cluster_, [this](const mvccpb::KeyValue& kv) { return rewrite(kv); },
            [&](std::size_t done, std::size_t total) {
                if (std::exchange(tenths, 10 * done / total) != 10 * done / total)
                    cluster_.report(
                        fmt::format("processed {} of {}", done, base::counted(total, "Secret")));
            }));
        for (const auto& [storage, count] : foreign_)
            cluster_.report(
                fmt::format("left {} unchanged that --encryption-provider-config encrypts with {}",
                            base::counted(count, "value"), storage));
        if (corrupt_.empty()) return {};
        return base::data_loss(fmt::format("{} corrupt, such as {}; restore or delete each",
                                           base::counted(corrupt_.size(), "value is", "values are"),
                                           corrupt_.front()));
    }

    base::Status compact_history() {
        TRY(const auto now, read_range(cluster_, hosts::kKeyringKey));
        pb::CompactionRequest request;
        request.set_revision(now.header().revision());
        const auto done = call_kv(cluster_, request);
        // OutOfRange: it is already compacted that far.
        if (!done && done.error().code != base::Code::kOutOfRange) return done.error();
        cluster_.report(fmt::format("compacted the history to revision {}", request.revision()));
        return {};
    }

  private:
    // Nullopt if the value stays as it is.
    std::optional<std::string> new_value(const mvccpb::KeyValue& kv) {
        const auto& all = keys().keys;
        const bool encrypts = keys().mode == SecretsMode::kEncrypting;
        std::string plaintext = kv.value();
        if (kv.value().starts_with(kEncryptedPrefix)) {
            const auto key = std::ranges::find_if(
                all, [&](const auto& one) { return kv.value().starts_with(one.prefix()); });
            if (key == all.end()) return ++foreign_[storage_of(kv.value())], std::nullopt;
            if (encrypts && key == all.begin()) return std::nullopt;
            auto opened =
                base::secretbox_decrypt(key->secret, kv.value().substr(key->prefix().size()));
            if (!opened) return corrupt_.push_back(kv.key()), std::nullopt;
            plaintext = std::move(*opened);
        } else if (!encrypts) {
            return std::nullopt;
        }
        if (!encrypts) return plaintext;
        return all.front().prefix() + base::secretbox_encrypt(all.front().secret, plaintext);
    }

    // One transaction each: a watch that resumes within a shared revision would miss the rest of
    // it.
    base::Status rewrite(mvccpb::KeyValue kv) {
        while (auto value = new_value(kv)) {
            pb::TxnRequest txn = hosts::put_at(kv.mod_revision(), kv.key(), std::move(*value));
            kvstore::require_revision(hosts::kKeyringKey, revision_, &txn);
            txn.add_failure()->mutable_request_range()->set_key(std::string(hosts::kKeyringKey));
            txn.add_failure()->mutable_request_range()->set_key(kv.key());
            TRY(const auto done, call_kv(cluster_, txn));
            if (done.succeeded()) break;
            const auto& keyring = done.responses(0).response_range().kvs();
            if (keyring.empty() || keyring[0].mod_revision() != revision_) return keyring_changed();
            const auto& current = done.responses(1).response_range().kvs();
            if (current.empty()) break;
            kv = current[0];
        }
        return {};
    }

    const SecretsCluster& cluster_;
    hosts::Keyring keyring_;
    std::int64_t revision_ = 0;  // at which the datastore has keyring_
    std::map<std::string, std::int64_t> foreign_;
    std::vector<std::string> corrupt_;
};

base::Status apply_change(SecretRotation* rotation, const SecretsCluster& cluster,
                          SecretsChange change) {
    const std::string unless = ", unless --encryption-provider-config encrypts them";
    hosts::SecretKeys& keys = rotation->keys();
    if (change == SecretsChange::kDisable) {
        keys.mode = SecretsMode::kDecrypting;
        TRY_VOID(rotation->store_keyring());
        cluster.report("all API servers write Secrets in plaintext" + unless);
    } else {
        if (change == SecretsChange::kRotate || keys.mode != SecretsMode::kEncrypting) {
            keys.add_key();
            TRY_VOID(rotation->store_keyring());
        }
        cluster.report("all API servers write Secrets with the key " + keys.keys.front().name +
                       unless);
    }
    TRY_VOID(rotation->rewrite_all());
    TRY_VOID(rotation->compact_history());
    if (change != SecretsChange::kDisable) return {};
    keys.mode = SecretsMode::kOff;
    return rotation->store_keyring();
}

}  // namespace

base::Status check_secrets_change(SecretsChange change, SecretsMode mode) {
    if (change == SecretsChange::kRotate && mode != SecretsMode::kEncrypting)
        return base::Error(base::Code::kFailedPrecondition,
                           "Secrets are not being encrypted; run coxctl secrets enable");
    return {};
}

base::Status change_secrets(const SecretsCluster& cluster, SecretsChange change) {
    SecretRotation rotation(cluster);
    TRY_VOID(rotation.load_keyring());
    const SecretsMode mode = rotation.keys().mode;
    TRY_VOID(check_secrets_change(change, mode));
    if (mode == SecretsMode::kOff && change == SecretsChange::kDisable) return {};
    auto done = apply_change(&rotation, cluster, change);
    if (done) return done;
    return base::Error(done.error().code,
                       done.error().message + ". The change is incomplete; run the command again");
}

base::Result<hosts::SecretKeys> read_secret_keys(const SecretsCluster& cluster) {
    SecretRotation rotation(cluster);
    TRY_VOID(rotation.load_keyring());
    return std::move(rotation.keys());
}

base::Result<std::map<std::string, std::int64_t>> count_secrets(const SecretsCluster& cluster) {
    std::map<std::string, std::int64_t> counts;
    const auto count = [&counts](const mvccpb::KeyValue& kv) {
        ++counts[storage_of(kv.value())];
        return base::Status();
    };
    TRY_VOID(for_each_secret(cluster, count, [](std::size_t, std::size_t) {}));
    return counts;
}

}  // namespace tools
