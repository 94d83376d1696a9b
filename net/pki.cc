#include "net/pki.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>

#include <algorithm>

#include "base/file.h"
#include "base/x509.h"
#include "net/tls_session.h"

namespace net {
namespace {

using RequestPtr = std::unique_ptr<X509_REQ, base::Free<X509_REQ_free>>;
using NamesPtr = std::unique_ptr<GENERAL_NAMES, base::Free<GENERAL_NAMES_free>>;
using ExtensionPtr = std::unique_ptr<X509_EXTENSION, base::Free<X509_EXTENSION_free>>;

constexpr long kClockSkewSeconds = kBackdating.count();

std::string bio_text(BIO* bio) {
    char* data = nullptr;
    const long n = BIO_get_mem_data(bio, &data);
    return std::string(data, static_cast<std::size_t>(n));
}

template <class Write>
base::Result<std::string> written_by(Write write) {
    BioPtr bio(BIO_new(BIO_s_mem()));
    if (!bio || write(bio.get()) != 1) return tls_error("cannot encode PEM");
    return bio_text(bio.get());
}

base::Result<std::string> key_pem(EVP_PKEY* key) {
    return written_by([&](BIO* b) {
        return PEM_write_bio_PKCS8PrivateKey(b, key, nullptr, nullptr, 0, nullptr, nullptr);
    });
}

base::Result<KeyPtr> new_key() {
    KeyPtr key(EVP_EC_gen("P-256"));
    if (!key) return tls_error("cannot generate a P-256 key");
    return key;
}

base::Result<CertPtr> read_certificate(std::string_view pem) {
    BioPtr bio(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
    CertPtr cert(PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr));
    if (!cert) {
        ERR_clear_error();
        return base::invalid_argument("not a PEM certificate");
    }
    return cert;
}

base::Status add_extension(X509* cert, X509* issuer, int nid, const std::string& value) {
    X509V3_CTX context;
    X509V3_set_ctx_nodb(&context);
    X509V3_set_ctx(&context, issuer, cert, nullptr, nullptr, 0);
    ExtensionPtr extension(X509V3_EXT_conf_nid(nullptr, &context, nid, value.c_str()));
    if (!extension || X509_add_ext(cert, extension.get(), -1) != 1)
        return tls_error(fmt::format("cannot add the certificate extension {}", OBJ_nid2sn(nid)));
    return {};
}

// The string type is explicit because OpenSSL would otherwise limit a value to 64 characters; Go
// does not, and a node's name may have 253.
base::Status add_name(X509_NAME* name, const char* field, const std::string& value) {
    if (value.empty()) return {};
    if (X509_NAME_add_entry_by_txt(name, field, V_ASN1_UTF8STRING,
                                   reinterpret_cast<const unsigned char*>(value.data()),
                                   static_cast<int>(value.size()), -1, 0) != 1)
        return tls_error(fmt::format("cannot add {} to the subject", field));
    return {};
}

// `request` may be null.
base::Status copy_names(X509_NAME* name, X509_REQ* request, std::initializer_list<int> nids) {
    if (request == nullptr) return {};
    const X509_NAME* from = X509_REQ_get_subject_name(request);
    for (const int nid : nids)
        for (int at = -1; (at = X509_NAME_get_index_by_NID(from, nid, at)) >= 0;)
            if (X509_NAME_add_entry(name, X509_NAME_get_entry(from, at), -1, 0) != 1)
                return tls_error(fmt::format("cannot add {} to the subject", OBJ_nid2sn(nid)));
    return {};
}

base::Result<CertPtr> blank_certificate(EVP_PKEY* key, std::chrono::seconds validity) {
    CertPtr cert(X509_new());
    unsigned char serial[16];
    if (!cert || RAND_bytes(serial, sizeof serial) != 1)
        return tls_error("cannot generate a serial number");
    serial[0] = static_cast<unsigned char>((serial[0] & 0x7f) | 0x40);
    BIGNUM* number = BN_bin2bn(serial, sizeof serial, nullptr);
    BN_to_ASN1_INTEGER(number, X509_get_serialNumber(cert.get()));
    BN_free(number);
    X509_set_version(cert.get(), X509_VERSION_3);
    X509_gmtime_adj(X509_getm_notBefore(cert.get()), -kClockSkewSeconds);
    const std::int64_t seconds = validity.count();
    X509_time_adj_ex(X509_getm_notAfter(cert.get()), static_cast<int>(seconds / 86400),
                     static_cast<long>(seconds % 86400), nullptr);
    X509_set_pubkey(cert.get(), key);
    return cert;
}

base::Result<std::string> sign(X509* cert, EVP_PKEY* signer) {
    // Ed25519 has its own hash function.
    const EVP_MD* hash = EVP_PKEY_is_a(signer, "ED25519") == 1 ? nullptr : EVP_sha256();
    if (X509_sign(cert, signer, hash) == 0) return tls_error("cannot sign the certificate");
    return written_by([&](BIO* b) { return PEM_write_bio_X509(b, cert); });
}

base::Result<KeyPtr> read_key(const KeyPair& ca) {
    BioPtr bio(BIO_new_mem_buf(ca.key.data(), static_cast<int>(ca.key.size())));
    KeyPtr key(PEM_read_bio_PrivateKey(bio.get(), nullptr, no_passphrase, nullptr));
    if (!key) return tls_error("the CA's key is not a PEM private key");
    return key;
}

// What is signed ends no later than who signed it.
void end_with(X509* cert, const X509* issuer) {
    if (ASN1_TIME_compare(X509_get0_notAfter(cert), X509_get0_notAfter(issuer)) > 0)
        X509_set1_notAfter(cert, X509_get0_notAfter(issuer));
}

void copy_emails_and_uris(X509_REQ* request, GENERAL_NAMES* out) {
    STACK_OF(X509_EXTENSION)* extensions = X509_REQ_get_extensions(request);
    const NamesPtr names(static_cast<GENERAL_NAMES*>(
        X509V3_get_d2i(extensions, NID_subject_alt_name, nullptr, nullptr)));
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
    for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
        if (name->type == GEN_EMAIL || name->type == GEN_URI)
            sk_GENERAL_NAME_push(out, GENERAL_NAME_dup(name));
    }
}

// The subjectAltName extension, made entry by entry so that no name can smuggle in another.
base::Status add_alternative_names(X509* cert, const CertificateSpec& spec, X509_REQ* details) {
    const NamesPtr names(GENERAL_NAMES_new());
    for (const std::string& dns : spec.dns_names) {
        GENERAL_NAME* name = GENERAL_NAME_new();
        ASN1_IA5STRING* text = ASN1_IA5STRING_new();
        ASN1_STRING_set(text, dns.data(), static_cast<int>(dns.size()));
        GENERAL_NAME_set0_value(name, GEN_DNS, text);
        sk_GENERAL_NAME_push(names.get(), name);
    }
    for (const std::string& ip : spec.ip_addresses) {
        ASN1_OCTET_STRING* bytes = a2i_IPADDRESS(ip.c_str());
        if (!bytes) return base::invalid_argument(fmt::format("\"{}\" is not an IP address", ip));
        GENERAL_NAME* name = GENERAL_NAME_new();
        GENERAL_NAME_set0_value(name, GEN_IPADD, bytes);
        sk_GENERAL_NAME_push(names.get(), name);
    }
    if (details != nullptr) copy_emails_and_uris(details, names.get());
    if (sk_GENERAL_NAME_num(names.get()) == 0) return {};
    if (X509_add1_ext_i2d(cert, NID_subject_alt_name, names.get(), 0, 0) != 1)
        return tls_error("cannot add subjectAltName");
    return {};
}

}  // namespace

