#pragma once
// Identities: the client certificates of wire-mode nodes. All of them share one private key and one
// TLS context, because a context for each would cost milliseconds and tens of kilobytes a node.
// One thread at a time.

#include <memory>
#include <string>

#include "net/pki.h"
#include "net/tls_session.h"

namespace tools::wire {

class Identities {
  public:
    // `tls` says how to verify the server. Its certificate and key files are the CA that signs the
    // client certificates. InvalidArgument or NotFound if they are unusable.
    static base::Result<Identities> create(net::ClientTls tls);

    // A client certificate for `user` in `group`. An empty group is left out.
    base::Result<net::CertPtr> issue(const std::string& user, const std::string& group);
    // A session that presents `certificate`, which issue() returned, and verifies `host`.
    std::unique_ptr<net::TlsSession> session(X509* certificate, const std::string& host);

  private:
    Identities() = default;

    std::shared_ptr<net::TlsContext> context_;
    net::CertPtr model_;  // issue() copies it
    net::KeyPtr ca_key_;
};

}  // namespace tools::wire
