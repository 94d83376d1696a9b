#include <gmock/gmock.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <fstream>

#include "base/file.h"
#include "base/random.h"
#include "net/server.h"
#include "net/tls_session.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

ServerOptions with_tls(ClientAuth auth) {
    ServerOptions o;
    o.tls = server_tls(auth);
    return o;
}

TEST(ServerTls, AlpnChoosesTheVersion) {
    TestServer s(with_tls(ClientAuth::kNone));
    const std::string ca = "--cacert " + pki().dir + "/ca.crt ";
    EXPECT_EQ(curl(ca + "--http2 " + s.url("/version")), "2");
    EXPECT_EQ(curl(ca + "--http1.1 " + s.url("/version")), "1");
    EXPECT_EQ(curl(ca + "--no-alpn " + s.url("/version")), "1");
    EXPECT_EQ(curl(ca + "--http2 " + s.url("/stream?n=300&size=100000")).size(), 30'000'000U);
    EXPECT_EQ(curl(ca + "--http1.1 " + s.url("/stream?n=300&size=100000")).size(), 30'000'000U);
    EXPECT_EQ(curl(ca + "--tls-max 1.2 " + s.url("/hello")), "hello\n");
    EXPECT_THAT(curl("--tlsv1.1 --tls-max 1.1 --ciphers 'ALL:@SECLEVEL=0' " + ca + s.url("/hello")),
                StartsWith("curl: (35)"));
    EXPECT_THAT(curl(s.url("/hello")), StartsWith("curl: (60)"));
    EXPECT_THAT(curl("http://127.0.0.1:" + std::to_string(s.port()) + "/hello"),
                StartsWith("curl: ("));
}

TEST(ServerTls, ClientCertificatesTellWhoItIs) {
    const std::string dir = pki().dir;
    const std::string ca = "--cacert " + dir + "/ca.crt ";
    const std::string alice = "--cert " + dir + "/alice.crt --key " + dir + "/alice.key ";
    const std::string stranger = "--cert " + dir + "/stranger.crt --key " + dir + "/stranger.key ";
    {
        TestServer s(with_tls(ClientAuth::kRequest));
        EXPECT_EQ(curl(ca + alice + s.url("/whoami")), "alice verified dev ops\n");
        EXPECT_EQ(curl(ca + alice + "--http1.1 " + s.url("/whoami")), "alice verified dev ops\n");
        EXPECT_EQ(curl(ca + s.url("/whoami")), "nobody\n");
        // The request may carry a token, so the handshake succeeds with an unverified certificate.
        EXPECT_EQ(curl(ca + stranger + s.url("/whoami")), "alice unverified dev ops\n");
    }
    TestServer s(with_tls(ClientAuth::kRequire));
    EXPECT_EQ(curl(ca + alice + s.url("/whoami")), "alice verified dev ops\n");
    EXPECT_THAT(curl(ca + s.url("/whoami")), StartsWith("curl: ("));
    EXPECT_THAT(curl(ca + stranger + s.url("/whoami")), StartsWith("curl: ("));
}

TEST(ServerTls, FilesAreReadAgainWhenTheyChange) {
    const std::string prefix = pki().dir + "/reloaded";
    ASSERT_TRUE(write_key_pair(pki().server, prefix));
    ServerOptions o;
    o.tls.emplace();
    o.tls->certificate = PemSource::from_file(prefix + ".crt");
    o.tls->key = PemSource::from_file(prefix + ".key");
    TestServer s(o);
    const std::string command = "--cacert " + pki().dir + "/ca.crt " + s.url("/hello");
    EXPECT_EQ(curl(command), "hello\n");
    const KeyPair other_ca = make_ca("another").value();
    CertificateSpec spec;
    spec.common_name = "server";
    spec.ip_addresses = {"127.0.0.1"};
    spec.server = true;
    ASSERT_TRUE(write_key_pair(issue_certificate(other_ca, spec).value(), prefix));
    EXPECT_TRUE(eventually([&] { return curl(command).starts_with("curl: (60)"); }));
    // Bad files leave the last good ones in use.
    ASSERT_TRUE(base::write_file_atomic(prefix + ".crt", "nonsense"));
    ::usleep(2'500'000);
    EXPECT_THAT(curl(command), StartsWith("curl: (60)"));
}

// For tests of what the given pair may do at a server that asks for certificates.
std::string asked_as(const ServerTls& tls, const KeyPair& who) {
    ServerOptions o;
    o.tls = tls;
    TestServer s(o);
    const std::string prefix = pki().dir + "/who-" + base::random_uuid();
    EXPECT_TRUE(write_key_pair(who, prefix));
    const std::string answer = curl("--cacert " + pki().dir + "/ca.crt --cert " + prefix +
                                    ".crt --key " + prefix + ".key " + s.url("/whoami"));
    return answer.substr(0, answer.find_first_of("(\n"));
}

KeyPair client_named(const std::string& name, const KeyPair& ca = pki().ca,
                     std::chrono::hours validity = std::chrono::hours(24)) {
    CertificateSpec spec;
    spec.common_name = name;
    spec.client = true;
    spec.validity = validity;
    return issue_certificate(ca, spec).value();
}

