#pragma once
// What a server or a client is told about TLS. Certificates come as files, which are read again
// when they change on disk (new connections then get the new ones), or as PEM text. TLS 1.2 and
// 1.3 only. An authority is believed whether it has signed itself or another one has signed it.

#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "net/http.h"

namespace net {

// PEM from a file or from memory; `pem` wins when both are set.
struct PemSource {
    std::string file;
    std::string pem;

    bool empty() const { return file.empty() && pem.empty(); }
    static PemSource from_file(std::string path) { return {std::move(path), {}}; }
    static PemSource from_text(std::string text) { return {{}, std::move(text)}; }
};

enum class ClientAuth {
    kNone,     // no certificate asked for
    kRequest,  // asked for; without one, or with one that does not verify, the handshake goes on:
               // PeerIdentity::verified tells which
    kRequire,  // no handshake without one that verifies
};

// What either side speaks at all.
struct TlsLimits {
    bool only_tls13 = false;
    // By IANA's names, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256; none of a version: those that
    // OpenSSL has by default.
    std::vector<std::string> cipher_suites;
    // Key exchange groups by OpenSSL's names. Empty: its defaults.
    std::vector<std::string> groups;
};

struct SniCertificate {
    PemSource certificate;
    PemSource key;
    std::vector<std::string> names;  // such as "*.example.com"; empty: those in the certificate
};

struct ServerTls {
    PemSource certificate;  // the leaf first, then intermediates
    PemSource key;
    std::vector<PemSource> client_ca;  // each may hold several; needed unless client_auth is kNone
    ClientAuth client_auth = ClientAuth::kNone;
    PemSource revoked;  // a CRL in PEM or DER, net::Revocations, or none
    // Only certificates with one of these common names verify; empty: all do.
    std::vector<std::string> allowed_names;
    TlsLimits limits;
    // Certificates with one of these common names never verify.
    std::vector<std::string> denied_names;
    // With kRequest: the CAs of authenticating proxies. They do not make a certificate `verified`.
    PemSource front_proxy_ca;
    // These replace `certificate` for their names. An exact name wins, and then the first entry.
    std::vector<SniCertificate> sni;
};

struct ClientTls {
    PemSource ca;           // empty: the system's trust store
    PemSource certificate;  // empty: none is shown
    PemSource key;
    std::string server_name;   // checked against the certificate and sent as SNI; "" → the host
    bool skip_verify = false;  // trusts any server: tests and explicit user wish only
    TlsLimits limits;
};

}  // namespace net