base::Result<KeyPair> make_ca(const std::string& common_name, std::chrono::seconds validity) {
    TRY(KeyPtr key, new_key());
    TRY(CertPtr cert, blank_certificate(key.get(), validity));
    TRY_VOID(add_name(X509_get_subject_name(cert.get()), "CN", common_name));
    X509_set_issuer_name(cert.get(), X509_get_subject_name(cert.get()));
    TRY_VOID(add_extension(cert.get(), cert.get(), NID_basic_constraints, "critical,CA:TRUE"));
    TRY_VOID(add_extension(cert.get(), cert.get(), NID_key_usage,
                           "critical,digitalSignature,keyCertSign,cRLSign"));
    TRY_VOID(add_extension(cert.get(), cert.get(), NID_subject_key_identifier, "hash"));
    KeyPair pair;
    TRY(pair.certificate, sign(cert.get(), key.get()));
    TRY(pair.key, key_pem(key.get()));
    return pair;
}

namespace {

// The certificate that says `spec` of `key`.
base::Result<std::string> certify(const KeyPair& ca, const CertificateSpec& spec, EVP_PKEY* key,
                                  X509_REQ* details = nullptr) {
    TRY(CertPtr issuer, read_certificate(ca.certificate));
    TRY(KeyPtr signer, read_key(ca));
    TRY(CertPtr cert, blank_certificate(key, spec.validity));
    end_with(cert.get(), issuer.get());
    X509_NAME* subject = X509_get_subject_name(cert.get());
    TRY_VOID(copy_names(subject, details,
                        {NID_countryName, NID_stateOrProvinceName, NID_localityName,
                         NID_streetAddress, NID_postalCode}));
    for (const std::string& o : spec.organizations)
        TRY_VOID(add_name(subject, "O", o));
    TRY_VOID(copy_names(subject, details, {NID_organizationalUnitName}));
    TRY_VOID(add_name(subject, "CN", spec.common_name));
    TRY_VOID(copy_names(subject, details, {NID_serialNumber}));
    X509_set_issuer_name(cert.get(), X509_get_subject_name(issuer.get()));
    TRY_VOID(add_extension(cert.get(), issuer.get(), NID_basic_constraints,
                           spec.authority ? "critical,CA:TRUE" : "critical,CA:FALSE"));
    TRY_VOID(add_extension(cert.get(), issuer.get(), NID_key_usage,
                           spec.authority ? "critical,digitalSignature,keyCertSign,cRLSign"
                                          : "critical,digitalSignature,keyEncipherment"));
    if (spec.authority)
        TRY_VOID(add_extension(cert.get(), cert.get(), NID_subject_key_identifier, "hash"));
    std::string usage;
    if (spec.server) usage = "serverAuth";
    if (spec.client) usage += usage.empty() ? "clientAuth" : ",clientAuth";
    if (!usage.empty()) TRY_VOID(add_extension(cert.get(), issuer.get(), NID_ext_key_usage, usage));
    if (X509_get0_subject_key_id(issuer.get()) != nullptr)
        TRY_VOID(add_extension(cert.get(), issuer.get(), NID_authority_key_identifier, "keyid"));
    TRY_VOID(add_alternative_names(cert.get(), spec, details));
    return sign(cert.get(), signer.get());
}

}  // namespace

