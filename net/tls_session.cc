#include "net/tls_session.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <ctime>

#include "base/bytes.h"
#include "base/x509.h"
#include "net/call_failure.h"
#include "net/common_name.h"

namespace net {
namespace {

std::vector<std::string> name_entries(X509_NAME* name, const ASN1_OBJECT* type) {
    std::vector<std::string> out;
    for (int at = -1; (at = X509_NAME_get_index_by_OBJ(name, type, at)) >= 0;) {
        unsigned char* text = nullptr;
        const int n =
            ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(name, at)));
        if (n >= 0) out.emplace_back(reinterpret_cast<char*>(text), static_cast<std::size_t>(n));
        OPENSSL_free(text);
    }
    return out;
}

// SSL_get_error() wants none from before. Clearing takes longer than encrypting a short answer.
void forget_errors() {
    if (ERR_peek_error() != 0) ERR_clear_error();
}

bool is_ip_address(const std::string& host) {
    unsigned char scratch[16];
    return inet_pton(AF_INET, host.c_str(), scratch) == 1 ||
           inet_pton(AF_INET6, host.c_str(), scratch) == 1;
}

// OpenSSL's text for a code of verify_certificate_chain(). Go's follows where users search for it.
std::string cause_of_rejection(long code, const std::string& host) {
    const std::string text = fmt::format(" ({})", X509_verify_cert_error_string(code));
    switch (code) {
        case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
            return text + ": x509: certificate signed by unknown authority";
        case X509_V_ERR_HOSTNAME_MISMATCH:
            if (host.starts_with(kCommonNameMark)) return text + ": the certificate lacks " + host;
            return text + ": the host is not among the certificate's subject alternative names";
        case X509_V_ERR_INVALID_EXTENSION:
            return " (a certificate has an invalid serial number, name, key or extension)";
        case X509_V_ERR_CERT_REJECTED:
            return " (an RSA key has over 8192 bits)";
        default:
            return text;
    }
}

}  // namespace

int no_passphrase(char*, int, int, void* asked) {
    if (asked != nullptr) *static_cast<bool*>(asked) = true;
    return -1;
}

base::Error tls_error(std::string_view what) {
    const unsigned long code = ERR_get_error();
    ERR_clear_error();
    const char* reason = code ? ERR_reason_error_string(code) : nullptr;
    const int why = ERR_GET_LIB(code) == ERR_LIB_SSL ? ERR_GET_REASON(code) : 0;
    auto failure = std::make_shared<CallFailure>();
    failure->requires_certificate = why == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED;
    failure->rejected_certificate =
        why == SSL_R_CERTIFICATE_VERIFY_FAILED || why == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE ||
        why == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED ||
        why == SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED ||
        why == SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN ||
        why == SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE || why == SSL_R_TLSV1_ALERT_UNKNOWN_CA;
    return {base::Code::kUnavailable, fmt::format("{}: {}", what, reason ? reason : "TLS failed"),
            std::move(failure)};
}

PeerIdentity identity_of(X509* certificate) {
    PeerIdentity id;
    X509_NAME* subject = X509_get_subject_name(certificate);
    auto names = name_entries(subject, OBJ_nid2obj(NID_commonName));
    if (!names.empty()) id.common_name = std::move(names.back());
    id.organizations = name_entries(subject, OBJ_nid2obj(NID_organizationName));
    static const ASN1_OBJECT* const kubernetes_uid = OBJ_txt2obj("1.3.6.1.4.1.57683.2", 1);
    id.uids = name_entries(subject, kubernetes_uid);
    std::unique_ptr<GENERAL_NAMES, base::Free<GENERAL_NAMES_free>> alternatives(
        static_cast<GENERAL_NAMES*>(
            X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
    for (int i = 0; alternatives && i < sk_GENERAL_NAME_num(alternatives.get()); ++i) {
        const GENERAL_NAME* name = sk_GENERAL_NAME_value(alternatives.get(), i);
        if (name->type != GEN_DNS && name->type != GEN_IPADD) continue;
        const ASN1_STRING* text = name->type == GEN_DNS ? name->d.dNSName : name->d.iPAddress;
        const unsigned char* data = ASN1_STRING_get0_data(text);
        const int n = ASN1_STRING_length(text);
        if (name->type == GEN_DNS) {
            id.dns_names.emplace_back(reinterpret_cast<const char*>(data),
                                      static_cast<std::size_t>(n));
        } else if (n == 4 || n == 16) {
            char out[INET6_ADDRSTRLEN];
            if (inet_ntop(n == 4 ? AF_INET : AF_INET6, data, out, sizeof out))
                id.ip_addresses.emplace_back(out);
        }
    }
    id.not_after = base::asn1_seconds(X509_get0_notAfter(certificate));
    unsigned char digest[EVP_MAX_MD_SIZE];
    unsigned size = 0;
    if (X509_digest(certificate, EVP_sha256(), digest, &size) == 1)
        id.fingerprint_sha256 =
            base::hex_encode(std::string_view(reinterpret_cast<char*>(digest), size));
    return id;
}

BIO_METHOD* TlsSession::bio_method() {
    static BIO_METHOD* const method = [] {
        BIO_METHOD* m = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "net");
        BIO_meth_set_read(m, bio_read);
        BIO_meth_set_write(m, bio_write);
        BIO_meth_set_ctrl(m, bio_control);
        return m;
    }();
    return method;
}

int TlsSession::bio_read(BIO* bio, char* out, int n) {
    auto* self = static_cast<TlsSession*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    if (self->in_.empty()) {
        BIO_set_retry_read(bio);
        return -1;
    }
    const std::size_t take = std::min(self->in_.size(), static_cast<std::size_t>(n));
    std::memcpy(out, self->in_.data(), take);
    self->in_.remove_prefix(take);
    return static_cast<int>(take);
}

int TlsSession::bio_write(BIO* bio, const char* data, int n) {
    auto* self = static_cast<TlsSession*>(BIO_get_data(bio));
    if (self->out_) self->out_->append(data, static_cast<std::size_t>(n));
    return n;
}

long TlsSession::bio_control(BIO*, int command, long, void*) {
    return command == BIO_CTRL_FLUSH ? 1 : 0;
}

TlsSession::TlsSession(std::shared_ptr<TlsContext> context, const std::string& host)
    : context_(std::move(context)), ssl_(SSL_new(context_->native())) {
    CHECK(ssl_ != nullptr);
    BIO* bio = BIO_new(bio_method());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl_, bio, bio);
    if (context_->server()) {
        SSL_set_accept_state(ssl_);
        return;
    }
    SSL_set_connect_state(ssl_);
    const ClientTls& options = context_->client_options();
    host_ = options.server_name.empty() ? host : options.server_name;
    SSL_set_app_data(ssl_, &host_);
    if (!is_ip_address(host_) && !host_.starts_with(kCommonNameMark))
        SSL_set_tlsext_host_name(ssl_, host_.c_str());
}

