#include "net/chain_verifier.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "base/x509.h"
#include "net/certificate_names.h"
#include "net/common_name.h"
#include "net/tls_session.h"

namespace net {
namespace {

constexpr int kMaxSignatureChecks = 100;
constexpr int kMinRsaBits = 1024;
constexpr int kMaxRsaBits = 8192;

void free_certificates(STACK_OF(X509) * certificates) {
    sk_X509_pop_free(certificates, X509_free);
}
using CertificateStack = std::unique_ptr<STACK_OF(X509), base::Free<free_certificates>>;

// Null if the certificate lacks it. Only version 3 has extensions.
template <class T, void (*Release)(T*)>
std::unique_ptr<T, base::Free<Release>> decoded(const X509* certificate, int nid) {
    if (X509_get_version(certificate) != X509_VERSION_3) return nullptr;
    return std::unique_ptr<T, base::Free<Release>>(
        static_cast<T*>(X509_get_ext_d2i(certificate, nid, nullptr, nullptr)));
}

auto alternative_names(const X509* certificate) {
    return decoded<GENERAL_NAMES, GENERAL_NAMES_free>(certificate, NID_subject_alt_name);
}

auto name_constraints(const X509* certificate) {
    return decoded<NAME_CONSTRAINTS, NAME_CONSTRAINTS_free>(certificate, NID_name_constraints);
}

// Names are equal only if their encodings are.
std::string_view encoding_of(const X509_NAME* name) {
    const unsigned char* der = nullptr;
    std::size_t size = 0;
    X509_NAME_get0_der(name, &der, &size);
    return {reinterpret_cast<const char*>(der), size};
}

bool has_only_known_types(const STACK_OF(GENERAL_SUBTREE) * subtrees) {
    for (int i = 0; i < sk_GENERAL_SUBTREE_num(subtrees); ++i)
        if (!is_known_name_type(sk_GENERAL_SUBTREE_value(subtrees, i)->base->type)) return false;
    return true;
}

bool is_understood(const X509* certificate, int nid) {
    if (nid == NID_subject_alt_name) {
        const auto names = alternative_names(certificate);
        for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i)
            if (is_known_name_type(sk_GENERAL_NAME_value(names.get(), i)->type)) return true;
        return false;
    }
    if (nid == NID_name_constraints) {
        const auto constraints = name_constraints(certificate);
        return constraints && has_only_known_types(constraints->permittedSubtrees) &&
               has_only_known_types(constraints->excludedSubtrees);
    }
    constexpr std::array kOthers = {NID_key_usage,          NID_basic_constraints,
                                    NID_ext_key_usage,      NID_crl_distribution_points,
                                    NID_policy_mappings,    NID_certificate_policies,
                                    NID_policy_constraints, NID_inhibit_any_policy};
    return std::ranges::count(kOthers, nid) > 0;
}

// The functions below return X509_V_OK, or the code of what is wrong.

int check_alone(const X509* certificate, const ChainUse& use) {
    const bool has_extensions = X509_get_version(certificate) == X509_VERSION_3;
    for (int i = 0; has_extensions && i < X509_get_ext_count(certificate); ++i)
        if (X509_EXTENSION* extension = X509_get_ext(certificate, i);
            X509_EXTENSION_get_critical(extension) != 0 &&
            !is_understood(certificate, OBJ_obj2nid(X509_EXTENSION_get_object(extension))))
            return X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION;
    const std::time_t now = use.now_s;
    if (ASN1_TIME_cmp_time_t(X509_get0_notBefore(certificate), now) > 0)
        return X509_V_ERR_CERT_NOT_YET_VALID;
    if (ASN1_TIME_cmp_time_t(X509_get0_notAfter(certificate), now) < (use.is_exact ? 0 : 1))
        return X509_V_ERR_CERT_HAS_EXPIRED;
    return X509_V_OK;
}

int check_signature(X509* child, const X509* issuer) {
    EVP_PKEY* key = X509_get0_pubkey(issuer);
    if (key == nullptr) return X509_V_ERR_UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY;
    const int type = EVP_PKEY_get_base_id(key);
    if (type != EVP_PKEY_RSA && type != EVP_PKEY_EC && type != EVP_PKEY_ED25519)
        return X509_V_ERR_UNABLE_TO_DECODE_ISSUER_PUBLIC_KEY;
    if (X509_verify(child, key) != 1) return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    if (type == EVP_PKEY_RSA && EVP_PKEY_get_bits(key) < kMinRsaBits)
        return X509_V_ERR_CA_KEY_TOO_SMALL;
    // For RSA-PSS, the flag also says that the salt is as long as the hash.
    int hash = NID_undef;
    std::uint32_t flags = 0;
    X509_get_signature_info(child, &hash, nullptr, nullptr, &flags);
    const bool is_sha2 = hash == NID_sha256 || hash == NID_sha384 || hash == NID_sha512;
    const bool is_allowed =
        type == EVP_PKEY_ED25519 || (is_sha2 && (flags & X509_SIG_INFO_TLS) != 0);
    return is_allowed ? X509_V_OK : X509_V_ERR_CA_MD_TOO_WEAK;
}

// `below`: the number of intermediates between it and the leaf.
int check_may_sign(const X509* issuer, bool is_trusted, long below) {
    const auto basic =
        decoded<BASIC_CONSTRAINTS, BASIC_CONSTRAINTS_free>(issuer, NID_basic_constraints);
    const bool is_old_root = is_trusted && X509_get_version(issuer) != X509_VERSION_3;
    if (basic ? basic->ca == 0 : !is_old_root) return X509_V_ERR_INVALID_CA;
    if (basic && basic->pathlen != nullptr && below > ASN1_INTEGER_get(basic->pathlen))
        return X509_V_ERR_PATH_LENGTH_EXCEEDED;
    constexpr int kCertSignBit = 5;
    const auto usage = decoded<ASN1_BIT_STRING, ASN1_BIT_STRING_free>(issuer, NID_key_usage);
    if (usage && base::asn1_bytes(usage.get()).find_first_not_of('\0') != std::string_view::npos &&
        ASN1_BIT_STRING_get_bit(usage.get(), kCertSignBit) == 0)
        return X509_V_ERR_KEYUSAGE_NO_CERTSIGN;
    return X509_V_OK;
}

bool allows_purpose(const X509* certificate, int purpose) {
    const auto usages =
        decoded<EXTENDED_KEY_USAGE, EXTENDED_KEY_USAGE_free>(certificate, NID_ext_key_usage);
    for (int i = 0; i < sk_ASN1_OBJECT_num(usages.get()); ++i)
        if (const int nid = OBJ_obj2nid(sk_ASN1_OBJECT_value(usages.get(), i));
            nid == purpose || nid == NID_anyExtendedKeyUsage)
            return true;
    return sk_ASN1_OBJECT_num(usages.get()) <= 0;
}

// Policies matter only if a certificate requires or maps one.
bool obeys_policies(STACK_OF(X509) * chain) {
    bool matters = false;
    for (int i = 0; i + 1 < sk_X509_num(chain); ++i)
        for (const int nid : {NID_policy_constraints, NID_policy_mappings})
            matters = matters || X509_get_ext_by_NID(sk_X509_value(chain, i), nid, -1) >= 0;
    if (!matters) return true;
    STACK_OF(ASN1_OBJECT)* any = sk_ASN1_OBJECT_new_null();
    sk_ASN1_OBJECT_push(any, OBJ_nid2obj(NID_any_policy));
    X509_POLICY_TREE* tree = nullptr;
    int is_explicit = 0;
    const int result = X509_policy_check(&tree, &is_explicit, chain, any, 0);
    X509_policy_tree_free(tree);
    sk_ASN1_OBJECT_free(any);
    return result == X509_PCY_TREE_VALID;
}

// Whether they are the same CA or leaf, though perhaps signed by different issuers.
bool is_same_holder(const X509* a, const X509* b) {
    const auto names = [](const X509* one) -> std::optional<std::string_view> {
        const int at = X509_get_ext_by_NID(one, NID_subject_alt_name, -1);
        if (at < 0) return std::nullopt;
        return base::asn1_bytes(X509_EXTENSION_get_data(X509_get_ext(one, at)));
    };
    return encoding_of(X509_get_subject_name(a)) == encoding_of(X509_get_subject_name(b)) &&
           base::asn1_bytes(X509_get0_pubkey_bitstr(a)) ==
               base::asn1_bytes(X509_get0_pubkey_bitstr(b)) &&
           names(a) == names(b);
}

// A depth-first search for one valid chain.
class ChainSearch {
  public:
    ChainSearch(X509_STORE_CTX* context, const ChainUse& use) : context_(context), use_(use) {}

