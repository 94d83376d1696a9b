// ApiServer's setup of authentication and authorization, and its impersonation step.

#include "apiserver/admission/admission.h"
#include "apiserver/admission/webhooks.h"
#include "apiserver/audit/trail.h"
#include "apiserver/auth/authorization_config.h"
#include "apiserver/auth/external_tokens.h"
#include "apiserver/auth/impersonation.h"
#include "apiserver/auth/request_header.h"
#include "apiserver/custom/converter.h"
#include "apiserver/http/handlers.h"
#include "apiserver/server.h"

namespace apiserver {

base::Status ApiServer::configure_access() {
    if (auto& tls = options_.http.tls) {
        const FrontProxyOptions& front_proxy = options_.authentication.front_proxy;
        TRY_VOID(validate_front_proxy(front_proxy, tls->client_ca));
        tls->front_proxy_ca.file = front_proxy.ca_file;
        if (tls->client_ca.empty() && front_proxy.ca_file.empty())
            tls->client_auth = net::ClientAuth::kNone;
    }
    registry_.admission().webhooks().calls().set_egress(options_.egress);
    registry_.converter().calls().set_egress(options_.egress);
    TRY_VOID(configure_authorizer(loop_, options_.authorization, options_.egress.control_plane,
                                  registry_.authorizer(), *authorization_file_));
    TRY_VOID(external_tokens_->start(options_.egress));
    const bool is_configured = external_tokens_->configures_anonymous();
    if (is_configured && !options_.anonymous)
        return base::invalid_argument(
            "--anonymous-auth cannot be set if --authentication-config has an anonymous section");
    // With AlwaysAllow, the default would open the cluster to everybody.
    authenticator_.allow_anonymous =
        is_configured ||
        (options_.anonymous && !authorizer().has(AuthorizerStep::Type::kAlwaysAllow));
    return {};
}

void ApiServer::close_access() {
    authorization_file_->stop();
    registry_.authorizer().close();
    external_tokens_->close();
}

base::Task<void> ApiServer::apply_impersonation(std::shared_ptr<RequestContext> context) {
    CO_TRY_VOID(co_await wait_for_caches());
    // The request has no seat yet, so nothing else bounds its calls to authorization webhooks.
    const Waiter waiter = Waiter::of_user(context->user.name, context->exchange->request());
    const auto permit = impersonating_.acquire(waiter.holder, waiter.bytes);
    if (!permit) co_return too_many_waiting();
    AccessChecks checks(authorizer());
    const auto attempt = [&] {
        return impersonate(checks, context->user, access_request(context->info),
                           context->exchange->request().headers);
    };
    CO_TRY(Impersonated result, co_await checks.run(attempt));
    context->user = std::move(result.user);
    if (context->trail && !context->exchange->header("impersonate-user").empty())
        context->trail->impersonates(context->user, result.constraint);
    co_return base::Status();
}

}  // namespace apiserver
