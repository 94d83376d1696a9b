// What connections share of TLS: certificates, who is believed, and what is spoken.

#include "base/ascii.h"
#include "net/tls_session.h"

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/pem.h"
#include "base/x509.h"
#include "net/chain_verifier.h"

namespace net {
namespace {

using ContextPtr = std::unique_ptr<SSL_CTX, base::Free<SSL_CTX_free>>;

std::string source_name(const PemSource& source) {
    return source.pem.empty() ? source.file : "the given PEM text";
}

base::Result<std::string> load_pem(const PemSource& source) {
    if (!source.pem.empty()) return source.pem;
    return base::read_file(source.file);
}

BioPtr reader(const std::string& pem) {
    return BioPtr(BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())));
}

// The chain that this process presents. The peer judges it, so nothing is skipped.
base::Result<std::vector<CertPtr>> own_chain(const PemSource& source, const std::string& pem) {
    std::vector<CertPtr> out;
    BioPtr bio = reader(pem);
    while (X509* cert = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr))
        out.emplace_back(cert);
    ERR_clear_error();  // the end of the text leaves an error
    if (!out.empty()) return out;
    return base::invalid_argument(fmt::format("{}: no PEM certificate found", source_name(source)));
}

std::string day_of(std::int64_t seconds) {
    return fmt::format("{:%Y-%m-%d %H:%M} UTC", fmt::gmtime(std::time_t{seconds}));
}

// The SHA-256 of each certificate, in order. `sent` may be null. Empty if OpenSSL fails.
std::string chain_digests(X509* certificate, STACK_OF(X509) * sent) {
    std::string out;
    for (int i = -1; i < std::max(sk_X509_num(sent), 0); ++i) {
        unsigned char digest[EVP_MAX_MD_SIZE];
        unsigned size = 0;
        const X509* const one = i < 0 ? certificate : sk_X509_value(sent, i);
        if (X509_digest(one, EVP_sha256(), digest, &size) != 1) return {};
        out.append(digest, digest + size);
    }
    return out;
}

// Answers when the first certificate of the chain ends.
base::Result<std::int64_t> use_certificate(SSL_CTX* ctx, const PemSource& cert_source,
                                           const PemSource& key_source) {
    TRY(const std::string cert_pem, load_pem(cert_source));
    // A file with both may be replaced between two reads.
    const bool is_one_file = !key_source.file.empty() && key_source.file == cert_source.file;
    TRY(const std::string key_pem,
        is_one_file ? base::Result<std::string>(cert_pem) : load_pem(key_source));
    TRY(const std::vector<CertPtr> chain, own_chain(cert_source, cert_pem));
    bool is_encrypted = false;
    KeyPtr key(
        PEM_read_bio_PrivateKey(reader(key_pem).get(), nullptr, no_passphrase, &is_encrypted));
    if (!key) {
        ERR_clear_error();
        return base::invalid_argument(source_name(key_source) +
                                      (is_encrypted
                                           ? ": the private key is encrypted; remove its "
                                             "passphrase with openssl pkey -in FILE -out NEWFILE"
                                           : ": no PEM private key found"));
    }
    if (SSL_CTX_use_certificate(ctx, chain[0].get()) != 1)
        return tls_error(source_name(cert_source));
    for (std::size_t i = 1; i < chain.size(); ++i)
        SSL_CTX_add1_chain_cert(ctx, chain[i].get());
    if (SSL_CTX_use_PrivateKey(ctx, key.get()) != 1 || SSL_CTX_check_private_key(ctx) != 1) {
        ERR_clear_error();
        return base::invalid_argument(fmt::format("{} does not match the certificate {}",
                                                  source_name(key_source),
                                                  source_name(cert_source)));
    }
    std::int64_t end = INT64_MAX;
    for (const CertPtr& cert : chain)
        end = std::min(end, base::asn1_seconds(X509_get0_notAfter(cert.get())));
    return end;
}

base::Status use_ca(SSL_CTX* ctx, const PemSource& source, bool tell_clients,
                    X509_STORE* store = nullptr) {
    TRY(const std::string pem, load_pem(source));
    const std::vector<base::X509Ptr> list = base::certificates_in(pem);
    if (list.empty()) {
        std::string cause;
        for (const base::PemBlock& block : base::pem_blocks(pem))
            if (block.type == "CERTIFICATE")
                if (const auto parsed = base::parse_x509(block.bytes); !parsed)
                    cause = ": " + parsed.error().message;
        return base::invalid_argument(
            fmt::format("{}: no PEM certificate found{}", source_name(source), cause));
    }
    for (const base::X509Ptr& cert : list) {
        X509_STORE_add_cert(store ? store : SSL_CTX_get_cert_store(ctx), cert.get());
        if (tell_clients) SSL_CTX_add_client_CA(ctx, cert.get());
    }
    ERR_clear_error();
    return {};
}