base::Result<KeyPair> issue_certificate(const KeyPair& ca, const CertificateSpec& spec) {
    TRY(KeyPtr key, new_key());
    KeyPair pair;
    TRY(pair.certificate, certify(ca, spec, key.get()));
    TRY(pair.key, written_by([&](BIO* b) {
            return PEM_write_bio_PrivateKey_traditional(b, key.get(), nullptr, nullptr, 0, nullptr,
                                                        nullptr);
        }));
    return pair;
}

base::Result<std::string> cross_sign(const KeyPair& ca, std::string_view certificate) {
    TRY(CertPtr issuer, read_certificate(ca.certificate));
    TRY(CertPtr other, read_certificate(certificate));
    CertificateSpec spec;
    spec.common_name = identity_of(other.get()).common_name;
    spec.authority = true;
    spec.validity = std::chrono::hours(24 * 36500);
    return certify(ca, spec, X509_get0_pubkey(other.get()));
}

base::Result<std::string> redate_ca(const KeyPair& ca, std::chrono::system_clock::time_point from) {
    TRY(CertPtr cert, read_certificate(ca.certificate));
    TRY(KeyPtr key, read_key(ca));
    std::time_t seconds = std::chrono::system_clock::to_time_t(from);
    X509_time_adj(X509_getm_notBefore(cert.get()), -kClockSkewSeconds, &seconds);
    return sign(cert.get(), key.get());
}

