// connect_api(): the objects of the loads on a Kubernetes API server.

#include <fmt/format.h>

#include "api/client/diagnostics/pages.h"
#include "api/codec/json.h"
#include "base/blocking.h"
#include "hosts/node/host_api.h"
#include "hosts/system/retry.h"
#include "tools/coxctl/bench/api_operations.h"
#include "tools/coxctl/bench/progress_line.h"
#include "tools/coxctl/bench/subject.h"

namespace tools::bench {
namespace {

class ApiServer final : public Subject {
  public:
    explicit ApiServer(ApiTarget target) : target_(std::move(target)) {
        objects_.kubeconfig = target_.kubeconfig;
        objects_.timeout = target_.timeout;
        objects_.run = fmt::format("{:08x}", std::uint32_t(base::entropy64()));
        if (target_.name.empty()) target_.name = target_.kubeconfig.client.endpoint.to_string();
        if (target_.processes.empty())
            target_.processes.emplace_back([this] { return send("GET", "/metrics"); });
    }

    base::Status connect() {
        TRY(const auto version, read("/version"));
        version_ = string_at(version, "/gitVersion");
        is_unoptimized_ = string_at(version, "/compiler").ends_with(api::kUnoptimizedSuffix);
        return {};
    }

    Description description() const override {
        return {.name = target_.name,
                .has_tls = target_.kubeconfig.client.tls.has_value(),
                .is_unoptimized = is_unoptimized_,
                .version = version_,
                .prefix = objects_.prefix()};
    }

    base::Result<Measurement> measure(const Workload& workload, const Pace& pace,
                                      const std::string& title) override {
        if (workload.needs_keys() && objects_.count == 0) TRY_VOID(provide_objects(workload, pace));
        // Every API server, and every client that watches ConfigMaps, holds them in memory.
        constexpr std::int64_t kObjectBytes = 1000;
        objects_.left = (std::int64_t{64} << 20) / (workload.value_bytes + kObjectBytes);
        if (workload.starts_pods()) {
            if (objects_.next_number > 0) TRY_VOID(remove_pods());
            objects_.left = target_.most_pods;
        }
        objects_.last_created_version = 0;
        return drive_visibly(title + " on " + target_.name, pace, sessions(workload),
                             target_.processes);
    }

    // One by one, because the deletion of a large collection outlasts the server's timeout.
    base::Status clean_up() override {
        if (objects_.next_number == 0) return {};
        ProgressLine progress("Removing the ConfigMaps from " + target_.name);
        const Workload removal{.name = "removal", .mix = Mix({{Operation::kDelete, 1}})};
        const Pace pace{
            .clients = 20, .operations = objects_.next_number, .timeout = target_.timeout};
        auto last_change = std::chrono::steady_clock::now();
        const Measurement removed =
            drive(pace, sessions(removal), [&, last = std::int64_t{0}](std::int64_t count) mutable {
                progress.update(count);
                const auto now = std::chrono::steady_clock::now();
                if (std::exchange(last, count) != count) last_change = now;
                return now - last_change < 2 * target_.timeout;
            });
        if (removed.count == pace.operations) return {};
        const std::string why = !removed.errors.empty() ? removed.errors.begin()->second.example
                                                        : removed.ending.error().message;
        return base::unavailable(fmt::format(
            "{} may still have ConfigMaps; remove them with kubectl delete configmaps -n {} -l {}: "
            "{}",
            target_.name, objects_.kubeconfig.namespace_name, objects_.selector(), why));
    }

  private:
    MakeSession sessions(const Workload& workload) {
        return [this, &workload](Thread& thread) {
            return make_api_session(thread, workload, objects_);
        };
    }

    base::Result<net::Response> send(const std::string& method, const std::string& path) const {
        return accepted(base::run_blocking<net::Response>(
            [&](base::Loop& loop) { return exchange(&loop, objects_.request(method, path)); }));
    }

    base::Task<net::Response> exchange(base::Loop* loop, net::Request request) const {
        net::HttpClient client(*loop, objects_.kubeconfig.client);
        co_return co_await client.send(std::move(request), objects_.timeout);
    }

    base::Result<boost::json::value> read(const std::string& path) const {
        TRY(const net::Response response, send("GET", path));
        return api::parse_json(response.text());
    }

    base::Status provide_objects(const Workload& workload, const Pace& pace) {
        objects_.first = objects_.next_number;
        objects_.count = workload.keys;
        const Workload fill{.name = "fill",
                            .mix = Mix({{Operation::kCreate, 1}}),
                            .value_bytes = workload.value_bytes};
        const Pace at_once{.clients = 20, .operations = workload.keys, .timeout = pace.timeout};
        return drive_visibly("Creating the ConfigMaps to read on " + target_.name, at_once,
                             sessions(fill))
            .ending;
    }

    // Only a temporary cluster has pods, so all are ours.
    base::Status remove_pods() const {
        const ProgressLine progress("Removing the pods of the last row");
        TRY_VOID(send("DELETE", objects_.path_of("deployments", "apis/apps/v1")));
        return retry_for(objects_.timeout, [this]() -> base::Status {
            TRY(const auto page, read(objects_.path_of("pods") + "?limit=1"));
            if (array_at(page, "/items").empty() || g_is_interrupted != 0) return {};
            return base::unavailable("the pods of the last row are still there");
        });
    }

    ApiTarget target_;
    std::string version_;
    bool is_unoptimized_ = false;
    Objects objects_;
};

}  // namespace

base::Result<std::unique_ptr<Subject>> connect_api(ApiTarget target) {
    auto out = std::make_unique<ApiServer>(std::move(target));
    if (const auto connected = out->connect(); !connected)
        return connected.error().with_context(out->description().name);
    return std::unique_ptr<Subject>(std::move(out));
}

}  // namespace tools::bench
