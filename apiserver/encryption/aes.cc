#include "apiserver/encryption/aes.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>

#include <memory>

#include "base/check.h"
#include "base/random.h"

namespace apiserver::encryption {
namespace {

constexpr std::size_t kBlockBytes = 16;
constexpr std::size_t kGcmNonceBytes = 12;
constexpr std::size_t kGcmTagBytes = 16;
constexpr std::size_t kInfoBytes = 32;

const unsigned char* as_input(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

int length_of(std::string_view bytes) {
    return static_cast<int>(bytes.size());
}

// One encryption or decryption. OpenSSL fails here only without memory, except in finish().
class AesOperation {
  public:
    enum class Mode { kCbc, kGcm };
    enum class Direction { kDecrypt = 0, kEncrypt = 1 };

    AesOperation(Mode mode, Direction direction, std::string_view key, std::string_view iv) {
        CHECK(is_aes_key(key));
        const bool gcm = mode == Mode::kGcm;
        const EVP_CIPHER* cipher = gcm ? EVP_aes_256_gcm() : EVP_aes_256_cbc();
        if (key.size() == 16) cipher = gcm ? EVP_aes_128_gcm() : EVP_aes_128_cbc();
        if (key.size() == 24) cipher = gcm ? EVP_aes_192_gcm() : EVP_aes_192_cbc();
        CHECK(EVP_CipherInit_ex(state_.get(), cipher, nullptr, as_input(key), as_input(iv),
                                static_cast<int>(direction)) == 1);
    }

    void authenticate(std::string_view context) {
        int written = 0;
        CHECK(EVP_CipherUpdate(state_.get(), nullptr, &written, as_input(context),
                               length_of(context)) == 1);
    }

    // Appends the result to `out`. False if the padding or the tag is wrong.
    bool finish(std::string_view in, std::string* out) {
        const std::size_t start = out->size();
        out->resize(start + in.size() + kBlockBytes);
        auto* at = reinterpret_cast<unsigned char*>(out->data()) + start;
        int body = 0;
        int tail = 0;
        CHECK(EVP_CipherUpdate(state_.get(), at, &body, as_input(in), length_of(in)) == 1);
        const bool valid = EVP_CipherFinal_ex(state_.get(), at + body, &tail) == 1;
        out->resize(start + static_cast<std::size_t>(body + tail));
        return valid;
    }

    void exchange_tag(int request, std::string* tag) {
        CHECK(EVP_CIPHER_CTX_ctrl(state_.get(), request, length_of(*tag), tag->data()) == 1);
    }

  private:
    std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> state_{EVP_CIPHER_CTX_new(),
                                                                           EVP_CIPHER_CTX_free};
};

using enum AesOperation::Mode;
using enum AesOperation::Direction;

base::Error wrong_key() {
    // TLS on this thread must not find the failure in OpenSSL's queue.
    ERR_clear_error();
    return base::data_loss("the key is wrong or the data is corrupt");
}

std::string derive_key(std::string_view seed, std::string_view info) {
    const std::unique_ptr<EVP_PKEY_CTX, decltype(&EVP_PKEY_CTX_free)> state(
        EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, nullptr), EVP_PKEY_CTX_free);
    std::string key(32, '\0');
    std::size_t size = key.size();
    const bool derived =
        EVP_PKEY_derive_init(state.get()) == 1 &&
        EVP_PKEY_CTX_set_hkdf_mode(state.get(), EVP_KDF_HKDF_MODE_EXPAND_ONLY) == 1 &&
        EVP_PKEY_CTX_set_hkdf_md(state.get(), EVP_sha256()) == 1 &&
        EVP_PKEY_CTX_set1_hkdf_key(state.get(), as_input(seed), length_of(seed)) == 1 &&
        EVP_PKEY_CTX_add1_hkdf_info(state.get(), as_input(info), length_of(info)) == 1 &&
        EVP_PKEY_derive(state.get(), reinterpret_cast<unsigned char*>(key.data()), &size) == 1;
    CHECK(derived && size == key.size());
    return key;
}

}  // namespace

bool is_aes_key(std::string_view key) {
    return key.size() == 16 || key.size() == 24 || key.size() == 32;
}

std::string cbc_encrypt(std::string_view key, std::string_view plaintext) {
    std::string out = base::random_bytes(kBlockBytes);
    CHECK(AesOperation(kCbc, kEncrypt, key, out).finish(plaintext, &out));
    return out;
}

base::Result<std::string> cbc_decrypt(std::string_view key, std::string_view data) {
    if (data.size() < 2 * kBlockBytes) return wrong_key();
    std::string out;
    if (!AesOperation(kCbc, kDecrypt, key, data).finish(data.substr(kBlockBytes), &out))
        return wrong_key();
    return out;
}

std::string gcm_encrypt(std::string_view key, std::string_view context,
                        std::string_view plaintext) {
    std::string out = base::random_bytes(kGcmNonceBytes);
    AesOperation aes(kGcm, kEncrypt, key, out);
    aes.authenticate(context);
    CHECK(aes.finish(plaintext, &out));
    std::string tag(kGcmTagBytes, '\0');
    aes.exchange_tag(EVP_CTRL_GCM_GET_TAG, &tag);
    return out.append(tag);
}

base::Result<std::string> gcm_decrypt(std::string_view key, std::string_view context,
                                      std::string_view data) {
    if (data.size() < kGcmNonceBytes + kGcmTagBytes) return wrong_key();
    AesOperation aes(kGcm, kDecrypt, key, data);
    std::string tag(data.substr(data.size() - kGcmTagBytes));
    aes.exchange_tag(EVP_CTRL_GCM_SET_TAG, &tag);
    aes.authenticate(context);
    data.remove_prefix(kGcmNonceBytes);
    data.remove_suffix(kGcmTagBytes);
    std::string out;
    if (!aes.finish(data, &out)) return wrong_key();
    return out;
}

std::string derived_gcm_encrypt(std::string_view seed, std::string_view context,
                                std::string_view plaintext) {
    const std::string info = base::random_bytes(kInfoBytes);
    return info + gcm_encrypt(derive_key(seed, info), context, plaintext);
}

base::Result<std::string> derived_gcm_decrypt(std::string_view seed, std::string_view context,
                                              std::string_view data) {
    if (data.size() < kInfoBytes) return wrong_key();
    return gcm_decrypt(derive_key(seed, data.substr(0, kInfoBytes)), context,
                       data.substr(kInfoBytes));
}

}  // namespace apiserver::encryption
