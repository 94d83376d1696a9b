#include "tools/coxctl/bench/api_operations.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <deque>

#include "base/bytes.h"
#include "hosts/node/host_api.h"
#include "tools/coxctl/bench/values.h"

namespace tools::bench {
namespace {

using std::chrono::steady_clock;

constexpr std::string_view kVersionField = R"("resourceVersion":")";

// The number after the first `field` in compact JSON, or 0. Parsing all responses would make the
// client the limit.
std::int64_t number_after(std::string_view field, std::string_view text) {
    std::int64_t out = 0;
    if (const auto at = text.find(field); at != std::string_view::npos)
        std::from_chars(text.begin() + at + field.size(), text.end(), out);
    return out;
}

class ApiOperations final : public Session {
  public:
    ApiOperations(Thread& thread, const Workload& workload, Objects& objects)
        : thread_(thread),
          workload_(workload),
          objects_(objects),
          seen_(thread.share_of(workload.watchers)),
          watchers_(thread.loop()) {
        // kube-apiserver takes 100 streams on a connection.
        const int connections =
            std::max({1, thread.share_of(workload.connections), int(seen_.size() / 50)});
        net::ClientOptions options = objects.kubeconfig.client;
        // Over HTTP/1.1, each request in progress needs its own.
        options.max_connections = SIZE_MAX;
        while (std::ssize(clients_) < connections)
            clients_.emplace_back(thread.loop(), options);
    }

    base::Task<void> open() override {
        (void)random_value(0, random_);
        for (std::size_t i = 0; i < clients_.size(); ++i) {
            CO_TRY(const auto page,
                   co_await send(objects_.request("GET", list_path() + "&limit=1")));
            std::ranges::fill(seen_, number_after(kVersionField, page.text()));
        }
        for (std::int64_t& seen : seen_) {
            CO_TRY(auto stream, co_await open_watch(list_path(), seen));
            watchers_.spawn("watcher", keep_watching(std::move(stream), &seen));
        }
        co_return base::Status();
    }

    base::Task<Outcome> perform(Turn turn) override {
        const Operation operation = workload_.mix.choose(random_);
        Outcome out{operation == Operation::kRange ? "list" : name_of(operation),
                    int(!workload_.counts_events)};
        if (operation == Operation::kRollout) {
            out.count = batch_of(workload_, turn.number);
            CO_TRY_VOID(co_await roll_out(out.count));
            co_return out;
        }
        const auto response = co_await send(request_of(operation, turn));
        out.is_miss = !response && response.error().code == base::Code::kNotFound &&
                      operation != Operation::kCreate;
        if (!response && !out.is_miss) co_return response.error();
        if (operation != Operation::kCreate) co_return out;
        raise_to(&objects_.last_created_version, number_after(kVersionField, response->text()));
        co_return out;
    }

    bool has_room() const override { return objects_.left > 0; }
    bool is_caught_up() const override {
        return seen_.empty() || std::ranges::min(seen_) >= objects_.last_created_version;
    }

    base::Awaitable<void> close() override {
        for (net::HttpClient& client : clients_)
            client.close();
        return watchers_.stop();
    }

  private:
    using Stream = std::shared_ptr<net::ResponseStream>;

    std::string list_path() const {
        return objects_.path_of("configmaps") +
               "?labelSelector=" + net::percent_encode(objects_.selector());
    }
    net::HttpClient& next_client() { return clients_[requests_++ % clients_.size()]; }

    base::Task<net::Response> send(net::Request request) {
        co_return accepted(co_await next_client().send(std::move(request), objects_.timeout));
    }

    net::Request request_of(Operation operation, const Turn& turn) {
        const std::string all = objects_.path_of("configmaps");
        const auto one = [&](std::int64_t number) {
            return fmt::format("{}/{}{}", all, objects_.prefix(), number);
        };
        if (operation == Operation::kRange)
            return objects_.request("GET", list_path() + "&limit=500");
        if (operation == Operation::kDelete) return objects_.request("DELETE", one(turn.number));
        if (operation == Operation::kGet)
            return objects_.request(
                "GET",
                one(objects_.first + choose_rank(workload_.distribution, objects_.count, random_)));
        CHECK(operation == Operation::kCreate);
        --objects_.left;
        return objects_.request(
            "POST", all,
            fmt::format(
                R"({{"apiVersion":"v1","kind":"ConfigMap","metadata":{{"name":"{}{}","labels":{{"coxctl-bench":"{}"}}}},)"
                R"("data":{{"due":"{}"}},"binaryData":{{"value":"{}"}}}})",
                objects_.prefix(), objects_.next_number++, objects_.run,
                turn.due.time_since_epoch().count(),
                base::base64_encode(random_value(workload_.value_bytes, random_))));
    }

