#include "hosts/keys/secret_keys.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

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

std::optional<Encryption> encryption_of(std::string_view value) {
    constexpr std::string_view kPrefix = "k8s:enc:";
    if (!value.starts_with(kPrefix)) return std::nullopt;
    value.remove_prefix(kPrefix.size());
    std::array<std::string, 3> parts;
    for (std::string& part : parts) {
        const std::size_t end = value.find(':');
        if (end == value.npos) return std::nullopt;
        part = value.substr(0, end);
        value.remove_prefix(end + 1);
    }
    return Encryption{parts[0], parts[2]};
}

}  // namespace hosts
