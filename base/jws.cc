#include "base/jws.h"

#include <fmt/format.h>
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/pem.h>
#include <openssl/rsa.h>
#include <openssl/x509.h>

#include <map>
#include <mutex>

#include "base/bytes.h"
#include "base/sha256.h"

namespace base {

namespace {

using Key = std::unique_ptr<EVP_PKEY, void (*)(EVP_PKEY*)>;
using Digest = std::unique_ptr<EVP_MD_CTX, void (*)(EVP_MD_CTX*)>;
using Number = std::unique_ptr<BIGNUM, void (*)(BIGNUM*)>;
enum class Family { kHmac, kRsa, kRsaPss, kEcdsa, kEd25519 };

struct Method {
    Family family = Family::kRsa;
    const EVP_MD* digest = nullptr;  // null for EdDSA
};

std::optional<Method> parse_method(std::string_view name) {
    if (name == "EdDSA") return Method{Family::kEd25519, nullptr};
    static const std::map<std::string_view, Family> families = {{"HS", Family::kHmac},
                                                                {"RS", Family::kRsa},
                                                                {"PS", Family::kRsaPss},
                                                                {"ES", Family::kEcdsa}};
    static const std::map<std::string_view, const EVP_MD*> digests = {
        {"256", EVP_sha256()}, {"384", EVP_sha384()}, {"512", EVP_sha512()}};
    if (name.size() != 5) return std::nullopt;
    const auto family = families.find(name.substr(0, 2));
    const auto digest = digests.find(name.substr(2));
    if (family == families.end() || digest == digests.end()) return std::nullopt;
    return Method{family->second, digest->second};
}

// ECDSA: JWT wants r and s side by side (RFC 7518), OpenSSL speaks DER.
std::optional<std::string> raw_from_der(const std::string& der, std::size_t half) {
    const auto* at = reinterpret_cast<const unsigned char*>(der.data());
    std::unique_ptr<ECDSA_SIG, void (*)(ECDSA_SIG*)> sig(
        d2i_ECDSA_SIG(nullptr, &at, static_cast<long>(der.size())), ECDSA_SIG_free);
    if (!sig) return std::nullopt;
    std::string out(2 * half, '\0');
    auto* bytes = reinterpret_cast<unsigned char*>(out.data());
    const int n = static_cast<int>(half);
    if (BN_bn2binpad(ECDSA_SIG_get0_r(sig.get()), bytes, n) != n ||
        BN_bn2binpad(ECDSA_SIG_get0_s(sig.get()), bytes + half, n) != n)
        return std::nullopt;
    return out;
}

std::optional<std::string> der_from_raw(std::string_view raw, std::size_t half) {
    if (raw.size() != 2 * half) return std::nullopt;
    std::unique_ptr<ECDSA_SIG, void (*)(ECDSA_SIG*)> sig(ECDSA_SIG_new(), ECDSA_SIG_free);
    const auto* bytes = reinterpret_cast<const unsigned char*>(raw.data());
    const int n = static_cast<int>(half);
    ECDSA_SIG_set0(sig.get(), BN_bin2bn(bytes, n, nullptr), BN_bin2bn(bytes + half, n, nullptr));
    unsigned char* der = nullptr;
    const int size = i2d_ECDSA_SIG(sig.get(), &der);
    if (size <= 0) return std::nullopt;
    std::string out(reinterpret_cast<char*>(der), static_cast<std::size_t>(size));
    OPENSSL_free(der);
    return out;
}

bool fits(const Method& method, EVP_PKEY* key) {
    switch (method.family) {
        case Family::kHmac:
            return true;
        case Family::kRsa:
        case Family::kRsaPss:
            return EVP_PKEY_is_a(key, "RSA");
        case Family::kEcdsa: {
            // RFC 7518: each digest with its own curve.
            const int bits = EVP_PKEY_get_bits(key);
            const int digest = EVP_MD_get_size(method.digest) * 8;
            return EVP_PKEY_is_a(key, "EC") && (bits == digest || (bits == 521 && digest == 512));
        }
        case Family::kEd25519:
            return EVP_PKEY_is_a(key, "ED25519");
    }
    return false;
}

// "" for a key that no method is for.
std::string_view method_of(EVP_PKEY* key) {
    if (EVP_PKEY_is_a(key, "RSA")) return "RS256";
    for (const std::string_view name : {"ES256", "ES384", "ES512"})
        if (fits(*parse_method(name), key)) return name;
    return "";
}

std::string key_id(EVP_PKEY* key) {
    unsigned char* der = nullptr;
    const int size = i2d_PUBKEY(key, &der);
    if (size <= 0) return {};
    const std::string digest =
        sha256({reinterpret_cast<const char*>(der), static_cast<std::size_t>(size)});
    OPENSSL_free(der);
    return base64url_encode(digest);
}

// A number of the public key, of at least `bytes` bytes.
std::string number(EVP_PKEY* key, const char* name, std::size_t bytes) {
    BIGNUM* found = nullptr;
    if (EVP_PKEY_get_bn_param(key, name, &found) != 1) return {};
    const Number n(found, BN_free);
    const std::size_t size = std::max(bytes, static_cast<std::size_t>(BN_num_bytes(n.get())));
    std::string out(size, '\0');
    BN_bn2binpad(n.get(), reinterpret_cast<unsigned char*>(out.data()), static_cast<int>(size));
    return base64url_encode(out);
}

Key shared(const Key& key) {
    EVP_PKEY_up_ref(key.get());
    return {key.get(), EVP_PKEY_free};
}

}  // namespace

struct JwsKey::Impl {
    std::string method_name;
    Method method;
    Key public_key{nullptr, EVP_PKEY_free};
    Key private_key{nullptr, EVP_PKEY_free};
    std::string secret;
    std::string id;
    // Setting up a signature takes half as long as signing, so each one copies this.
    mutable Digest signer{nullptr, EVP_MD_CTX_free};
    mutable std::mutex signer_mutex;

