#pragma once
// Verifies certificate chains by the rules of Go's crypto/x509, which every other program of a
// cluster uses. OpenSSL decodes the certificates and checks the signatures. Its own verifier
// rejects chains that Go programs make, such as a leaf with its CA's subject, and accepts some that
// Go rejects, such as a host that only the common name has. Any thread.

#include <openssl/x509.h>

#include <cstdint>
#include <string>

namespace net {

struct ChainUse {
    bool is_server = true;   // whether the leaf is a server's or a client's
    std::string host;        // the name or IP address that the leaf must have; "" for any
    std::int64_t now_s = 0;  // since 1970
    bool is_exact = false;   // otherwise, it is some moment within that second
};

// Replaces X509_verify_cert(). `context` has the leaf, the intermediates that came with it, and
// the trusted certificates, any of which may end a chain. On success, it gets the chain. On
// failure, it gets the X509_V_ERR_ code of the cause. At most 100 signatures are checked.
bool verify_certificate_chain(X509_STORE_CTX* context, const ChainUse& use);

}  // namespace net