TEST(ServerTls, AnExpiredCertificateIsNotVerified) {
    const KeyPair old = client_named("old", pki().ca, std::chrono::hours(0));
    EXPECT_EQ(asked_as(server_tls(ClientAuth::kRequest), old), "old unverified");
    EXPECT_EQ(asked_as(server_tls(ClientAuth::kRequire), old), "curl: ");
}

TEST(ServerTls, OnlyTheLeafOfAValidChainNamesTheClient) {
    KeyPair padded = pki().stranger;
    padded.certificate += pki().alice.certificate;
    EXPECT_THAT(asked_as(server_tls(ClientAuth::kRequest), padded), HasSubstr(" unverified"));
    // Alice's certificate is no CA.
    shell("cd " + pki().dir +
          " && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=root"
          " -config /dev/null -CA alice.crt -CAkey alice.key -keyout forged.key -out forged.crt");
    KeyPair forged = read_key_pair(pki().dir + "/forged").value();
    forged.certificate += pki().alice.certificate;
    EXPECT_EQ(asked_as(server_tls(ClientAuth::kRequest), forged), "root unverified");
}

TEST(ServerTls, AVerifiedChainIsRememberedOnlyForItsCaAndItsIntermediates) {
    const auto parsed = [](const KeyPair& pair) {
        const BioPtr pem(BIO_new_mem_buf(pair.certificate.c_str(), -1));
        return CertPtr(PEM_read_bio_X509(pem.get(), nullptr, nullptr, nullptr));
    };
    CertificateSpec spec;
    spec.common_name = "intermediate";
    spec.authority = true;
    const KeyPair ca = issue_certificate(pki().ca, spec).value();
    const CertPtr intermediate = parsed(ca);
    const CertPtr leaf = parsed(client_named("bob", ca, std::chrono::hours(1)));
    const std::string file = pki().dir + "/replaced-ca.crt";
    const std::string other_ca = make_ca("other").value().certificate;
    std::ofstream(file) << pki().ca.certificate;
    ServerTls tls = server_tls(ClientAuth::kRequest);
    tls.client_ca = {PemSource::from_file(file)};
    tls.front_proxy_ca = PemSource::from_text(other_ca);
    const auto context = TlsContext::for_server(tls).value();
    STACK_OF(X509)* sent = sk_X509_new_null();
    sk_X509_push(sent, intermediate.get());

    const auto until = context->trusted_until(leaf.get(), sent);
    EXPECT_TRUE(until);
    EXPECT_EQ(context->trusted_until(leaf.get(), sent), until);
    EXPECT_FALSE(context->trusted_until(leaf.get(), nullptr));
    EXPECT_FALSE(context->trusted_until(leaf.get(), sent, true));
    std::ofstream(file) << other_ca << "\n\n\n\n\n";
    EXPECT_TRUE(context->reload_if_changed());
    EXPECT_FALSE(context->trusted_until(leaf.get(), sent));
    sk_X509_free(sent);
}

TEST(ServerTls, OnlySomeNamesAreLetIn) {
    ServerTls tls = server_tls(ClientAuth::kRequire);
    tls.allowed_names = {"m1", "m2"};
    EXPECT_EQ(asked_as(tls, client_named("m2")), "m2 verified");
    EXPECT_EQ(asked_as(tls, client_named("m3")), "curl: ");
}

// A list of `ca` with this certificate in it, as PEM.
std::string revocation_of(const KeyPair& pair, const KeyPair& ca) {
    const auto bio = [](const std::string& pem) {
        return std::unique_ptr<BIO, int (*)(BIO*)>(
            BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size())), BIO_free);
    };
    X509* issuer = PEM_read_bio_X509(bio(ca.certificate).get(), nullptr, nullptr, nullptr);
    X509* gone = PEM_read_bio_X509(bio(pair.certificate).get(), nullptr, nullptr, nullptr);
    EVP_PKEY* key = PEM_read_bio_PrivateKey(bio(ca.key).get(), nullptr, nullptr, nullptr);
    X509_CRL* list = X509_CRL_new();
    X509_CRL_set_issuer_name(list, X509_get_subject_name(issuer));
    ASN1_TIME* now = X509_gmtime_adj(nullptr, 0);
    X509_CRL_set1_lastUpdate(list, now);
    X509_CRL_set1_nextUpdate(list, now);
    X509_REVOKED* entry = X509_REVOKED_new();
    X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(gone));
    X509_REVOKED_set_revocationDate(entry, now);
    X509_CRL_add0_revoked(list, entry);
    X509_CRL_sort(list);
    X509_CRL_sign(list, key, EVP_sha256());
    std::unique_ptr<BIO, int (*)(BIO*)> out(BIO_new(BIO_s_mem()), BIO_free);
    PEM_write_bio_X509_CRL(out.get(), list);
    char* text = nullptr;
    const long size = BIO_get_mem_data(out.get(), &text);
    std::string pem(text, static_cast<std::size_t>(size));
    ASN1_TIME_free(now);
    X509_CRL_free(list);
    EVP_PKEY_free(key);
    X509_free(gone);
    X509_free(issuer);
    return pem;
}

