// Tokens of service accounts: what is signed, what is believed, and for how long.

#include <gtest/gtest.h>

#include <functional>

#include "api/codec/json.h"
#include "api/proto/core_v1_config.pb.h"
#include "apiserver/auth/service_account_tokens.h"
#include "net/pki.h"

namespace apiserver {
namespace {

using Ref = api::TokenClaims::Ref;

constexpr std::int64_t kNow = 1'800'000'000;
constexpr const char* kIssuer = "https://issuer.example";

api::TokenClaims claims() {
    api::TokenClaims out;
    out.issuer = kIssuer;
    out.subject = "system:serviceaccount:n:a";
    out.audiences = {kIssuer};
    out.id = "1";
    out.issued = out.not_before = kNow;
    out.expires = kNow + 600;
    out.namespace_name = "n";
    out.account = {"a", "A"};
    return out;
}

// What the API server has: an object a kind, whose uid is its name in capitals.
api::ObjectPtr find(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) {
    const std::map<std::string_view, std::string_view> there = {
        {"serviceaccounts", "a"}, {"pods", "p"}, {"secrets", "s"}, {"nodes", "m"}};
    const auto known = there.find(resource.plural);
    if (known == there.end() || known->second != name || resource.namespaced != (ns == "n"))
        return nullptr;
    std::shared_ptr<api::Message> out(resource.prototype().New());
    api::mutable_meta(out.get())->set_name(std::string(name));
    api::mutable_meta(out.get())->set_uid(std::string(1, static_cast<char>(name[0] - 'a' + 'A')));
    if (resource.plural == "secrets")
        (*static_cast<api::core::Secret*>(out.get())->mutable_data())["token"] = "the text";
    return out;
}

struct Case {
    const char* what;
    std::function<void(api::TokenClaims*)> change;
    const char* error;  // "": it is good
};

TEST(AccountOf, ClaimsHoldWhileTheirTimesAndObjectsDo) {
    const Case cases[] = {
        {"as it was signed", [](auto*) {}, ""},
        {"a moment too old", [](auto* c) { c->expires = kNow - 59; }, ""},
        {"old", [](auto* c) { c->expires = kNow - 61; }, "service account token has expired"},
        {"early", [](auto* c) { c->not_before = kNow + 61; },
         "service account token is not valid yet"},
        {"of tomorrow", [](auto* c) { c->issued = kNow + 61; },
         "service account token is issued in the future"},
        {"another account",
         [](auto* c) {
             c->account = {"b", "B"};
         },
         "serviceaccount \"b\" not found"},
        {"another namespace", [](auto* c) { c->namespace_name = "o"; },
         "serviceaccount \"a\" not found"},
        {"an account made anew", [](auto* c) { c->account.uid = "X"; },
         "service account UID (A) does not match claim (X)"},
        {"of a pod",
         [](auto* c) {
             c->pod = Ref{"p", "P"};
         },
         ""},
        {"of a pod whose node has gone",
         [](auto* c) {
             c->pod = Ref{"p", "P"};
             c->node = Ref{"gone", "G"};
         },
         ""},
        {"of a pod that has gone",
         [](auto* c) {
             c->pod = Ref{"q", "Q"};
         },
         "service account token has been invalidated"},
        {"of a pod made anew",
         [](auto* c) {
             c->pod = Ref{"p", "X"};
         },
         "pod UID (P) does not match service account pod ref claim (X)"},
        {"of a node",
         [](auto* c) {
             c->node = Ref{"m", "M"};
         },
         ""},
        {"of a node that has gone",
         [](auto* c) {
             c->node = Ref{"gone", "G"};
         },
         "service account token has been invalidated"},
        {"of a secret",
         [](auto* c) {
             c->secret = Ref{"s", "S"};
         },
         ""},
        {"of a secret made anew",
         [](auto* c) {
             c->secret = Ref{"s", "X"};
         },
         "secret UID (S) does not match service account secret ref claim (X)"},
        {"a legacy one",
         [](auto* c) {
             c->issuer = api::kLegacyTokenIssuer;
             c->secret = Ref{"s", ""};
         },
         ""},
        {"a legacy one whose secret has gone",
         [](auto* c) {
             c->issuer = api::kLegacyTokenIssuer;
             c->secret = Ref{"t", ""};
         },
         "Token has been invalidated"},
    };
    for (const auto& [what, change, error] : cases) {
        auto c = claims();
        change(&c);
        const auto user = account_of(c, "the text", kNow, find);
        EXPECT_EQ(user ? "" : user.error().message, error) << what;
    }
}

// Only what is missing may have been made a moment ago: it is looked for again.
TEST(AccountOf, OldAndMissingAreToldApart) {
    auto c = claims();
    c.expires = kNow - 61;
    EXPECT_EQ(account_of(c, "", kNow, find).error().code, base::Code::kUnauthenticated);
    c = claims();
    c.pod = Ref{"new", "N"};
    EXPECT_EQ(account_of(c, "", kNow, find).error().code, base::Code::kNotFound);
}

TEST(AccountOf, ALegacyTokenIsTheOneInItsSecret) {
    auto c = claims();
    c.issuer = api::kLegacyTokenIssuer;
    c.secret = Ref{"s", ""};
    EXPECT_EQ(account_of(c, "another", kNow, find).error().message,
              "Token does not match server's copy");
}

TEST(AccountOf, TheUserSaysWhereTheTokenIsFrom) {
    auto c = claims();
    c.pod = Ref{"p", "P"};
    c.node = Ref{"m", "M"};
    const auto user = account_of(c, "", kNow, find);
    ASSERT_TRUE(user);
    EXPECT_EQ(user->name, "system:serviceaccount:n:a");
    EXPECT_EQ(user->uid, "A");
    EXPECT_EQ(user->groups,
              (std::vector<std::string>{"system:serviceaccounts", "system:serviceaccounts:n",
                                        "system:authenticated"}));
    std::string extra;
    for (const auto& [key, values] : user->extra)
        extra += key.substr(key.find('/') + 1) + "=" + values.at(0) + " ";
    EXPECT_EQ(extra, "credential-id=JTI=1 node-name=m node-uid=M pod-name=p pod-uid=P ");
}

TEST(Claims, AreReadAsTheyWereWritten) {
    const auto key = base::JwsKey::read_all(net::make_signing_key()->private_pem)->front();
    auto c = claims();
    c.pod = Ref{"p", "P"};
    c.node = Ref{"m", ""};
    c.warn_after = kNow + 7;
    const auto payload = base::split_jws(*api::sign_token(key, c))->payload;
    EXPECT_EQ(payload,
              R"({"aud":["https://issuer.example"],"exp":1800000600,"iat":1800000000,)"
              R"("iss":"https://issuer.example","jti":"1","kubernetes.io":{"namespace":"n",)"
              R"("node":{"name":"m"},"pod":{"name":"p","uid":"P"},)"
              R"("serviceaccount":{"name":"a","uid":"A"},"warnafter":1800000007},)"
              R"("nbf":1800000000,"sub":"system:serviceaccount:n:a"})");
    const auto read = api::parse_claims(payload);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->pod->uid, "P");
    EXPECT_EQ(read->expires, c.expires);
    EXPECT_EQ(read->warn_after, c.warn_after);
    for (
        const char* bad :
        {"", "[]", "{}", R"({"sub":"system:serviceaccount:n:a"})",
         R"({"sub":"root","kubernetes.io":{"namespace":"n","serviceaccount":{"name":"a","uid":"A"}}})"})
        EXPECT_FALSE(api::parse_claims(bad)) << bad;
}

class TokensTest : public testing::Test {
  protected:
    static ServiceAccountTokens tokens(const net::SigningKey& key, std::string issuer,
                                       std::vector<std::string> more_keys = {}) {
        TokenSettings settings;
        settings.issuers = {std::move(issuer)};
        settings.signing_key = key.private_pem;
        settings.keys = std::move(more_keys);
        return std::move(*ServiceAccountTokens::open(std::move(settings)));
    }
    // "" when it is taken.
    static std::string refusal(ServiceAccountTokens& by, const std::string& token) {
        const auto read = by.read(token);
        return read ? "" : read.error().message;
    }

