#pragma once
// Typed causes of a failed client call, so that callers need not inspect the error's message. Pure.

#include "base/error.h"

namespace net {

// The `detail` of errors from the HTTP and gRPC clients. An error without one has none of these.
struct CallFailure final : base::ErrorDetail {
    bool not_processed = false;         // the server cannot have seen the request
    bool closed_by_server = false;      // as a TLS server does with a plain-text client
    bool rejected_certificate = false;  // either side has rejected the other's certificate
    bool requires_certificate = false;  // the server wants a client certificate, and got none
};

// Returns the causes that `error` carries.
inline CallFailure call_failure(const base::Error& error) {
    const auto* failure = dynamic_cast<const CallFailure*>(error.detail.get());
    return failure != nullptr ? *failure : CallFailure();
}

}  // namespace net
