// OpenID Connect discovery: with it, others can check service accounts' tokens by themselves.

#include "apiserver/worker.h"
#include "base/clock.h"

namespace apiserver {

bool serve_openid(Worker& server, RequestContext& context) {
    std::string body;
    std::string_view type = "application/json";
    const std::string_view path = context.info.path;
    if (path == "/.well-known/openid-configuration" ||
        path == "/.well-known/openid-configuration/") {
        const net::Endpoint own{server.options().advertise_address,
                                server.options().advertise_port};
        body = server.tokens().openid_configuration(own.to_string());
    } else if (path == "/openid/v1/jwks" || path == "/openid/v1/jwks/") {
        body = server.tokens().openid_keys();
        type = "application/jwk-set+json";
    }
    if (body.empty()) return false;
    std::chrono::seconds age{3600};
    if (const auto due = server.tokens().keys()->refresh_at)
        age = std::max(std::chrono::floor<std::chrono::seconds>(*due - base::steady_now()),
                       age.zero());
    const std::string caching = "public, max-age=" + std::to_string(age.count());
    net::Response response;
    response.headers = {{"content-type", type}, {"cache-control", caching}};
    response.body = net::share(std::move(body));
    context.exchange->respond(std::move(response));
    return true;
}

}  // namespace apiserver
