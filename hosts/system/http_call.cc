#include "hosts/system/http_call.h"

#include "base/blocking.h"

namespace tools {

base::Result<net::Response> http_call(const std::string& url, std::optional<net::ClientTls> tls,
                                      base::Millis timeout, std::string body,
                                      const std::string& method,
                                      std::shared_ptr<const net::Proxy> proxy,
                                      std::string bearer_token) {
    net::ClientOptions options;
    const auto slash = url.find('/', url.find("://") + 3);
    TRY(options.endpoint, net::Endpoint::parse(url.substr(0, slash)));
    // Callers that always pass settings have empty ones for a cluster without TLS.
    const bool is_unset = tls && tls->ca.empty() && tls->certificate.empty() && !tls->skip_verify;
    if (!is_unset || !url.starts_with("http://")) options.tls = std::move(tls);
    options.proxy = std::move(proxy);
    options.bearer_token = std::move(bearer_token);
    net::Request request;
    request.target = slash == std::string::npos ? "/" : url.substr(slash);
    if (!body.empty()) {
        request.method = "POST";
        request.headers.add("content-type", method == "PATCH"   ? "application/merge-patch+json"
                                            : method == "APPLY" ? "application/apply-patch+yaml"
                                                                : "application/json");
        request.body = net::share(std::move(body));
    }
    if (!method.empty()) request.method = method == "APPLY" ? "PATCH" : method;
    return base::run_blocking<net::Response>([&](base::Loop& loop) -> base::Task<net::Response> {
        net::HttpClient client(loop, std::move(options));
        co_return co_await client.send(std::move(request), timeout);
    });
}

}  // namespace tools
