// Health, version and metrics.

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <boost/json.hpp>
#include <set>

#include "api/release.h"
#include "apiserver/handlers/metrics_page.h"
#include "apiserver/discovery/store_probe.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/flow/client_connection.h"
#include "apiserver/worker.h"
#include "base/clock.h"
#include "api/client/diagnostics/pages.h"
#include "kvstore/client/drained.h"
#include "net/accept_failures.h"

namespace apiserver {
namespace {

// kube-apiserver's post-start hooks whose work is done here once the caches are loaded: they feed
// admission, the CRD and APIService controllers, and the repair of Service IPs, which start then.
constexpr const char* kHooksOfCaches[] = {"start-apiserver-admission-initializer",
                                          "generic-apiserver-start-informers",
                                          "priority-and-fairness-config-consumer",
                                          "priority-and-fairness-filter",
                                          "storage-readiness",
                                          "start-apiextensions-informers",
                                          "start-apiextensions-controllers",
                                          "crd-informer-synced",
                                          "start-service-ip-repair-controllers",
                                          "start-kube-aggregator-informers",
                                          "apiservice-registration-controller",
                                          "apiservice-status-local-available-controller",
                                          "apiservice-status-remote-available-controller",
                                          "apiservice-openapi-controller"};
// Those whose work is a step of bootstrap_cluster().
constexpr const char* kHooksOfBootstrap[] = {
    "start-system-namespaces-controller",           "rbac/bootstrap-roles",
    "scheduling/bootstrap-system-priority-classes", "bootstrap-controller",
    "priority-and-fairness-config-producer",        "start-cluster-authentication-info-controller",
    "kube-apiserver-autoregistration"};

base::Registry& health_slis() {
    static auto* registry = new base::Registry;
    return *registry;
}

void respond_page(RequestContext& context, api::DiagnosticPage page) {
    respond_json(context, page.status, std::move(page.body), page.content_type);
}

// What keeps the store from answering; "". A change of leader is waited out, as clients do: it is
// no reason to send them elsewhere. Without one for longer, they would wait for nothing. `cluster`:
// the only one that will do, in hexadecimal, or "": after a restore a load balancer may still know
// masters of the cluster that was.
base::Awaitable<std::string> store_trouble(Worker& server, std::string cluster) {
    constexpr base::Millis kPause{50};
    const auto until = base::steady_now() + server.store_probe().patience();
    for (;;) {
        const auto status = co_await server.registry().store().status();
        if (status && !cluster.empty() &&
            fmt::format("{:x}", status->header().cluster_id()) != cluster)
            co_return fmt::format("cluster ID mismatch: this server belongs to cluster {:x}",
                                  status->header().cluster_id());
        if (status && kvstore::is_drained(*status)) co_return kvstore::kDrained;
        if (status && status->leader() != 0) break;
        if (base::steady_now() > until)
            co_return status ? "the datastore has no leader" : status.error().message;
        if (auto slept = co_await base::sleep_for(kPause); !slept) co_return slept.error().message;
    }
    const auto fresh = co_await server.caches().wait_fresh();
    co_return fresh ? "" : fresh.error().message;
}

// "[+]ping ok" lines, the verdict last; only the path of a single check gives the reason of a
// failure.
base::Awaitable<void> respond_checks(Worker& server, std::shared_ptr<RequestContext> request,
                                     std::string_view which, std::string only) {
    auto& context = *request;
    auto checks = server.health_checks(which == "readyz");
    // A restart does not repair a KMS plugin.
    if (which == "livez")
        std::erase_if(checks, [](const auto& c) { return c.first == "kms-providers"; });
    std::set<std::string> excluded;
    std::string cluster;
    for (const auto& [key, value] : context.info.query) {
        if (key == "exclude") excluded.insert(value);
        if (key == "cluster") cluster = value;
    }
    // The path of one check needs a permission, except while the server starts.
    const bool shows_reason = !only.empty() && server.ready();
    api::HealthReport report(which, &health_slis());
    for (const auto& [name, check] : checks) {
        if (!only.empty() && name != only) continue;
        if (excluded.erase(name) > 0) {
            report.exclude(name);
            continue;
        }
        std::string wrong = check();
        if (which == "readyz" && name == "etcd" && wrong.empty())
            wrong = co_await store_trouble(server, cluster);
        report.add(name, wrong.empty());
        if (shows_reason && !wrong.empty())
            co_return respond_page(context, {500, "internal server error: " + wrong + "\n"});
    }
    auto page = report.page(context.info.flag("verbose"));
    // Before the verdict, on a page that lists the checks.
    if (!excluded.empty() && only.empty() && page.body.starts_with('['))
        page.body.insert(
            page.body.rfind(which),
            fmt::format("warn: some health checks cannot be excluded: no matches for {:?}\n",
                        fmt::join(excluded, ",")));
    respond_page(context, std::move(page));
}

// For load balancers, which ask several times a second and take whoever does not answer at once for
// dead: 200, or 404 from a server that is about to stop, which then gets no new connections while
// those that are there go on, or 503.
void respond_to_balancer(Worker& server, RequestContext& context) {
    std::string cluster;
    for (const auto& [key, value] : context.info.query)
        if (key == "cluster") cluster = value;
    const bool knew_cluster = !server.store_probe().cluster().empty();
    std::string trouble = server.store_probe().trouble(cluster);
    int status = trouble.empty() ? 200 : 503;
    if (server.leaving()) {
        status = 404;
        trouble = "this server is shutting down";
    } else if (!server.ready()) {
        status = 503;
        trouble = "not ready yet";
    }
    // A connection gets its priority at the handshake, and only if the cluster ID is known by then.
    if (const auto connection = net::account_of(*context.exchange); connection && !knew_cluster)
        static_cast<flow::ClientConnection&>(*connection).retire();
    // These responses are much of an idle cluster's traffic, so they have no optional headers.
    net::Response response;
    response.status = status;
    response.body = net::share(trouble.empty() ? "ok" : trouble + "\n");
    // HAProxy closes no connections for the sake of such a server (hosts/balancer/haproxy.cc).
    if (server.store_probe().is_waiting()) response.headers.set("coxswain-datastore", "waiting");
    // HAProxy sends no new connections to such a server, unless all others are like it.
    if (server.caches().has_undecrypted()) response.headers.set("coxswain-degraded", "decryption");
    // The check has arrived on an old connection, and those of clients go on working too.
    if (!net::recent_accept_failure(server.options().http.name).empty())
        response.headers.set("coxswain-degraded", "connections");
    if (!context.exchange->started()) context.exchange->respond(std::move(response));
}

}  // namespace

std::vector<Worker::HealthCheck> Worker::health_checks(bool readiness) const {
    std::vector<HealthCheck> out{{"ping", [] { return std::string(); }}};
    out.emplace_back("log",
                     [] { return std::string(api::is_log_healthy() ? "" : "stderr is blocked"); });
    out.emplace_back("etcd", [this, readiness] {
        if (!caches_.ready())
            return std::string("the caches have not been loaded from the datastore");
        return std::string(readiness && store_->lacks_leader() ? "the datastore has no leader"
                                                               : "");
    });
    if (const auto* keys = encryption::EncryptingStore::of(*store_);
        keys && keys->has_health_check())
        out.emplace_back("kms-providers", [keys] { return keys->health(); });
    // A hook that has finished stays so, also while the caches are loaded again.
    const auto loaded = [this] {
        return std::string(bootstrapped_ || caches_.ready() ? "" : "not finished");
    };
    const auto bootstrapped = [this] {
        return std::string(all_bootstrapped() ? "" : "not finished");
    };
    for (const char* hook : kHooksOfCaches)
        out.emplace_back(std::string("poststarthook/") + hook, loaded);
    for (const char* hook : kHooksOfBootstrap)
        out.emplace_back(std::string("poststarthook/") + hook, bootstrapped);
    out.emplace_back("autoregister-completion", bootstrapped);
    if (readiness) {
        // As in kube-apiserver, only a value that is unreadable since the start fails this check.
        // The load balancer's check ignores it, because the same may be true of every server.
        out.emplace_back("informer-sync", [this] {
            if (!caches_.ready()) return std::string("not synced");
            return std::string(caches_.has_synced() ? "" : "some objects cannot be decrypted");
        });
        out.emplace_back("poststarthook/bootstrap", [this] {
            return std::string(all_bootstrapped() && all_complete() ? "" : "not finished");
        });
        out.emplace_back("listener", [this] {
            const std::string reason = net::recent_accept_failure(options().http.name);
            return reason.empty() ? reason : "cannot accept connections: " + reason;
        });
        out.emplace_back("shutdown", [this] {
            return std::string(stopping_ || leaving_ ? "process is shutting down" : "");
        });
    }
    return out;
}

base::Awaitable<bool> serve_health(Worker& server, std::shared_ptr<RequestContext> request) {
    auto& context = *request;
    const std::string& path = context.info.path;
    if (path == "/readyz" && context.info.flag("balancer")) {
        respond_to_balancer(server, context);
        co_return true;
    }
    for (const char* which : {"healthz", "livez", "readyz"}) {
        const std::string root = "/" + std::string(which);
        if (path != root && !path.starts_with(root + "/")) continue;
        std::string only = path.size() > root.size() ? path.substr(root.size() + 1) : "";
        co_await respond_checks(server, request, which, std::move(only));
        co_return true;
    }
    const std::string_view accept = context.exchange->header("accept");
    if (path == "/metrics") {
        CHECK(context.workers != nullptr);
        auto page = co_await render_metrics(server, *context.workers, std::string(accept));
        respond_page(context, std::move(page));
    } else if (path == "/metrics/slis") {
        respond_page(context, api::slis_page(health_slis()));
    } else if (path == "/statusz" && api::is_enabled("ComponentStatusz")) {
        respond_page(context, api::statusz_page("kube-apiserver", accept));
    } else if (path == "/flagz" && api::is_enabled("ComponentFlagz")) {
        respond_page(context, api::flagz_page("kube-apiserver", accept));
    } else if (path == "/version" || path == "/version/") {
        const auto info = boost::json::value_from(api::build_info(server.options().version));
        respond_json(context, 200, boost::json::serialize(info));
    } else {
        co_return false;
    }
    co_return true;
}

}  // namespace apiserver
