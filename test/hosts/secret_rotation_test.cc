#include "hosts/keys/secret_rotation.h"

#include <gtest/gtest.h>

#include "base/secretbox.h"
#include "hosts/keys/join.h"
#include "hosts/keys/keyring.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {
namespace {

namespace pb = etcdserverpb;
using KeysMode = hosts::SecretKeys::Mode;

constexpr int kSecrets = 34;  // more than a page

std::string secret_path(int i) {
    return "/registry/secrets/default/s" + std::to_string(i);
}

// A datastore with plaintext Secrets, whose connection can fail at any request.
class SecretsDatastore {
  public:
    SecretsDatastore() {
        static const hosts::Keyring kKeyring = *hosts::make_keyring({});
        put(std::string(hosts::kKeyringKey), *hosts::seal_keyring(kKeyring, cluster_key_));
        put("/coxswain/front-proxy", "/coxswain/front-proxy");
        for (int i = 0; i < kSecrets; ++i)
            put(secret_path(i), secret_path(i));
    }

    // `before` runs before each request, with its number. The request takes effect even if it
    // returns false, but the response is lost.
    base::Status run(SecretsChange change, const std::function<bool(int)>& before = nullptr) {
        int requests = 0;
        SecretsCluster cluster;
        cluster.cluster_key = cluster_key_;
        cluster.report = [](const std::string&) {};
        cluster.call = [&](const char* path,
                           const std::string& request) -> base::Result<std::string> {
            const bool responds = !before || before(requests++);
            std::string response = serve(path, request);
            if (!responds) return base::unavailable("killed");
            return response;
        };
        return change_secrets(cluster, change);
    }

    void put(const std::string& key, const std::string& value) {
        mvccpb::KeyValue& kv = values[key];
        kv.set_key(key);
        kv.set_value(value);
        kv.set_mod_revision(++revision);
    }

    hosts::SecretKeys keys() {
        return hosts::open_keyring(values[std::string(hosts::kKeyringKey)].value(), cluster_key_)
            ->secrets;
    }

    // Expects that each value is its own key once it is decrypted with the stored keyring. Returns
    // how many are stored as a write would store them.
    int expect_readable() {
        const hosts::SecretKeys now = keys();
        const std::string wanted = now.mode == KeysMode::kEncrypting ? now.keys[0].prefix() : "/";
        int current = 0;
        for (const auto& [path, kv] : values) {
            if (path == hosts::kKeyringKey) continue;
            std::string value = kv.value();
            current += value.starts_with(wanted) ? 1 : 0;
            for (const hosts::SecretKey& key : now.keys)
                if (now.mode != KeysMode::kOff && value.starts_with(key.prefix()))
                    value = base::secretbox_decrypt(key.secret, value.substr(key.prefix().size()))
                                .value();
            EXPECT_EQ(value, path);
        }
        return current;
    }

    std::map<std::string, mvccpb::KeyValue> values;
    std::int64_t revision = 1;
    std::int64_t compacted = 0;

  private:
    pb::RangeResponse range(const pb::RangeRequest& request) {
        pb::RangeResponse out;
        out.mutable_header()->set_revision(revision);
        for (auto it = values.lower_bound(request.key());
             it != values.end() && (it->first == request.key() || it->first < request.range_end());
             ++it) {
            out.set_more(request.limit() > 0 && out.kvs_size() == request.limit());
            if (!out.more()) *out.add_kvs() = it->second;
        }
        return out;
    }

