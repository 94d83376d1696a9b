#include "base/x509.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <set>
#include <string>

#include "base/pem.h"

namespace base {
namespace {

Error malformed(std::string_view cause) {
    ERR_clear_error();
    return invalid_argument(fmt::format("x509: {}", cause));
}

bool is_ia5(std::string_view text) {
    return std::ranges::all_of(text, [](unsigned char c) { return c < 0x80; });
}

bool is_valid_attribute(const ASN1_STRING* value) {
    // Go also allows '*' and '&'.
    constexpr std::string_view kPrintable =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 '()+,-./:=?*&";
    const std::string_view text = asn1_bytes(value);
    switch (ASN1_STRING_type(value)) {
        case V_ASN1_PRINTABLESTRING:
            return text.find_first_not_of(kPrintable) == std::string_view::npos;
        case V_ASN1_NUMERICSTRING:
            return text.find_first_not_of("0123456789 ") == std::string_view::npos;
        case V_ASN1_IA5STRING:
            return is_ia5(text);
        case V_ASN1_UTF8STRING:  // OpenSSL has checked these
        case V_ASN1_BMPSTRING:
        case V_ASN1_T61STRING:
            return true;
        default:
            return false;
    }
}

Status check_distinguished_name(const X509_NAME* name) {
    for (int i = 0; i < X509_NAME_entry_count(name); ++i)
        if (!is_valid_attribute(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, i))))
            return malformed("invalid RDNSequence: invalid attribute value");
    return {};
}

Status check_curve(const X509* certificate) {
    ASN1_OBJECT* type = nullptr;
    const unsigned char* point = nullptr;
    int size = 0;
    X509_ALGOR* algorithm = nullptr;
    X509_PUBKEY_get0_param(&type, &point, &size, &algorithm, X509_get_X509_PUBKEY(certificate));
    if (OBJ_obj2nid(type) != NID_X9_62_id_ecPublicKey) return {};
    int tag = 0;
    const void* parameter = nullptr;
    X509_ALGOR_get0(nullptr, &tag, &parameter, algorithm);
    constexpr std::array kCurves = {NID_secp224r1, NID_X9_62_prime256v1, NID_secp384r1,
                                    NID_secp521r1};
    if (tag != V_ASN1_OBJECT ||
        std::ranges::count(kCurves, OBJ_obj2nid(static_cast<const ASN1_OBJECT*>(parameter))) == 0)
        return malformed("unsupported elliptic curve");
    if (size == 0 || point[0] != 4) return malformed("the public key is a compressed point");
    return {};
}

Status check_alternative_names(const GENERAL_NAMES* names) {
    for (int i = 0; i < sk_GENERAL_NAME_num(names); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(names, i);
        const int type = name->type;
        if ((type == GEN_DNS || type == GEN_EMAIL || type == GEN_URI) &&
            !is_ia5(asn1_bytes(name->d.ia5)))
            return malformed("a subject alternative name is not ASCII");
        if (type != GEN_IPADD) continue;
        if (const int size = ASN1_STRING_length(name->d.ip); size != 4 && size != 16)
            return malformed(fmt::format("cannot parse IP address of length {}", size));
    }
    return {};
}

