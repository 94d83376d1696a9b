#include "base/seal.h"

#include <openssl/evp.h>

#include <memory>

#include "base/random.h"

namespace base {

namespace {

constexpr std::size_t kNonceBytes = 12;
constexpr std::size_t kTagBytes = 16;

using Context = std::unique_ptr<EVP_CIPHER_CTX, void (*)(EVP_CIPHER_CTX*)>;

const unsigned char* bytes_of(std::string_view text) {
    return reinterpret_cast<const unsigned char*>(text.data());
}
unsigned char* bytes_of(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
}

Status check_key(std::string_view key) {
    if (key.size() == kSealKeyBytes) return {};
    return invalid_argument("the key has " + std::to_string(key.size()) + " bytes, not " +
                            std::to_string(kSealKeyBytes));
}

}  // namespace

Result<std::string> seal(std::string_view key, std::string_view plain) {
    TRY_VOID(check_key(key));
    const std::string nonce = random_bytes(kNonceBytes);
    std::string text(plain.size(), '\0'), tag(kTagBytes, '\0');
    const Context context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    int n = 0;
    const bool done =
        EVP_EncryptInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, bytes_of(key),
                           bytes_of(std::string_view(nonce))) == 1 &&
        EVP_EncryptUpdate(context.get(), bytes_of(text), &n, bytes_of(plain),
                          static_cast<int>(plain.size())) == 1 &&
        EVP_EncryptFinal_ex(context.get(), bytes_of(tag), &n) == 1 &&
        EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, tag.data()) == 1;
    if (!done) return internal_error("encryption failed in OpenSSL");
    return nonce + text + tag;
}

Result<std::string> unseal(std::string_view key, std::string_view sealed) {
    TRY_VOID(check_key(key));
    Error wrong = invalid_argument("cannot decrypt: the key is wrong or the data is corrupt");
    if (sealed.size() < kNonceBytes + kTagBytes) return wrong;
    const std::string_view nonce = sealed.substr(0, kNonceBytes);
    std::string tag(sealed.substr(sealed.size() - kTagBytes));
    sealed = sealed.substr(kNonceBytes, sealed.size() - kNonceBytes - kTagBytes);
    std::string text(sealed.size(), '\0');
    const Context context(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
    int n = 0;
    unsigned char rest[kTagBytes];
    const bool done =
        EVP_DecryptInit_ex(context.get(), EVP_aes_256_gcm(), nullptr, bytes_of(key),
                           bytes_of(nonce)) == 1 &&
        EVP_DecryptUpdate(context.get(), bytes_of(text), &n, bytes_of(sealed),
                          static_cast<int>(sealed.size())) == 1 &&
        EVP_CIPHER_CTX_ctrl(context.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, tag.data()) == 1 &&
        EVP_DecryptFinal_ex(context.get(), rest, &n) == 1;
    if (!done) return wrong;
    return text;
}

}  // namespace base
