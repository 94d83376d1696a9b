#pragma once
// Reads and validates an EncryptionConfiguration. Pure. Errors never contain a key's secret.

#include <string>
#include <string_view>
#include <vector>

#include "base/loop.h"
#include "base/result.h"

namespace apiserver::encryption {

// "*" is a wildcard in both fields. The core group is "".
struct GroupResource {
    std::string_view group;
    std::string_view resource;

    // "secrets", "deployments.apps", "*.", "*.*". The result points into `text`.
    static GroupResource parse(std::string_view text);
    bool operator==(const GroupResource&) const = default;
};

struct KmsConfig {
    std::string name;
    std::string socket;  // a path, or an abstract name that starts with '@'
    base::Millis timeout{0};

    bool operator==(const KmsConfig&) const = default;
};

// One way to store a value. A provider with several keys in the file becomes one of these per key.
struct ProviderConfig {
    enum class Type { kIdentity, kAesCbc, kAesGcm, kSecretbox, kKms };
    Type type = Type::kIdentity;
    std::string prefix;  // of the stored value: "k8s:enc:aescbc:v1:key1:"; empty for identity
    std::string key;     // of AES and secretbox; its length is valid
    KmsConfig kms;
};

struct Rule {
    std::vector<std::string> resources;
    std::vector<ProviderConfig> providers;  // never empty
};

// InvalidArgument, with upstream's messages. KMS v1 is rejected.
base::Result<std::vector<Rule>> parse_configuration(std::string_view yaml);

}  // namespace apiserver::encryption