TlsSession::~TlsSession() {
    SSL_free(ssl_);
}

base::Status TlsSession::check_not_revoked() {
    if (!was_verified_ || unrevoked_generation_ == context_->generation()) return {};
    if (context_->is_revoked(SSL_get0_peer_certificate(ssl_)))
        return base::unavailable("the client's certificate was revoked");
    unrevoked_generation_ = context_->generation();
    return {};
}

base::Status TlsSession::feed(std::string_view bytes, std::string_view* plain, std::string* wire) {
    *plain = {};
    TRY_VOID(check_not_revoked());
    in_ = bytes;
    out_ = wire;
    forget_errors();
    if (!open_) {
        const int rc = SSL_do_handshake(ssl_);
        if (rc == 1) {
            open_ = true;
        } else {
            const int why = SSL_get_error(ssl_, rc);
            out_ = nullptr;
            if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE) return {};
            const long verify = SSL_get_verify_result(ssl_);
            base::Error error = tls_error("TLS handshake");
            if (verify != X509_V_OK) error.message += cause_of_rejection(verify, host_);
            return error;
        }
    }
    thread_local std::string room;
    for (std::size_t used = 0;;) {
        room.resize(std::max(room.size(), used + SSL3_RT_MAX_PLAIN_LENGTH));
        const int n = SSL_read(ssl_, room.data() + used, SSL3_RT_MAX_PLAIN_LENGTH);
        used += static_cast<std::size_t>(std::max(n, 0));
        // Without input, another call would only allocate a record buffer.
        if (n > 0 && (!in_.empty() || SSL_has_pending(ssl_) == 1)) continue;
        *plain = std::string_view(room).substr(0, used);
        const int why = n > 0 ? SSL_ERROR_WANT_READ : SSL_get_error(ssl_, n);
        out_ = nullptr;
        if (why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE) return {};
        if (why == SSL_ERROR_ZERO_RETURN) {
            peer_closed_ = true;
            return {};
        }
        return tls_error("TLS");
    }
}

base::Status TlsSession::write(std::string_view plain, std::string* wire) {
    TRY_VOID(check_not_revoked());
    out_ = wire;
    forget_errors();
    while (!plain.empty()) {
        const int n = SSL_write(ssl_, plain.data(),
                                static_cast<int>(std::min(plain.size(), std::size_t{1} << 20)));
        if (n <= 0) {
            out_ = nullptr;
            return tls_error("TLS write");
        }
        plain.remove_prefix(static_cast<std::size_t>(n));
    }
    out_ = nullptr;
    return {};
}

void TlsSession::shutdown(std::string* wire) {
    if (!open_) return;
    out_ = wire;
    SSL_shutdown(ssl_);
    ERR_clear_error();
    out_ = nullptr;
}

std::string TlsSession::alpn() const {
    const unsigned char* name = nullptr;
    unsigned n = 0;
    SSL_get0_alpn_selected(ssl_, &name, &n);
    return std::string(reinterpret_cast<const char*>(name), n);
}

std::shared_ptr<const PeerIdentity> TlsSession::peer() {
    X509* cert = SSL_get0_peer_certificate(ssl_);
    if (!cert) return nullptr;
    const std::int64_t now = std::time(nullptr);
    if (peer_ && peer_generation_ == context_->generation() && now < peer_valid_until_s_)
        return peer_;
    auto id = std::make_shared<PeerIdentity>(identity_of(cert));
    id->verified = SSL_get_verify_result(ssl_) == X509_V_OK;
    peer_generation_ = context_->generation();
    peer_valid_until_s_ = INT64_MAX;
    if (context_->server()) {
        const auto until = context_->trusted_until(cert, SSL_get_peer_cert_chain(ssl_));
        id->verified = until.has_value();
        const auto as_proxy = context_->trusted_until(cert, SSL_get_peer_cert_chain(ssl_), true);
        id->is_front_proxy = as_proxy.has_value();
        // A certificate that is not yet valid may be in a second.
        peer_valid_until_s_ = until.value_or(as_proxy.value_or(now + 1));
        if (as_proxy) peer_valid_until_s_ = std::min(peer_valid_until_s_, *as_proxy);
    }
    was_verified_ = was_verified_ || id->verified;
    peer_ = std::move(id);
    return peer_;
}

}  // namespace net
