#include "apiserver/proxy/api_services.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "api/codec/bounded.h"
#include "api/codec/json.h"
#include "api/conditions.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/external/service_address.h"
#include "apiserver/auth/authorizer.h"
#include "apiserver/custom/definitions.h"
#include "apiserver/proxy/local_api_services.h"
#include "apiserver/http/context.h"
#include "apiserver/proxy/headers.h"
#include "apiserver/proxy/pass_on.h"
#include "base/metrics.h"
#include "net/websocket.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

namespace json = boost::json;

namespace {

using api::core::Service;
using api::discovery::EndpointSlice;

constexpr base::Millis kLookEvery{30'000};
// At a server that does not answer.
constexpr base::Millis kLookAgain{3'000};
constexpr base::Millis kAnswerWithin{5'000};
constexpr int kAttempts = 3;
constexpr const char* kAggregatedType =
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
// As long as a request may take that neither watches nor is a stream.
constexpr base::Millis kRequestTimeout{60'000};
// The work queue's key for all local APIServices. It is not a valid name.
constexpr const char* kLocalServices = "/local";

const api::ResourceInfo& resource() {
    return api::resource_of<APIService>();
}

User aggregator() {
    return {"system:kube-aggregator", "", {std::string(kMastersGroup)}};
}

std::string url_of(const APIService& service, std::string_view path) {
    const auto& asked = service.spec().service();
    return fmt::format("https://{}.{}.svc:{}{}", asked.name(), asked.namespace_(), port_of(service),
                       path);
}

std::string path_of(const APIService& service) {
    return "/apis/" + service.spec().group() + "/" + service.spec().version();
}

void count_outage(const std::string& name, const std::string& reason) {
    static auto* names = new base::LabelLimit(200);
    base::metrics()
        .counter("aggregator_unavailable_apiservice_total",
                 "Number of times that this server marked an Available APIService as unavailable.",
                 {{"name", names->bounded(name)}, {"reason", reason}})
        .add();
}

}  // namespace

class ApiServices::Watch final : public ObjectCache::Subscriber {
  public:
    Watch(ApiServices& owner, ObjectCache& cache) : owner_(owner), cache_(cache) {
        cache_.subscribe(this);
    }
    ~Watch() override { cache_.unsubscribe(this); }
    void on_event(const CacheEventPtr& event) override { owner_.on_change(event->shown()); }
    void on_reset() override {
        if (&cache_ != &owner_.cache_) return;  // all caches are reset together
        ++owner_.generation_;
        owner_.enqueue_all();
    }

  private:
    ApiServices& owner_;
    ObjectCache& cache_;
};

ApiServices::ApiServices(base::Loop& loop, Registry& registry, ProxyClients& clients,
                         FrontProxyOptions front_proxy)
    : Controller("apiservice-availability", loop, 4),
      registry_(registry),
      clients_(clients),
      front_proxy_(registry, std::move(front_proxy)),
      cache_(registry.caches().of(resource())) {
    watches_.push_back(std::make_unique<Watch>(*this, cache_));
}

ApiServices::~ApiServices() = default;

void ApiServices::lead(std::vector<ApiServices*> followers) {
    followers_ = std::move(followers);
    for (const auto* watched : {&api::resource_of<Service>(), &api::resource_of<EndpointSlice>(),
                                &api::resource_of<CustomResourceDefinition>()})
        watches_.push_back(std::make_unique<Watch>(*this, registry_.caches().of(*watched)));
    is_leading_ = true;
    start();
    tasks_.spawn("API services", look_now_and_then());
}

base::Task<void> ApiServices::refresh_identity() {
    CO_TRY_VOID(co_await front_proxy_.refresh(!versions().empty()));
    if (!std::exchange(has_identity_, true)) enqueue_all();
    co_return base::Status();
}

base::Awaitable<void> ApiServices::look_now_and_then() {
    while (!tasks_.stopping()) {
        if (auto slept = co_await base::sleep_for(kLookEvery); !slept) co_return;
        if (registry_.caches().ready()) enqueue_all();
    }
}

void ApiServices::enqueue_all() {
    if (!is_leading_) return;
    for (const auto& [key, cached] : cache_.objects())
        queue().add(api::meta_of(*cached->object()).name());
    for (const auto& [name, backend] : backends_)
        queue().add(name);
}

void ApiServices::on_change(const Cached& object) {
    if (object.resource().kind == "CustomResourceDefinition") {
        // A pass reads all CRDs, so with many of them it waits for further changes.
        const std::size_t crds = registry_.caches().of(object.resource()).objects().size();
        queue().add_after(kLocalServices, base::Millis(crds / 20));
        return;
    }
    std::string key = object.key().substr(object.resource().storage_prefix.size() + 1);
    if (&object.resource() == &cache_.resource()) {
        ++generation_;
        if (is_leading_) queue().add(key);
        return;
    }
    if (object.resource().kind == "EndpointSlice")
        key.replace(key.find('/') + 1, key.npos,
                    object.label("kubernetes.io/service-name").value_or(""));
    for (const auto& [name, backend] : backends_)
        if (backend == key) queue().add(name);
}

api::Ptr<APIService> ApiServices::find(std::string_view path) const {
    constexpr std::string_view kGroups = "/apis/";
    if (!path.starts_with(kGroups)) return nullptr;
    path.remove_prefix(kGroups.size());
    const auto slash = path.find('/');
    if (slash == path.npos) return nullptr;
    const auto group = path.substr(0, slash);
    path.remove_prefix(slash + 1);
    const auto version = path.substr(0, path.find('/'));
    const auto cached =
        cache_.find(resource().storage_key("", fmt::format("{}.{}", version, group)));
    if (cached == nullptr) return nullptr;
    const auto& built_in = api::all_resources();
    const bool is_own = std::any_of(built_in.begin(), built_in.end(), [&](const auto& r) {
        return r.group == group && r.version == version;
    });
    if (is_own) return nullptr;
    auto service = api::as<APIService>(cached->object());
    return service->spec().has_service() ? service : nullptr;
}

const std::vector<RemoteVersion>& ApiServices::versions() {
    if (std::exchange(versions_generation_, generation_) == generation_) return versions_;
    versions_.clear();
    for (const auto& [key, cached] : cache_.objects()) {
        const auto service = api::as<APIService>(cached->object());
        const auto& spec = service->spec();
        if (!spec.has_service()) continue;
        versions_.push_back({spec.group(), spec.version(), spec.grouppriorityminimum(),
                             spec.versionpriority(), discovery_of(service->metadata().name())});
    }
    std::ranges::sort(versions_, [](const auto& a, const auto& b) {
        if (a.group != b.group) return a.group < b.group;
        if (a.version_priority != b.version_priority)
            return a.version_priority > b.version_priority;
        return api::is_preferred_version(a.version, b.version);
    });
    return versions_;
}

// ---- whether they answer

std::optional<Availability> ApiServices::know(const APIService& service) const {
    const auto& asked = service.spec().service();
    auto& caches = registry_.caches();
    const auto& services = api::resource_of<Service>();
    const auto found =
        caches.of(services).find(services.storage_key(asked.namespace_(), asked.name()));
    const auto held = found ? api::as<Service>(found->object()) : nullptr;
    if (!held) return judge(service, nullptr, {});
    return judge(service, held.get(), slices_of(caches, asked.namespace_(), asked.name()));
}

std::shared_ptr<const RemoteDiscovery> ApiServices::discovery_of(const std::string& name) const {
    const auto found = discovered_.find(name);
    return found != discovered_.end() ? found->second : std::make_shared<RemoteDiscovery>();
}

void ApiServices::publish(const std::string& name,
                          std::shared_ptr<const RemoteDiscovery> discovery) {
    if (discovery)
        discovered_[name] = discovery;
    else if (discovered_.erase(name) == 0)
        return;
    ++generation_;
    for (ApiServices* follower : followers_)
        follower->loop_.post([follower, name, discovery] { follower->publish(name, discovery); });
}

base::Task<void> ApiServices::reconcile(std::string name) {
    if (name == kLocalServices) co_return co_await sync_local_api_services(&registry_);
    const auto cached = cache_.find(resource().storage_key("", name));
    const auto service = cached ? api::as<APIService>(cached->object()) : nullptr;
    auto now = service ? know(*service) : std::nullopt;
    if (!service || !service->spec().has_service()) {
        backends_.erase(name);
        publish(name, nullptr);
        if (!service) co_return base::Status();
        co_return co_await write(service, std::move(*now));
    }
    const auto& backend = service->spec().service();
    backends_[name] = backend.namespace_() + "/" + backend.name();
    // A probe without the client certificate would fail, and make it unavailable on all servers.
    if (!now && !has_identity_) co_return base::Status();
    auto next = std::make_shared<RemoteDiscovery>(*discovery_of(name));
    next->is_current = false;
    if (!now) {
        const auto asked = co_await ask(service, next.get());
        now = asked ? Availability{"True", "Passed", "all checks passed"}
                    : Availability{"False", "FailedDiscoveryCheck", asked.error().message};
    }
    // Before the status, so that a worker that reports Available also has the resources.
    if (*next != *discovery_of(name)) publish(name, std::move(next));
    if (now->status != "True") queue().add_after(name, kLookAgain);
    co_return co_await write(service, std::move(*now));
}

base::Task<void> ApiServices::ask(api::Ptr<APIService> service, RemoteDiscovery* out) {
    const std::string path = path_of(*service);
    const std::string url = url_of(*service, path);
    std::string why;
    // Of several endpoints one may be dead.
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        const auto answer = co_await fetch(service, path, aggregator());
        if (!answer) {
            why = answer.error().message;
            if (answer.error().code == base::Code::kDeadlineExceeded) break;
            continue;
        }
        const bool is_ok = answer->status >= 200 && answer->status < 300;
        auto resources =
            read_resources(answer->text(), service->spec().group(), service->spec().version());
        // As upstream, aggregated discovery counts even if the probe is rejected.
        if (!is_ok) resources = base::unavailable("rejected");
        if (!resources)
            if (const auto all = co_await fetch(service, "/apis", aggregator()))
                resources = read_aggregated_resources(all->text(), *service);
        if (resources) out->resources = std::move(*resources);
        out->is_current = resources.has_value();
        if (!is_ok) {
            why = fmt::format("bad status from {}: {}", url, answer->status);
            continue;
        }
        // Without one there is only less to read for people.
        if (auto openapi = co_await ask_for_openapi(service)) out->openapi = std::move(*openapi);
        if (const auto v2 = co_await fetch(service, "/openapi/v2", aggregator()))
            if (auto part = api::read_foreign_api(v2->text(), path + "/"))
                out->openapi_v2 = std::move(*part);
        co_return base::Status();
    }
    co_return base::unavailable(fmt::format("failing or missing response from {}: {}", url, why));
}

base::Task<std::string> ApiServices::ask_for_openapi(api::Ptr<APIService> service) {
    CO_TRY(const auto answer, co_await fetch(service, "/openapi/v3", aggregator()));
    if (answer.status != 200 && answer.status != 404)
        co_return base::unavailable(fmt::format("status {}", answer.status));
    const std::string key = path_of(*service).substr(1);
    const json::value index = api::parse_json(answer.text(), api::Budget()).value_or(nullptr);
    const auto* paths = index.is_object() ? index.as_object().if_contains("paths") : nullptr;
    const auto* entry =
        paths != nullptr && paths->is_object() ? paths->as_object().if_contains(key) : nullptr;
    const auto* url = entry != nullptr && entry->is_object()
                          ? entry->as_object().if_contains("serverRelativeURL")
                          : nullptr;
    if (url == nullptr || !url->is_string()) co_return std::string();
    co_return std::string(url->as_string());
}

base::Task<void> ApiServices::write(api::Ptr<APIService> service, Availability now) {
    const auto at = api::wall_now();
    auto next = api::copy(*service);
    if (!api::set_condition(next->mutable_status()->mutable_conditions(), "Available", now.status,
                            now.reason, now.message, at))
        co_return base::Status();
    Registry::Transform update =
        [service, now,
         at](const api::Message& current) -> base::Result<std::unique_ptr<api::Message>> {
        auto out = api::clone(current);
        // The result is about another backend, and the change has queued a new check.
        if (!api::same(api::as<APIService>(current).spec(), service->spec())) return out;
        auto* status = static_cast<APIService*>(out.get())->mutable_status();
        api::set_condition(status->mutable_conditions(), "Available", now.status, now.reason,
                           now.message, at);
        api::mutable_meta(out.get())->clear_resourceversion();
        return out;
    };
    CO_TRY_VOID(co_await registry_.update(resource(), "", service->metadata().name(), "status",
                                          std::move(update), WriteContext::own()));
    if (is_available(*service) && now.status != "True")
        count_outage(service->metadata().name(), now.reason);
    co_return base::Status();
}

// ---- requests

base::Result<std::shared_ptr<net::HttpClient>> ApiServices::client_of(const APIService& service) {
    // The backend would take every user for anonymous.
    if (front_proxy_.lacks_certificate())
        return base::unavailable("the front-proxy CA cannot be read");
    const auto& asked = service.spec().service();
    TRY(const auto endpoint,
        address_of_service(registry_.caches(), asked.namespace_(), asked.name(), port_of(service)));
    net::ClientTls tls;
    tls.server_name = asked.name() + "." + asked.namespace_() + ".svc";
    tls.skip_verify = service.spec().insecureskiptlsverify();
    if (!service.spec().cabundle().empty())
        tls.ca = net::PemSource::from_text(service.spec().cabundle());
    front_proxy_.present(&tls);
    return clients_.find(endpoint, tls);
}

base::Task<net::Response> ApiServices::fetch(api::Ptr<APIService> service, std::string path,
                                             User user) {
    CO_TRY(const auto client, client_of(*service));
    net::Request request;
    request.target = std::move(path);
    request.headers.add("accept", request.target == "/apis" ? kAggregatedType : "application/json");
    add_user(user, &request.headers);
    co_return co_await client->send(std::move(request), kAnswerWithin);
}

base::Task<void> ApiServices::pass_on(std::shared_ptr<RequestContext> context,
                                      api::Ptr<APIService> service, std::string target) {
    auto exchange = context->exchange;
    context->is_proxied = true;
    auto client = is_available(*service) ? client_of(*service)
                                         : base::unavailable("the APIService is not Available");
    if (!client) {
        exchange->respond(net::Response::of(503, "service unavailable\n"));
        co_return base::Status();
    }
    Passage passage;
    passage.client = std::move(*client);
    passage.target = std::move(target);
    passage.rejects_redirects = true;
    passage.front_proxy = &front_proxy_.options();
    add_user(context->user, &passage.headers);
    if (!context->traceparent.empty()) passage.headers.set("traceparent", context->traceparent);
    const bool is_stream =
        context->info.verb == Verb::kWatch || !net::wanted_upgrade(exchange->request()).empty();
    if (!is_stream) passage.patience = kRequestTimeout;
    const auto passed = co_await apiserver::pass_on(exchange, std::move(passage));
    if (passed || exchange->started()) co_return base::Status();
    if (passed.error().code == base::Code::kDeadlineExceeded)
        co_return api::timeout("request did not complete within the allotted timeout");
    exchange->respond(net::Response::of(
        503, fmt::format("error trying to reach service: {}\n", passed.error().message)));
    co_return base::Status();
}

base::Task<std::shared_ptr<net::HttpClient>> ApiServices::route(net::Request* request, User user) {
    CO_TRY(const auto info, parse_request(request->method, request->target));
    CO_TRY_VOID(co_await registry_.authorizer().check(user, access_request(info)));
    const auto service = find(info.path);
    if (service == nullptr) co_return unknown_api_path(registry_.caches());
    if (!is_available(*service))
        co_return api::service_unavailable("the server is currently unable to handle the request");
    auto client = client_of(*service);
    if (!client)
        co_return api::service_unavailable("error trying to reach service: " +
                                           client.error().message);
    add_user(user, &request->headers);
    co_return client;
}

}  // namespace apiserver
