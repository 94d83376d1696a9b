#include "apiserver/auth/issuer_keys.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/pem.h>

#include <bit>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/x509.h"
#include "net/tls_session.h"

namespace apiserver {
namespace {

constexpr std::size_t kMaxIssuerKeys = 100;
constexpr int kMaxRedirects = 5;
constexpr std::chrono::seconds kFetchTimeout{10};
constexpr std::chrono::seconds kMinFetchInterval{1};
constexpr std::chrono::seconds kRefetchAfterFailure{10};
constexpr std::chrono::seconds kRefetchAfterSuccess{300};

// The public key of an RSA or EC JSON Web Key (RFC 7518, section 6) in PEM; "" for anything else.
std::string jwk_to_pem(const boost::json::value& jwk) {
    const auto bytes = [&](const char* name) {
        std::string text = api::string_member(jwk, name);
        std::erase(text, '=');
        return base::base64url_decode(text).value_or("");
    };
    const auto integer = [](const char* name, std::string& value) {
        if (std::endian::native == std::endian::little) std::ranges::reverse(value);
        return OSSL_PARAM_construct_BN(name, reinterpret_cast<unsigned char*>(value.data()),
                                       value.size());
    };
    std::string modulus = bytes("n");
    std::string exponent = bytes("e");
    std::string curve = api::string_member(jwk, "crv");
    std::string point = "\x04" + bytes("x") + bytes("y");
    const std::string type = api::string_member(jwk, "kty");
    std::vector<OSSL_PARAM> parameters;
    if (type == "RSA")
        parameters = {integer(OSSL_PKEY_PARAM_RSA_N, modulus),
                      integer(OSSL_PKEY_PARAM_RSA_E, exponent)};
    else if (type == "EC" && curve.starts_with("P-"))
        parameters = {
            OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, curve.data(), 0),
            OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size())};
    else
        return {};
    parameters.push_back(OSSL_PARAM_construct_end());
    const std::unique_ptr<EVP_PKEY_CTX, base::Free<EVP_PKEY_CTX_free>> context(
        EVP_PKEY_CTX_new_from_name(nullptr, type.c_str(), nullptr));
    const net::BioPtr pem(BIO_new(BIO_s_mem()));
    EVP_PKEY* key = nullptr;
    const bool is_valid =
        EVP_PKEY_fromdata_init(context.get()) == 1 &&
        EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.data()) == 1 &&
        PEM_write_bio_PUBKEY(pem.get(), key) == 1;
    EVP_PKEY_free(key);
    ERR_clear_error();
    char* text = nullptr;
    const auto size = BIO_get_mem_data(pem.get(), &text);
    return is_valid ? std::string(text, size) : "";
}

}  // namespace

bool IssuerKeys::serves(const files::Issuer& issuer) const {
    return issuer.url() == issuer_.url() && issuer.discoveryurl() == issuer_.discoveryurl() &&
           issuer.egressselectortype() == issuer_.egressselectortype() &&
           issuer.certificateauthority() == issuer_.certificateauthority();
}

bool IssuerKeys::verifies(const base::Jws& token, const std::string& algorithm,
                          const std::string& key_id) {
    std::vector<base::JwsKey> candidates;
    for (const auto keys = keys_.lock(); Key & key : *keys) {
        if (!key_id.empty() && key.id != key_id) continue;
        if (!key.by_algorithm.contains(algorithm))
            key.by_algorithm.emplace(algorithm, base::JwsKey::open(algorithm, "", key.pem));
        const auto& opened = key.by_algorithm.at(algorithm);
        if (opened) candidates.push_back(*opened);
    }
    return std::ranges::any_of(candidates, [&](const base::JwsKey& key) {
        return key.verifies(token.signed_text, token.signature);
    });
}

void IssuerKeys::close() {
    if (client_) client_->close();
}

