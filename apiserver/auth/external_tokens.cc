#include "apiserver/auth/external_tokens.h"

#include <boost/json.hpp>
#include <cmath>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/proto/authentication_v1.pb.h"
#include "api/util.h"
#include "apiserver/auth/issuer_keys.h"
#include "apiserver/on_api_loop.h"
#include "base/conditions.h"
#include "base/log.h"
#include "base/sha256.h"

namespace apiserver {
namespace {

namespace json = boost::json;

constexpr std::size_t kMaxExternalTokenBytes = 128 << 10;
constexpr double kJwtCacheSeconds = 10;
constexpr double kNotBeforeSkewSeconds = 60;
constexpr std::chrono::seconds kTokenReviewTimeout{30};
constexpr const char* kWrongAudience = "the token is not valid for any of the target audiences";

// Seconds since 1970, which upstream also accepts in a string. 0 if the claim is missing or null.
base::Result<double> time_claim(const json::object& claims, const std::string& name) {
    const auto* claim = claims.if_contains(name);
    if (claim == nullptr || claim->is_null()) return 0.0;
    const auto number = claim->is_string() ? api::parse_json(claim->get_string(), api::Budget())
                                           : base::Result<json::value>(*claim);
    if (!number || !number->is_number() || std::abs(number->to_number<double>()) >= 0x1p63)
        return unauthenticated("the claim " + name + " is not a time");
    return number->to_number<double>();
}

bool has_audience(const json::value& aud, const files::Issuer& issuer) {
    const auto is_ours = [&](const json::value& one) {
        return one.is_string() &&
               std::ranges::count(issuer.audiences(), std::string(one.get_string())) > 0;
    };
    const auto is_valid = [](const json::value& one) { return one.is_string() || one.is_null(); };
    if (!aud.is_array()) return is_ours(aud);
    return std::ranges::all_of(aud.get_array(), is_valid) &&
           std::ranges::any_of(aud.get_array(), is_ours);
}

// Checks aud, exp, nbf and iat. Returns how long the result may be cached.
base::Result<base::Millis> check_registered_claims(const json::object& claims,
                                                   const files::Issuer& issuer) {
    if (const auto* aud = claims.if_contains("aud"); !aud || !has_audience(*aud, issuer))
        return unauthenticated("the token has none of the issuer's configured audiences");
    const double now = std::chrono::duration<double>(api::wall_now().time_since_epoch()).count();
    TRY(const double expires, time_claim(claims, "exp"));
    TRY(const double not_before, time_claim(claims, "nbf"));
    TRY_VOID(time_claim(claims, "iat"));
    if (expires <= now) return unauthenticated("token is expired");
    if (not_before > now + kNotBeforeSkewSeconds)
        return unauthenticated("the token is not valid yet");
    return base::Millis(static_cast<int>(1000 * std::min(expires - now, kJwtCacheSeconds)));
}

std::size_t identity_bytes(const User& user) {
    constexpr std::size_t kMapNodeBytes = 96;
    std::size_t out = user.name.size() + user.uid.size() + base::heap_bytes(user.groups);
    for (const auto& [key, values] : user.extra)
        out += kMapNodeBytes + key.size() + base::heap_bytes(values);
    return out;
}

// The identity is sent to aggregated API servers in headers, where a line break would add others.
base::Result<User> accept_identity(User user) {
    std::string all = user.name + user.uid;
    for (const auto& group : user.groups)
        all += group;
    for (const auto& [key, values] : user.extra)
        for (const auto& value : values)
            all += value;
    if (all.find_first_of(std::string_view("\r\n\0", 3)) != all.npos)
        return unauthenticated("the user's identity contains a line break");
    user.add_authenticated_group();
    return user;
}

base::Result<Authenticated> read_token_status(const api::authentication::TokenReviewStatus& status,
                                              const std::vector<std::string>& wanted,
                                              std::vector<std::string> granted) {
    constexpr std::size_t kMaxReasonBytes = 256;
    if (!status.authenticated())
        return unauthenticated(status.error().empty() ? "the token webhook rejected the token"
                                                      : status.error().substr(0, kMaxReasonBytes));
    if (!status.audiences().empty())
        granted.assign(status.audiences().begin(), status.audiences().end());
    Authenticated out;
    out.audiences = common_audiences(granted, wanted);
    if (out.audiences.empty() && !wanted.empty()) return unauthenticated(kWrongAudience);
    const auto& info = status.user();
    if (info.username().empty()) return unauthenticated("the user has no name");
    User user{info.username(), info.uid(), {info.groups().begin(), info.groups().end()}};
    for (const auto& [key, values] : info.extra())
        user.extra[key].assign(values.items().begin(), values.items().end());
    TRY(out.user, accept_identity(std::move(user)));
    return out;
}

base::Awaitable<void> refresh_in_background(std::shared_ptr<IssuerKeys> keys) {
    Waiter self{"system:apiserver", 1};
    (void)co_await keys->refresh(std::move(self));  // it logs its failures
}

}  // namespace

struct ExternalTokens::Issuer {
    ClaimRules rules;
    std::shared_ptr<IssuerKeys> keys;  // survives reloads
    std::vector<std::string> algorithms;
};

ExternalTokens::ExternalTokens(base::Loop& loop, const AuthenticationOptions& options,
                               const TokenSettings& own)
    : loop_(loop),
      options_(options),
      own_(own),
      file_(loop, "--authentication-config", {"authentication"}, true),
      timer_(loop),
      tasks_(loop) {}

base::Status ExternalTokens::start(const Egress& egress) {
    egress_ = egress;
    if (!options_.webhook_kubeconfig.empty()) {
        auto webhook =
            WebhookClient::open(loop_, options_.webhook_kubeconfig, egress.control_plane);
        if (!webhook)
            return webhook.error().with_context("--authentication-token-webhook-config-file");
        webhook_ = std::move(*webhook);
    }
    if (options_.oidc != OidcOptions()) {
        if (!options_.config_file.empty())
            return base::invalid_argument(
                "--authentication-config and --oidc-* are mutually exclusive");
        TRY(auto config, AuthenticationConfig::from_flags(options_.oidc, own_.issuers));
        return apply(std::move(config));
    }
    if (options_.config_file.empty()) return {};
    return file_.follow(options_.config_file, [this](const std::string& text) -> base::Status {
        TRY(auto config, AuthenticationConfig::parse(text, own_.issuers));
        return apply(std::move(config));
    });
}

base::Status ExternalTokens::prepare_keys(const AuthenticationConfig& config) {
    base::Status out;
    const Issuers issuers = *issuers_.lock();
    auto earlier = std::exchange(pending_, {});
    for (const ClaimRules& rules : config.issuers) {
        const files::Issuer& issuer = rules.issuer();
        const auto old = issuers.find(issuer.url());
        if (old != issuers.end() && old->second->keys->serves(issuer)) continue;
        auto& keys = pending_[issuer.url()] = earlier[issuer.url()];
        // A worker may drop the last reference, but the connection belongs to this loop.
        const auto destroy = [&loop = loop_](IssuerKeys* unused) {
            std::unique_ptr<IssuerKeys> owned(unused);
            if (!loop.on_loop()) loop.post([posted = std::move(owned)] {});
        };
        if (!keys || !keys->serves(issuer))
            keys.reset(new IssuerKeys(loop_, issuer, egress_.named(issuer.egressselectortype())),
                       destroy);
        if (generation_ == 0) continue;  // an outage of an issuer must not prevent a start
        if (keys->is_due()) tasks_.spawn("OIDC keys", refresh_in_background(keys));
        if (const auto fetched = keys->status(); !fetched)
            out = fetched.error().with_context("issuer " + issuer.url());
    }
    return out;
}

base::Status ExternalTokens::apply(AuthenticationConfig config) {
    const auto text = [](const auto& section) { return section ? api::to_json(*section) : ""; };
    if (generation_ > 0 && text(config.anonymous) != text(anonymous_))
        return base::invalid_argument("anonymous: a change requires a restart");
    for (const ClaimRules& rules : config.issuers)
        if (const auto& type = rules.issuer().egressselectortype();
            !type.empty() && !egress_.names.contains(type))
            return base::invalid_argument(
                "issuer.egressSelectorType: --egress-selector-config-file does not define " + type);
    TRY_VOID(prepare_keys(config));
    Issuers next;
    for (ClaimRules& rules : config.issuers) {
        const std::string url = rules.issuer().url();
        auto keys = pending_.contains(url) ? pending_.at(url) : issuers_.lock()->at(url)->keys;
        next[url] =
            std::make_shared<Issuer>(Issuer{std::move(rules), std::move(keys), config.algorithms});
    }
    pending_.clear();
    issuers_.lock()->swap(next);
    if (generation_ == 0) anonymous_ = std::move(config.anonymous);
    ++generation_;
    refresh_keys();
    timer_.every(std::chrono::seconds(1), [this] { refresh_keys(); });
    return {};
}

void ExternalTokens::refresh_keys() {
    for (const auto& [url, issuer] : Issuers(*issuers_.lock()))
        if (issuer->keys->is_due()) tasks_.spawn("OIDC keys", refresh_in_background(issuer->keys));
}

void ExternalTokens::close() {
    file_.stop();
    timer_.cancel();
    if (webhook_) webhook_->close();
    for (const auto& [url, issuer] : Issuers(*issuers_.lock()))
        issuer->keys->close();
    for (const auto& [url, keys] : pending_)
        keys->close();
}

bool ExternalTokens::allows_anonymous(std::string_view path) const {
    if (!anonymous_) return true;
    const auto& conditions = anonymous_->conditions();
    return anonymous_->enabled() &&
           (conditions.empty() ||
            std::ranges::any_of(conditions, [&](const auto& one) { return one.path() == path; }));
}

base::Task<User> ExternalTokens::verify_jwt(std::string token, Waiter waiter) {
    // A new configuration invalidates the cached results.
    const std::string digest = base::sha256(token) + std::to_string(generation_);
    if (const auto known = verified_.find(digest)) co_return *known;
    const auto jws = base::split_jws(token);
    const auto claims = api::parse_json(jws ? jws->payload : "", api::Budget());
    std::string url = claims ? api::string_member(*claims, "iss") : "";
    // Google omits the scheme in some tokens.
    if (url == "accounts.google.com") url.insert(0, "https://");
    std::shared_ptr<const Issuer> issuer;
    if (const auto issuers = issuers_.lock(); issuers->contains(url)) issuer = issuers->at(url);
    if (!issuer) co_return base::not_found("unknown issuer");
    CO_TRY(const auto header, api::parse_json(jws->header, api::Budget()));
    const std::string algorithm = api::string_member(header, "alg");
    if (std::ranges::count(issuer->algorithms, algorithm) == 0 ||
        header.get_object().contains("crit"))
        co_return unauthenticated("unsupported signing algorithm or critical header");
    if (const auto* id = header.get_object().if_contains("kid");
        id != nullptr && !id->is_string() && !id->is_null())
        co_return unauthenticated("the key ID is not a string");
    CO_TRY(auto ttl, check_registered_claims(claims->get_object(), issuer->rules.issuer()));
    if (const auto id = api::string_member(header, "kid");
        !issuer->keys->verifies(*jws, algorithm, id)) {
        const auto refresh = [&] { return issuer->keys->refresh(std::move(waiter)); };
        CO_TRY_VOID(co_await on_api_loop<void>(&loop_, refresh));
        if (!issuer->keys->verifies(*jws, algorithm, id))
            co_return unauthenticated("invalid signature");
        CO_TRY(ttl, check_registered_claims(claims->get_object(), issuer->rules.issuer()));
    }
    CO_TRY(User user, issuer->rules.user_of(claims->get_object()));
    CO_TRY(user, accept_identity(std::move(user)));
    verified_.put(digest, user, identity_bytes(user), ttl);
    co_return user;
}

base::Task<Authenticated> ExternalTokens::review_token(std::string token,
                                                       std::vector<std::string> audiences,
                                                       std::string cache_key) {
    api::TypeMeta type{"authentication.k8s.io/" + options_.webhook_version, "TokenReview"};
    json::object spec{{"token", token}, {"audiences", json::value_from(audiences)}};
    api::authentication::TokenReview review;
    const auto sent =
        co_await webhook_->review(std::move(type), std::move(spec), kTokenReviewTimeout, &review);
    base::report_attempt(base::ConditionType::kAuthenticationWebhook, "", sent);
    if (!std::exchange(webhook_is_failing_, !sent) && !sent)
        LOG_WARN("apiserver", "cannot call the token webhook: {}", sent.error().message);
    if (!sent) co_return unauthenticated("cannot call the token webhook: " + sent.error().message);
    auto result = read_token_status(review.status(), audiences, own_.audiences);
    if (result)
        accepted_.put(cache_key, *result,
                      identity_bytes(result->user) + base::heap_bytes(result->audiences),
                      options_.webhook_cache_ttl);
    else if (review.status().error().empty())
        rejected_.put(cache_key, result.error(), result.error().message.size(),
                      options_.webhook_cache_ttl);
    co_return result;
}

base::Task<Authenticated> ExternalTokens::authenticate(std::string token,
                                                       std::vector<std::string> audiences,
                                                       Waiter waiter, base::Error otherwise) {
    if (token.size() > kMaxExternalTokenBytes) co_return unauthenticated("the token is too long");
    if (audiences.empty()) audiences = own_.audiences;
    auto user = co_await verify_jwt(token, waiter);
    if (user) {
        Authenticated out{std::move(*user), common_audiences(own_.audiences, audiences)};
        if (!out.audiences.empty() || audiences.empty()) co_return out;
        otherwise = unauthenticated(kWrongAudience);
    } else if (user.error().code == base::Code::kResourceExhausted) {
        co_return user.error();
    } else if (user.error().code != base::Code::kNotFound) {
        otherwise = unauthenticated("oidc: " + user.error().message);
    }
    if (!webhook_) co_return otherwise;
    const std::string key = base::sha256(json::serialize(json::value_from(audiences)) + token);
    if (const auto known = accepted_.find(key)) co_return *known;
    if (const auto known = rejected_.find(key)) co_return *known;
    const auto review = [&] {
        return reviews_.run(key, std::move(waiter),
                            review_token(std::move(token), std::move(audiences), key));
    };
    co_return co_await on_api_loop<Authenticated>(&loop_, review);
}

}  // namespace apiserver