// For a certificate without a chain, OpenSSL would build and verify one from the trusted CAs in
// every handshake.
void build_chain_once(SSL_CTX* ctx) {
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(ctx, &chain);
    if (chain == nullptr && SSL_CTX_build_cert_chain(ctx, SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR) > 0)
        SSL_CTX_set_mode(ctx, SSL_MODE_NO_AUTO_CHAIN);
    ERR_clear_error();
}

base::Status use_limits(SSL_CTX* ctx, const TlsLimits& limits) {
    SSL_CTX_set_min_proto_version(ctx, limits.only_tls13 ? TLS1_3_VERSION : TLS1_2_VERSION);
    if (const std::string groups = fmt::format("{}", fmt::join(limits.groups, ":"));
        !groups.empty() && SSL_CTX_set1_groups_list(ctx, groups.c_str()) != 1)
        return tls_error("cannot use the key exchange groups " + groups);
    std::string of_tls12, of_tls13;
    for (const std::string& name : limits.cipher_suites) {
        // Go still has these, and lists that were written for it name them.
        if (name.find("_3DES_") != name.npos || name.find("_RC4_") != name.npos) {
            LOG_WARN("net", "the cipher suite {} is insecure, and is not offered", name);
            continue;
        }
        // Go also accepts two of the names without their hash.
        const std::string iana = name.ends_with("_POLY1305") ? name + "_SHA256" : name;
        const std::string own = OPENSSL_cipher_name(iana.c_str());
        if (own == "(NONE)")
            return base::invalid_argument(
                fmt::format("OpenSSL does not support the cipher suite \"{}\"", name));
        // Those of TLS 1.3 are called by it as by everybody.
        std::string& list = own == name ? of_tls13 : of_tls12;
        list += (list.empty() ? "" : ":") + own;
    }
    if (!limits.cipher_suites.empty() && of_tls12.empty() && of_tls13.empty())
        return base::invalid_argument("all of the listed cipher suites are insecure");
    // OpenSSL's three in Go's order: the fastest first.
    if (of_tls13.empty())
        of_tls13 = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
    if ((!of_tls12.empty() && SSL_CTX_set_cipher_list(ctx, of_tls12.c_str()) != 1) ||
        SSL_CTX_set_ciphersuites(ctx, of_tls13.c_str()) != 1)
        return tls_error("cannot set the cipher suites");
    return {};
}

int choose_alpn(SSL*, const unsigned char** out, unsigned char* out_size, const unsigned char* in,
                unsigned in_size, void*) {
    static const unsigned char kPreferred[] = "\x02h2\x08http/1.1";
    unsigned char* chosen = nullptr;
    if (SSL_select_next_proto(&chosen, out_size, kPreferred, sizeof kPreferred - 1, in, in_size) !=
        OPENSSL_NPN_NEGOTIATED)
        return SSL_TLSEXT_ERR_NOACK;
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

}  // namespace

base::Result<std::shared_ptr<TlsContext>> TlsContext::for_server(ServerTls options) {
    std::shared_ptr<TlsContext> out(new TlsContext());
    out->server_ = true;
    for (const SniCertificate& one : options.sni) {
        ServerTls named;
        named.certificate = one.certificate;
        named.key = one.key;
        TRY(out->sni_.emplace_back(), for_server(std::move(named)));
    }
    out->server_tls_ = std::move(options);
    TRY_VOID(out->load());
    return out;
}

base::Result<std::shared_ptr<TlsContext>> TlsContext::for_client(ClientTls options,
                                                                 std::vector<std::string> alpn) {
    std::shared_ptr<TlsContext> out(new TlsContext());
    out->client_tls_ = std::move(options);
    for (const std::string& name : alpn) {
        out->alpn_wire_.push_back(static_cast<char>(name.size()));
        out->alpn_wire_ += name;
    }
    TRY_VOID(out->load());
    return out;
}

TlsContext::~TlsContext() {
    SSL_CTX_free(context_);
}

