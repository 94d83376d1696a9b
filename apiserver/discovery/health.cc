// Health, version and metrics.

#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "apiserver/discovery/store_probe.h"
#include "apiserver/server.h"
#include "base/metrics.h"
#include "kvstore/drained.h"

namespace apiserver {
namespace {

#ifdef __clang__
constexpr const char* kCompiler = "clang";
#else
constexpr const char* kCompiler = "gcc";
#endif

// What keeps the store from answering; "". A change of leader is waited out, as clients do: it is
// no reason to send them elsewhere. Without one for longer, they would wait for nothing. `cluster`:
// the only one that will do, in hexadecimal, or "": after a restore a load balancer may still know
// masters of the cluster that was.
base::Awaitable<std::string> store_trouble(ApiServer& server, std::string cluster) {
    constexpr base::Millis kElection{1'500};
    constexpr base::Millis kPause{50};
    const auto until = std::chrono::steady_clock::now() + kElection;
    for (;;) {
        const auto status = co_await server.registry().store().status();
        if (status && !cluster.empty() &&
            fmt::format("{:x}", status->header().cluster_id()) != cluster)
            co_return fmt::format("cluster ID mismatch: this server belongs to cluster {:x}",
                                  status->header().cluster_id());
        if (status && kvstore::is_drained(*status)) co_return kvstore::kDrained;
        if (status && status->leader() != 0) break;
        if (std::chrono::steady_clock::now() > until)
            co_return status ? "the datastore has no leader" : status.error().message;
        if (auto slept = co_await base::sleep_for(kPause); !slept) co_return slept.error().message;
    }
    const auto fresh = co_await server.caches().wait_fresh();
    co_return fresh ? "" : fresh.error().message;
}

// "[+]ping ok" lines, the verdict last; a failure says that it is one and keeps the reason to the
// log.
base::Awaitable<void> respond_checks(ApiServer& server, std::shared_ptr<RequestContext> request,
                                     std::string_view which, std::string only) {
    auto& context = *request;
    auto checks = server.health_checks(which == "readyz");
    // A restart does not repair a KMS plugin.
    if (which == "livez")
        std::erase_if(checks, [](const auto& c) { return c.first == "kms-providers"; });
    std::vector<std::string> excluded;
    std::string cluster;
    for (const auto& [key, value] : context.info.query) {
        if (key == "exclude") excluded.push_back(value);
        if (key == "cluster") cluster = value;
    }
    if (!only.empty()) {
        std::erase_if(checks, [&](const auto& c) { return c.first != only; });
        if (checks.empty())
            co_return respond_json(context, 404, "404 page not found\n",
                                   "text/plain; charset=utf-8");
    }
    std::string lines;
    std::string failed;
    for (const auto& [name, check] : checks) {
        if (std::find(excluded.begin(), excluded.end(), name) != excluded.end()) {
            lines += fmt::format("[+]{} excluded: ok\n", name);
            continue;
        }
        std::string wrong = check();
        if (which == "readyz" && name == "etcd" && wrong.empty())
            wrong = co_await store_trouble(server, cluster);
        lines += wrong.empty() ? fmt::format("[+]{} ok\n", name)
                               : fmt::format("[-]{} failed: reason withheld\n", name);
        if (!wrong.empty()) failed += (failed.empty() ? "" : ",") + name;
    }
    if (!failed.empty())
        co_return respond_json(context, 500, lines + std::string(which) + " check failed\n",
                               "text/plain; charset=utf-8");
    const bool verbose = context.info.flag("verbose");
    respond_json(context, 200, verbose ? lines + std::string(which) + " check passed\n" : "ok",
                 "text/plain; charset=utf-8");
}

// For load balancers, which ask several times a second and take whoever does not answer at once for
// dead: 200, or 404 from a server that is about to stop, which then gets no new connections while
// those that are there go on, or 503.
void respond_to_balancer(ApiServer& server, RequestContext& context) {
    std::string cluster;
    for (const auto& [key, value] : context.info.query)
        if (key == "cluster") cluster = value;
    std::string trouble = server.store_probe().trouble(cluster);
    int status = trouble.empty() ? 200 : 503;
    if (server.leaving()) {
        status = 404;
        trouble = "this server is shutting down";
    } else if (!server.ready()) {
        status = 503;
        trouble = "not ready yet";
    }
    respond_json(context, status, trouble.empty() ? "ok" : trouble + "\n",
                 "text/plain; charset=utf-8");
}

}  // namespace

base::Awaitable<bool> serve_health(ApiServer& server, std::shared_ptr<RequestContext> request) {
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
    if (path == "/metrics") {
        respond_json(context, 200, base::metrics().render(), "text/plain; version=0.0.4");
        co_return true;
    }
    if (path == "/version" || path == "/version/") {
        const std::string& version = server.options().version;
        const auto dot = version.find('.');
        boost::json::object out{
            {"major", version.substr(1, dot - 1)},
            {"minor", version.substr(dot + 1, version.find('.', dot + 1) - dot - 1)},
            {"gitVersion", version + "+coxswain"},
            {"gitCommit", ""},
            {"gitTreeState", "clean"},
            {"buildDate", "1970-01-01T00:00:00Z"},
            {"goVersion", "none"},
            {"compiler", kCompiler},
            {"platform", "linux/amd64"}};
        respond_json(context, 200, boost::json::serialize(out));
        co_return true;
    }
    co_return false;
}

}  // namespace apiserver