    std::string serve(std::string_view path, const std::string& bytes) {
        if (pb::RangeRequest request; path.ends_with("Range") && request.ParseFromString(bytes))
            return range(request).SerializeAsString();
        if (pb::CompactionRequest request;
            path.ends_with("Compact") && request.ParseFromString(bytes)) {
            compacted = request.revision();
            return "";
        }
        pb::TxnRequest txn;
        EXPECT_TRUE(txn.ParseFromString(bytes));
        pb::TxnResponse out;
        out.set_succeeded(std::ranges::all_of(txn.compare(), [this](const pb::Compare& c) {
            return values.contains(c.key()) && values[c.key()].mod_revision() == c.mod_revision();
        }));
        for (const auto& op : out.succeeded() ? txn.success() : txn.failure())
            if (op.has_request_put())
                put(op.request_put().key(), op.request_put().value());
            else
                *out.add_responses()->mutable_response_range() = range(op.request_range());
        out.mutable_header()->set_revision(revision);
        return out.SerializeAsString();
    }

    std::string cluster_key_ = std::string(32, 'k');
};

TEST(SecretRotation, SurvivesAKillAfterEveryRequest) {
    for (const auto change :
         {SecretsChange::kEnable, SecretsChange::kRotate, SecretsChange::kDisable}) {
        SecretsDatastore start;
        if (change != SecretsChange::kEnable) {
            ASSERT_TRUE(start.run(SecretsChange::kEnable));
        }
        for (int kill_at = 0;; ++kill_at) {
            SCOPED_TRACE(kill_at);
            SecretsDatastore store = start;
            if (store.run(change, [&](int request) { return request != kill_at; })) {
                EXPECT_GT(kill_at, kSecrets);
                break;
            }
            store.expect_readable();
            ASSERT_TRUE(store.run(change));
            EXPECT_EQ(store.expect_readable(), kSecrets + 1);
            EXPECT_GE(store.compacted, store.values[secret_path(9)].mod_revision());
            EXPECT_EQ(store.keys().mode,
                      change == SecretsChange::kDisable ? KeysMode::kOff : KeysMode::kEncrypting);
        }
    }
}

TEST(SecretRotation, ASecondCommandAtAnyPointLosesNothing) {
    SecretsDatastore start;
    ASSERT_TRUE(start.run(SecretsChange::kEnable));
    for (const bool disable_first : {false, true})
        for (int at = 0; at < kSecrets + 10; ++at) {
            SCOPED_TRACE(at);
            SecretsDatastore store = start;
            (void)store.run(
                disable_first ? SecretsChange::kDisable : SecretsChange::kRotate, [&](int request) {
                    return request != at || store.run(disable_first ? SecretsChange::kEnable
                                                                    : SecretsChange::kDisable);
                });
            EXPECT_EQ(store.expect_readable(), kSecrets + 1);
        }
}

TEST(SecretRotation, KeepsConcurrentUpdatesAndDeletions) {
    SecretsDatastore store;
    store.put(secret_path(1), "an old value");
    ASSERT_TRUE(store.run(SecretsChange::kEnable, [&](int) {
        if (store.values[secret_path(0)].value() != secret_path(0) &&
            store.values.erase(secret_path(2)) > 0)
            store.put(secret_path(1), secret_path(1));
        return true;
    }));
    EXPECT_EQ(store.expect_readable(), kSecrets);
}

TEST(SecretRotation, LeavesForeignAndCorruptValuesAlone) {
    SecretsDatastore store;
    ASSERT_TRUE(store.run(SecretsChange::kEnable));
    const std::string corrupt = store.keys().keys[0].prefix() + std::string(50, 'x');
    store.put(secret_path(0), corrupt);
    store.put(secret_path(1), "k8s:enc:kms:v2:other:data");
    EXPECT_EQ(store.run(SecretsChange::kDisable).error().code, base::Code::kDataLoss);
    EXPECT_EQ(store.values[secret_path(0)].value(), corrupt);
    EXPECT_EQ(store.values[secret_path(1)].value(), "k8s:enc:kms:v2:other:data");
    EXPECT_EQ(store.values[secret_path(9)].value(), secret_path(9));
    EXPECT_EQ(store.keys().mode, KeysMode::kDecrypting);
}

}  // namespace
}  // namespace tools
