#pragma once
// Changes the key that encrypts a cluster's Secrets, while the cluster serves. Blocking.
//
// There are three steps: store the new keyring, rewrite each Secret, and compact the history. API
// servers make each write of a Secret conditional on the keyring's revision, so after the first
// step none of them can write with an older key, even one that was paused. The rewrites have the
// same condition. No key is ever deleted, so every Secret is readable between any two requests, and
// an interrupted change can simply be repeated.

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "base/result.h"
#include "hosts/keys/secret_keys.h"

namespace tools {

struct SecretsCluster {
    // A unary call to the datastore's etcd API, with serialized messages.
    std::function<base::Result<std::string>(const char* path, std::string request)> call;
    std::string cluster_key;
    std::function<void(const std::string& line)> report;
};

enum class SecretsChange : std::uint8_t {
    kEnable,   // adds a key only if Secrets are not being encrypted
    kRotate,   // adds a key; FailedPrecondition if Secrets are not being encrypted
    kDisable,  // rewrites in plaintext
};

// The preconditions of change_secrets(), which checks them too.
base::Status check_secrets_change(SecretsChange change, hosts::SecretKeys::Mode mode);
// Aborted if the keyring changes meanwhile. Values that the keyring's keys did not encrypt are left
// alone and reported. DataLoss, after all others are rewritten, if a value is corrupt.
base::Status change_secrets(const SecretsCluster& cluster, SecretsChange change);

base::Result<hosts::SecretKeys> read_secret_keys(const SecretsCluster& cluster);

// The number of Secrets by how they are stored: "plaintext", or the provider and the name of its
// key, such as "secretbox:coxswain-0123456789ab".
base::Result<std::map<std::string, std::int64_t>> count_secrets(const SecretsCluster& cluster);

}  // namespace tools