base::Status TlsContext::load() {
    const std::string before = stamp();
    verified_.clear();  // a load that fails may already have replaced the revocations
    ContextPtr ctx(SSL_CTX_new(server_ ? TLS_server_method() : TLS_client_method()));
    if (!ctx) return tls_error("cannot create a TLS context");
    SSL_CTX_set_options(ctx.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                       SSL_OP_CIPHER_SERVER_PREFERENCE |
                                       SSL_OP_IGNORE_UNEXPECTED_EOF);
    SSL_CTX_set_mode(ctx.get(), SSL_MODE_RELEASE_BUFFERS);
    // No resumption: a session would outlive a change of the certificates and costs memory.
    SSL_CTX_set_session_cache_mode(ctx.get(), SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ctx.get(), 0);
    // For build_chain_once(): a CA of the given file ends the chain, whoever has signed it.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(ctx.get()), X509_V_FLAG_PARTIAL_CHAIN);
    TRY_VOID(server_ ? load_server(ctx.get()) : load_client(ctx.get()));
    if (server_) build_chain_once(ctx.get());
    SSL_CTX_free(context_);  // sessions that live hold their own reference
    context_ = ctx.release();
    ++generation_;
    stamp_ = before;
    end_ = next_end_;
    warned_ = 0;
    const PemSource& shown = server_ ? server_tls_.certificate : client_tls_.certificate;
    if (end_ != 0 && shown.pem.empty())
        base::metrics()
            .gauge("coxswain_certificate_end_timestamp_seconds",
                   "Earliest expiry of a certificate in the file, as Unix time in seconds.",
                   {{"file", shown.file}})
            .set(end_);
    return {};
}

base::Status TlsContext::load_server(SSL_CTX* ctx) {
    TRY_VOID(use_limits(ctx, server_tls_.limits));
    SSL_CTX_set_options(ctx, SSL_OP_NO_TICKET);
    TRY(const std::int64_t end, use_certificate(ctx, server_tls_.certificate, server_tls_.key));
    TRY_VOID(use_end(server_tls_.certificate, end));
    SSL_CTX_set_alpn_select_cb(ctx, choose_alpn, nullptr);
    if (!sni_.empty()) SSL_CTX_set_cert_cb(ctx, choose_certificate, this);
    if (server_tls_.client_auth == ClientAuth::kNone) return {};
    if (server_tls_.client_ca.empty() && server_tls_.front_proxy_ca.empty())
        return base::invalid_argument("verifying client certificates requires a CA");
    for (const PemSource& ca : server_tls_.client_ca)
        TRY_VOID(use_ca(ctx, ca, true));
    TRY_VOID(load_revoked());
    if (!server_tls_.front_proxy_ca.empty()) {
        decltype(front_proxy_cas_) store(X509_STORE_new());
        CHECK(store != nullptr);
        TRY_VOID(use_ca(ctx, server_tls_.front_proxy_ca, true, store.get()));
        front_proxy_cas_ = std::move(store);
    }
    int mode = SSL_VERIFY_PEER;
    if (server_tls_.client_auth == ClientAuth::kRequire) mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(ctx, mode, nullptr);
    SSL_CTX_set_cert_verify_callback(ctx, verify_client, this);
    return {};
}

SSL_CTX* TlsContext::sni_context(const std::string& name) const {
    for (std::size_t i = 0; i < sni_.size(); ++i) {
        auto names = server_tls_.sni[i].names;
        if (names.empty()) {
            const PeerIdentity own = identity_of(SSL_CTX_get0_certificate(sni_[i]->context_));
            names = own.dns_names;
            names.push_back(own.common_name);
        }
        for (const std::string& one : names)
            if (base::to_lower(one) == name) return sni_[i]->context_;
    }
    return nullptr;
}

// Replaces only the certificate, so that clients are verified alike under all names.
int TlsContext::choose_certificate(SSL* ssl, void* self) {
    const char* sent = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    if (sent == nullptr) return 1;
    const auto& context = *static_cast<const TlsContext*>(self);
    std::string name = base::to_lower(sent);
    SSL_CTX* found = context.sni_context(name);
    if (found == nullptr) found = context.sni_context(name.replace(0, name.find('.'), "*"));
    if (found == nullptr) return 1;
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(found, &chain);
    SSL_certs_clear(ssl);
    return SSL_use_cert_and_key(ssl, SSL_CTX_get0_certificate(found),
                                SSL_CTX_get0_privatekey(found), chain, 1);
}

// OpenSSL knows only the paths of the distribution that built it.
static void trust_system_cas(SSL_CTX* ctx) {
    SSL_CTX_set_default_verify_paths(ctx);
    if (std::getenv(X509_get_default_cert_file_env()) != nullptr ||
        ::access(X509_get_default_cert_file(), R_OK) == 0)
        return;
    for (const char* bundle :
         {"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
          "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem",
          "/etc/ssl/cert.pem"})
        if (SSL_CTX_load_verify_file(ctx, bundle) == 1) break;
    ERR_clear_error();
}

