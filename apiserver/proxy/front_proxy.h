#pragma once
// FrontProxy: by which certificate API servers behind this one know that a request comes from it,
// and so believe who it says the user is. All API servers of a store share the authority that signs
// these; it lies in the store, and is told to others in the ConfigMap
// extension-apiserver-authentication. --proxy-client-cert-file replaces that CA. API loop.

#include <chrono>
#include <string>

#include "apiserver/auth/options.h"
#include "apiserver/registry/registry.h"
#include "net/pki.h"
#include "net/tls.h"

namespace apiserver {

class FrontProxy {
  public:
    FrontProxy(Registry& registry, FrontProxyOptions options)
        : registry_(registry), options_(std::move(options)) {}

    // Makes and renews what is due. To be called at the start, and now and then. The built-in CA
    // is published beside a configured one only if there is an aggregated API server to use it.
    base::Task<void> refresh(bool has_backends);
    // Sets the client certificate. There may be none until refresh() has succeeded.
    void present(net::ClientTls* tls) const;
    // Whether refresh() has tried to read the CA, and has never succeeded.
    bool lacks_certificate() const { return lacks_certificate_; }
    const FrontProxyOptions& options() const { return options_; }

  private:
    base::Task<void> publish(std::string believed);

    Registry& registry_;
    const FrontProxyOptions options_;
    net::KeyPair identity_;
    std::string signed_by_;
    bool lacks_certificate_ = false;
};

// What the store has of the authority.
struct FrontProxyAuthority {
    net::KeyPair pair;
    std::string believed;  // its certificate, and the earlier ones that may still be valid

    std::string to_json() const;
    // DataLoss for what is none.
    static base::Result<FrontProxyAuthority> from_json(std::string_view text);
    // One that follows `last`, which may be null.
    static base::Result<FrontProxyAuthority> make(const FrontProxyAuthority* last);
    // The same CA and key, valid from `now`.
    base::Result<FrontProxyAuthority> redated(std::chrono::system_clock::time_point now) const;
    bool is_due(std::chrono::system_clock::time_point now) const;
};

}  // namespace apiserver