    // Returns X509_V_OK, or the most telling cause among the chains that were tried.
    int run() {
        X509* leaf = X509_STORE_CTX_get0_cert(context_);
        const STACK_OF(X509)* sent = X509_STORE_CTX_get0_untrusted(context_);
        for (int i = -1; i < std::max(sk_X509_num(sent), 0); ++i) {
            const X509* one = i < 0 ? leaf : sk_X509_value(sent, i);
            if (!base::check_x509(one)) return X509_V_ERR_INVALID_EXTENSION;
            if (rsa_bits(one).value_or(0) > kMaxRsaBits) return X509_V_ERR_CERT_REJECTED;
        }
        if (rsa_bits(leaf).value_or(kMinRsaBits) < kMinRsaBits) return X509_V_ERR_EE_KEY_TOO_SMALL;
        if (const int fault = check_alone(leaf, use_)) return fault;
        if (!use_.host.empty() && !has_name(leaf, use_.host)) return X509_V_ERR_HOSTNAME_MISMATCH;
        path_ = {leaf};
        return (is_trusted(leaf) ? finish() : extend()) ? X509_V_OK : fault_;
    }

  private:
    static bool has_name(X509* leaf, const std::string& name) {
        if (name.starts_with(kCommonNameMark))
            return name == by_common_name(identity_of(leaf).common_name);
        return names_cover_host(alternative_names(leaf).get(), name);
    }

