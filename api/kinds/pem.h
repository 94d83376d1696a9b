#pragma once
// PEM: what objects hold of certificates, their keys and requests. Pure.

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/pem.h"

namespace kinds {

using base::pem_blocks;
using base::PemBlock;

// "" where the bytes are a certificate, or a request that its own key signed; else what is wrong.
std::string bad_certificate(std::string_view bytes);
std::string bad_signing_request(std::string_view bytes);
// What a request asks a certificate to say.
struct SigningRequest {
    std::string common_name;
    std::vector<std::string> organizations;
    std::vector<std::string> dns_names;
    std::vector<std::string> ip_addresses;
    std::vector<std::string> emails;
    std::vector<std::string> uris;
};
// Of a PEM text; nullopt where it has none that can be read.
std::optional<SigningRequest> read_signing_request(std::string_view pem);

struct PublicKey {
    std::string type;   // "RSA", "EC", "ED25519", …
    std::string curve;  // "P-256"; "" when NIST has no name for it
    int bits = 0;
    std::string bytes;

    bool operator==(const PublicKey&) const = default;
};
struct CertificateFacts {
    PublicKey key;
    SigningRequest names;  // the alternative ones
    std::int64_t not_before_s = 0;
    std::int64_t not_after_s = 0;
    bool is_authority = false;
};
// Of a block's bytes; nullopt where they cannot be read.
std::optional<PublicKey> key_of_request(std::string_view bytes);
std::optional<CertificateFacts> facts_of_certificate(std::string_view bytes);
// The certificates of authorities in a PEM text, each once: what a trust bundle may hold.
std::string authorities_in(std::string_view pem);

// Why a certificate and a key do not belong together, in the words of Go's crypto/tls; "" where
// they do.
std::string bad_key_pair(std::string_view certificate, std::string_view key);

}  // namespace kinds