    // `path` has a query.
    base::Task<Stream> open_watch(std::string path, std::int64_t after) {
        path += fmt::format("&watch=1&resourceVersion={}", after);
        CO_TRY(Stream stream,
               co_await next_client().open(objects_.request("GET", path), objects_.timeout));
        if (stream->status() == 200) co_return stream;
        CO_TRY(const auto body, co_await stream->read_some());
        co_return accepted(net::Response::of(std::max(stream->status(), 300), body.value_or("")))
            .error();
    }

    // Calls `take` for each event, until that returns false.
    static base::Task<void> read_events(Stream stream, std::function<bool(std::string_view)> take) {
        for (std::string unread;;) {
            CO_TRY(const auto piece, co_await stream->read_some());
            if (!piece) co_return base::unavailable("the server has ended a watch");
            unread += *piece;
            std::string_view rest = unread;
            for (auto end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
                const std::string_view event = rest.substr(0, end);
                if (event.starts_with(R"({"type":"ERROR")"))
                    co_return base::unavailable("a watch has failed: " + std::string(event));
                if (!take(event)) co_return base::Status();
                rest.remove_prefix(end + 1);
            }
            unread.erase(0, unread.size() - rest.size());
        }
    }

    // A server ends a watch that lags, and its client resumes it.
    base::Awaitable<void> keep_watching(base::Result<Stream> stream, std::int64_t* seen) {
        const auto take = [this, seen](std::string_view event) {
            *seen = std::max(*seen, number_after(kVersionField, event));
            const base::SteadyTime due(Nanos(number_after(R"("due":")", event)));
            if (event.starts_with(R"({"type":"ADDED")"))
                thread_.record({"event", int(workload_.counts_events)}, due);
            return true;
        };
        while (!watchers_.stopping()) {
            if (stream) stream = (co_await read_events(*stream, take)).error();
            thread_.record(stream.error(), steady_clock::now());
            (void)co_await base::sleep_for(base::Millis(100));
            stream = co_await open_watch(list_path(), *seen);
        }
    }

    // Creates a Deployment, and waits for its pods as `kubectl rollout status` does.
    base::Task<void> roll_out(std::int64_t pods) {
        objects_.left -= pods;
        const std::string name = objects_.prefix() + std::to_string(objects_.next_number++);
        const std::string path = objects_.path_of("deployments", "apis/apps/v1");
        std::string manifest = fmt::format(
            R"({{"apiVersion":"apps/v1","kind":"Deployment","metadata":{{"name":"{0}"}},"spec":{{"replicas":{1},)"
            R"("selector":{{"matchLabels":{{"app":"{0}"}}}},"template":{{"metadata":{{"labels":{{"app":"{0}"}}}},)"
            R"("spec":{{"containers":[{{"name":"main","image":"example.test/app"}}]}}}}}}}})",
            name, pods);
        CO_TRY(const auto created,
               co_await send(objects_.request("POST", path, std::move(manifest))));
        const auto seconds = std::chrono::ceil<std::chrono::seconds>(objects_.timeout).count();
        CO_TRY(
            const Stream stream,
            co_await open_watch(fmt::format("{}?fieldSelector=metadata.name%3D{}&timeoutSeconds={}",
                                            path, name, seconds),
                                number_after(kVersionField, created.text())));
        const auto waits = [pods](std::string_view event) {
            return number_after(R"("readyReplicas":)", event) != pods;
        };
        const base::Status ready = co_await read_events(stream, waits);
        co_return ready ? ready
                        : ready.error().with_context("the pods of " + name + " are not ready");
    }

    Thread& thread_;
    const Workload& workload_;
    Objects& objects_;
    base::Random random_{base::entropy64()};
    std::deque<net::HttpClient> clients_;
    std::size_t requests_ = 0;
    std::vector<std::int64_t> seen_;  // the last resourceVersion of each watch
    base::TaskGroup watchers_;
};

}  // namespace

std::string Objects::selector() const {
    return "coxctl-bench=" + run;
}

std::string Objects::prefix() const {
    return "coxctl-bench-" + run + "-";
}

std::string Objects::path_of(std::string_view resource, std::string_view group) const {
    return fmt::format("/{}/namespaces/{}/{}", group,
                       net::percent_encode(kubeconfig.namespace_name), resource);
}

net::Request Objects::request(std::string method, std::string path, std::string body) const {
    net::Request out;
    out.method = std::move(method);
    out.target = kubeconfig.path_prefix + std::move(path);
    out.headers = kubeconfig.impersonation;
    if (body.empty()) return out;
    out.headers.add("content-type", "application/json");
    out.body = net::share(std::move(body));
    return out;
}

base::Result<net::Response> accepted(base::Result<net::Response> response) {
    if (!response || response->status / 100 == 2) return response;
    return rejection_in(*response);
}

std::unique_ptr<Session> make_api_session(Thread& thread, const Workload& workload,
                                          Objects& objects) {
    return std::make_unique<ApiOperations>(thread, workload, objects);
}

}  // namespace tools::bench
