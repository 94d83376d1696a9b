#include "hosts/keys/key_handover.h"

#include <openssl/evp.h>

#include <memory>
#include <sstream>

#include "base/bytes.h"
#include "base/random.h"
#include "base/seal.h"
#include "base/sha256.h"

namespace hosts {
namespace {

using X25519Key = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;

X25519Key x25519_key(decltype(EVP_PKEY_new_raw_public_key) make, std::string_view bytes) {
    return {make(EVP_PKEY_X25519, nullptr, reinterpret_cast<const unsigned char*>(bytes.data()),
                 bytes.size()),
            EVP_PKEY_free};
}

base::Result<std::string> wrapping_key(std::string_view private_key, const std::string& public_key,
                                       std::string_view old_key) {
    TRY(const std::string raw, base::base64_decode(public_key));
    const X25519Key own = x25519_key(EVP_PKEY_new_raw_private_key, private_key);
    const X25519Key other = x25519_key(EVP_PKEY_new_raw_public_key, raw);
    const std::unique_ptr<EVP_PKEY_CTX, void (*)(EVP_PKEY_CTX*)> context(
        own ? EVP_PKEY_CTX_new(own.get(), nullptr) : nullptr, EVP_PKEY_CTX_free);
    unsigned char shared[kNodeKeyBytes];
    std::size_t size = sizeof shared;
    if (!context || !other || EVP_PKEY_derive_init(context.get()) != 1 ||
        EVP_PKEY_derive_set_peer(context.get(), other.get()) != 1 ||
        EVP_PKEY_derive(context.get(), shared, &size) != 1)
        return base::invalid_argument("invalid node key");
    return base::sha256(std::string(shared, shared + size) + std::string(old_key));
}

}  // namespace

base::Result<std::string> node_public_key(std::string_view node_key) {
    const X25519Key key = x25519_key(EVP_PKEY_new_raw_private_key, node_key);
    unsigned char raw[kNodeKeyBytes];
    std::size_t size = sizeof raw;
    if (!key || EVP_PKEY_get_raw_public_key(key.get(), raw, &size) != 1)
        return base::invalid_argument("node.key is corrupt; delete it to get a new one");
    return base::base64_encode(std::string(raw, raw + size));
}

// The words are the sender's one-time public key, and the new key as sealed for each node.
base::Result<std::string> hand_over(std::string_view old_key, std::string_view new_key,
                                    const std::vector<std::string>& public_keys) {
    const std::string one_time = base::random_bytes(kNodeKeyBytes);
    TRY(std::string out, node_public_key(one_time));
    for (const auto& public_key : public_keys) {
        TRY(const std::string key, wrapping_key(one_time, public_key, old_key));
        TRY(const std::string sealed, base::seal(key, new_key));
        out += " " + base::base64_encode(sealed);
    }
    return out;
}

base::Result<std::string> take_over(std::string_view handover, std::string_view old_key,
                                    std::string_view node_key) {
    std::istringstream words{std::string(handover)};
    std::string word;
    words >> word;
    TRY(const std::string key, wrapping_key(node_key, word, old_key));
    while (words >> word)
        if (auto opened = base::unseal(key, base::base64_decode(word).value_or(""))) return opened;
    return base::invalid_argument("the new cluster key was not handed over to this node");
}

}  // namespace hosts