// Runs in a client's handshake, instead of OpenSSL's own check. TlsSession has set the host.
static int verify_server(X509_STORE_CTX* chain, void*) {
    const auto* ssl = static_cast<const SSL*>(
        X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
    const ChainUse use{.host = *static_cast<const std::string*>(SSL_get_app_data(ssl)),
                       .now_s = std::time(nullptr)};
    return verify_certificate_chain(chain, use) ? 1 : 0;
}

base::Status TlsContext::load_client(SSL_CTX* ctx) {
    TRY_VOID(use_limits(ctx, client_tls_.limits));
    if (!client_tls_.ca.empty())
        TRY_VOID(use_ca(ctx, client_tls_.ca, false));
    else if (!client_tls_.skip_verify)  // reading the system's authorities holds the loop up
        trust_system_cas(ctx);
    if (!client_tls_.certificate.empty()) {
        TRY(const std::int64_t end, use_certificate(ctx, client_tls_.certificate, client_tls_.key));
        TRY_VOID(use_end(client_tls_.certificate, end));
        if (X509_check_purpose(SSL_CTX_get0_certificate(ctx), X509_PURPOSE_SSL_CLIENT, 0) != 1)
            LOG_WARN("net",
                     "{}: the certificate's extendedKeyUsage lacks clientAuth, so servers that "
                     "require a client certificate will reject it",
                     source_name(client_tls_.certificate));
    }
    SSL_CTX_set_verify(ctx, client_tls_.skip_verify ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_cert_verify_callback(ctx, verify_server, nullptr);
    SSL_CTX_set_alpn_protos(ctx, reinterpret_cast<const unsigned char*>(alpn_wire_.data()),
                            static_cast<unsigned>(alpn_wire_.size()));
    return {};
}

base::Status TlsContext::load_revoked() {
    if (server_tls_.revoked.empty()) return {};
    TRY(const std::string bytes, load_pem(server_tls_.revoked));
    if (auto own = Revocations::decode(bytes)) {
        revocations_ = std::move(*own);
        return {};
    }
    CrlPtr list(PEM_read_bio_X509_CRL(reader(bytes).get(), nullptr, nullptr, nullptr));
    if (!list) list.reset(d2i_X509_CRL_bio(reader(bytes).get(), nullptr));
    ERR_clear_error();
    if (!list)
        return base::invalid_argument(fmt::format("{}: no certificate revocation list found",
                                                  source_name(server_tls_.revoked)));
    if (bytes.find("-BEGIN X509 CRL-") != bytes.rfind("-BEGIN X509 CRL-"))
        LOG_WARN("net", "{}: only the first certificate revocation list is used, as in etcd",
                 source_name(server_tls_.revoked));
    revoked_ = std::move(list);
    return {};
}

// Runs in the handshake, instead of OpenSSL's own check, and after it.
int TlsContext::verify_client(X509_STORE_CTX* chain, void* self) {
    const auto& context = *static_cast<const TlsContext*>(self);
    // An optional certificate does not affect the handshake: TlsSession::peer() verifies it.
    if (context.server_tls_.client_auth != ClientAuth::kRequire) return 1;
    return context.verify_chain(chain) ? 1 : 0;
}

std::optional<std::int64_t> TlsContext::trusted_until(X509* certificate, STACK_OF(X509) * sent,
                                                      bool as_front_proxy) const {
    CHECK(server_, "only a server verifies client certificates");
    X509_STORE* store = as_front_proxy ? front_proxy_cas_.get() : SSL_CTX_get_cert_store(context_);
    if (store == nullptr) return std::nullopt;
    const std::int64_t now = std::time(nullptr);
    const std::string digests = chain_digests(certificate, sent);
    std::string key = (as_front_proxy ? "p" : "c") + digests;
    if (const auto* known = verified_.find(key); known && known->first <= now && now < known->second)
        return known->second;
    const std::unique_ptr<X509_STORE_CTX, base::Free<X509_STORE_CTX_free>> chain(
        X509_STORE_CTX_new());
    const bool is_trusted = chain &&
                            X509_STORE_CTX_init(chain.get(), store, certificate, sent) == 1 &&
                            verify_chain(chain.get());
    ERR_clear_error();
    if (!is_trusted) return std::nullopt;
    std::int64_t until = INT64_MAX;
    const STACK_OF(X509)* all = X509_STORE_CTX_get0_chain(chain.get());
    for (int i = 0; i < sk_X509_num(all); ++i)
        until = std::min(until, base::asn1_seconds(X509_get0_notAfter(sk_X509_value(all, i))));
    if (!digests.empty()) verified_.put(std::move(key), {now, until}, 0);
    return until;
}

bool TlsContext::verify_chain(X509_STORE_CTX* chain) const {
    return verify_certificate_chain(chain, {.is_server = false, .now_s = std::time(nullptr)}) &&
           admits(chain);
}

bool TlsContext::is_revoked(X509* certificate) const {
    if (revocations_.empty()) return false;
    unsigned char* der = nullptr;
    const int size = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &der);
    if (size <= 0) return true;
    const std::string key(der, der + size);
    OPENSSL_free(der);
    return revocations_.contains(identity_of(certificate).common_name, key,
                                 base::asn1_seconds(X509_get0_notBefore(certificate)));
}

bool TlsContext::admits(X509_STORE_CTX* chain) const {
    const auto refuse = [chain](int why) {
        X509_STORE_CTX_set_error(chain, why);
        return false;
    };
    if (is_revoked(X509_STORE_CTX_get0_cert(chain))) return refuse(X509_V_ERR_CERT_REVOKED);
    const auto& names = server_tls_.allowed_names;
    const std::string name = identity_of(X509_STORE_CTX_get0_cert(chain)).common_name;
    if (!names.empty() && std::find(names.begin(), names.end(), name) == names.end())
        return refuse(X509_V_ERR_APPLICATION_VERIFICATION);
    if (std::ranges::count(server_tls_.denied_names, name) > 0)
        return refuse(X509_V_ERR_APPLICATION_VERIFICATION);
    const STACK_OF(X509)* all = X509_STORE_CTX_get0_chain(chain);
    for (int i = 0; revoked_ && i < sk_X509_num(all); ++i) {
        X509_REVOKED* entry = nullptr;
        if (X509_CRL_get0_by_cert(revoked_.get(), &entry, sk_X509_value(all, i)) == 1)
            return refuse(X509_V_ERR_CERT_REVOKED);
    }
    return true;
}

base::Status TlsContext::use_end(const PemSource& source, std::int64_t end) {
    const bool is_over = end <= std::time(nullptr);
    if (is_over && context_ != nullptr)
        return base::invalid_argument(
            fmt::format("{}: a certificate expired on {}", source_name(source), day_of(end)));
    if (is_over)
        LOG_ERROR("net",
                  "{}: a certificate expired on {}; peers and clients that verify it will reject "
                  "this process",
                  source_name(source), day_of(end));
    next_end_ = end;
    return {};
}

void TlsContext::warn_of_end() {
    constexpr std::int64_t kDay = 24 * 3600;
    const std::int64_t now = std::time(nullptr);
    if (!server_ || end_ == 0 || end_ - now > 30 * kDay || now - warned_ < kDay) return;
    warned_ = now;
    if (end_ > now)
        LOG_WARN("net", "{}: a certificate expires on {}, in {} days; renew it",
                 source_name(server_tls_.certificate), day_of(end_), (end_ - now) / kDay);
    else
        LOG_ERROR("net", "{}: a certificate expired on {}; renew it",
                  source_name(server_tls_.certificate), day_of(end_));
}

std::string TlsContext::stamp() const {
    std::string out;
    std::vector<const PemSource*> sources = {&server_tls_.certificate, &server_tls_.key,
                                             &client_tls_.ca,          &client_tls_.certificate,
                                             &client_tls_.key,         &server_tls_.revoked};
    sources.push_back(&server_tls_.front_proxy_ca);
    for (const PemSource& ca : server_tls_.client_ca)
        sources.push_back(&ca);
    for (const PemSource* source : sources) {
        struct stat info {};
        if (!source->pem.empty() || source->file.empty()) continue;
        if (::stat(source->file.c_str(), &info) == 0)
            out += fmt::format("{}.{}.{}.{};", info.st_mtim.tv_sec, info.st_mtim.tv_nsec,
                               info.st_ino, info.st_size);
    }
    return out;
}

bool TlsContext::reload_if_changed() {
    for (const auto& one : sni_)
        one->reload_if_changed();
    warn_of_end();
    const std::string now = stamp();
    if (now == stamp_) return false;
    if (const base::Status status = load(); !status) {
        // It is tried again, because a wrong clock makes good files fail, but handled only once.
        const std::string failed = "failed " + now;
        if (std::exchange(stamp_, failed) == failed) return false;
        LOG_WARN("net", "cannot reload the changed TLS files; keeping the previous ones: {}",
                 status.error().message);
        // No other file may keep a revocation from taking effect.
        if (server_ && load_revoked()) ++generation_;
        return false;
    }
    LOG_INFO("net", "reloaded the changed TLS files");
    return true;
}

}  // namespace net
