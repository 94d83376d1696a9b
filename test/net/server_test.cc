#include "net/server.h"

#include <gmock/gmock.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <fstream>

#include "base/file.h"
#include "base/random.h"
#include "net/tls_session.h"
#include "test/net/support.h"

namespace net::test {
namespace {

using testing::EndsWith;
using testing::HasSubstr;
using testing::StartsWith;

ServerOptions with_tls(ClientAuth auth) {
    ServerOptions o;
    o.tls = server_tls(auth);
    return o;
}

// ---- curl, each of the ways in

class CurlVersions : public testing::TestWithParam<const char*> {
  protected:
    std::string go(TestServer& s, const std::string& path, const std::string& more = "") {
        return curl(std::string(GetParam()) + " " + more + " " + s.url(path));
    }
};

TEST_P(CurlVersions, GetPostStreamAndErrors) {
    TestServer s;
    EXPECT_EQ(go(s, "/hello"), "hello\n");
    EXPECT_EQ(go(s, "/echo", "--data-binary abc"), "abc");
    EXPECT_EQ(go(s, "/fast", "--data-binary xyz"), "fast:xyz");
    EXPECT_EQ(go(s, "/stream?n=4&size=3"), std::string(12, 'x'));
    EXPECT_EQ(go(s, "/stream?n=0"), "");
    EXPECT_EQ(go(s, "/none", "-o /dev/null -w '%{http_code}'"), "404");
    EXPECT_EQ(go(s, "/nothing", "-w '%{http_code}'"), "204");
    EXPECT_EQ(go(s, "/throw", "-o /dev/null -w '%{http_code}'"), "500");
    EXPECT_EQ(go(s, "/silent", "-o /dev/null -w '%{http_code}'"), "500");
    EXPECT_THAT(go(s, "/hello", "-I"), HasSubstr("content-length: 6"));
    EXPECT_THAT(go(s, "/stream", "-I"), HasSubstr(" 200"));
}

TEST_P(CurlVersions, LargeBodiesBothWays) {
    TestServer s;
    const std::string file = pki().dir + "/large";
    ASSERT_TRUE(base::write_file_atomic(file, std::string(900'000, 'q')));
    EXPECT_EQ(go(s, "/echo", "--data-binary @" + file), std::string(900'000, 'q'));
    EXPECT_EQ(go(s, "/echo", "-H 'expect: 100-continue' -T " + file), std::string(900'000, 'q'));
    EXPECT_EQ(go(s, "/echo", "-H 'transfer-encoding: chunked' -T " + file),
              std::string(900'000, 'q'));
    EXPECT_EQ(go(s, "/stream?n=500&size=100000").size(), 50'000'000U);
    EXPECT_LT(s.seen.peak.load(), 512U << 10);
}

TEST_P(CurlVersions, BodiesOverTheLimitAreRefused) {
    TestServer s;
    const std::string file = pki().dir + "/huge";
    ASSERT_TRUE(base::write_file_atomic(file, std::string(3 << 20, 'q')));
    EXPECT_THAT(go(s, "/echo", "-o /dev/null -w '%{http_code}' --data-binary @" + file),
                HasSubstr("413"));
    EXPECT_THAT(go(s, "/fast", "-o /dev/null -w '%{http_code}' --data-binary @" + file),
                HasSubstr("413"));
    EXPECT_EQ(go(s, "/hello"), "hello\n");
}

INSTANTIATE_TEST_SUITE_P(Clear, CurlVersions,
                         testing::Values("--http1.0", "--http1.1", "--http2-prior-knowledge"));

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
        // There may be a token: the handshake goes on, and says that this one is not believed.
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
    o.tls->limits.cipher_suites = {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"};
    TestServer s(o);
    const std::string old = ca + "--tls-max 1.2 --ciphers ";
    EXPECT_EQ(curl(old + "ECDHE-ECDSA-AES128-GCM-SHA256 " + s.url("/hello")), "hello\n");
    EXPECT_THAT(curl(old + "ECDHE-ECDSA-AES256-GCM-SHA384 " + s.url("/hello")),
                StartsWith("curl: (35)"));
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

// ---- byte for byte

TEST(ServerH1, KeepsAliveAndAnswersPipelinedRequestsInOrder) {
    TestServer s;
    RawSocket c(s.port());
    std::string burst;
    for (int i = 0; i < 50; ++i)
        burst +=
            "GET /slow?ms=1 HTTP/1.1\r\nhost: x\r\n\r\n"
            "POST /echo HTTP/1.1\r\nhost: x\r\ncontent-length: 3\r\n\r\n" +
            std::to_string(100 + i);
    c.send(burst);
    for (int i = 0; i < 50; ++i) {
        EXPECT_THAT(c.read_until("slow\n"), HasSubstr("200 OK"));
        EXPECT_THAT(c.read_until(std::to_string(100 + i)), EndsWith(std::to_string(100 + i)));
    }
    c.send("GET /hello HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    EXPECT_THAT(c.read_all(), EndsWith("hello\n"));
    EXPECT_EQ(s.stats().accepted, 1U);
}

TEST(ServerH1, ARequestBehindALargeAnswerIsAnsweredHoweverThatOneIsTaken) {
    TestServer s;
    for (std::size_t size = 1'300'000; size < 6'000'000; size += 400'000) {
        RawSocket c(s.port());
        c.shrink_receive_buffer(64 << 10);
        c.send("GET /large?size=" + std::to_string(size) +
               " HTTP/1.1\r\nhost: x\r\n\r\nGET /hello HTTP/1.1\r\nhost: x\r\n\r\n");
        ::usleep(20'000);  // the socket gets full
        EXPECT_TRUE(c.read_until("hello\n").ends_with("hello\n")) << size;
    }
}

TEST(ServerH1, ContinuesOnlyWhenTheBodyIsWanted) {
    TestServer s;
    RawSocket wanted(s.port());
    wanted.send(
        "POST /echo HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 2\r\n\r\n");
    EXPECT_EQ(wanted.read_until("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
    wanted.send("ok");
    EXPECT_THAT(wanted.read_until("ok"), AllOf(StartsWith("HTTP/1.1 200"), EndsWith("\r\nok")));
    RawSocket unwanted(s.port());
    unwanted.send(
        "POST /hello HTTP/1.1\r\nhost: x\r\nexpect: 100-continue\r\ncontent-length: 2\r\n\r\n");
    EXPECT_THAT(unwanted.read_all(), AllOf(StartsWith("HTTP/1.1 200"), EndsWith("hello\n"),
                                           HasSubstr("connection: close")));
    RawSocket other(s.port());
    other.send("POST /echo HTTP/1.1\r\nhost: x\r\nexpect: magic\r\ncontent-length: 2\r\n\r\nok");
    EXPECT_THAT(other.read_all(), StartsWith("HTTP/1.1 417"));
}

TEST(ServerH1, TakesTheAbsoluteFormAndOneHost) {
    TestServer s;
    const auto ask = [&s](const std::string& target, const std::string& hosts) {
        RawSocket c(s.port());
        c.send("GET " + target + " HTTP/1.1\r\n" + hosts + "connection: close\r\n\r\n");
        return c.read_all().substr(9, 3);
    };
    EXPECT_EQ(ask("http://x/hello", "host: x\r\n"), "200");
    EXPECT_EQ(ask("HTTPS://x:1/stream?n=0", "host: y\r\n"), "200");
    EXPECT_EQ(ask("http://x", "host: x\r\n"), "404");
    EXPECT_EQ(ask("http://x/hello", ""), "400");
    EXPECT_EQ(ask("/hello", "host: x\r\nhost: x\r\n"), "400");
}

TEST(ServerH1, ChunksAndTrailersOnTheWire) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /stream?n=2&size=3 HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    const std::string all = c.read_all();
    EXPECT_THAT(all, HasSubstr("transfer-encoding: chunked\r\n"));
    EXPECT_THAT(all, EndsWith("\r\n\r\n3\r\nxxx\r\n3\r\nxxx\r\n0\r\nx-count: 2\r\n\r\n"));
}

TEST(ServerH1, AnUnwantedBodyIsSkippedAndTheConnectionGoesOn) {
    TestServer s;
    RawSocket c(s.port());
    c.send("POST /hello HTTP/1.1\r\nhost: x\r\ncontent-length: 100000\r\n\r\n");
    EXPECT_THAT(c.read_until("hello\n"), HasSubstr("200"));
    c.send(std::string(100000, 'x') + "GET /version HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_THAT(c.read_until("\r\n\r\n1"), EndsWith("\r\n\r\n1"));
}

TEST(ServerH1, AClientThatHasHalfClosedGetsItsAnswer) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /slow?ms=50 HTTP/1.1\r\nhost: x\r\n\r\n");
    c.half_close();
    EXPECT_THAT(c.read_all(), EndsWith("slow\n"));
}

TEST(ServerH1, TheHandlerLearnsThatAWaitingClientHasClosed) {
    TestServer s;
    {
        RawSocket c(s.port());
        c.send("GET /slow?ms=3600000 HTTP/1.1\r\nhost: x\r\n\r\n");
        ASSERT_TRUE(eventually([&] { return s.seen.running == 1; }));
        EXPECT_EQ(s.seen.closed.load(), 0);
    }
    EXPECT_TRUE(eventually([&] { return s.seen.closed == 1; }));
}

TEST(ServerH1, RejectsASpaceBeforeTheColonOfAHeader) {
    TestServer s;
    RawSocket socket(s.port());
    socket.send("POST /hello HTTP/1.1\r\nHost: x\r\nTransfer-Encoding : chunked\r\n\r\n0\r\n\r\n");
    EXPECT_THAT(socket.read_all(), StartsWith("HTTP/1.1 400"));
}

TEST(ServerH1, RefusesRequestsWithoutHostAndWithTooMuchHeader) {
    TestServer s;
    RawSocket no_host(s.port());
    no_host.send("GET /hello HTTP/1.1\r\n\r\n");
    EXPECT_THAT(no_host.read_all(), StartsWith("HTTP/1.1 400"));
    RawSocket large(s.port());
    large.send("GET /hello HTTP/1.1\r\nhost: x\r\nx: " + std::string(100'000, 'y') + "\r\n\r\n");
    EXPECT_THAT(large.read_all(), StartsWith("HTTP/1.1 431"));
    RawSocket bad_chunk(s.port());
    bad_chunk.send("POST /echo HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\nzz\r\n");
    EXPECT_THAT(bad_chunk.read_all(), StartsWith("HTTP/1.1 400"));
    EXPECT_EQ(curl(s.url("/hello")), "hello\n");
}

TEST(Server, GarbageClosesTheConnectionOnly) {
    ServerOptions o;
    o.header_timeout = base::Millis(300);
    TestServer s(o);
    base::Random random(7);
    for (int i = 0; i < 200; ++i) {
        RawSocket c(s.port());
        std::string bytes;
        if (i % 3 == 1) bytes = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
        if (i % 3 == 2)
            bytes = "POST /echo HTTP/1.1\r\nhost: x\r\ntransfer-encoding: chunked\r\n\r\n";
        for (std::uint64_t n = random.below(500); n > 0; --n)
            bytes.push_back(static_cast<char>(random.below(256)));
        c.send(bytes);
    }
    EXPECT_EQ(curl(s.url("/hello")), "hello\n");
    EXPECT_TRUE(eventually([&] { return s.stats().connections == 0; }));
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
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

TEST(Server, ASlowHeaderAndAnIdleConnectionAreCutOff) {
    ServerOptions o;
    o.header_timeout = base::Millis(200);
    o.idle_timeout = base::Millis(400);
    TestServer s(o);
    RawSocket nothing(s.port());
    RawSocket half(s.port());
    half.send("GET /hello HTTP/1.1\r\nhost:");
    RawSocket idle(s.port());
    idle.send("GET /hello HTTP/1.1\r\nhost: x\r\n\r\n");
    idle.read_until("hello\n");
    RawSocket busy(s.port());
    busy.send("GET /slow?ms=1000 HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_TRUE(nothing.closed_within(2000));
    EXPECT_TRUE(half.closed_within(2000));
    EXPECT_TRUE(idle.closed_within(2000));
    EXPECT_THAT(busy.read_until("slow\n"), EndsWith("slow\n"));
}

TEST(Server, TooManyConnectionsAreClosedAtOnce) {
    ServerOptions o;
    o.max_connections = 2;
    TestServer s(o);
    RawSocket a(s.port());
    RawSocket b(s.port());
    ASSERT_TRUE(eventually([&] { return s.stats().connections == 2; }));
    RawSocket c(s.port());
    EXPECT_TRUE(c.closed_within(2000));
}

TEST(Server, ConnectionsWaitInTheKernelWhileItAcceptsSlowly) {
    TestServer s;
    s.accepts_slowly = true;
    const auto began = std::chrono::steady_clock::now();
    std::vector<std::unique_ptr<RawSocket>> clients(100);
    for (auto& client : clients)
        client = std::make_unique<RawSocket>(s.port());
    ASSERT_TRUE(eventually([&] { return s.stats().accepted >= 3; }));
    const auto accepted = static_cast<std::int64_t>(s.stats().accepted);
    EXPECT_LE(accepted, 1 + (std::chrono::steady_clock::now() - began) / base::Millis(50));
    s.accepts_slowly = false;
    EXPECT_TRUE(eventually([&] { return s.stats().accepted == clients.size(); }));
}

// ---- slow readers, clients that go

TEST(Server, ASlowReaderIsBoundedAndThenCutOff) {
    for (const bool h2 : {false, true}) {
        ServerOptions o;
        o.max_queued_per_stream = 1 << 20;
        TestServer s(o);
        // curl with a rate limit: takes its bytes, slowly.
        curl(std::string(h2 ? "--http2-prior-knowledge" : "--http1.1") +
             " --max-time 2 --limit-rate 10k -o /dev/null " + s.url("/flood"));
        EXPECT_EQ(s.seen.exhausted.load(), 1);
        EXPECT_LE(s.seen.peak.load(), (1U << 20) + (64U << 10) + 100);  // and one write
        EXPECT_GE(s.seen.peak.load(), 1U << 20);
    }
}

TEST(Server, OneWriteMayBeLargerThanWhatMayWait) {
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        ServerOptions o;
        o.max_queued_per_stream = o.max_queued_per_connection = 1 << 20;
        TestServer s(o);
        const std::string got =
            curl(std::string(version) + " -o /dev/null -w '%{http_code} %{size_download}' " +
                 s.url("/stream?n=3&size=3000000"));
        EXPECT_EQ(got, "200 9000000") << version;
    }
}

TEST(Server, AReaderThatTakesNothingIsEndedAfterTheStallTimeout) {
    ServerOptions o;
    o.stall_timeout = base::Millis(300);
    TestServer s(o);
    RawSocket c(s.port());
    c.shrink_receive_buffer();
    c.send("GET /stream?n=1000&size=100000 HTTP/1.1\r\nhost: x\r\n\r\n");
    EXPECT_TRUE(eventually([&] { return s.stats().requests == 1 && s.stats().connections == 0; }));
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
}

TEST(Server, HandlersLearnThatTheClientIsGone) {
    TestServer s;
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        const int before = s.seen.closed;
        curl(std::string(version) + " --max-time 0.3 " + s.url("/watch"));
        EXPECT_TRUE(eventually([&] { return s.seen.closed == before + 1; })) << version;
    }
    EXPECT_TRUE(eventually([&] { return s.seen.running == 0; }));
    {
        RawSocket c(s.port());
        c.send("POST /duplex HTTP/1.1\r\nhost: x\r\ncontent-length: 10\r\n\r\nabc");
        c.read_until("abc");
    }
    EXPECT_TRUE(eventually([&] { return s.seen.cancelled == 1 && s.seen.running == 0; }));
}

// ---- shutdown

TEST(Server, DrainsRunningRequestsAndThenCloses) {
    for (const char* version : {"--http1.1", "--http2-prior-knowledge"}) {
        TestServer s;
        auto slow = std::async(std::launch::async, [&] {
            return curl(std::string(version) + " " + s.url("/slow?ms=400"));
        });
        auto watch = std::async(std::launch::async,
                                [&] { return curl(std::string(version) + " " + s.url("/watch")); });
        RawSocket idle(s.port());
        ASSERT_TRUE(eventually([&] { return s.seen.running == 2; }));
        s.stop(base::Millis(3600 * 1000));  // all of which would outlast the test
        EXPECT_EQ(slow.get(), "slow\n");
        EXPECT_THAT(watch.get(), EndsWith("bye\n"));
        EXPECT_TRUE(idle.closed_within(1000));
        EXPECT_THAT(curl(s.url("/hello")), StartsWith("curl: (7)"));
    }
}

TEST(Server, AnIdleClientCanReadItsLastResponseAfterTheStop) {
    TestServer s;
    RawSocket pooled(s.port());
    pooled.send("GET /slow?ms=1 HTTP/1.1\r\nhost: x\r\n\r\n");
    ASSERT_TRUE(eventually([&] {
        const ServerStats stats = s.stats();
        return stats.requests == 1 && stats.active_exchanges == 0;
    }));
    s.stop(base::Millis(3600 * 1000));
    EXPECT_THAT(pooled.read_all(), EndsWith("slow\n"));
}

TEST(Server, EndsWhatDoesNotEndByItself) {
    TestServer s;
    RawSocket c(s.port());
    c.send("GET /slow?ms=60000 HTTP/1.1\r\nhost: x\r\n\r\n");
    ASSERT_TRUE(eventually([&] { return s.seen.running == 1; }));
    s.stop(base::Millis(100));
    EXPECT_EQ(s.seen.closed.load(), 1);
    EXPECT_EQ(s.seen.running.load(), 0);
    EXPECT_TRUE(c.closed_within(1000));
}

TEST(Server, SaysWhenTheAddressIsTaken) {
    TestServer s;
    base::Loop loop("other");
    ServerOptions o;
    o.port = s.port();
    Server second(loop, o, {});
    const auto port = second.listen();
    ASSERT_FALSE(port);
    EXPECT_EQ(port.error().code, base::Code::kUnavailable);
    EXPECT_THAT(port.error().message, HasSubstr("in use"));
}

}  // namespace
}  // namespace net::test