Status check_extension(X509_EXTENSION* extension) {
    constexpr std::array kNeverCritical = {NID_authority_key_identifier, NID_subject_key_identifier,
                                           NID_info_access};
    constexpr std::array kDecoded = {NID_key_usage,
                                     NID_basic_constraints,
                                     NID_subject_alt_name,
                                     NID_name_constraints,
                                     NID_crl_distribution_points,
                                     NID_authority_key_identifier,
                                     NID_policy_constraints,
                                     NID_ext_key_usage,
                                     NID_subject_key_identifier,
                                     NID_certificate_policies,
                                     NID_policy_mappings,
                                     NID_inhibit_any_policy,
                                     NID_info_access};
    const int nid = OBJ_obj2nid(X509_EXTENSION_get_object(extension));
    if (std::ranges::count(kDecoded, nid) == 0) return {};
    if (X509_EXTENSION_get_critical(extension) != 0 && std::ranges::count(kNeverCritical, nid) > 0)
        return malformed(fmt::format("the extension {} is marked critical", OBJ_nid2sn(nid)));
    void* value = X509V3_EXT_d2i(extension);
    if (value == nullptr) return malformed(fmt::format("invalid extension {}", OBJ_nid2sn(nid)));
    Status status;
    if (nid == NID_subject_alt_name)
        status = check_alternative_names(static_cast<GENERAL_NAMES*>(value));
    if (nid == NID_basic_constraints &&
        ASN1_INTEGER_get(static_cast<BASIC_CONSTRAINTS*>(value)->pathlen) < 0)
        status = malformed("invalid basic constraints");
    ASN1_item_free(static_cast<ASN1_VALUE*>(value), ASN1_ITEM_ptr(X509V3_EXT_get(extension)->it));
    return status;
}

}  // namespace

std::int64_t asn1_seconds(const ASN1_TIME* time) {
    std::tm parts{};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

std::string_view asn1_bytes(const ASN1_STRING* text) {
    return {reinterpret_cast<const char*>(ASN1_STRING_get0_data(text)),
            static_cast<std::size_t>(ASN1_STRING_length(text))};
}

Status check_x509(const X509* certificate) {
    const long version = X509_get_version(certificate);
    if (version < X509_VERSION_1 || version > X509_VERSION_3) return malformed("invalid version");
    if (ASN1_STRING_type(X509_get0_serialNumber(certificate)) == V_ASN1_NEG_INTEGER)
        return malformed("negative serial number");
    const X509_ALGOR* outer = nullptr;
    X509_get0_signature(nullptr, &outer, certificate);
    if (X509_ALGOR_cmp(outer, X509_get0_tbs_sigalg(certificate)) != 0)
        return malformed("inner and outer signature algorithm identifiers don't match");
    if (ASN1_TIME_check(X509_get0_notBefore(certificate)) != 1 ||
        ASN1_TIME_check(X509_get0_notAfter(certificate)) != 1)
        return malformed("malformed validity");
    TRY_VOID(check_distinguished_name(X509_get_issuer_name(certificate)));
    TRY_VOID(check_distinguished_name(X509_get_subject_name(certificate)));
    TRY_VOID(check_curve(certificate));
    std::set<std::string_view> seen;
    for (int i = 0; version == X509_VERSION_3 && i < X509_get_ext_count(certificate); ++i) {
        X509_EXTENSION* extension = X509_get_ext(certificate, i);
        const ASN1_OBJECT* id = X509_EXTENSION_get_object(extension);
        if (!seen.emplace(reinterpret_cast<const char*>(OBJ_get0_data(id)), OBJ_length(id)).second)
            return malformed("certificate contains a duplicate extension");
        TRY_VOID(check_extension(extension));
    }
    return {};
}

Result<X509Ptr> parse_x509(std::string_view der) {
    const auto* begin = reinterpret_cast<const unsigned char*>(der.data());
    const unsigned char* at = begin;
    X509Ptr certificate(d2i_X509(nullptr, &at, static_cast<long>(der.size())));
    if (!certificate) return malformed("malformed certificate");
    if (at != begin + der.size()) return malformed("trailing data");
    TRY_VOID(check_x509(certificate.get()));
    return certificate;
}

std::vector<X509Ptr> certificates_in(std::string_view pem) {
    std::vector<X509Ptr> out;
    for (const PemBlock& block : pem_blocks(pem))
        if (block.type == "CERTIFICATE" && !block.has_headers)
            if (auto certificate = parse_x509(block.bytes)) out.push_back(std::move(*certificate));
    return out;
}

}  // namespace base
