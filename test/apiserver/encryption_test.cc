#include <gtest/gtest.h>

#include <sstream>

#include "apiserver/encryption/aes.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/encryption/messages.pb.h"
#include "apiserver/encryption/providers.h"
#include "apiserver/encryption/stored_object.h"
#include "base/bytes.h"
#include "base/file.h"
#include "test/apiserver/registry_fixture.h"
#include "test/support/source_root.h"

namespace apiserver::encryption {
namespace {

const std::string kVectors = source_root() + "/test/data/encryption/";
const std::string kSecretPath = "/registry/secrets/n/s";

std::string config_with(std::string_view rules) {
    return fmt::format(
        "{{apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration, resources: "
        "[{}]}}",
        rules);
}

std::string secretbox_with(std::string_view names) {
    std::string keys;
    for (const char name : names)
        keys += fmt::format("{{name: {}, secret: {}}},", name,
                            base::base64_encode(std::string(32, name)));
    return config_with("{resources: [secrets], providers: [{secretbox: {keys: [" + keys + "]}}]}");
}

class Encryption : public RegistryTest {
  protected:
    // Its stored keys are the names in "/keys", newest first.
    std::shared_ptr<EncryptingStore> open_store() {
        Options options;
        options.stored.key = "/keys";
        options.stored.to_configuration = secretbox_with;
        const std::shared_ptr<kvstore::Client> inner(&store_, [](kvstore::Client*) {});
        return EncryptingStore::open(loop_, inner, options, nullptr).value();
    }
    base::Status put(EncryptingStore& store, const std::string& key) {
        etcdserverpb::PutRequest request;
        request.set_key(key);
        request.set_value("plain");
        TRY_VOID(run(store.put(request)));
        return {};
    }
    std::string get(EncryptingStore& store) {
        etcdserverpb::RangeRequest request;
        request.set_key(kSecretPath);
        return run(store.range(request)).value().kvs(0).value();
    }
    std::string raw() { return store_.keys().at(kSecretPath).value(); }
};

// test/conformance/encryption.py records the vectors.
TEST_F(Encryption, DecryptsWhatKubeApiserverWrote) {
    const Providers providers(
        parse_configuration(*base::read_file(kVectors + "config.yaml")).value(), {}, {});
    std::istringstream lines(base::read_file(kVectors + "vectors.txt").value());
    int count = 0;
    for (std::string key, text; lines >> key >> text; ++count) {
        SCOPED_TRACE(key);
        std::string value = base::base64_decode(text).value();
        if (constexpr std::string_view kKms = "k8s:enc:kms:v2:plugin:"; value.starts_with(kKms)) {
            messages::EncryptedObject object;
            ASSERT_TRUE(object.ParseFromString(value.substr(kKms.size())));
            std::string seed = object.dek_source();
            for (char& byte : seed)
                byte = static_cast<char>(~byte);
            EXPECT_HAS(derived_gcm_decrypt(seed, key, object.data()).value(), "canary");
            EXPECT_FALSE(derived_gcm_decrypt(seed, key + "x", object.data()));
            continue;
        }
        const Decrypted decrypted = run(providers.decrypt(key, value)).value();
        EXPECT_HAS(decrypted.plaintext, "canary");
        EXPECT_FALSE(decrypted.stale);
        const std::string ours = run(providers.encrypt(key, decrypted.plaintext)).value();
        EXPECT_EQ(ours.size(), value.size());
        EXPECT_EQ(run(providers.decrypt(key, ours)).value().plaintext, decrypted.plaintext);
        if (!is_encrypted(value)) continue;
        EXPECT_NE(ours, run(providers.encrypt(key, decrypted.plaintext)).value());
        while (!value.empty()) {
            value.pop_back();
            const auto cut = run(providers.decrypt(key, value));
            EXPECT_TRUE(!cut || (key.find("/secrets/") != key.npos ||
                                 key.find("/limitranges/") != key.npos))
                << "only CBC is unauthenticated";
        }
    }
    EXPECT_EQ(count, 7);
}

TEST_F(Encryption, WildcardsCoverOnlyApiObjects) {
    const auto covered = [](const std::string& name, const char* key) {
        const auto rules = parse_configuration(
            config_with("{resources: ['" + name + "'], providers: [{identity: {}}]}"));
        return Providers(rules.value(), {}, {}).covers(key);
    };
    EXPECT_TRUE(covered("*.", "/registry/minions/n"));
    EXPECT_TRUE(covered("events", "/registry/events/n/e"));
    EXPECT_TRUE(covered("*.apps", "/registry/deployments/n/d"));
    EXPECT_TRUE(covered("widgets.a.test", "/registry/a.test/widgets/w"));
    EXPECT_TRUE(covered("secrets", "/coxswain/front-proxy"));
    EXPECT_FALSE(covered("*.", "/registry/deployments/n/d"));
    EXPECT_FALSE(covered("secrets", "/registry/a.test/secrets/s"));
    EXPECT_FALSE(covered("*.*", "/registry/masterleases/10.0.0.1"));
    EXPECT_FALSE(covered("*.*", "/coxswain/keyring"));
}

TEST_F(Encryption, IdentityInTheFileDoesNotOverrideTheStoredKeys) {
    const auto stored = parse_configuration(secretbox_with("a")).value().front().providers;
    const auto written_with = [&](const std::string& file) {
        const Providers providers(parse_configuration(file).value(), stored, {});
        return run(providers.encrypt(kSecretPath, "plain")).value();
    };
    const std::string identity = config_with("{resources: ['*.*'], providers: [{identity: {}}]}");
    EXPECT_HAS(written_with(identity), "k8s:enc:secretbox:v1:a:");
    EXPECT_HAS(written_with(secretbox_with("b")), "k8s:enc:secretbox:v1:b:");
}

TEST_F(Encryption, RejectsInvalidConfigurations) {
    const auto names = [](const std::string& list) {
        return "{resources: [" + list + "], providers: [{identity: {}}]},";
    };
    const auto providers = [](const std::string& list) {
        return "{resources: [secrets], providers: [" + list + "]}";
    };
    const std::string kms = "{kms: {apiVersion: v2, name: a, endpoint: 'unix:///s'";
    const std::pair<std::string, const char*> cases[] = {
        {"", "at least one resources is required"},
        {names(""), "at least one resources[0].resources is required"},
        {names("secrets, secrets"), "cannot be specified multiple times"},
        {names("secrets, '*.'"), "overlapping resources"},
        {names("Secrets"), "capital letters"},
        {names("'*'"), "use '*.'"},
        {names("secrets.*"), "across groups"},
        {names("events.events.k8s.io"), "Use 'events' instead"},
        {names("'*.*'") + names("secrets"),
         R"(resource "secrets" is masked by earlier rule "*.*")"},
        {providers(""), "at least one resources[0].providers is required"},
        {providers("{}"), "does not contain any of the expected providers"},
        {providers("{rot13: {}}"), "unknown field"},
        {providers("{identity: {}, aesgcm: {}}"), "more than one provider"},
        {providers("{aescbc: {}}"), "at least one keys is required"},
        {providers("{aescbc: {keys: [{name: a, secret: '!'}]}}"), "must be base64 encoded"},
        {providers("{secretbox: {keys: [{name: a, secret: AAAAAAAAAAAAAAAAAAAAAA==}]}}"),
         "got 16, expected one of [32]"},
        {providers("{kms: {name: a, endpoint: 'unix:///s'}}"), "only KMS v2 is supported"},
        {providers("{kms: {apiVersion: v2, name: a, endpoint: 'tcp://h:1'}}"),
         "only unix is supported"},
        {providers(kms + ", cachesize: 0}}"), "cachesize is not supported in v2"},
        {providers(kms + ", timeout: 0s}}"), "timeout should be a positive value"},
        {providers(kms + "}}, " + kms + "}}"), "duplicate KMS provider name a"},
    };
    for (const auto& [rules, message] : cases) {
        const auto parsed = parse_configuration(config_with(rules));
        ASSERT_FALSE(parsed) << rules;
        EXPECT_HAS(parsed.error().message, message);
    }
}

TEST_F(Encryption, NoServerWritesWithAReplacedKey) {
    const auto writer = open_store();
    const auto reader = open_store();
    EXPECT_FALSE(put(*writer, kSecretPath)) << "the keys are not stored yet";
    store_.set("/keys", "a");
    ASSERT_TRUE(put(*writer, kSecretPath));
    EXPECT_EQ(get(*reader), "plain");
    store_.set("/keys", "ba");
    const auto third = open_store();
    EXPECT_TRUE(run(third->is_stale(kSecretPath)).value());
    ASSERT_TRUE(put(*writer, kSecretPath));
    EXPECT_HAS(raw(), "k8s:enc:secretbox:v1:b:");
    EXPECT_EQ(get(*reader), "plain");
    EXPECT_FALSE(run(reader->is_stale(kSecretPath)).value());
}

TEST_F(Encryption, UnreadableValuesStayVisible) {
    store_.set("/keys", "a");
    const auto store = open_store();
    ASSERT_TRUE(put(*store, kSecretPath));
    store_.set(kSecretPath, "k8s:enc:aescbc:v1:x:data");
    EXPECT_HAS(missing_key(kSecretPath, get(*store)).message, "with k8s:enc:aescbc:v1:x, and");
    store_.set(kSecretPath, "plain");
    EXPECT_HAS(missing_key(kSecretPath, get(*store)).message, "add the provider `identity: {}`");
}

TEST_F(Encryption, AnUnreadableValueIsDecryptedOnceItsKeyIsStored) {
    store_.set("/keys", "a");
    ASSERT_TRUE(put(*open_store(), kSecretPath));
    store_.set("/keys", "b");
    const auto store = open_store();
    const std::string unreadable = get(*store);
    EXPECT_HAS(run(store->decrypt_again(kSecretPath, unreadable)).error().message,
               "secretbox:v1:a");
    store_.set("/keys", "ba");
    EXPECT_EQ(run(store->decrypt_again(kSecretPath, unreadable)).value(), "plain");
}

}  // namespace
}  // namespace apiserver::encryption
