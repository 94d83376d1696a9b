#include "apiserver/handlers/pod_streams.h"

#include <fmt/format.h>

#include <boost/algorithm/string/join.hpp>
#include <boost/asio/detached.hpp>

#include "api/codec/json_equal.h"
#include "api/release.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/handlers/handlers.h"
#include "apiserver/handlers/connection.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/proxy/kubelets.h"
#include "apiserver/proxy/pass_on.h"
#include "apiserver/worker.h"
#include "base/ascii.h"
#include "base/bytes.h"
#include "api/kinds/core/each_container.h"
#include "net/websocket.h"

namespace apiserver {

using api::core::Pod;

namespace {

constexpr base::Millis kNoHurry = std::chrono::hours(24);

void add_param(std::string_view name, std::string_view value, std::string* query) {
    if (!query->empty()) *query += '&';
    *query += fmt::format("{}={}", name, net::percent_encode(value));
}

base::Result<std::optional<std::int64_t>> number(const RequestInfo& info, std::string_view name) {
    const auto text = info.param(name);
    if (text.empty()) return std::optional<std::int64_t>();
    if (const auto out = base::parse_number<std::int64_t>(text)) return out;
    return api::bad_request(fmt::format("{} is not a number: \"{}\"", name, text));
}

}  // namespace

base::Result<std::string> container_of(const Pod& pod, const std::string& asked) {
    const std::string& name = pod.metadata().name();
    if (asked.empty() && pod.spec().containers_size() == 1) return pod.spec().containers(0).name();
    std::vector<std::string> names;
    kinds::each_container(pod.spec(), [&](const auto& c) { names.push_back(c.name()); });
    if (asked.empty())
        return api::bad_request(
            fmt::format("a container name must be specified for pod {}, choose one of: [{}]", name,
                        boost::join(names, " ")));
    if (std::find(names.begin(), names.end(), asked) == names.end())
        return api::bad_request(fmt::format("container {} is not valid for pod {}", asked, name));
    return asked;
}

base::Result<std::string> log_query(const RequestInfo& info) {
    std::vector<api::FieldError> errors;
    std::string out;
    for (const char* flag : {"follow", "previous", "timestamps"})
        if (info.flag(flag)) add_param(flag, "true", &out);
    struct Bounded {
        const char* name;
        std::int64_t least;
        const char* fault;
    };
    constexpr const char* kPositive = "must be greater than 0";
    for (const auto& option :
         {Bounded{"sinceSeconds", 1, kPositive}, Bounded{"limitBytes", 1, kPositive},
          Bounded{"tailLines", 0, "must be greater than or equal to 0"}}) {
        TRY(const auto value, number(info, option.name));
        if (!value) continue;
        if (*value < option.least)
            errors.push_back(api::FieldError::invalid(option.name, *value, option.fault));
        add_param(option.name, std::to_string(*value), &out);
    }
    if (const auto since = info.param("sinceTime"); !since.empty()) {
        if (!info.param("sinceSeconds").empty())
            errors.push_back(api::FieldError::forbidden(
                "", "at most one of `sinceTime` or `sinceSeconds` may be specified"));
        add_param("sinceTime", since, &out);
    }
    // Its feature gate is off.
    if (!info.param("stream").empty())
        errors.push_back(api::FieldError::forbidden("stream", "may not be specified"));
    if (!errors.empty())
        return api::invalid(api::TypeMeta{"v1", "PodLogOptions"}, info.name, errors);
    return out;
}

std::string stream_query(const boost::json::object& options) {
    std::string out;
    constexpr std::pair<const char*, const char*> kNames[] = {
        {"stdin", "input"}, {"stdout", "output"}, {"stderr", "error"}, {"tty", "tty"}};
    for (const auto& [ours, kubelets] : kNames)
        if (const auto* flag = options.if_contains(ours); flag != nullptr && api::json_equal(*flag, true))
            add_param(kubelets, "1", &out);
    if (const auto* command = options.if_contains("command"); command && command->is_array())
        for (const auto& word : command->get_array())
            add_param("command", word.as_string(), &out);
    std::string ports;
    if (const auto* list = options.if_contains("ports"); list && list->is_array())
        for (const auto& port : list->get_array())
            ports += (ports.empty() ? "" : ",") + api::json_text(port);
    if (!ports.empty()) add_param("port", ports, &out);
    return out;
}

namespace {

// A kubelet says in plain text what is wrong.
base::Task<void> kubelet_error(std::shared_ptr<net::ResponseStream> answer, std::string pod) {
    constexpr std::size_t kMostShown = 2048;
    std::string text;
    while (text.size() < kMostShown) {
        const auto piece = co_await answer->read_some();
        if (!piece || !*piece) break;
        text += **piece;
    }
    text.resize(std::min(text.size(), kMostShown));
    if (answer->status() == 400) co_return api::bad_request(text);
    if (answer->status() < 400 || answer->status() == 500) co_return api::internal(text);
    api::meta::Status status;
    status.set_status("Failure");
    status.set_code(answer->status());
    if (answer->status() == 404) status.set_reason("NotFound");
    status.set_message(fmt::format("the kubelet returned an error for pod {}: {}", pod, text));
    co_return api::from_status(std::move(status));
}

// Readers of a log say nothing but that they go.
base::Awaitable<void> hear_farewell(std::shared_ptr<net::WebSocket> socket,
                                    std::shared_ptr<net::ResponseStream> log) {
    for (;;) {
        const auto message = co_await socket->read();
        if (!message || !*message) break;
    }
    log->cancel();
}

// As browsers ask for it: each piece in a message, after an empty one.
base::Task<void> send_log_messages(base::Loop* loop, std::shared_ptr<net::Exchange> exchange,
                                   std::shared_ptr<net::ResponseStream> log) {
    constexpr std::size_t kMostUnsent = 128 << 10;
    const auto offered = offered_protocols(exchange->header("sec-websocket-protocol"));
    const std::string protocol = offered.empty() ? std::string() : offered.front();
    CO_TRY(const auto socket, co_await net::WebSocket::accept(exchange, protocol));
    boost::asio::co_spawn(loop->context(), hear_farewell(socket, log), boost::asio::detached);
    for (std::optional<std::string> piece = ""; piece;) {
        CO_TRY_VOID(protocol == "base64.binary.k8s.io"
                        ? socket->write(net::WebSocketKind::kText, base::base64_encode(*piece))
                        : socket->write(net::WebSocketKind::kBinary, std::move(*piece)));
        CO_TRY_VOID(co_await exchange->drained(kMostUnsent));
        CO_TRY(piece, co_await log->read_some());
    }
    socket->close();
    co_return base::Status();
}

base::Task<void> serve_log(Worker* server, std::shared_ptr<RequestContext> context,
                           Kubelet kubelet, std::string target) {
    const auto client = server->proxy_clients().find(kubelet.endpoint, kubelet.tls);
    net::Request request;
    request.target = std::move(target);
    const std::string url = "https://" + kubelet.endpoint.to_string() + request.target;
    auto answer = co_await open_for(context->exchange, client, std::move(request), kNoHurry);
    if (!answer)
        co_return api::internal(fmt::format("Get \"{}\": {}", url, answer.error().message));
    if ((*answer)->status() < 200 || (*answer)->status() > 206)
        co_return co_await kubelet_error(*answer, context->info.name);
    if (net::wants_websocket(context->exchange->request()))
        co_return co_await send_log_messages(&server->loop(), context->exchange, *answer);
    net::Headers headers{{"content-type", "text/plain"}, {"cache-control", "no-cache, private"}};
    co_return co_await pass_back(context->exchange, *answer, std::move(headers));
}

base::Task<void> serve_upgrade(Worker* server, std::shared_ptr<RequestContext> context,
                               Kubelet kubelet, std::string target) {
    if (net::wanted_upgrade(context->exchange->request()).empty())
        co_return api::bad_request("Upgrade request required");
    Passage passage;
    passage.client = server->proxy_clients().find(kubelet.endpoint, kubelet.tls);
    passage.target = std::move(target);
    auto passed = co_await pass_on(context->exchange, std::move(passage));
    if (!passed) co_return api::internal("error dialing backend: " + passed.error().message);
    co_return base::Status();
}

}  // namespace

base::Task<void> handle_pod_stream(Worker& server, std::shared_ptr<RequestContext> context) {
    const auto& info = context->info;
    const bool is_log = info.subresource == "log";
    std::string query;
    std::string wanted_container;
    if (is_log) {
        CO_TRY(query, log_query(info));
        wanted_container = info.param("container");
    } else {
        // GET opens the same stream as POST, with any upgrade protocol.
        if (api::is_enabled("AuthorizePodWebsocketUpgradeCreatePermission"))
            CO_TRY_VOID(co_await authorize_creation(server, *context));
        CO_TRY(const auto options, co_await admit_connection(server, context));
        query = stream_query(options);
        if (const auto* name = options.if_contains("container"))
            wanted_container = name->as_string();
    }
    CO_TRY(const CachedPtr found,
           co_await server.registry().get(api::resource_of<Pod>(), info.namespace_, info.name));
    const auto pod = api::as<Pod>(found->object());
    std::string path = info.namespace_ + "/" + info.name;
    if (info.subresource != "portforward") {
        CO_TRY(const auto container, container_of(*pod, wanted_container));
        path += "/" + container;
    }
    if (!query.empty()) path += "?" + query;
    const std::string& node = pod->spec().nodename();
    if (node.empty() && is_log) {
        context->exchange->respond(net::Response::of(200, "", "text/plain"));
        co_return base::Status();
    }
    if (node.empty())
        co_return api::bad_request("pod " + info.name + " does not have a host assigned");
    const bool unchecked = is_log && info.flag("insecureSkipTLSVerifyBackend");
    CO_TRY(auto kubelet, find_kubelet(server.caches(), node, server.options().kubelets, unchecked));
    if (is_log)
        co_return co_await serve_log(&server, context, std::move(kubelet),
                                     "/containerLogs/" + path);
    const char* what = info.subresource == "portforward" ? "/portForward/" : "/exec/";
    if (info.subresource == "attach") what = "/attach/";
    co_return co_await serve_upgrade(&server, context, std::move(kubelet), what + path);
}

}  // namespace apiserver