    static std::optional<int> rsa_bits(const X509* certificate) {
        const EVP_PKEY* key = X509_get0_pubkey(certificate);
        if (key == nullptr || EVP_PKEY_get_base_id(key) != EVP_PKEY_RSA) return std::nullopt;
        return EVP_PKEY_get_bits(key);
    }

    bool is_trusted(const X509* leaf) const {
        const CertificateStack same(
            X509_STORE_CTX_get1_certs(context_, X509_get_subject_name(leaf)));
        for (int i = 0; i < sk_X509_num(same.get()); ++i)
            if (X509_cmp(sk_X509_value(same.get(), i), leaf) == 0) return true;
        return false;
    }

    bool fail(int fault) {
        if (fault_ == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY) fault_ = fault;
        return false;
    }

    bool extend() {
        const CertificateStack trusted(
            X509_STORE_CTX_get1_certs(context_, X509_get_issuer_name(path_.back())));
        return extend_with(trusted.get(), true) ||
               extend_with(X509_STORE_CTX_get0_untrusted(context_), false);
    }

    // Key identifiers decide only which issuer is tried first.
    std::vector<X509*> issuers_among(const STACK_OF(X509) * candidates) const {
        const std::string_view name = encoding_of(X509_get_issuer_name(path_.back()));
        const ASN1_OCTET_STRING* wanted = X509_get0_authority_key_id(path_.back());
        std::vector<X509*> out;
        for (int i = 0; i < sk_X509_num(candidates); ++i) {
            X509* one = sk_X509_value(candidates, i);
            if (encoding_of(X509_get_subject_name(one)) != name) continue;
            const ASN1_OCTET_STRING* id = X509_get0_subject_key_id(one);
            const bool matches =
                id != nullptr && wanted != nullptr && ASN1_STRING_cmp(id, wanted) == 0;
            out.insert(matches ? out.begin() : out.end(), one);
        }
        return out;
    }

    bool extend_with(const STACK_OF(X509) * candidates, bool are_trusted) {
        for (X509* issuer : issuers_among(candidates)) {
            if (std::ranges::any_of(path_,
                                    [issuer](X509* one) { return is_same_holder(one, issuer); }))
                continue;
            if (++signature_checks_ > kMaxSignatureChecks)
                return fail(X509_V_ERR_CERT_CHAIN_TOO_LONG);
            int fault = check_signature(path_.back(), issuer);
            if (fault == X509_V_OK)
                fault = check_may_sign(issuer, are_trusted, std::ssize(path_) - 1);
            if (fault == X509_V_OK) fault = check_alone(issuer, use_);
            if (fault != X509_V_OK) {
                fail(fault);
                continue;
            }
            path_.push_back(issuer);
            if (are_trusted ? finish() : extend()) return true;
            path_.pop_back();
        }
        return false;
    }

    // Checks what concerns the whole path, which now ends with a trusted certificate.
    bool finish() {
        CertificateStack chain(sk_X509_new_null());
        for (X509* one : path_) {
            if (!allows_purpose(one, use_.is_server ? NID_server_auth : NID_client_auth))
                return fail(X509_V_ERR_INVALID_PURPOSE);
            const auto constraints = name_constraints(one);
            for (int i = 0; constraints && i < sk_X509_num(chain.get()); ++i)
                if (!names_obey(alternative_names(sk_X509_value(chain.get(), i)).get(),
                                *constraints))
                    return fail(X509_V_ERR_PERMITTED_VIOLATION);
            if (X509_add_cert(chain.get(), one, X509_ADD_FLAG_UP_REF) != 1)
                return fail(X509_V_ERR_OUT_OF_MEM);
        }
        if (!obeys_policies(chain.get())) return fail(X509_V_ERR_NO_EXPLICIT_POLICY);
        X509_STORE_CTX_set0_verified_chain(context_, chain.release());
        return true;
    }

    X509_STORE_CTX* context_;
    const ChainUse& use_;
    std::vector<X509*> path_;  // from the leaf
    int signature_checks_ = 0;
    int fault_ = X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
};

}  // namespace

bool verify_certificate_chain(X509_STORE_CTX* context, const ChainUse& use) {
    const int result = ChainSearch(context, use).run();
    // Signatures that did not match have left errors, which would hide the handshake's own.
    ERR_clear_error();
    X509_STORE_CTX_set_error(context, result);
    return result == X509_V_OK;
}

}  // namespace net
