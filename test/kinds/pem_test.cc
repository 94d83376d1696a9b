// Certificates and keys, made here: none are kept with the tests.

#include "api/kinds/pem.h"

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <memory>

namespace kinds {
namespace {

struct Pair {
    std::string certificate, key;
};

template <class Write>
std::string text_of(Write write) {
    const std::unique_ptr<BIO, decltype(&BIO_free_all)> bio(BIO_new(BIO_s_mem()), BIO_free_all);
    EXPECT_EQ(write(bio.get()), 1);
    char* data = nullptr;
    const long size = BIO_get_mem_data(bio.get(), &data);
    return {data, static_cast<std::size_t>(size)};
}

Pair make_pair() {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_EC_gen("P-256"),
                                                                  EVP_PKEY_free);
    const std::unique_ptr<X509, decltype(&X509_free)> certificate(X509_new(), X509_free);
    X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0);
    X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 3600);
    X509_set_pubkey(certificate.get(), key.get());
    EXPECT_GT(X509_sign(certificate.get(), key.get(), EVP_sha256()), 0);
    return {text_of([&](BIO* bio) { return PEM_write_bio_X509(bio, certificate.get()); }),
            text_of([&](BIO* bio) {
                return PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr,
                                                nullptr);
            })};
}

TEST(Pem, KeysAndCertificatesBelongTogetherOrNot) {
    const Pair one = make_pair(), other = make_pair();
    EXPECT_EQ(bad_key_pair(one.certificate, one.key), "");
    EXPECT_EQ(bad_key_pair(one.certificate, other.key),
              "tls: private key does not match public key");
    EXPECT_EQ(bad_key_pair(one.key, one.certificate),
              "tls: failed to find certificate PEM data in certificate input, but did find a "
              "private key; PEM inputs may have been switched");
    EXPECT_EQ(bad_key_pair("", ""), "tls: failed to find any PEM data in certificate input");
}

}  // namespace
}  // namespace kinds
