#include <fmt/format.h>

#include <algorithm>
#include <boost/json.hpp>

#include "api/proto/discovery_v1.pb.h"
#include "api/util.h"
#include "apiserver/handlers/debug_handlers.h"
#include "apiserver/handlers/on_each_loop.h"

namespace apiserver::flow {
namespace {

namespace json = boost::json;

struct LoadRow {
    std::string name;
    Amounts per_second;
    Holdings holdings;
    // The part of it with the highest score().
    const Load* top = nullptr;
};

// How much of the server a client takes. One core counts as much as 256 MiB, or as 1,000 rejections
// per second.
double score(const Amounts& per_second, const Holdings& holdings) {
    return per_second.cpu_seconds + holdings.bytes / (256 << 20) + per_second.rejected / 1000;
}

void add_to_row(LoadRow* row, const Load& load) {
    row->per_second.add(load.per_second);
    row->holdings.watches += load.holdings.watches;
    row->holdings.queued += load.holdings.queued;
    row->holdings.bytes += load.holdings.bytes;
    // Requests say more than the connections that carry them.
    const auto rank = [](const Load& one) {
        return score(one.per_second, one.holdings) * (one.level.empty() ? 0.1 : 1);
    };
    if (row->top == nullptr || rank(load) > rank(*row->top)) row->top = &load;
}

json::array rows_by(std::string Load::*key, const std::vector<LoadReport>& reports) {
    constexpr std::size_t kMaxRows = 50;
    std::map<std::string_view, LoadRow> by_name;
    for (const LoadReport& report : reports)
        for (const Load& load : report.loads)
            if (!(load.*key).empty()) add_to_row(&by_name[load.*key], load);
    std::vector<LoadRow> rows;
    for (auto& [name, row] : by_name) {
        row.name = name;
        rows.push_back(std::move(row));
    }
    std::ranges::stable_sort(rows, std::greater(), [](const LoadRow& row) {
        return score(row.per_second, row.holdings);
    });
    rows.resize(std::min(rows.size(), kMaxRows));
    json::array out;
    for (const LoadRow& row : rows) {
        json::object one{{"name", row.name},
                         {"cpuCores", row.per_second.cpu_seconds},
                         {"requestsPerSecond", row.per_second.requests},
                         {"bytesPerSecond", row.per_second.bytes},
                         {"rejectedPerSecond", row.per_second.rejected},
                         {"watches", std::llround(row.holdings.watches)},
                         {"queued", std::llround(row.holdings.queued)},
                         {"heldBytes", std::llround(row.holdings.bytes)}};
        if (key == &Load::user) {
            one["priorityLevel"] = row.top->level;
            one["topRequest"] =
                row.top->verb + (row.top->resource.empty() ? "" : " ") + row.top->resource;
        }
        out.push_back(std::move(one));
    }
    return out;
}

// The endpoints of the kubernetes Service.
json::array api_servers(CacheSet& caches) {
    using Slice = ::k8s::io::api::discovery::v1::EndpointSlice;
    const auto& resource = api::resource_of<Slice>();
    json::array out;
    caches.of(resource).for_each(
        resource.storage_key("default", "kubernetes"), [&](const CachedPtr& cached) {
            const auto slice = api::as<Slice>(cached->object());
            if (cached->label("kubernetes.io/service-name") != "kubernetes" ||
                slice->ports().empty())
                return true;
            const auto port = static_cast<std::uint16_t>(slice->ports(0).port());
            for (const auto& endpoint : slice->endpoints())
                for (const auto& address : endpoint.addresses())
                    out.emplace_back(net::Endpoint{address, port}.to_string());
            return true;
        });
    return out;
}

json::object memory_of(MemoryGuard& memory, const std::vector<LoadReport>& reports) {
    double held = 0;
    for (const LoadReport& report : reports)
        for (const Load& load : report.loads)
            held += load.holdings.bytes;
    const char* pressure = memory.severity() == Severity::kNone ? "none" : "clients";
    return {{"limitBytes", memory.budget().limit()},
            {"usedBytes", memory.budget().used()},
            {"clientBytes", std::llround(held)},
            {"pressure", memory.budget().is_full_of_stored_objects() ? "stored" : pressure}};
}

}  // namespace

base::Awaitable<bool> serve_load(Worker& server, std::shared_ptr<RequestContext> context) {
    if (context->info.path != "/debug/load") co_return false;
    const auto status = co_await server.registry().store().status();
    const std::int64_t cache_revision = server.caches().revision();
    const std::function<LoadReport(FlowControl&)> read = &FlowControl::report;
    const auto reports = co_await on_each_loop(server, read);
    double busy = 0;
    std::size_t connections = 0;
    for (const LoadReport& report : reports) {
        busy += report.busy / static_cast<double>(reports.size());
        connections += report.connections;
    }
    const auto& options = server.options();
    json::object out{
        {"server", net::Endpoint{options.advertise_address, options.advertise_port}.to_string()},
        {"servers", api_servers(server.caches())},
        {"ready", server.ready()},
        {"workers", reports.size()},
        {"busy", busy},
        {"connections", connections},
        {"memory", memory_of(server.flow().memory(), reports)},
        {"users", rows_by(&Load::user, reports)},
        {"resources", rows_by(&Load::resource, reports)}};
    if (status)
        out["datastore"] = {{"memberID", fmt::format("{:x}", status->header().member_id())},
                            {"leaderID", fmt::format("{:x}", status->leader())},
                            {"revision", status->header().revision()},
                            {"raftTerm", status->raftterm()},
                            {"raftIndex", status->raftindex()},
                            {"raftAppliedIndex", status->raftappliedindex()},
                            {"cacheRevision", cache_revision}};
    respond_json(*context, 200, json::serialize(out) + "\n");
    co_return true;
}

}  // namespace apiserver::flow