    // Null if OpenSSL fails. The next call tries again.
    Digest new_signer() const {
        Digest out(EVP_MD_CTX_new(), EVP_MD_CTX_free);
        const std::lock_guard lock(signer_mutex);
        if (!signer) {
            Digest made(EVP_MD_CTX_new(), EVP_MD_CTX_free);
            EVP_PKEY_CTX* key = nullptr;
            const int status =
                EVP_DigestSignInit(made.get(), &key, method.digest, nullptr, private_key.get());
            if (status == 1 && padding(key)) signer = std::move(made);
        }
        if (!signer || EVP_MD_CTX_copy_ex(out.get(), signer.get()) != 1) return {nullptr, nullptr};
        // Without this flag, EVP_DigestSign() copies the context again.
        EVP_MD_CTX_set_flags(out.get(), EVP_MD_CTX_FLAG_FINALISE);
        return out;
    }
    std::size_t half() const {
        return (static_cast<std::size_t>(EVP_PKEY_get_bits(public_key.get())) + 7) / 8;
    }
    bool padding(EVP_PKEY_CTX* key) const {
        if (method.family != Family::kRsaPss) return true;
        return EVP_PKEY_CTX_set_rsa_padding(key, RSA_PKCS1_PSS_PADDING) > 0 &&
               EVP_PKEY_CTX_set_rsa_pss_saltlen(key, RSA_PSS_SALTLEN_DIGEST) > 0;
    }
    std::string hmac(std::string_view text) const {
        std::string out(EVP_MAX_MD_SIZE, '\0');
        unsigned int size = 0;
        HMAC(method.digest, secret.data(), static_cast<int>(secret.size()),
             reinterpret_cast<const unsigned char*>(text.data()), text.size(),
             reinterpret_cast<unsigned char*>(out.data()), &size);
        out.resize(size);
        return out;
    }
};

namespace {

struct Block {
    std::string name;
    std::string bytes;
};

std::optional<Block> next_block(BIO* bio) {
    char* name = nullptr;
    char* header = nullptr;
    unsigned char* data = nullptr;
    long size = 0;
    if (PEM_read_bio(bio, &name, &header, &data, &size) != 1) return std::nullopt;
    Block out{name,
              std::string(reinterpret_cast<const char*>(data), static_cast<std::size_t>(size))};
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_cleanse(data, static_cast<std::size_t>(size));
    OPENSSL_free(data);
    return out;
}

// Null for a block that is no key.
Key key_of(const Block& block) {
    const auto* at = reinterpret_cast<const unsigned char*>(block.bytes.data());
    const long size = static_cast<long>(block.bytes.size());
    EVP_PKEY* key = nullptr;
    if (block.name.ends_with("PRIVATE KEY")) {
        key = d2i_AutoPrivateKey(nullptr, &at, size);
    } else if (block.name == "PUBLIC KEY") {
        key = d2i_PUBKEY(nullptr, &at, size);
    } else if (block.name == "RSA PUBLIC KEY") {
        key = d2i_PublicKey(EVP_PKEY_RSA, nullptr, &at, size);
    } else if (block.name == "CERTIFICATE") {
        const std::unique_ptr<X509, void (*)(X509*)> certificate(d2i_X509(nullptr, &at, size),
                                                                 X509_free);
        if (certificate) key = X509_get_pubkey(certificate.get());
    }
    return {key, EVP_PKEY_free};
}

Key read_private(std::string_view pem) {
    const std::unique_ptr<BIO, int (*)(BIO*)> bio(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
    // Without a function OpenSSL would ask for an encrypted one's passphrase at the terminal.
    const auto no_passphrase = [](char*, int, int, void*) { return -1; };
    return {PEM_read_bio_PrivateKey(bio.get(), nullptr, no_passphrase, nullptr), EVP_PKEY_free};
}

// A public key, or a certificate's.
Key read_public(std::string_view pem) {
    const std::unique_ptr<BIO, int (*)(BIO*)> bio(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
    while (const auto block = next_block(bio.get())) {
        if (block->name.ends_with("PRIVATE KEY")) continue;
        if (Key key = key_of(*block)) return key;
    }
    return {nullptr, EVP_PKEY_free};
}

}  // namespace

Result<JwsKey> JwsKey::open(std::string_view name, std::string_view private_pem,
                            std::string_view public_pem) {
    const auto method = parse_method(name);
    if (!method) return invalid_argument(fmt::format("unknown signing method {}", name));
    auto impl = std::make_shared<Impl>();
    impl->method_name = name;
    impl->method = *method;
    if (method->family == Family::kHmac) {
        if (private_pem.empty()) return invalid_argument(fmt::format("no secret for {}", name));
        impl->secret = private_pem;
        return JwsKey(std::move(impl));
    }
    if (!private_pem.empty()) {
        impl->private_key = read_private(private_pem);
        if (!impl->private_key || !fits(*method, impl->private_key.get()))
            return invalid_argument(fmt::format("no private key for {}", name));
    }
    if (!public_pem.empty())
        impl->public_key = read_public(public_pem);
    else if (impl->private_key)
        impl->public_key = shared(impl->private_key);
    if (!impl->public_key || !fits(*method, impl->public_key.get()))
        return invalid_argument(fmt::format("no public key for {}", name));
    impl->id = key_id(impl->public_key.get());
    return JwsKey(std::move(impl));
}

Result<std::vector<JwsKey>> JwsKey::read_all(std::string_view pem) {
    const std::unique_ptr<BIO, int (*)(BIO*)> bio(
        BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
    std::vector<JwsKey> out;
    while (const auto block = next_block(bio.get())) {
        // Comes before the EC keys of some tools.
        if (block->name == "EC PARAMETERS") continue;
        Key key = key_of(*block);
        if (!key)
            return invalid_argument("the PEM block \"" + block->name + "\" does not contain a key");
        auto impl = std::make_shared<Impl>();
        impl->method_name = method_of(key.get());
        if (impl->method_name.empty())
            return invalid_argument(
                "unsupported key type: expected RSA, or EC with P-256, P-384 or P-521");
        impl->method = *parse_method(impl->method_name);
        impl->id = key_id(key.get());
        if (block->name.ends_with("PRIVATE KEY")) impl->private_key = shared(key);
        impl->public_key = std::move(key);
        out.push_back(JwsKey(std::move(impl)));
    }
    if (out.empty()) return invalid_argument("no PEM key found");
    return out;
}

const std::string& JwsKey::method() const {
    return impl_->method_name;
}
const std::string& JwsKey::id() const {
    return impl_->id;
}
bool JwsKey::can_sign() const {
    return impl_->method.family == Family::kHmac || impl_->private_key != nullptr;
}

Result<std::string> JwsKey::sign(std::string_view text) const {
    if (!can_sign())
        return Error(Code::kFailedPrecondition, "there is no private key to sign tokens with");
    if (impl_->method.family == Family::kHmac) return impl_->hmac(text);
    const Digest signer = impl_->new_signer();
    Error failed = internal_error("cannot sign the token");
    auto size = static_cast<std::size_t>(EVP_PKEY_get_size(impl_->private_key.get()));
    std::string out(size, '\0');
    if (!signer ||
        EVP_DigestSign(signer.get(), reinterpret_cast<unsigned char*>(out.data()), &size,
                       reinterpret_cast<const unsigned char*>(text.data()), text.size()) != 1)
        return failed;
    out.resize(size);
    if (impl_->method.family != Family::kEcdsa) return out;
    auto raw = raw_from_der(out, impl_->half());
    if (!raw) return failed;
    return std::move(*raw);
}

bool JwsKey::verifies(std::string_view text, const std::string& given) const {
    if (impl_->method.family == Family::kHmac) {
        const std::string wanted = impl_->hmac(text);
        return wanted.size() == given.size() &&
               CRYPTO_memcmp(wanted.data(), given.data(), given.size()) == 0;
    }
    const auto der =
        impl_->method.family == Family::kEcdsa ? der_from_raw(given, impl_->half()) : given;
    if (!der) return false;
    const Digest ctx(EVP_MD_CTX_new(), EVP_MD_CTX_free);
    EVP_PKEY_CTX* key = nullptr;
    return EVP_DigestVerifyInit(ctx.get(), &key, impl_->method.digest, nullptr,
                                impl_->public_key.get()) == 1 &&
           impl_->padding(key) &&
           EVP_DigestVerify(ctx.get(), reinterpret_cast<const unsigned char*>(der->data()),
                            der->size(), reinterpret_cast<const unsigned char*>(text.data()),
                            text.size()) == 1;
}

std::string JwsKey::to_jwk() const {
    EVP_PKEY* key = impl_->public_key.get();
    if (impl_->method.family == Family::kEcdsa) {
        const int bits = EVP_PKEY_get_bits(key);
        return fmt::format(
            R"({{"use":"sig","kty":"EC","kid":"{}","crv":"P-{}","alg":"{}","x":"{}","y":"{}"}})",
            id(), bits, method(), number(key, OSSL_PKEY_PARAM_EC_PUB_X, impl_->half()),
            number(key, OSSL_PKEY_PARAM_EC_PUB_Y, impl_->half()));
    }
    return fmt::format(R"({{"use":"sig","kty":"RSA","kid":"{}","alg":"{}","n":"{}","e":"{}"}})",
                       id(), method(), number(key, OSSL_PKEY_PARAM_RSA_N, 0),
                       number(key, OSSL_PKEY_PARAM_RSA_E, 0));
}

Result<std::string> make_jws(const JwsKey& key, std::string_view header, std::string_view payload) {
    std::string text = base64url_encode(header) + "." + base64url_encode(payload);
    TRY(const std::string signature, key.sign(text));
    return text + "." + base64url_encode(signature);
}

std::optional<Jws> split_jws(std::string_view token) {
    const auto first = token.find('.');
    const auto last = token.rfind('.');
    if (first == token.npos || first == last) return std::nullopt;
    auto header = base64url_decode(token.substr(0, first));
    auto payload = base64url_decode(token.substr(first + 1, last - first - 1));
    auto signature = base64url_decode(token.substr(last + 1));
    if (!header || !payload || !signature) return std::nullopt;
    return Jws{std::move(*header), std::move(*payload), std::move(*signature),
               token.substr(0, last)};
}

}  // namespace base
