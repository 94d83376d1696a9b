#include "base/jws.h"

#include <gtest/gtest.h>
#include <openssl/evp.h>
#include <openssl/pem.h>

#include <thread>

#include "base/bytes.h"

namespace base {
namespace {

struct Pem {
    std::string private_key;
    std::string public_key;
    std::string old_private_key;  // PKCS #1 or SEC 1, as older tools write it
};

Pem pem_of(EVP_PKEY* key) {
    const auto text = [key](auto write) {
        const std::unique_ptr<BIO, int (*)(BIO*)> bio(BIO_new(BIO_s_mem()), BIO_free);
        write(bio.get(), key);
        char* data = nullptr;
        const long size = BIO_get_mem_data(bio.get(), &data);
        return std::string(data, static_cast<std::size_t>(size));
    };
    Pem out{text([](BIO* bio, EVP_PKEY* k) {
                PEM_write_bio_PrivateKey(bio, k, nullptr, nullptr, 0, nullptr, nullptr);
            }),
            text([](BIO* bio, EVP_PKEY* k) { PEM_write_bio_PUBKEY(bio, k); }),
            text([](BIO* bio, EVP_PKEY* k) {
                PEM_write_bio_PrivateKey_traditional(bio, k, nullptr, nullptr, 0, nullptr, nullptr);
            })};
    EVP_PKEY_free(key);
    return out;
}

const Pem& rsa() {
    static const Pem pem = pem_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "RSA", std::size_t{2048}));
    return pem;
}
const Pem& ec(const char* curve = "P-256") {
    static std::map<std::string, Pem> pems;
    auto [at, fresh] = pems.try_emplace(curve);
    if (fresh) at->second = pem_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", curve));
    return at->second;
}

TEST(Base64Url, RoundTripsAndRefusesOtherAlphabets) {
    const std::pair<std::string, std::string> cases[] = {
        {"", ""}, {"f", "Zg"}, {"fo", "Zm8"}, {"foo", "Zm9v"}, {"\xFB\xFF", "-_8"}};
    for (const auto& [plain, text] : cases) {
        EXPECT_EQ(base64url_encode(plain), text);
        EXPECT_EQ(base64url_decode(text).value(), plain);
    }
    for (const char* bad : {"Zg==", "+/8", "Z g"})
        EXPECT_FALSE(base64url_decode(bad)) << bad;
}

TEST(Jws, AFileOfKeysTellsTheMethodOfEach) {
    const auto keys =
        JwsKey::read_all(rsa().private_key + ec().private_key + ec("P-384").public_key +
                         ec("P-521").public_key + rsa().public_key);
    ASSERT_TRUE(keys) << keys.error().message;
    std::vector<std::string> methods;
    for (const auto& key : *keys)
        methods.push_back(key.method() + (key.can_sign() ? "+" : ""));
    EXPECT_EQ(methods, (std::vector<std::string>{"RS256+", "ES256+", "ES384", "ES512", "RS256"}));
    EXPECT_EQ(keys->front().id(), keys->back().id()) << "it is of the public key";
    EXPECT_NE(keys->at(0).id(), keys->at(1).id());
}

TEST(Jws, OldFormsAreTheSameKeys) {
    for (const Pem* pem : {&rsa(), &ec()}) {
        const auto keys = JwsKey::read_all(pem->old_private_key + pem->private_key);
        ASSERT_TRUE(keys) << keys.error().message;
        EXPECT_EQ(keys->size(), 2U);
        EXPECT_TRUE(keys->front().can_sign());
        EXPECT_EQ(keys->front().id(), keys->back().id());
    }
}

TEST(Jws, WhatIsNoKeyIsRefused) {
    const Pem other = pem_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
    const Pem curve = pem_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "secp256k1"));
    const std::string broken = "-----BEGIN PUBLIC KEY-----\nZm9v\n-----END PUBLIC KEY-----\n";
    for (const auto& pem : {std::string(), std::string("x"), other.private_key, broken})
        EXPECT_FALSE(JwsKey::read_all(pem)) << pem;
}

TEST(Jws, OnlyTheKeyThatSignedVerifies) {
    for (const Pem* pem : {&rsa(), &ec(), &ec("P-384"), &ec("P-521")}) {
        const JwsKey key = JwsKey::read_all(pem->private_key)->front();
        const JwsKey open = JwsKey::read_all(pem->public_key)->front();
        const auto token = make_jws(key, R"({"alg":"x"})", "{}");
        ASSERT_TRUE(token);
        const auto parts = split_jws(*token);
        ASSERT_TRUE(parts);
        EXPECT_EQ(parts->header, R"({"alg":"x"})");
        EXPECT_EQ(parts->payload, "{}");
        EXPECT_TRUE(open.verifies(parts->signed_text, parts->signature));
        EXPECT_FALSE(open.verifies("other", parts->signature));
        EXPECT_FALSE(open.verifies(parts->signed_text, ""));
        EXPECT_FALSE(make_jws(open, "{}", "{}")) << "it has no private key";
        const JwsKey stranger =
            JwsKey::read_all(pem == &ec() ? rsa().public_key : ec().public_key)->front();
        EXPECT_FALSE(stranger.verifies(parts->signed_text, parts->signature));
    }
    for (const char* text : {"", ".", "a.b", "a.$.c"})
        EXPECT_FALSE(split_jws(text)) << text;
}

TEST(Jws, SeveralThreadsSignWithOneKey) {
    const Pem ed25519 = pem_of(EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519"));
    for (const auto& [method, pem] :
         {std::pair("RS256", &rsa()), {"PS256", &rsa()}, {"ES256", &ec()}, {"EdDSA", &ed25519}}) {
        const JwsKey key = JwsKey::open(method, pem->private_key, "").value();
        const auto sign = [&key] {
            for (const char* text : {"first", "second"})
                EXPECT_TRUE(key.verifies(text, key.sign(text).value())) << key.method();
        };
        const std::jthread other(sign);
        sign();
    }
}

TEST(Jws, PublicKeysAreShownAsJson) {
    const std::string r = JwsKey::read_all(rsa().private_key)->front().to_jwk();
    EXPECT_NE(r.find(R"("kty":"RSA")"), std::string::npos);
    EXPECT_NE(r.find(R"("e":"AQAB")"), std::string::npos);
    const JwsKey key = JwsKey::read_all(ec("P-521").private_key)->front();
    const std::string e = key.to_jwk();
    EXPECT_NE(e.find(R"("crv":"P-521","alg":"ES512")"), std::string::npos);
    EXPECT_NE(e.find(R"("kid":")" + key.id()), std::string::npos);
    // 66 bytes each, zeros in front included.
    const auto x = e.find(R"("x":")") + 5;
    EXPECT_EQ(e.find('"', x) - x, 88U);
    EXPECT_EQ(e.find(R"("d":)"), std::string::npos);
}

}  // namespace
}  // namespace base
