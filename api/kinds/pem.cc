#include "api/kinds/pem.h"
#include "base/x509.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <set>

namespace kinds {

namespace {

using Bio = std::unique_ptr<BIO, base::Free<BIO_free_all>>;
using Certificate = std::unique_ptr<X509, base::Free<X509_free>>;
using Request = std::unique_ptr<X509_REQ, base::Free<X509_REQ_free>>;
using Key = std::unique_ptr<EVP_PKEY, base::Free<EVP_PKEY_free>>;

void free_bytes(void* bytes) {
    OPENSSL_free(bytes);
}
template <class T>
using Bytes = std::unique_ptr<T, base::Free<free_bytes>>;

const unsigned char* begin(std::string_view bytes) {
    return reinterpret_cast<const unsigned char*>(bytes.data());
}

Certificate read_certificate(std::string_view bytes) {
    const unsigned char* at = begin(bytes);
    Certificate out(d2i_X509(nullptr, &at, static_cast<long>(bytes.size())));
    ERR_clear_error();
    return at == begin(bytes) + bytes.size() ? std::move(out) : nullptr;
}

Request read_request(std::string_view bytes) {
    const unsigned char* at = begin(bytes);
    Request out(d2i_X509_REQ(nullptr, &at, static_cast<long>(bytes.size())));
    ERR_clear_error();
    return out;
}

Key read_key(std::string_view bytes) {
    const unsigned char* at = begin(bytes);
    Key out(d2i_AutoPrivateKey(nullptr, &at, static_cast<long>(bytes.size())));
    ERR_clear_error();
    return out;
}

bool is_key(const PemBlock& block) {
    return block.type == "PRIVATE KEY" || block.type.ends_with(" PRIVATE KEY");
}

std::string types_of(const std::vector<PemBlock>& blocks) {
    std::vector<std::string_view> types;
    for (const auto& block : blocks)
        types.push_back(block.type);
    return fmt::format("[{}]", fmt::join(types, " "));
}

}  // namespace

std::string bad_certificate(std::string_view bytes) {
    const auto parsed = base::parse_x509(bytes);
    return parsed ? "" : parsed.error().message;
}

std::string bad_signing_request(std::string_view bytes) {
    const Request request = read_request(bytes);
    const Key key(request ? X509_REQ_get_pubkey(request.get()) : nullptr);
    const bool is_signed = key && X509_REQ_verify(request.get(), key.get()) == 1;
    ERR_clear_error();
    if (!request) return "asn1: structure error: malformed certificate request";
    return is_signed ? ""
                     : "x509: invalid signature: parent certificate cannot sign this kind of "
                       "certificate";
}

namespace {

std::vector<std::string> parts_of(const X509_NAME* name, int nid) {
    std::vector<std::string> out;
    for (int i = X509_NAME_get_index_by_NID(name, nid, -1); i >= 0;
         i = X509_NAME_get_index_by_NID(name, nid, i))
        out.emplace_back(base::asn1_bytes(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i))));
    return out;
}

std::string ip_text(const ASN1_OCTET_STRING* bytes) {
    char out[INET6_ADDRSTRLEN] = "";
    const int family = ASN1_STRING_length(bytes) == 4 ? AF_INET : AF_INET6;
    if (family == AF_INET || ASN1_STRING_length(bytes) == 16)
        inet_ntop(family, ASN1_STRING_get0_data(bytes), out, sizeof out);
    return out;
}

void add_name(const GENERAL_NAME& name, SigningRequest* out) {
    if (name.type == GEN_DNS) out->dns_names.emplace_back(base::asn1_bytes(name.d.dNSName));
    if (name.type == GEN_IPADD) out->ip_addresses.push_back(ip_text(name.d.iPAddress));
    if (name.type == GEN_EMAIL) out->emails.emplace_back(base::asn1_bytes(name.d.rfc822Name));
    if (name.type == GEN_URI)
        out->uris.emplace_back(base::asn1_bytes(name.d.uniformResourceIdentifier));
}

