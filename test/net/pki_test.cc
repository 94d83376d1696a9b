#include "net/pki.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "test/net/support.h"

namespace net::test {
namespace {

TEST(Pki, CertificatesSayWhatWasAskedFor) {
    const auto ca = parse_certificate(pki().ca.certificate).value();
    EXPECT_TRUE(ca.is_ca);
    EXPECT_EQ(ca.common_name, "test-ca");
    const auto server = parse_certificate(pki().server.certificate).value();
    EXPECT_FALSE(server.is_ca);
    EXPECT_EQ(server.dns_names, std::vector<std::string>{"localhost"});
    EXPECT_EQ(server.ip_addresses, (std::vector<std::string>{"127.0.0.1", "::1"}));
    const auto alice = parse_certificate(pki().alice.certificate).value();
    EXPECT_EQ(alice.common_name, "alice");
    EXPECT_EQ(alice.organizations, (std::vector<std::string>{"dev", "ops"}));
    const auto life = alice.not_after - alice.not_before;
    EXPECT_EQ(std::chrono::duration_cast<std::chrono::minutes>(life).count(), 365 * 24 * 60 + 5);
}

TEST(Pki, OpensslAgrees) {
    const std::string d = pki().dir;
    EXPECT_EQ(shell("openssl verify -purpose sslserver -CAfile " + d + "/ca.crt " + d +
                    "/server.crt 2>&1"),
              d + "/server.crt: OK\n");
    EXPECT_EQ(shell("openssl verify -purpose sslclient -CAfile " + d + "/ca.crt " + d +
                    "/alice.crt 2>&1"),
              d + "/alice.crt: OK\n");
    EXPECT_NE(
        shell("openssl verify -CAfile " + d + "/ca.crt " + d + "/stranger.crt 2>&1").find("error"),
        std::string::npos);
}

TEST(Pki, KeysAreForTheOwnerOnly) {
    struct stat info {};
    ASSERT_EQ(::stat((pki().dir + "/alice.key").c_str(), &info), 0);
    EXPECT_EQ(info.st_mode & 0777, 0600U);
    const KeyPair back = read_key_pair(pki().dir + "/alice").value();
    EXPECT_EQ(back.certificate, pki().alice.certificate);
    EXPECT_EQ(back.key, pki().alice.key);
}

TEST(Pki, BadInputIsAnError) {
    CertificateSpec spec;
    spec.ip_addresses = {"300.1.1.1"};
    EXPECT_EQ(issue_certificate(pki().ca, spec).error().code, base::Code::kInvalidArgument);
    EXPECT_FALSE(parse_certificate("x"));
    KeyPair broken = pki().ca;
    broken.key = "x";
    EXPECT_FALSE(issue_certificate(broken, {}));
    EXPECT_TRUE(make_signing_key()->public_pem.starts_with("-----BEGIN PUBLIC KEY"));
}

TEST(Pki, AnEd25519CaSigns) {
    const std::string prefix = pki().dir + "/ed25519";
    shell("openssl req -x509 -newkey ed25519 -nodes -subj /CN=ca -keyout " + prefix + ".key -out " +
          prefix + ".crt 2>&1");
    const auto issued = issue_certificate(read_key_pair(prefix).value(), {.common_name = "ann"});
    ASSERT_TRUE(issued) << issued.error().message;
    ASSERT_TRUE(write_key_pair(*issued, prefix + "-ann"));
    EXPECT_EQ(shell("openssl verify -CAfile " + prefix + ".crt " + prefix + "-ann.crt 2>&1"),
              prefix + "-ann.crt: OK\n");
}

TEST(Pki, ACaWithoutAKeyIdentifierSigns) {
    const std::string prefix = pki().dir + "/plain";
    shell("openssl req -x509 -newkey ed25519 -nodes -subj /CN=ca -addext subjectKeyIdentifier=none"
          " -addext authorityKeyIdentifier=none -keyout " + prefix + ".key -out " + prefix + ".crt 2>&1");
    const auto issued = issue_certificate(read_key_pair(prefix).value(), {.common_name = "ann"});
    ASSERT_TRUE(issued) << issued.error().message;
    ASSERT_TRUE(write_key_pair(*issued, prefix + "-ann"));
    const std::string text = shell("openssl x509 -noout -text -in " + prefix + "-ann.crt");
    EXPECT_NE(text.find("Key Usage"), std::string::npos);
    EXPECT_EQ(text.find("Key Identifier"), std::string::npos);
}

TEST(Pki, KeepsACommonNameOfMoreThan64Characters) {
    CertificateSpec spec;
    spec.common_name = "system:node:" + std::string(253, 'n');
    const auto issued = issue_certificate(pki().ca, spec).value();
    EXPECT_EQ(parse_certificate(issued.certificate).value().common_name, spec.common_name);
    EXPECT_TRUE(issued.key.starts_with("-----BEGIN EC PRIVATE KEY-----"));
}

TEST(Pki, KeepsARequestsDetailsButNotItsIdentity) {
    const std::string request =
        shell("openssl req -new -key " + pki().dir +
              "/ca.key -subj /C=DE/O=system:masters/OU=ops/CN=root "
              "-addext subjectAltName=DNS:evil,email:ann@example.com,URI:spiffe://example/ann");
    CertificateSpec spec;
    spec.common_name = "ann";
    spec.keep_request_details = true;
    const std::string certificate = sign_request(pki().ca, spec, request).value();
    EXPECT_EQ(shell("echo '" + certificate +
                    "' | openssl x509 -noout -subject -nameopt compat -ext subjectAltName"),
              "subject=/C=DE/OU=ops/CN=ann\nX509v3 Subject Alternative Name: \n"
              "    email:ann@example.com, URI:spiffe://example/ann\n");
}

}  // namespace
}  // namespace net::test
