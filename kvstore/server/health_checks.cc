#include "kvstore/server/health_checks.h"
#include "kvstore/client/drained.h"
#include "raft/core/core.h"

#include <algorithm>
#include <vector>

#include "kvstore/errors.h"
#include "kvstore/node/node.h"
#include "kvstore/server/store_metrics.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

constexpr const char* kCorruption = "data_corruption";
constexpr const char* kSerializable = "serializable_read";
constexpr const char* kLinearizable = "linearizable_read";
constexpr const char* kNonLearner = "non_learner";

constexpr const char* kLeaving = "the member is shutting down";

struct Probe {
    const char* path;
    const char* type;
    std::vector<const char*> checks;
};
const std::vector<Probe>& probes() {
    static const std::vector<Probe> all = {
        {"/livez", "livez", {kSerializable}},
        {"/readyz", "readyz", {kCorruption, kSerializable, kLinearizable, kNonLearner}},
    };
    return all;
}

// The probe behind a path, and which of its checks is asked for; all when it is none by name.
struct Asked {
    const Probe* probe = nullptr;
    std::string check;
};
Asked parse(std::string_view path) {
    for (const auto& probe : probes()) {
        if (path == probe.path) return {&probe, {}};
        const std::string prefix = std::string(probe.path) + "/";
        if (!path.starts_with(prefix)) continue;
        for (const char* check : probe.checks)
            if (path.substr(prefix.size()) == check) return {&probe, check};
    }
    return {};
}

std::vector<std::string> values(std::string_view query, std::string_view name) {
    std::vector<std::string> out;
    for (auto& [key, value] : net::parse_query(query))
        if (key == name) out.push_back(std::move(value));
    return out;
}

// One key, whatever it is: what fails is the store. `serializable`: no leader is asked.
base::Awaitable<base::Status> read_something(Node* node, bool serializable) {
    if (!serializable) {
        auto ask = [node](base::UniqueFunction<void(base::Status)> resolve) {
            node->probe(std::move(resolve));
        };
        auto confirmed = co_await base::suspend<base::Status>(std::move(ask));
        if (!confirmed) co_return confirmed;
    }
    auto start = [node](base::UniqueFunction<void(base::Status)> resolve) {
        pb::RangeRequest request;
        request.set_key(std::string(1, '\0'));
        request.set_range_end(std::string(1, '\0'));
        request.set_limit(1);
        request.set_keys_only(true);
        request.set_serializable(true);
        node->range(std::move(request),
                    [r = std::move(resolve)](base::Result<pb::RangeResponse> done) mutable {
                        r(done ? base::Status() : base::Status(done.error()));
                    });
    };
    co_return co_await base::suspend<base::Status>(std::move(start));
}

base::Awaitable<base::Status> check(Node* node, std::string name) {
    if (name == kCorruption) {
        const bool corrupt = node->machine().alarms().raised(pb::CORRUPT);
        co_return corrupt ? base::Status(base::data_loss("alarm activated: CORRUPT"))
                          : base::Status();
    }
    if (name == kNonLearner)
        co_return node->replica().is_learner() ? base::Status(errors::not_supported_for_learner())
                                               : base::Status();
    co_return co_await read_something(node, name == kSerializable);
}

// What keeps this member from serving, as etcd words it; empty: nothing.
base::Awaitable<std::string> health_problem(Node* node, std::string query) {
    if (node->leaving()) co_return kLeaving;
    const auto excluded = values(query, "exclude");
    pb::AlarmResponse alarms;
    node->machine().alarms().list(0, pb::NONE, &alarms);
    for (const auto& alarm : alarms.alarms()) {
        if (alarm.alarm() == pb::DIVERGED) continue;  // it is for the operator, and blocks nothing
        const std::string& name = pb::AlarmType_Name(alarm.alarm());
        if (std::ranges::count(excluded, name) == 0) co_return "ALARM " + name;
    }
    const auto asked = values(query, "serializable");
    const bool serializable = !asked.empty() && asked.front() == "true";
    if (!serializable && node->replica().leader() == raft::kNobody)
        co_return std::string("RAFT NO LEADER");
    auto read = co_await read_something(node, serializable);
    if (!read) co_return "RANGE ERROR:" + read.error().message;
    co_return std::string();
}

base::Awaitable<net::Response> answer_plain(Node* node, std::string query) {
    const std::string bad = co_await health_problem(node, std::move(query));
    StoreMetrics::count_health(bad.empty());
    co_return net::Response::of(bad.empty() ? 200 : 503,
                                "{\"health\":\"" + std::string(bad.empty() ? "true" : "false") +
                                    "\",\"reason\":\"" + bad + "\"}",
                                "application/json");
}

}  // namespace

bool is_health_path(std::string_view path) {
    return path == "/health" || parse(path).probe != nullptr;
}

base::Awaitable<net::Response> answer_health(Node* node, std::string path, std::string query) {
    if (path == "/health") co_return co_await answer_plain(node, std::move(query));
    const Asked asked = parse(path);
    const auto excluded = values(query, "exclude");
    std::string report;
    bool good = true;
    if (node->leaving() && asked.probe->type == std::string_view("readyz")) {
        report = "[-]shutdown failed: " + std::string(kLeaving) + "\n";
        good = false;
    }
    if (node->replica().core().dispensable() && asked.probe->type == std::string_view("readyz") &&
        asked.check.empty() && std::ranges::count(excluded, "disk") == 0) {
        report += "[-]disk failed: " + std::string(kDrained) + "\n";
        good = false;
    }
    for (const char* name : asked.probe->checks) {
        if (!asked.check.empty() && asked.check != name) continue;
        if (asked.check.empty() && std::ranges::count(excluded, name) > 0) {
            report += "[+]" + std::string(name) + " excluded: ok\n";
            continue;
        }
        const auto result = co_await check(node, name);
        StoreMetrics::count_check(asked.probe->type, name, result.has_value());
        good = good && result;
        report += result ? "[+]" + std::string(name) + " ok\n"
                         : "[-]" + std::string(name) + " failed: " + result.error().message + "\n";
    }
    // What failed is always said, what passed only when it is asked for.
    if (!good) co_return net::Response::of(503, std::move(report));
    if (values(query, "verbose").empty()) report.clear();
    co_return net::Response::of(200, report + "ok\n");
}

}  // namespace kvstore
