#include "apiserver/auth/external_signer.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "apiserver/auth/issuer_keys.h"
#include "apiserver/auth/signer.pb.h"
#include "apiserver/on_api_loop.h"
#include "base/bytes.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/sha256.h"

namespace apiserver {

namespace {

net::GrpcChannelOptions signer_channel_options(const std::string& socket) {
    net::GrpcChannelOptions options;
    options.endpoints = {{"unix:" + socket, 0}};
    options.max_message = 4 << 20;
    options.backoff_max = base::Millis(1000);
    options.ping_interval = base::Millis(0);  // a gRPC server rejects frequent pings
    return options;
}

base::Status check_signer_key_id(const std::string& id) {
    if (!id.empty() && id.size() <= 1024) return {};
    return base::unavailable("a key ID must have 1 to 1024 bytes");
}

base::Result<TokenKeys> read_signer_keys(const signer::Keys& response) {
    constexpr std::int64_t kMaxRefreshSeconds = 86'400;
    if (response.keys().empty() || !response.has_time() || response.refresh_seconds() <= 0)
        return base::unavailable(
            "FetchKeys must return keys, data_timestamp and a positive refresh_hint_seconds");
    TokenKeys out;
    for (const auto& key : response.keys()) {
        TRY_VOID(check_signer_key_id(key.id()));
        const auto parsed =
            base::JwsKey::read_all("-----BEGIN PUBLIC KEY-----\n" + base::base64_encode(key.der()) +
                                   "\n-----END PUBLIC KEY-----\n");
        if (!parsed) return parsed.error().with_context(fmt::format("key {:?}", key.id()));
        out.all.push_back({key.id(), parsed->front(), !key.is_unpublished()});
    }
    std::ranges::stable_sort(out.all, {}, &TokenKeys::Key::id);
    for (const auto& one : out.all)
        out.digest = base::sha256(out.digest + one.key.id() + one.id);
    out.refresh_at = base::steady_now() +
                     std::chrono::seconds(std::min(response.refresh_seconds(), kMaxRefreshSeconds));
    return out;
}

void record_fetched_keys(const signer::Keys::Time& time) {
    const double seconds = static_cast<double>(time.seconds()) + (time.nanos() / 1e9);
    base::metrics().gauge_callback(
        "apiserver_externaljwt_fetch_keys_data_timestamp",
        "Time at which the external signer read the keys that are in use.",
        [seconds] { return seconds; });
    base::metrics()
        .gauge("apiserver_externaljwt_fetch_keys_success_timestamp",
               "Time at which the external signer last returned valid keys.")
        .set(std::chrono::system_clock::to_time_t(base::system_now()));
}

}  // namespace

ExternalSigner::ExternalSigner(base::Loop& loop, const TokenSettings& settings)
    : loop_(loop),
      settings_(settings),
      channel_(loop, signer_channel_options(settings.signing_endpoint)),
      tasks_(loop) {}

void ExternalSigner::start() {
    tasks_.spawn("keys of the external signer", keep_keys());
}

template <class Response>
base::Task<Response> ExternalSigner::call(std::string method, std::string request) {
    constexpr base::Millis kTimeout{10'000};
    CHECK(loop_.on_loop());
    const std::string path = "/v1.ExternalJWTSigner/" + method;
    const auto began = base::steady_now();
    const auto bytes = co_await channel_.call(path, std::move(request), kTimeout);
    base::metrics()
        .histogram("apiserver_externaljwt_request_duration_seconds",
                   "Duration of the calls to the external signer.",
                   {.001, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10, 30, 60},
                   {{"code", std::string(bytes ? "OK" : base::code_name(bytes.error().code))},
                    {"method", path}})
        .observe(base::steady_now() - began);
    if (!bytes) co_return base::unavailable(method + " failed: " + bytes.error().message);
    Response response;
    if (!response.ParseFromString(*bytes))
        co_return base::unavailable(method + " returned a malformed response");
    co_return response;
}

base::Awaitable<void> ExternalSigner::keep_keys() {
    const Waiter self{"system:apiserver", 1};
    for (std::string logged; !tasks_.stopping();) {
        if (const auto due = keys()->refresh_at; !due || *due <= base::steady_now()) {
            const auto fetched = co_await refresh(self);
            if (tasks_.stopping()) co_return;
            const std::string error = fetched ? "" : fetched.error().message;
            if (std::exchange(logged, error) != error && !fetched)
                LOG_ERROR("apiserver", "--service-account-signing-endpoint {}: {}; {}",
                          settings_.signing_endpoint, error,
                          due ? "the previous keys stay in use" : "the server stays unready");
        }
        if (const auto slept = co_await base::sleep_for(base::Millis(1000)); !slept) co_return;
    }
}

base::Task<void> ExternalSigner::refresh(Waiter waiter) {
    const auto share = [&] { return fetches_.run("", std::move(waiter), fetch()); };
    co_return co_await on_api_loop<void>(&loop_, share);
}

base::Task<void> ExternalSigner::fetch() {
    // Any client can cause a fetch, with a token that names an unknown key.
    constexpr base::Millis kMinInterval{250};
    constexpr std::int64_t kMinTokenSeconds = 600;
    if (base::steady_now() < last_fetch_ + kMinInterval)
        CO_TRY_VOID(co_await base::sleep_for(kMinInterval));
    last_fetch_ = base::steady_now();
    std::int64_t max_seconds = keys()->max_token_seconds;
    if (keys()->all.empty()) {
        CO_TRY(const auto limits, co_await call<signer::Limits>("Metadata", ""));
        max_seconds = limits.max_token_seconds();
        if (max_seconds < std::max(kMinTokenSeconds, settings_.max_expiration_seconds))
            co_return base::unavailable(fmt::format(
                "the signer limits tokens to {} s, which is less than {}", max_seconds,
                max_seconds < kMinTokenSeconds ? "10 minutes"
                                               : "--service-account-max-token-expiration"));
    }
    CO_TRY(const auto response, co_await call<signer::Keys>("FetchKeys", ""));
    CO_TRY(TokenKeys fetched, read_signer_keys(response));
    fetched.max_token_seconds = max_seconds;
    *keys_.lock() = std::make_shared<TokenKeys>(std::move(fetched));
    record_fetched_keys(response.time());
    co_return base::Status();
}

base::Task<void> ExternalSigner::check_header(std::string encoded) {
    CO_TRY(const std::string text, base::base64url_decode(encoded));
    CO_TRY(const auto header, api::parse_json(text, api::Budget()));
    if (api::string_member(header, "typ") != "JWT") co_return base::unavailable("bad type");
    const std::string id = api::string_member(header, "kid");
    CO_TRY_VOID(check_signer_key_id(id));
    const std::string algorithm = api::string_member(header, "alg");
    if (algorithm != "RS256" && algorithm != "ES256" && algorithm != "ES384" &&
        algorithm != "ES512")
        co_return base::unavailable(fmt::format("bad signing algorithm {:?}", algorithm));
    if (header.get_object().size() != 3)
        co_return base::unavailable("only alg, kid and typ are allowed");
    const Waiter self{"system:apiserver", 1};
    // As upstream, the token is issued even if the signer does not list its key yet.
    if (!keys()->contains(id)) (void)co_await refresh(self);
    const auto current = keys();
    for (const auto& key : current->all)
        if (key.id == id && !key.is_published)
            co_return base::unavailable(fmt::format(
                "key used for signing JWT (kid: {}) is excluded from OIDC discovery docs", id));
    co_return base::Status();
}

base::Task<std::string> ExternalSigner::sign(std::string claims) {
    const std::string payload = base::base64url_encode(claims);
    std::string request;
    base::append_field(&request, 1, payload);
    const auto send = [&] { return call<signer::Signature>("Sign", std::move(request)); };
    CO_TRY(const auto response, co_await on_api_loop<signer::Signature>(&loop_, send));
    if (const auto valid = co_await check_header(response.header()); !valid)
        co_return valid.error().with_context("while validating header");
    if (response.signature().empty() || !base::base64url_decode(response.signature()))
        co_return base::unavailable("the signature is empty or not in base64url");
    co_return response.header() + "." + payload + "." + response.signature();
}

}  // namespace apiserver