TEST(ServerTls, RevokedCertificatesAreNotVerified) {
    const KeyPair ann = client_named("ann");
    ServerTls tls = server_tls(ClientAuth::kRequire);
    tls.revoked = PemSource::from_text(revocation_of(ann, pki().ca));
    EXPECT_EQ(asked_as(tls, ann), "curl: ");
    EXPECT_EQ(asked_as(tls, client_named("bob")), "bob verified");
    tls.client_auth = ClientAuth::kRequest;
    EXPECT_EQ(asked_as(tls, ann), "ann unverified");
    tls.revoked = PemSource::from_text("nonsense");
    EXPECT_FALSE(TlsContext::for_server(tls));
}

TEST(ServerTls, VersionsAndCipherSuitesAreLimited) {
    const std::string ca = "--cacert " + pki().dir + "/ca.crt ";
    ServerOptions o = with_tls(ClientAuth::kNone);
    o.tls->limits.only_tls13 = true;
    {
        TestServer s(o);
        EXPECT_EQ(curl(ca + s.url("/hello")), "hello\n");
        EXPECT_THAT(curl(ca + "--tls-max 1.2 " + s.url("/hello")), StartsWith("curl: (35)"));
    }
    o.tls->limits.only_tls13 = false;
    o.tls->limits.cipher_suites = {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA",
                                   "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
    TestServer s(o);
    const std::string old = ca + "--tls-max 1.2 --ciphers ";
    EXPECT_EQ(curl(old + "ECDHE-ECDSA-AES128-GCM-SHA256 " + s.url("/hello")), "hello\n");
    EXPECT_THAT(curl(old + "ECDHE-ECDSA-AES256-GCM-SHA384 " + s.url("/hello")),
                StartsWith("curl: (35)"));
    o.tls->limits.cipher_suites = {"TLS_RSA_WITH_RC4_128_SHA"};
    EXPECT_FALSE(TlsContext::for_server(*o.tls));
    o.tls->limits.cipher_suites = {"TLS_MADE_UP"};
    const auto bad = TlsContext::for_server(*o.tls);
    ASSERT_FALSE(bad);
    EXPECT_THAT(bad.error().message, HasSubstr("TLS_MADE_UP"));
}

TEST(ServerTls, AnExpiredCertificateDoesNotTakeTheGoodOnesPlace) {
    const std::string prefix = pki().dir + "/ending";
    ASSERT_TRUE(write_key_pair(pki().server, prefix));
    ServerTls tls;
    tls.certificate = PemSource::from_file(prefix + ".crt");
    tls.key = PemSource::from_file(prefix + ".key");
    const auto context = TlsContext::for_server(tls).value();
    const SSL_CTX* good = context->native();
    CertificateSpec spec;
    spec.server = true;
    spec.validity = std::chrono::hours(0);
    ASSERT_TRUE(write_key_pair(issue_certificate(pki().ca, spec).value(), prefix));
    context->reload_if_changed();
    EXPECT_EQ(context->native(), good);
    // A process that has no better one starts with it, and says so.
    EXPECT_TRUE(TlsContext::for_server(tls));
    spec.validity = std::chrono::hours(24);
    ASSERT_TRUE(write_key_pair(issue_certificate(pki().ca, spec).value(), prefix));
    context->reload_if_changed();
    EXPECT_NE(context->native(), good);
}

TEST(ServerTls, AnEncryptedKeyIsRefusedAndNobodyIsAsked) {
    const std::string plain = pki().dir + "/server.key";
    const std::string sealed = pki().dir + "/sealed.key";
    shell("openssl pkey -in " + plain + " -aes256 -passout pass:secret -out " + sealed);
    ServerTls tls = server_tls(ClientAuth::kNone);
    tls.key = PemSource::from_file(sealed);
    const auto refused = TlsContext::for_server(tls);
    ASSERT_FALSE(refused);
    EXPECT_THAT(refused.error().message, HasSubstr(sealed + ": the private key is encrypted"));
}

TEST(ServerTls, BadFilesStopTheStartWithTheirName) {
    base::Loop loop("test");
    ServerOptions o;
    o.tls.emplace();
    o.tls->certificate = PemSource::from_file("/nowhere/x.crt");
    Server server(loop, o, {});
    const auto port = server.listen();
    ASSERT_FALSE(port);
    EXPECT_THAT(port.error().message, HasSubstr("/nowhere/x.crt"));
}

TEST(Server, GarbageOnTlsClosesTheConnectionOnly) {
    ServerOptions o = with_tls(ClientAuth::kRequest);
    o.header_timeout = base::Millis(300);
    TestServer s(o);
    for (int i = 0; i < 20; ++i) {
        RawSocket c(s.port());
        c.send("GET / HTTP/1.1\r\nhost: x\r\n\r\n");
        RawSocket silent(s.port());
    }
    RawSocket silent(s.port());
    EXPECT_TRUE(silent.closed_within(3000));
    EXPECT_EQ(curl("--cacert " + pki().dir + "/ca.crt " + s.url("/hello")), "hello\n");
}

}  // namespace
}  // namespace net::test