    const net::SigningKey ours_ = *net::make_signing_key();
    const net::SigningKey theirs_ = *net::make_signing_key();
};

TEST_F(TokensTest, OnlyOurOwnAreTaken) {
    auto own = tokens(ours_, kIssuer);
    const std::string token = *own.sign(claims());
    EXPECT_EQ(refusal(own, token), "");
    EXPECT_EQ(refusal(own, token), "") << "the second time, it is known";
    std::string changed = token;
    changed.back() = changed.back() == 'A' ? 'Q' : 'A';
    EXPECT_EQ(refusal(own, changed), "invalid signature");
    EXPECT_EQ(refusal(own, *tokens(theirs_, kIssuer).sign(claims())), "invalid signature");
    EXPECT_EQ(refusal(own, *tokens(ours_, "https://other").sign(claims())),
              "token issuer \"https://other\" is invalid");
    for (const char* text : {"", "x", "a.b.c", "e30.e30.e30"})
        EXPECT_NE(refusal(own, text), "") << text;
    ServiceAccountTokens none;
    EXPECT_NE(refusal(none, token), "");
    EXPECT_FALSE(none.sign(claims()));
}

TEST_F(TokensTest, AKeyIsReplacedWhileItsTokensHold) {
    const std::string old = *tokens(theirs_, kIssuer).sign(claims());
    auto own = tokens(ours_, kIssuer, {theirs_.public_pem, ours_.public_pem});
    EXPECT_EQ(refusal(own, old), "");
    EXPECT_EQ(refusal(own, *own.sign(claims())), "");
}

TEST_F(TokensTest, DiscoveryShowsThePublicKeys) {
    const auto own = tokens(ours_, kIssuer);
    EXPECT_EQ(own.openid_configuration("h:1"),
              R"({"issuer":"https://issuer.example","jwks_uri":"https://h:1/openid/v1/jwks",)"
              R"("response_types_supported":["id_token"],"subject_types_supported":["public"],)"
              R"("id_token_signing_alg_values_supported":["ES256"]})");
    EXPECT_NE(own.openid_keys().find(R"({"keys":[{"use":"sig","kty":"EC")"), std::string::npos);
    EXPECT_EQ(tokens(ours_, "kubernetes").openid_configuration("h:1"), "") << "no https URL";
}

TEST_F(TokensTest, WhatIsWrongWithTheFlagsIsNamed) {
    auto error = [](TokenSettings settings) {
        const auto opened = ServiceAccountTokens::open(std::move(settings));
        return opened ? std::string() : opened.error().message.substr(0, 34);
    };
    EXPECT_EQ(error({}), "");
    EXPECT_TRUE(error({.signing_key = ours_.private_pem}).starts_with("--service-account-issuer "));
    EXPECT_EQ(error({.issuers = {kIssuer}, .signing_key = ours_.public_pem}),
              "--service-account-signing-key-file");
    EXPECT_EQ(error({.issuers = {kIssuer}, .signing_key = "x"}),
              "--service-account-signing-key-file");
}

TEST(CommonAudiences, AreThoseOfBoth) {
    EXPECT_EQ(common_audiences({"a", "b"}, {"b", "c"}), std::vector<std::string>{"b"});
    EXPECT_TRUE(common_audiences({"a"}, {}).empty());
}

TEST_F(TokensTest, LargeTokensAreCachedOnlyAsFarAsTheyFit) {
    auto own = tokens(*net::make_signing_key(), kIssuer);
    auto c = claims();
    c.audiences.assign(50'000, "a");
    std::vector<std::weak_ptr<const api::TokenClaims>> cached;
    for (c.id = "1"; c.id.size() <= 6; c.id += "1")
        cached.push_back(own.read(own.sign(c).value()).value());
    EXPECT_TRUE(cached.front().expired());
    EXPECT_FALSE(cached.back().expired());
}

}  // namespace
}  // namespace apiserver
