#pragma once
// ApiServices: other API servers behind this one. An APIService with a service says which group
// version another server has: requests for it are passed on to an endpoint of that service, with
// the user's name. Whether it answers is looked at now and then, and stands in the APIService's
// condition Available; what it has stands in discovery. Every API server does this for itself. API
// loop.

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "apiserver/auth/user.h"
#include "apiserver/cache/index.h"
#include "apiserver/proxy/availability.h"
#include "apiserver/proxy/clients.h"
#include "apiserver/proxy/front_proxy.h"
#include "client/controller.h"
#include "schema/openapi/foreign.h"

namespace apiserver {

struct RequestContext;

// A group version that another server has, as discovery shows it.
struct RemoteVersion {
    std::string group;
    std::string version;
    std::string service;  // of the server: "namespace/name"
    int group_priority = 0;
    int version_priority = 0;
    boost::json::array resources;  // in the form of aggregated discovery
    bool is_current = false;       // false: the server has not answered when it was last asked
    std::string openapi;           // where its OpenAPI v3 document is; "": it has none
    api::ForeignApi openapi_v2;

    bool operator==(const RemoteVersion&) const = default;
};

class ApiServices final : public api::Controller {
  public:
    // `registry` and `clients` outlive it. Only one in a process `writes_status`: each write makes
    // all of them probe again.
    ApiServices(base::Loop& loop, Registry& registry, ProxyClients& clients, bool writes_status,
                FrontProxyOptions front_proxy);
    ~ApiServices() override;

    void start() override;
    // Lets other servers know this one (front_proxy.h). To be called at the start, and now and
    // then.
    base::Task<void> refresh_identity() { return front_proxy_.refresh(); }

    // Of "/apis/GROUP/VERSION" and all below it; null when no other server has it: this one may.
    api::Ptr<APIService> find(std::string_view path) const;
    // By group and version; groups of a higher priority first, versions likewise.
    std::vector<const RemoteVersion*> versions() const;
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
    void on_change(const api::Message& object);
    base::Task<void> reconcile(std::string name) override;
    std::optional<Availability> know(const APIService& service) const;
    // Asks the server what it has.
    base::Task<void> ask(api::Ptr<APIService> service, RemoteVersion* out);
    base::Task<std::string> ask_for_openapi(api::Ptr<APIService> service);
    base::Task<void> write(api::Ptr<APIService> service, Availability now);
    void forget(const std::string& name);

    base::Result<std::shared_ptr<net::HttpClient>> client_of(const APIService& service);
    base::Task<net::Response> fetch(api::Ptr<APIService> service, std::string path, User user);

    Registry& registry_;
    ProxyClients& clients_;
    const bool writes_status_;
    FrontProxy front_proxy_;
    ObjectCache& cache_;
    std::vector<std::unique_ptr<Watch>> watches_;
    std::map<std::string, RemoteVersion, std::less<>> versions_;  // by the APIService's name
    std::uint64_t generation_ = 0;
};

}  // namespace apiserver
