#pragma once
// TLS without sockets: OpenSSL driven over bytes that somebody else moves. TlsContext holds what a
// server's or client's connections share (certificates, trust, ALPN); TlsSession is one
// connection. One thread at a time.

#include <openssl/ssl.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/lru_cache.h"
#include "base/result.h"
#include "base/x509.h"
#include "net/revocations.h"
#include "net/tls.h"

namespace net {

// Owners of OpenSSL's objects.
using CertPtr = std::unique_ptr<X509, base::Free<X509_free>>;
using KeyPtr = std::unique_ptr<EVP_PKEY, base::Free<EVP_PKEY_free>>;
using BioPtr = std::unique_ptr<BIO, base::Free<BIO_free>>;

// "`what`: <OpenSSL's oldest queued reason>"; empties OpenSSL's queue.
base::Error tls_error(std::string_view what);
// Subject and alternative names. `verified` stays false.
PeerIdentity identity_of(X509* certificate);
// For OpenSSL's readers of PEM, which would otherwise ask at the terminal: there is no passphrase.
// `asked`: a bool that becomes true, or null.
int no_passphrase(char* out, int size, int writes, void* asked);

class TlsContext {
  public:
    // InvalidArgument or NotFound, naming the file, for PEM that cannot be read or does not fit.
    static base::Result<std::shared_ptr<TlsContext>> for_server(ServerTls options);
    // `alpn`: what to offer, in order: "h2", "http/1.1".
    static base::Result<std::shared_ptr<TlsContext>> for_client(ClientTls options,
                                                                std::vector<std::string> alpn);
    ~TlsContext();
    TlsContext(const TlsContext&) = delete;
    TlsContext& operator=(const TlsContext&) = delete;

    // Reads the files again when one has changed since; the old ones stay when the new ones are
    // bad, an expired certificate among them (logged). A server also warns, once a day, of a
    // certificate that ends within 30 days. Blocks for a few stat() calls. True if it reloaded.
    bool reload_if_changed();

    // Verifies a client's certificate against the current CAs, CRL and clock. `sent` holds the
    // intermediates that the client presented and may be null. Returns the earliest expiry in the
    // chain, in seconds since 1970, or nullopt if the certificate is not trusted. It remembers a
    // success until then, or until the files are loaded again.
    std::optional<std::int64_t> trusted_until(X509* certificate, STACK_OF(X509) * sent,
                                              bool as_front_proxy = false) const;
    // Whether the current net::Revocations contain it.
    bool is_revoked(X509* certificate) const;
    // Increases whenever the files are loaded again.
    std::uint64_t generation() const { return generation_; }

    SSL_CTX* native() const { return context_; }
    bool server() const { return server_; }
    const ClientTls& client_options() const { return client_tls_; }

  private:
    using CrlPtr = std::unique_ptr<X509_CRL, base::Free<X509_CRL_free>>;

    TlsContext() = default;
    base::Status load();
    base::Status load_server(SSL_CTX* ctx);
    base::Status load_client(SSL_CTX* ctx);
    base::Status load_revoked();
    // Notes when its certificate ends; refuses one that has ended when there is a better one.
    base::Status use_end(const PemSource& source, std::int64_t end);
    void warn_of_end();
    std::string stamp() const;
    static int choose_certificate(SSL* ssl, void* self);
    // The context in `sni_` that lists exactly this name, or null.
    SSL_CTX* sni_context(const std::string& name) const;
    static int verify_client(X509_STORE_CTX* chain, void* self);
    bool verify_chain(X509_STORE_CTX* chain) const;
    bool admits(X509_STORE_CTX* chain) const;

    SSL_CTX* context_ = nullptr;
    bool server_ = false;
    ServerTls server_tls_;
    std::vector<std::shared_ptr<TlsContext>> sni_;  // one for each of server_tls_.sni
    ClientTls client_tls_;
    std::string alpn_wire_;
    std::string stamp_;
    CrlPtr revoked_;
    Revocations revocations_;
    std::unique_ptr<X509_STORE, base::Free<X509_STORE_free>> front_proxy_cas_;
    std::uint64_t generation_ = 0;
    // When each chain passed, and when it expires. A client presents the same one on every
    // connection, and verifying it is a fifth of a handshake.
    mutable base::LruCache<std::pair<std::int64_t, std::int64_t>> verified_{1 << 20};
    // Seconds since 1970; 0: no certificate.
    std::int64_t end_ = 0;
    std::int64_t next_end_ = 0;  // of what is being loaded
    std::int64_t warned_ = 0;
};

class TlsSession {
  public:
    // `host`: for clients, the name or IP address that the server's certificate must carry.
    TlsSession(std::shared_ptr<TlsContext> context, const std::string& host);
    ~TlsSession();
    TlsSession(const TlsSession&) = delete;
    TlsSession& operator=(const TlsSession&) = delete;

    // Takes bytes from the peer (none at first, to begin a client's handshake): sets `plain` to
    // what they carry, until this thread feeds any session again, and appends to `wire` what must
    // be sent back. An error is fatal; send `wire` (an alert) first.
    base::Status feed(std::string_view bytes, std::string_view* plain, std::string* wire);
    // Encrypts. Only once open().
    base::Status write(std::string_view plain, std::string* wire);
    // Appends the close_notify alert.
    void shutdown(std::string* wire);

    bool is_server() const { return context_->server(); }
    bool open() const { return open_; }
    bool peer_closed() const { return peer_closed_; }
    // "h2", "http/1.1" or "". Once open().
    std::string alpn() const;
    // Null without a certificate. Once open(). On a server, `verified` is current: the certificate
    // is verified again after it expires and after the context reloads its files. Other calls
    // return a cached value and are cheap enough for every request.
    std::shared_ptr<const PeerIdentity> peer();

  private:
    static int bio_read(BIO* bio, char* out, int n);
    static int bio_write(BIO* bio, const char* data, int n);
    static long bio_control(BIO* bio, int command, long number, void* pointer);
    static BIO_METHOD* bio_method();
    // Fails once a certificate that verified on this connection is revoked, which ends its streams.
    base::Status check_not_revoked();

    std::shared_ptr<TlsContext> context_;
    SSL* ssl_ = nullptr;  // a client's has `host_` as its application data
    std::string host_;
    std::string_view in_;
    std::string* out_ = nullptr;
    bool open_ = false;
    bool peer_closed_ = false;
    bool was_verified_ = false;
    std::uint64_t unrevoked_generation_ = 0;  // of the context, at the last check that passed
    // The last verification. It holds for this generation of the context, until this time.
    std::shared_ptr<const PeerIdentity> peer_;
    std::uint64_t peer_generation_ = 0;
    std::int64_t peer_valid_until_s_ = 0;
};

}  // namespace net
