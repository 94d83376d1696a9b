#pragma once
// The files of certificates that a port or a client is given.

#include <string>

#include "net/tls.h"

namespace net {

// One certificate serves as server and as client, unless there is another
// one for the latter.
struct TlsFiles {
    std::string ca;           // who may talk to us, and whom we trust
    std::string certificate;  // the leaf first
    std::string key;
    std::string client_certificate;
    std::string client_key;
    net::TlsLimits limits;
    std::string revoked;  // see ServerTls::revoked

    // `others`: a file of further authorities whose certificates clients may show, or "".
    net::ServerTls server(net::ClientAuth auth, const std::string& others = {}) const;
    net::ClientTls client() const;
};

}  // namespace net