base::Result<CertificateRequest> make_request(const std::string& common_name) {
    TRY(KeyPtr key, new_key());
    RequestPtr request(X509_REQ_new());
    TRY_VOID(add_name(X509_REQ_get_subject_name(request.get()), "CN", common_name));
    if (X509_REQ_set_pubkey(request.get(), key.get()) != 1 ||
        X509_REQ_sign(request.get(), key.get(), EVP_sha256()) == 0)
        return tls_error("cannot sign the CSR");
    CertificateRequest out;
    TRY(out.request, written_by([&](BIO* b) { return PEM_write_bio_X509_REQ(b, request.get()); }));
    TRY(out.key, key_pem(key.get()));
    return out;
}

base::Result<std::string> sign_request(const KeyPair& ca, const CertificateSpec& spec,
                                       std::string_view text) {
    BioPtr bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
    const RequestPtr request(PEM_read_bio_X509_REQ(bio.get(), nullptr, nullptr, nullptr));
    EVP_PKEY* key = request ? X509_REQ_get0_pubkey(request.get()) : nullptr;
    if (key == nullptr || X509_REQ_verify(request.get(), key) != 1) {
        ERR_clear_error();
        return base::invalid_argument("not a PEM CSR with a valid signature");
    }
    return certify(ca, spec, key, spec.keep_request_details ? request.get() : nullptr);
}

base::Result<SigningKey> make_signing_key() {
    TRY(KeyPtr key, new_key());
    SigningKey out;
    TRY(out.private_pem, key_pem(key.get()));
    TRY(out.public_pem, written_by([&](BIO* b) { return PEM_write_bio_PUBKEY(b, key.get()); }));
    return out;
}

base::Status write_key_pair(const KeyPair& pair, const std::string& path_prefix) {
    TRY_VOID(base::write_file_atomic(path_prefix + ".key", pair.key, 0600));
    return base::write_file_atomic(path_prefix + ".crt", pair.certificate, 0644);
}

base::Result<KeyPair> read_key_pair(const std::string& path_prefix) {
    KeyPair pair;
    TRY(pair.certificate, base::read_file(path_prefix + ".crt"));
    TRY(pair.key, base::read_file(path_prefix + ".key"));
    return pair;
}

base::Result<CertificateInfo> parse_certificate(std::string_view pem) {
    TRY(CertPtr cert, read_certificate(pem));
    const PeerIdentity identity = identity_of(cert.get());
    CertificateInfo info;
    info.common_name = identity.common_name;
    char issuer[256] = {};
    X509_NAME_get_text_by_NID(X509_get_issuer_name(cert.get()), NID_commonName, issuer,
                              sizeof issuer);
    info.issuer = issuer;
    info.organizations = identity.organizations;
    info.dns_names = identity.dns_names;
    info.ip_addresses = identity.ip_addresses;
    TRY(info.public_key,
        written_by([&](BIO* bio) { return i2d_PUBKEY_bio(bio, X509_get0_pubkey(cert.get())); }));
    info.is_ca = X509_check_ca(cert.get()) == 1;
    const auto time_of = [](const ASN1_TIME* t) {
        // The clock overflows in 2262, and RFC 5280 gives 9999 to a certificate without expiry.
        constexpr std::time_t kYear2200 = 7'258'118'400;
        return std::chrono::system_clock::from_time_t(
            std::clamp<std::time_t>(base::asn1_seconds(t), 0, kYear2200));
    };
    info.not_before = time_of(X509_get0_notBefore(cert.get()));
    info.not_after = time_of(X509_get0_notAfter(cert.get()));
    return info;
}

}  // namespace net
