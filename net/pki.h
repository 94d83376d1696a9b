#pragma once
// A small certificate authority: what `coxctl cluster up` and the tests make their certificates
// with. ECDSA P-256 keys, SHA-256 signatures, X.509 v3. Values are PEM text; nothing is kept. May
// be used on any thread; takes well under a millisecond a certificate.

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace net {

// A certificate and its private key, both PEM.
struct KeyPair {
    std::string certificate;
    std::string key;
};

struct CertificateSpec {
    std::string common_name;
    std::vector<std::string> organizations;
    std::vector<std::string> dns_names;
    std::vector<std::string> ip_addresses;  // v4 or v6; InvalidArgument when one is neither
    bool server = false;                    // extended key usage serverAuth
    bool client = false;                    // extended key usage clientAuth; peers have both
    bool authority = false;                 // it may sign further ones
    std::chrono::seconds validity = std::chrono::hours(24 * 365);  // but no longer than the CA
    // For sign_request(): also certify the request's other subject attributes (C, ST, L, street,
    // postal code, OU, serial number) and its email and URI SANs. They name no Kubernetes identity.
    bool keep_request_details = false;
};

// How long before its issuance a certificate becomes valid, as with upstream's signer.
inline constexpr std::chrono::seconds kBackdating{300};

// A self-signed CA.
base::Result<KeyPair> make_ca(const std::string& common_name,
                              std::chrono::seconds validity = std::chrono::hours(24 * 3650));
// A certificate signed by `ca`. Valid from five minutes ago, against skewed clocks. The key is
// in SEC1 form: fabric8's Java client takes every PKCS #8 key for RSA.
base::Result<KeyPair> issue_certificate(const KeyPair& ca, const CertificateSpec& spec);
// The authority of `certificate`, as signed by `ca`: with this in the chain, those who believe only
// `ca` believe what the other one has signed.
base::Result<std::string> cross_sign(const KeyPair& ca, std::string_view certificate);

// The certificate of the self-signed `ca`, with the same key, subject and expiry, but valid from
// five minutes before `from`. Whatever the CA has signed still verifies.
base::Result<std::string> redate_ca(const KeyPair& ca, std::chrono::system_clock::time_point from);

// A request for a certificate (PKCS #10), and the private key that stays with who asks.
struct CertificateRequest {
    std::string request;
    std::string key;
};
base::Result<CertificateRequest> make_request(const std::string& common_name);
// The certificate for the key of a request. What it says is `spec`'s affair alone. InvalidArgument
// when the request is none, or not signed with its own key.
base::Result<std::string> sign_request(const KeyPair& ca, const CertificateSpec& spec,
                                       std::string_view request);

// A bare P-256 key pair, for signing service account tokens: PKCS #8 and SubjectPublicKeyInfo.
struct SigningKey {
    std::string private_pem;
    std::string public_pem;
};
base::Result<SigningKey> make_signing_key();

// Writes `<path_prefix>.crt` (0644) and `<path_prefix>.key` (0600). Blocks: start-up only.
base::Status write_key_pair(const KeyPair& pair, const std::string& path_prefix);
base::Result<KeyPair> read_key_pair(const std::string& path_prefix);

// What a PEM certificate says, for checks and `coxctl`.
struct CertificateInfo {
    std::string common_name;
    std::string issuer;  // its common name
    std::vector<std::string> organizations;
    std::vector<std::string> dns_names;
    std::vector<std::string> ip_addresses;
    std::string public_key;  // SubjectPublicKeyInfo in DER
    bool is_ca = false;
    std::chrono::system_clock::time_point not_before;
    std::chrono::system_clock::time_point not_after;
};
base::Result<CertificateInfo> parse_certificate(std::string_view pem);

}  // namespace net
