#include "apiserver/authentication.h"

#include <openssl/crypto.h>

#include "api/bootstrap_token.h"
#include "api/ip.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/service_account.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/auth/external_signer.h"
#include "apiserver/auth/external_tokens.h"
#include "apiserver/auth/request_header.h"
#include "apiserver/request/phase.h"
#include "apiserver/http/context.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/worker.h"
#include "base/log.h"

namespace apiserver {

namespace {

// Whether a browser has sent the request for a page from another machine. Some WebSocket libraries
// send the server's own address, which is on loopback with --insecure.
bool is_remote_origin(std::string_view origin) {
    if (origin.empty()) return false;
    const std::string host = net::Endpoint::parse(origin).value_or(net::Endpoint()).host;
    return host != "localhost" && host != "::1" &&
           !(host.starts_with("127.") && api::read_ip(host));
}

std::int64_t seconds_now() {
    return std::chrono::duration_cast<std::chrono::seconds>(api::wall_now().time_since_epoch())
        .count();
}

base::Awaitable<void> label_as_used(Registry* registry, std::string namespace_name,
                                    std::string name, std::string today) {
    Registry::Transform label =
        [today](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(current);
        auto* m = api::mutable_meta(out.get());
        (*m->mutable_labels())[api::kLastUsedLabel] = today;
        m->clear_resourceversion();
        return out;
    };
    WriteContext context;
    context.user = User::internal("apiserver");
    auto done = co_await registry->update(api::resource_of<api::core::Secret>(), namespace_name,
                                          name, "", std::move(label), std::move(context));
    if (!done)
        LOG_WARN("apiserver", "cannot update the last-used label of Secret {}/{}: {}",
                 namespace_name, name, done.error().message);
}

// `text` has the form of a bootstrap token.
base::Result<User> bootstrapper(CacheSet& caches, const std::string& text) {
    const auto& secrets = api::resource_of<api::core::Secret>();
    const auto found = caches.of(secrets).find(
        secrets.storage_key("kube-system", api::bootstrap_secret_name(text)));
    std::optional<api::BootstrapToken> token;
    if (found)
        token = api::read_bootstrap_token(*api::as<api::core::Secret>(found->object()),
                                          api::wall_now());
    if (!token || !token->authenticates ||
        CRYPTO_memcmp(token->text().data(), text.data(), text.size()) != 0)
        return base::Error(base::Code::kUnauthenticated, "invalid bearer token");
    std::set<std::string> groups(token->groups.begin(), token->groups.end());
    groups.insert("system:bootstrappers");
    User out;
    out.name = "system:bootstrap:" + token->id;
    out.groups.assign(groups.begin(), groups.end());
    out.groups.emplace_back(kAuthenticatedGroup);
    return out;
}

// An unreachable datastore or an overload says nothing about the token.
bool is_inconclusive(const base::Error& error) {
    return error.code == base::Code::kUnavailable || error.code == base::Code::kResourceExhausted;
}

}  // namespace

Authentication::Authentication(base::Loop& loop, const ApiServerOptions& options)
    : options_(options),
      external_tokens_(
          std::make_unique<ExternalTokens>(loop, options.authentication, tokens_.settings())) {
    if (!options.service_accounts.signing_endpoint.empty())
        signer_ = std::make_unique<ExternalSigner>(loop, options.service_accounts);
}

Authentication::~Authentication() = default;

base::Status Authentication::start(bool allows_all) {
    TRY_VOID(authenticator_.load_tokens(options_.tokens_csv));
    TRY(tokens_, ServiceAccountTokens::open(options_.service_accounts, signer_.get()));
    TRY_VOID(external_tokens_->start(options_.egress));
    const bool is_configured = external_tokens_->configures_anonymous();
    if (is_configured && !options_.anonymous)
        return base::invalid_argument(
            "--anonymous-auth cannot be set if --authentication-config has an anonymous section");
    // With AlwaysAllow, the default would open the cluster to everybody.
    authenticator_.allow_anonymous =
        is_configured ||
        (options_.anonymous && !allows_all);
    if (signer_) signer_->start();
    return {};
}

void Authentication::close() {
    external_tokens_->close();
    if (signer_) signer_->close();
}

base::Awaitable<void> Authentication::join() {
    if (signer_) co_await signer_->join();
    co_await external_tokens_->join();
}

// Once a day for each secret, so that whoever cleans up sees which tokens are still needed.
void Authentication::note_legacy_token(Worker* worker, const api::TokenClaims& claims) {
    const auto& secrets = api::resource_of<api::core::Secret>();
    const std::string key = secrets.storage_key(claims.namespace_name, claims.secret->name);
    const auto found = worker->caches().of(secrets).find(key);
    if (!found) return;
    const std::string today = api::day_of(api::wall_now());
    const auto held = found->object();
    const auto last = api::label(*held, api::kLastUsedLabel);
    // Another server's clock may be ahead.
    if (last == today || last == api::day_of(api::wall_now() + std::chrono::days(1))) return;
    if (noted_.find(today + key)) return;
    noted_.put(today + key, true, 0);
    worker->tasks().spawn("use of a legacy token",
                 label_as_used(&worker->registry(), claims.namespace_name, claims.secret->name, today));
}

base::Task<void> Authentication::refresh_for_unknown_token(Worker* worker, Waiter waiter) {
    const auto permit = unknown_tokens_.acquire(waiter.holder, waiter.bytes);
    if (!permit) co_return too_many_waiting();
    CO_TRY_VOID(co_await worker->caches().wait_fresh());
    co_return base::Status();
}

base::Task<Authenticated> Authentication::authenticate_service_account(Worker* worker, 
    std::string token, std::vector<std::string> audiences, Waiter waiter) {
    const auto& own = tokens_.settings().audiences;
    if (audiences.empty()) audiences = own;
    auto read = tokens_.read(token);
    if (!read && signer_ && read.error().code == base::Code::kNotFound) {
        const auto fetched = co_await signer_->refresh(waiter);
        if (!fetched && fetched.error().code == base::Code::kResourceExhausted)
            co_return fetched.error();
        read = tokens_.read(token);
    }
    CO_TRY(const auto claims, std::move(read));
    Authenticated out;
    out.audiences =
        common_audiences(claims->audiences.empty() ? own : claims->audiences, audiences);
    if (out.audiences.empty())
        co_return base::Error(base::Code::kUnauthenticated,
                              "the token is not valid for any of the target audiences");
    const FindObject find = [worker](const api::ResourceInfo& resource, std::string_view ns,
                                   std::string_view name) -> api::ObjectPtr {
        const auto found = worker->caches().of(resource).find(resource.storage_key(ns, name));
        // During a reload, the cache may still have what was deleted.
        return found && worker->caches().ready() ? found->object() : nullptr;
    };
    auto user = account_of(*claims, token, seconds_now(), find);
    if (!user && user.error().code == base::Code::kNotFound) {
        // What it names may have been made on another API server a moment ago.
        CO_TRY_VOID(co_await refresh_for_unknown_token(worker, std::move(waiter)));
        user = account_of(*claims, token, seconds_now(), find);
    }
    if (!user) co_return user.error();
    if (claims->legacy()) {
        note_legacy_token(worker, *claims);
        const auto account = api::as<api::core::ServiceAccount>(
            find(api::resource_of<api::core::ServiceAccount>(), claims->namespace_name,
                 claims->account.name));
        CHECK(account != nullptr, "account_of() found it, and nothing has suspended since");
        for (const auto& secret : account->secrets())
            if (secret.name() == claims->secret->name)
                out.warning =
                    "Use tokens from the TokenRequest API or manually created secret-based tokens "
                    "instead of auto-generated secret-based tokens.";
    }
    out.user = std::move(*user);
    co_return out;
}

base::Task<Authenticated> Authentication::authenticate_token(Worker* worker, std::string token,
                                                        std::vector<std::string> audiences,
                                                        Waiter waiter) {
    if (!external_tokens_->is_enabled())
        co_return co_await authenticate_own_token(worker, std::move(token), std::move(audiences),
                                                  std::move(waiter));
    auto own = co_await authenticate_own_token(worker, token, audiences, waiter);
    // A token that could not be checked may be valid, and must not reach a webhook.
    if (own || is_inconclusive(own.error())) co_return own;
    co_return co_await external_tokens_->authenticate(std::move(token), std::move(audiences),
                                                      std::move(waiter), own.error());
}

base::Task<Authenticated> Authentication::authenticate_own_token(Worker* worker, std::string token,
                                                            std::vector<std::string> audiences,
                                                            Waiter waiter) {
    auto known = authenticator_.authenticate(nullptr, "Bearer " + token);
    if (!known &&
        (!options_.authentication.bootstrap_tokens || api::bootstrap_secret_name(token).empty()))
        co_return co_await authenticate_service_account(worker, std::move(token), audiences,
                                                        std::move(waiter));
    if (!known) {
        // The token may have been created or deleted on another API server a moment ago.
        if (bootstrapper(worker->caches(), token)) {
            CO_TRY_VOID(co_await worker->caches().wait_fresh());
        } else {
            CO_TRY_VOID(co_await refresh_for_unknown_token(worker, std::move(waiter)));
        }
        CO_TRY(known, bootstrapper(worker->caches(), token));
    }
    // These are good for this API alone.
    const auto& own = tokens_.settings().audiences;
    Authenticated out;
    out.user = std::move(*known);
    out.audiences = audiences.empty() ? own : common_audiences(own, audiences);
    if (out.audiences.empty() && !audiences.empty())
        co_return base::Error(base::Code::kUnauthenticated,
                              "the token is not valid for any of the target audiences");
    co_return out;
}

base::Task<User> Authentication::authenticate(Worker* worker, RequestContext* context) {
    const auto& exchange = context->exchange;
    const std::string& path = context->info.path;
    if (options_.insecure) {
        if (is_remote_origin(exchange->header("origin")))
            co_return base::Error(base::Code::kPermissionDenied,
                                  "with --insecure, the API server rejects requests from web "
                                  "pages; send this one without the header Origin");
        co_return User::internal("insecure");
    }
    const flow::PhaseScope phase(flow::Phase::kAuthentication);
    if (const auto& peer = exchange->peer(); peer && peer->is_front_proxy)
        if (auto user = proxied_user(options_.authentication.front_proxy, *peer,
                                     exchange->request().headers))
            co_return std::move(*user);
    std::string authorization(exchange->header("authorization"));
    if (authorization.empty() &&
        net::equals_ignoring_case(exchange->header("upgrade"), "websocket"))
        if (auto token = offered_token(exchange->header("sec-websocket-protocol")); !token.empty())
            authorization = "Bearer " + token;
    auto known = authenticator_.authenticate(exchange->peer().get(), authorization);
    if (known && known->name == "system:anonymous" && !external_tokens_->allows_anonymous(path))
        co_return unauthenticated("Unauthorized");
    const std::string token(bearer_token(authorization));
    if (known || token.empty()) co_return known;
    std::vector<std::string> own;
    Waiter waiter = Waiter::unauthenticated(exchange->request());
    auto found = co_await authenticate_token(worker, token, std::move(own), std::move(waiter));
    if (found && found->warning != nullptr) context->warnings.emplace_back(found->warning);
    if (found) co_return std::move(found->user);
    if (is_inconclusive(found.error())) co_return found.error();
    LOG_DEBUG("apiserver", "rejected a bearer token: {}", found.error().message);
    co_return known.error();
}

}  // namespace apiserver