base::Task<void> IssuerKeys::fetch_in_turn() {
    due_ = base::steady_now() + kRefetchAfterSuccess;
    const auto wait = fetched_ + kMinFetchInterval - base::steady_now();
    if (wait.count() > 0) (void)co_await base::sleep_for(std::chrono::ceil<base::Millis>(wait));
    const auto done = co_await fetch_keys();
    fetched_ = base::steady_now();
    due_ = fetched_ + (done ? kRefetchAfterSuccess : kRefetchAfterFailure);
    const std::string error = done ? "" : done.error().message;
    if (std::exchange(last_error_, error) != error && !done)
        LOG_WARN("apiserver", "cannot fetch the keys of the OIDC issuer {}: {}", issuer_.url(),
                 error);
    if (!done) co_return base::unavailable("cannot fetch the issuer's keys: " + error);
    co_return base::Status();
}

base::Task<std::string> IssuerKeys::discover_jwks_uri() {
    std::string url = issuer_.discoveryurl();
    if (url.empty())
        url = issuer_.url() + (issuer_.url().ends_with('/') ? "" : "/") +
              ".well-known/openid-configuration";
    const auto discovery = co_await get_json(url);
    if (!discovery && discovery.error().code != base::Code::kCancelled && !jwks_uri_.empty())
        co_return std::string(jwks_uri_);
    if (!discovery) co_return discovery.error();
    if (const auto named = api::string_member(*discovery, "issuer"); named != issuer_.url())
        co_return base::unavailable(fmt::format("{} names another issuer, {:?}", url, named));
    co_return api::string_member(*discovery, "jwks_uri");
}

base::Task<void> IssuerKeys::fetch_keys() {
    CO_TRY(const std::string url, co_await discover_jwks_uri());
    jwks_uri_ = url;
    CO_TRY(const auto set, co_await get_json(url));
    const auto* keys = set.is_object() ? set.get_object().if_contains("keys") : nullptr;
    if (keys == nullptr || !keys->is_array() || keys->get_array().size() > kMaxIssuerKeys)
        co_return base::unavailable(
            fmt::format("{} is not a key set with at most {} keys", url, kMaxIssuerKeys));
    std::vector<Key> fetched;
    for (const auto& jwk : keys->get_array())
        if (auto pem = jwk_to_pem(jwk); !pem.empty() && api::string_member(jwk, "use") != "enc")
            fetched.push_back({api::string_member(jwk, "kid"), std::move(pem), {}});
    *keys_.lock() = std::move(fetched);
    co_return base::Status();
}

base::Task<boost::json::value> IssuerKeys::get_json(std::string url) {
    constexpr std::string_view kHttps = "https://";
    for (int redirects = 0;; ++redirects) {
        if (!url.starts_with(kHttps) || std::ranges::any_of(url, [](char c) { return c <= ' '; }))
            co_return base::unavailable(fmt::format("{:?} is not an HTTPS URL", url));
        const auto slash = url.find('/', kHttps.size());
        if (const std::string origin = url.substr(0, slash); origin != origin_) {
            net::ClientOptions options;
            CO_TRY(options.endpoint, net::Endpoint::parse(origin));
            options.tls.emplace().ca.pem = issuer_.certificateauthority();
            options.proxy = proxy_;
            options.protocol = net::Protocol::kHttp1;
            options.max_response_bytes = 1 << 20;
            client_ = std::make_unique<net::HttpClient>(loop_, std::move(options));
            origin_ = origin;
        }
        net::Request request;
        if (slash != url.npos) request.target = url.substr(slash);
        const auto response = co_await client_->send(std::move(request), kFetchTimeout);
        if (!response) co_return response.error().with_context(url);
        if (response->status == 200) co_return api::parse_json(response->text(), api::Budget());
        if (response->status / 100 != 3 || redirects == kMaxRedirects)
            co_return base::unavailable(fmt::format("{} returned HTTP {}", url, response->status));
        url = response->headers.get("location");
        if (url.starts_with('/')) url.insert(0, origin_);
    }
}

}  // namespace apiserver
