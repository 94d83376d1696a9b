#pragma once
// Reads X.509 certificates, and accepts those that Go's crypto/x509 parses. OpenSSL alone decodes
// extensions only on demand, and knows more kinds of keys. Pure; any thread.

#include <openssl/x509.h>

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace base {

// The deleter for a std::unique_ptr that owns an object of OpenSSL. It calls `Release`.
template <auto Release>
struct Free {
    template <class T>
    void operator()(T* object) const {
        Release(object);
    }
};
using X509Ptr = std::unique_ptr<X509, Free<X509_free>>;

// InvalidArgument, with the cause, if Go would not parse a certificate that OpenSSL has decoded.
Status check_x509(const X509* certificate);

// Decodes and checks exactly one DER certificate. InvalidArgument.
Result<X509Ptr> parse_x509(std::string_view der);

// The valid certificates of a CA bundle, in order. Other blocks and other text are skipped.
std::vector<X509Ptr> certificates_in(std::string_view pem);

// A view of the content of `text`.
std::string_view asn1_bytes(const ASN1_STRING* text);

// Seconds since the Unix epoch; 0 if `time` is malformed.
std::int64_t asn1_seconds(const ASN1_TIME* time);

}  // namespace base
