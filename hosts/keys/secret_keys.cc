#include "hosts/keys/secret_keys.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/random.h"
#include "base/secretbox.h"

namespace hosts {

void SecretKeys::add_key() {
    // Random, so that a cluster that was restored from an older snapshot repeats no name.
    const std::string name = "coxswain-" + base::hex_encode(base::random_bytes(6));
    keys.insert(keys.begin(), {name, base::random_bytes(base::kSecretboxKeyBytes)});
    mode = Mode::kEncrypting;
}

bool SecretKeys::merge(const SecretKeys& other) {
    const std::size_t before = keys.size();
    for (const SecretKey& key : other.keys)
        if (std::ranges::count(keys, key.name, &SecretKey::name) == 0) keys.push_back(key);
    if (keys.size() == before) return false;
    if (mode == Mode::kOff && other.mode != Mode::kOff) mode = Mode::kDecrypting;
    return true;
}

std::string SecretKeys::configuration() const {
    std::string secretbox = keys.empty() ? "" : "  - secretbox:\n      keys:\n";
    for (const SecretKey& key : keys)
        secretbox += fmt::format("      - name: {}\n        secret: \"{}\"\n", key.name,
                                 base::base64_encode(key.secret));
    const std::string identity = "  - identity: {}\n";
    return "apiVersion: apiserver.config.k8s.io/v1\n"
           "kind: EncryptionConfiguration\n"
           "resources:\n"
           "- resources: [secrets]\n"
           "  providers:\n" +
           (mode == Mode::kEncrypting ? secretbox + identity : identity + secretbox);
}

}  // namespace hosts
