#include "simulate/hollow/wire/identities.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include "base/file.h"
#include "base/random.h"
#include "base/x509.h"

namespace tools::wire {

base::Result<Identities> Identities::create(net::ClientTls tls) {
    net::KeyPair ca;
    TRY(ca.certificate, base::read_file(tls.certificate.file));
    TRY(ca.key, base::read_file(tls.key.file));
    TRY(const auto info, net::parse_certificate(ca.certificate));
    if (!info.is_ca)
        return base::invalid_argument(
            tls.certificate.file +
            " is not a CA certificate: with --wire, --cert-file and --key-file must name a CA "
            "that the API server trusts for client certificates");
    net::CertificateSpec spec;
    spec.common_name = "hollow-node";
    spec.client = true;
    TRY(net::KeyPair model, net::issue_certificate(ca, spec));
    tls.certificate = net::PemSource::from_text(std::move(model.certificate));
    tls.key = net::PemSource::from_text(std::move(model.key));

    Identities out;
    TRY(out.context_, net::TlsContext::for_client(std::move(tls), {"h2"}));
    // Otherwise each handshake searches the server's CAs for a chain to send.
    SSL_CTX_set_mode(out.context_->native(), SSL_MODE_NO_AUTO_CHAIN);
    // A kubelet sends an X25519 key share, which decides what a handshake costs the server.
    if (SSL_CTX_set1_groups_list(out.context_->native(), "X25519:P-256:P-384:P-521") != 1)
        ERR_clear_error();
    out.model_.reset(X509_dup(SSL_CTX_get0_certificate(out.context_->native())));
    const net::BioPtr key(BIO_new_mem_buf(ca.key.data(), static_cast<int>(ca.key.size())));
    out.ca_key_.reset(PEM_read_bio_PrivateKey(key.get(), nullptr, net::no_passphrase, nullptr));
    if (!out.model_ || !out.ca_key_) return net::tls_error("cannot load the CA");
    return out;
}

base::Result<net::CertPtr> Identities::issue(const std::string& user, const std::string& group) {
    const std::unique_ptr<X509_NAME, base::Free<X509_NAME_free>> subject(X509_NAME_new());
    const auto add = [&](const char* attribute, const std::string& value) {
        const auto* bytes = reinterpret_cast<const unsigned char*>(value.c_str());
        return value.empty() || X509_NAME_add_entry_by_txt(subject.get(), attribute, MBSTRING_UTF8,
                                                           bytes, -1, -1, 0) == 1;
    };
    net::CertPtr out(X509_dup(model_.get()));
    if (!out || !add("O", group) || !add("CN", user) ||
        X509_set_subject_name(out.get(), subject.get()) != 1 ||
        ASN1_INTEGER_set_uint64(X509_get_serialNumber(out.get()), base::entropy64()) != 1 ||
        X509_sign(out.get(), ca_key_.get(), EVP_sha256()) == 0)
        return net::tls_error("cannot issue a certificate for " + user);
    return out;
}

std::unique_ptr<net::TlsSession> Identities::session(X509* certificate, const std::string& host) {
    // A session keeps the certificate that the context has when the session is created.
    CHECK(SSL_CTX_use_certificate(context_->native(), certificate) == 1);
    return std::make_unique<net::TlsSession>(context_, host);
}

}  // namespace tools::wire
