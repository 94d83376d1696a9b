// What is POSTed and is no object to store: bindings, evictions, token requests, reviews.

#include "api/release.h"
#include "api/status.h"
#include "apiserver/admission/admission.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/operations/bind.h"
#include "apiserver/operations/evict.h"
#include "apiserver/auth/reviews.h"
#include "apiserver/operations/tokens.h"
#include "apiserver/handlers/pod_streams.h"
#include "apiserver/handlers/resource_proxy.h"
#include "apiserver/registry/field_managers.h"
#include "apiserver/registry/identity.h"
#include "apiserver/worker.h"

namespace apiserver {

namespace {

void respond_success(RequestContext& context) {
    api::meta::Status status;
    status.set_status("Success");
    status.set_code(201);
    respond_object(context, 201, status, {"v1", "Status"});
}

// Cluster Autoscaler and other clients send policy/v1beta1, which has the same fields.
base::Result<DecodedBody> decode_eviction(RequestContext& context, std::string_view body) {
    constexpr std::string_view kMessage = "k8s.io.api.policy.v1.Eviction";
    auto current = decode_body(context, body, kMessage, {"policy/v1", "Eviction"});
    if (current) return current;
    auto beta = decode_body(context, body, kMessage, {"policy/v1beta1", "Eviction"});
    return beta ? std::move(beta) : std::move(current);
}

base::Task<void> handle_eviction(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded, decode_eviction(*context, body));
    if (const auto& name = api::meta_of(*decoded.object).name(); !name.empty() && name != info.name)
        co_return api::bad_request("name in URL does not match name in Eviction object");
    CO_TRY_VOID(co_await evict_pod(server.registry(), info.namespace_, info.name,
                                   std::move(decoded.object), context->write_context()));
    respond_success(*context);
    co_return base::Status();
}

base::Task<void> handle_token_request(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded, decode_body(*context, body, "k8s.io.api.authentication.v1.TokenRequest",
                                     kTokenRequestType));
    CO_TRY_VOID(match_namespace(*context->resource, info.namespace_,
                                api::mutable_meta(decoded.object.get())));
    CO_TRY(const auto made,
           co_await request_token(server.registry(), server.tokens(), info.namespace_, info.name,
                                  std::move(decoded.object), context->write_context()));
    respond_object(*context, 201, *made, kTokenRequestType);
    co_return base::Status();
}

}  // namespace

base::Task<void> handle_binding(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded,
           decode_body(*context, body, "k8s.io.api.core.v1.Binding", {"v1", "Binding"}));
    auto* m = api::mutable_meta(decoded.object.get());
    // The path of a subresource names the pod; the body must not say otherwise.
    const std::string pod = info.subresource.empty() ? m->name() : info.name;
    if (!m->name().empty() && m->name() != pod)
        co_return api::bad_request("the name in the binding (" + m->name() +
                                   ") does not match the name of the pod (" + pod + ")");
    CO_TRY_VOID(match_namespace(*context->resource, info.namespace_, m));
    if (pod.empty()) co_return api::bad_request("Name parameter required.");
    if (info.subresource.empty()) {
        // Rules for `bindings` apply in addition to those for pods/binding.
        const AdmittedWrite request{
            context->resource,           "",     "CREATE", pod, info.namespace_,
            api::clone(*decoded.object), nullptr};
        const WriteContext writer = context->write_context();
        CO_TRY_VOID(co_await server.registry().admission().admit_request(request, writer));
        CO_TRY_VOID(co_await server.registry().admission().confirm_request(request, writer));
        decoded.object->CopyFrom(*request.object);
    }
    CO_TRY_VOID(co_await bind_pod(server.registry(), info.namespace_, pod,
                                  std::move(decoded.object), context->write_context()));
    respond_success(*context);
    co_return base::Status();
}

base::Task<void> handle_review(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& resource = *context->resource;
    const api::TypeMeta type{resource.api_version(), std::string(resource.kind)};
    CO_TRY(std::string body, co_await read_write(context));
    CO_TRY(auto decoded, decode_body(*context, body, resource.message_name, type));
    CO_TRY_VOID(match_namespace(resource, context->info.namespace_,
                                api::mutable_meta(decoded.object.get())));
    own_created(resource, context->write_context(), decoded.object.get());
    if (!api::is_enabled("ExcludeAdmissionWebhookVirtualResources")) {
        const AdmittedWrite request{&resource,
                                    "",
                                    "CREATE",
                                    api::meta_of(*decoded.object).name(),
                                    context->info.namespace_,
                                    std::move(decoded.object),
                                    nullptr};
        const WriteContext writer = context->write_context();
        CO_TRY_VOID(co_await server.registry().admission().admit_request(request, writer));
        CO_TRY_VOID(co_await server.registry().admission().confirm_request(request, writer));
        decoded.object = api::clone(*request.object);
    }
    Waiter waiter = Waiter::of_user(context->user.name, context->exchange->request());
    waiter.bytes += body.size();
    Authenticate authenticate = [&server, waiter](std::string token,
                                                  std::vector<std::string> audiences) {
        return server.authenticate_token(std::move(token), std::move(audiences), waiter);
    };
    CO_TRY(const auto answered,
           co_await answer_review(server.authorizer(), std::move(authenticate), &resource,
                                  context->user, std::move(decoded.object)));
    respond_object(*context, 201, *answered, type);
    co_return base::Status();
}

base::Task<void> handle_subresource(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    if (info.subresource == "scale") co_return co_await handle_scale(server, context);
    if (is_connect(info.subresource)) {
        // Webhooks would take the connection for a dry run, but it would be made.
        if (info.subresource != "log" && net::query_value(info.query, "dryRun"))
            co_return api::bad_request("dryRun is not supported");
        if (info.subresource == "proxy") co_return co_await handle_proxy(server, context);
        co_return co_await handle_pod_stream(server, context);
    }
    if (info.verb == Verb::kCreate) {
        if (info.subresource == "token") co_return co_await handle_token_request(server, context);
        if (info.subresource == "binding") co_return co_await handle_binding(server, context);
        if (info.subresource == "eviction") co_return co_await handle_eviction(server, context);
    }
    co_return api::not_implemented("the subresource " + std::string(context->resource->plural) +
                                   "/" + info.subresource + " is not implemented");
}

}  // namespace apiserver
