#include "base/secretbox.h"

#include <sodium.h>

#include "base/check.h"
#include "base/random.h"

namespace base {
namespace {

constexpr std::size_t kNonceBytes = crypto_secretbox_NONCEBYTES;
constexpr std::size_t kOverhead = kNonceBytes + crypto_secretbox_MACBYTES;
static_assert(kSecretboxKeyBytes == crypto_secretbox_KEYBYTES);

const unsigned char* input(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

const unsigned char* checked_key(std::string_view key) {
    static const bool kInitialized = sodium_init() >= 0;
    CHECK(kInitialized);
    CHECK(key.size() == kSecretboxKeyBytes);
    return input(key);
}

}  // namespace

std::string secretbox_encrypt(std::string_view key, std::string_view plaintext) {
    std::string box = random_bytes(kNonceBytes);
    box.resize(kOverhead + plaintext.size());
    auto* nonce = reinterpret_cast<unsigned char*>(box.data());
    const int failed = crypto_secretbox_easy(nonce + kNonceBytes, input(plaintext),
                                             plaintext.size(), nonce, checked_key(key));
    CHECK(failed == 0);
    return box;
}

Result<std::string> secretbox_decrypt(std::string_view key, std::string_view box) {
    if (box.size() < kOverhead) return data_loss("the ciphertext is too short");
    std::string plaintext(box.size() - kOverhead, '\0');
    if (crypto_secretbox_open_easy(reinterpret_cast<unsigned char*>(plaintext.data()),
                                   input(box) + kNonceBytes, box.size() - kNonceBytes, input(box),
                                   checked_key(key)) != 0)
        return data_loss("the key is wrong or the data is corrupt");
    return plaintext;
}

}  // namespace base
