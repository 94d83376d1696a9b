#pragma once
// Reads X.509 certificates, and accepts those that Go's crypto/x509 parses. OpenSSL alone decodes
// extensions only on demand, and knows more kinds of keys. Pure; any thread.

#include <openssl/x509.h>

#include <memory>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace base {

struct FreeX509 {
    void operator()(X509* certificate) const { X509_free(certificate); }
};
using X509Ptr = std::unique_ptr<X509, FreeX509>;

// InvalidArgument, with the cause, if Go would not parse a certificate that OpenSSL has decoded.
Status check_x509(const X509* certificate);

// Decodes and checks exactly one DER certificate. InvalidArgument.
Result<X509Ptr> parse_x509(std::string_view der);

// The valid certificates of a CA bundle, in order. Other blocks and other text are skipped.
std::vector<X509Ptr> certificates_in(std::string_view pem);

// A view of the content of `text`.
std::string_view asn1_bytes(const ASN1_STRING* text);

}  // namespace base
