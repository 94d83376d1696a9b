#pragma once
// The keys that encrypt a cluster's Secrets. They are part of the keyring (keyring.h), so every
// member, standby and snapshot has the keys for its own data, sealed with cluster.key.
//
// A key is never deleted or changed. MVCC history, a lagging member or an import may need any of
// them, and deleting one would protect nothing: older snapshots hold it under the same cluster.key.

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace hosts {

struct SecretKey {
    std::string name;
    std::string secret;  // for secretbox

    // Of the values that it has encrypted.
    std::string prefix() const { return "k8s:enc:secretbox:v1:" + name + ":"; }
};

struct SecretKeys {
    enum class Mode : std::uint8_t {
        kOff,         // no stored value needs a key, so earlier releases can open the keyring
        kEncrypting,  // writes use the first key
        kDecrypting,  // writes are in plaintext, but encrypted values may remain
    };
    Mode mode = Mode::kOff;
    std::vector<SecretKey> keys;  // newest first; not empty in kEncrypting

    // Adds a random key, and encrypts with it.
    void add_key();
    // Appends the keys of `other` that are missing here. Returns whether there were any.
    bool merge(const SecretKeys& other);
    // An EncryptionConfiguration with which Coxswain or kube-apiserver does the same.
    std::string configuration() const;
};

// How an API server has encrypted a stored value.
struct Encryption {
    std::string provider;  // such as aescbc or kms
    std::string key;       // the name of the key, or of the KMS plugin
};

// Nothing unless the value has the prefix k8s:enc:PROVIDER:VERSION:NAME:.
std::optional<Encryption> encryption_of(std::string_view value);

}  // namespace hosts
