#pragma once
// ApiServices: the aggregation layer. An APIService with a Service names a group version that
// another server has, and its requests are forwarded there with the user's identity. The sequencer
// probes those servers, sets the condition Available, and gives its workers their discovery
// documents. API loop.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "apiserver/request/user.h"
#include "apiserver/cache/index.h"
#include "apiserver/proxy/availability.h"
#include "apiserver/proxy/clients.h"
#include "apiserver/proxy/front_proxy.h"
#include "api/client/controller.h"
#include "api/schema/openapi/foreign.h"

namespace apiserver {

struct RequestContext;

// What an aggregated API server has reported about one group version.
struct RemoteDiscovery {
    boost::json::array resources;  // in the form of aggregated discovery
    bool is_current = false;       // false until it has been probed, and after a failed probe
    std::string openapi;           // the path of its OpenAPI v3 document, if it has one
    api::ForeignApi openapi_v2;

    bool operator==(const RemoteDiscovery& other) const {
        return api::arrays_equal(resources, other.resources) && is_current == other.is_current &&
               openapi == other.openapi && openapi_v2 == other.openapi_v2;
    }
};

struct RemoteVersion {
    std::string group;
    std::string version;
    int group_priority = 0;
    int version_priority = 0;
    std::shared_ptr<const RemoteDiscovery> discovery;  // never null
};

class ApiServices final : public api::Controller {
  public:
    // `registry` and `clients` outlive it.
    ApiServices(base::Loop& loop, Registry& registry, ProxyClients& clients,
                FrontProxyOptions front_proxy);
    ~ApiServices() override;

    // Starts the probes. `followers` are never started. They get the results on their own loops,
    // until stop() has returned.
    void lead(std::vector<ApiServices*> followers);
    // Lets other servers know this one (front_proxy.h). To be called at the start, and now and
    // then.
    base::Task<void> refresh_identity();
    // For a server that will never call that.
    void probe_without_identity() { has_identity_ = true; }

    // Of "/apis/GROUP/VERSION" and all below it; null when no other server has it: this one may.
    api::Ptr<APIService> find(std::string_view path) const;
    // One for each APIService with a Service, even if it has not been probed. Higher priorities come
    // first. Valid until the caller suspends.
    const std::vector<RemoteVersion>& versions();
    // Another number whenever versions() may answer something else.
    std::uint64_t generation() const { return generation_; }

    // Answers what the other server does. `target`: path and query there.
    base::Task<void> pass_on(std::shared_ptr<RequestContext> context, api::Ptr<APIService> service,
                             std::string target);
    // For components in this process: authorizes `request` as `user`, adds the front-proxy headers
    // and returns the client to send it with. NotFound unless an aggregated API server serves the
    // path; ServiceUnavailable while that server is down.
    base::Task<std::shared_ptr<net::HttpClient>> route(net::Request* request, User user);

  private:
    // Tells of changes of a kind of objects.
    class Watch;

    base::Awaitable<void> look_now_and_then();
    void enqueue_all();
    void on_change(const Cached& object);
    base::Task<void> reconcile(std::string name) override;
    std::optional<Availability> know(const APIService& service) const;
    // Asks the server what it has.
    base::Task<void> ask(api::Ptr<APIService> service, RemoteDiscovery* out);
    base::Task<std::string> ask_for_openapi(api::Ptr<APIService> service);
    base::Task<void> write(api::Ptr<APIService> service, Availability now);
    std::shared_ptr<const RemoteDiscovery> discovery_of(const std::string& name) const;
    // Null forgets the APIService.
    void publish(const std::string& name, std::shared_ptr<const RemoteDiscovery> discovery);

    base::Result<std::shared_ptr<net::HttpClient>> client_of(const APIService& service);
    base::Task<net::Response> fetch(api::Ptr<APIService> service, std::string path, User user);

    Registry& registry_;
    ProxyClients& clients_;
    FrontProxy front_proxy_;
    ObjectCache& cache_;
    std::vector<std::unique_ptr<Watch>> watches_;
    bool is_leading_ = false;
    bool has_identity_ = false;
    std::vector<ApiServices*> followers_;
    // Both by the APIService's name. A backend is the "namespace/name" of its Service.
    std::map<std::string, std::string> backends_;
    std::map<std::string, std::shared_ptr<const RemoteDiscovery>> discovered_;
    std::uint64_t generation_ = 0;
    std::vector<RemoteVersion> versions_;
    std::optional<std::uint64_t> versions_generation_;
};

}  // namespace apiserver