void add_names(const X509_EXTENSIONS* extensions, SigningRequest* out) {
    const std::unique_ptr<GENERAL_NAMES, base::Free<GENERAL_NAMES_free>> names(
        static_cast<GENERAL_NAMES*>(
            X509V3_get_d2i(extensions, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; names && i < sk_GENERAL_NAME_num(names.get()); ++i)
        add_name(*sk_GENERAL_NAME_value(names.get(), i), out);
    ERR_clear_error();
}

// `key`: null when it is of an unknown type.
PublicKey described(const EVP_PKEY* key) {
    PublicKey out;
    unsigned char* data = nullptr;
    const int size = i2d_PUBKEY(key, &data);
    const Bytes<unsigned char> held(data);
    if (size > 0) {
        out.bytes.assign(data, data + size);
        out.bits = EVP_PKEY_get_bits(key);
        if (const char* type = EVP_PKEY_get0_type_name(key)) out.type = type;
        char group[64] = "";
        EVP_PKEY_get_group_name(key, group, sizeof group, nullptr);
        if (const char* curve = EC_curve_nid2nist(OBJ_sn2nid(group))) out.curve = curve;
    }
    ERR_clear_error();
    return out;
}

void free_extensions(STACK_OF(X509_EXTENSION) * extensions) {
    sk_X509_EXTENSION_pop_free(extensions, X509_EXTENSION_free);
}

}  // namespace

std::optional<SigningRequest> read_signing_request(std::string_view pem) {
    const auto blocks = pem_blocks(pem);
    if (blocks.empty()) return std::nullopt;
    const Request request = read_request(blocks[0].bytes);
    if (!request) return std::nullopt;
    const X509_NAME* subject = X509_REQ_get_subject_name(request.get());
    SigningRequest out;
    if (const auto names = parts_of(subject, NID_commonName); !names.empty())
        out.common_name = names.back();
    out.organizations = parts_of(subject, NID_organizationName);
    const std::unique_ptr<STACK_OF(X509_EXTENSION), base::Free<free_extensions>> extensions(
        X509_REQ_get_extensions(request.get()));
    add_names(extensions.get(), &out);
    return out;
}

std::optional<PublicKey> key_of_request(std::string_view bytes) {
    const Request request = read_request(bytes);
    if (!request) return std::nullopt;
    return described(X509_REQ_get0_pubkey(request.get()));
}

std::optional<CertificateFacts> facts_of_certificate(std::string_view bytes) {
    const Certificate held = read_certificate(bytes);
    X509* certificate = held.get();
    if (certificate == nullptr) return std::nullopt;
    CertificateFacts out{.key = described(X509_get0_pubkey(certificate)),
                         .not_before_s = base::asn1_seconds(X509_get0_notBefore(certificate)),
                         .not_after_s = base::asn1_seconds(X509_get0_notAfter(certificate)),
                         .is_authority = (X509_get_extension_flags(certificate) & EXFLAG_CA) != 0};
    add_names(X509_get0_extensions(certificate), &out.names);
    return out;
}

std::string authorities_in(std::string_view pem) {
    const Bio out(BIO_new(BIO_s_mem()));
    std::set<std::string> seen;
    for (const auto& block : pem_blocks(pem))
        if (const auto facts = facts_of_certificate(block.bytes);
            facts && facts->is_authority && seen.insert(block.bytes).second)
            PEM_write_bio_X509(out.get(), read_certificate(block.bytes).get());
    char* text = nullptr;
    const long size = BIO_get_mem_data(out.get(), &text);
    return {text, text + size};
}

std::string bad_key_pair(std::string_view certificate, std::string_view key) {
    const auto certificates = pem_blocks(certificate);
    const auto leaf = std::ranges::find(certificates, "CERTIFICATE", &PemBlock::type);
    if (certificates.empty()) return "tls: failed to find any PEM data in certificate input";
    if (leaf == certificates.end()) {
        if (certificates.size() == 1 && is_key(certificates[0]))
            return "tls: failed to find certificate PEM data in certificate input, but did find a "
                   "private key; PEM inputs may have been switched";
        return fmt::format(
            "tls: failed to find \"CERTIFICATE\" PEM block in certificate input "
            "after skipping PEM blocks of the following types: {}",
            types_of(certificates));
    }
    const auto keys = pem_blocks(key);
    const auto own = std::ranges::find_if(keys, is_key);
    if (keys.empty()) return "tls: failed to find any PEM data in key input";
    if (own == keys.end()) {
        if (keys.size() == 1 && keys[0].type == "CERTIFICATE")
            return "tls: found a certificate rather than a key in the PEM for the private key";
        return fmt::format(
            "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in "
            "key input after skipping PEM blocks of the following types: {}",
            types_of(keys));
    }
    const Certificate parsed = read_certificate(leaf->bytes);
    if (!parsed) return bad_certificate(leaf->bytes);
    const Key secret = read_key(own->bytes);
    if (!secret) return "tls: failed to parse private key";
    const bool fits = X509_check_private_key(parsed.get(), secret.get()) == 1;
    ERR_clear_error();
    return fits ? "" : "tls: private key does not match public key";
}

}  // namespace kinds
