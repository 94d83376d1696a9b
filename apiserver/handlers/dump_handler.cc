#include <fmt/chrono.h>
#include <fmt/format.h>

#include <algorithm>

#include "api/util.h"
#include "apiserver/flow/ticket.h"
#include "apiserver/handlers/debug_handlers.h"
#include "apiserver/handlers/on_each_loop.h"
#include "base/clock.h"

namespace apiserver::flow {
namespace {

using DumpRow = std::vector<std::string>;
using DumpRows = std::vector<DumpRow>;

// Text from a client must not add columns, rows or terminal commands.
std::string dump_cell(std::string_view text) {
    const bool plain =
        std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != ','; });
    return plain ? std::string(text) : net::percent_encode(text.substr(0, 256));
}

template <class... Cells>
DumpRow dump_row(const Cells&... cells) {
    return {dump_cell(fmt::format("{}", cells))...};
}

// Cells end in a comma, and are padded to the widest of their column.
std::string aligned(const DumpRows& rows) {
    constexpr std::size_t kMinWidth = 8;
    std::vector<std::size_t> widths(rows.front().size(), kMinWidth);
    for (const DumpRow& row : rows)
        for (std::size_t i = 0; i < row.size(); ++i)
            widths[i] = std::max(widths[i], row[i].size() + 2);
    std::string out;
    for (const DumpRow& row : rows) {
        for (std::size_t i = 0; i + 1 < row.size(); ++i)
            out += fmt::format("{:{}}", row[i] + ",", widths[i]);
        out += row.back() + "\n";
    }
    return out;
}

struct LevelCounts {
    bool is_quiescing = false;
    // Active queues, then the numeric columns from WaitingRequests on.
    std::array<std::uint64_t, 7> counts{};
};
using AllLevelCounts = std::map<std::string, LevelCounts>;

AllLevelCounts count_levels(FlowControl& control) {
    AllLevelCounts out;
    const auto lock = control.seats();
    for (const auto& [name, level] : control.priorities().levels())
        if (const auto& seats = *level->seats; !level->is_quiescing || !seats.flows.empty())
            out[name] = {level->is_quiescing,
                         {seats.backlog.size(), seats.waiting, seats.executing, level->dispatched,
                          level->rejected, level->timed_out, level->cancelled}};
    return out;
}

DumpRows level_rows(const std::vector<AllLevelCounts>& loops) {
    AllLevelCounts sums;
    for (const auto& loop : loops)
        for (const auto& [name, level] : loop) {
            LevelCounts& sum = sums[name];
            sum.is_quiescing = level.is_quiescing;
            std::ranges::transform(sum.counts, level.counts, sum.counts.begin(), std::plus());
            // The workers share the queues.
            std::copy_n(level.counts.begin(), 3, sum.counts.begin());
        }
    DumpRows out{{"PriorityLevelName", "ActiveQueues", "IsIdle", "IsQuiescing", "WaitingRequests",
                  "ExecutingRequests", "DispatchedRequests", "RejectedRequests", "TimedoutRequests",
                  "CancelledRequests"}};
    for (const auto& [name, level] : sums) {
        const auto& n = level.counts;
        out.push_back(dump_row(name, n[0], n[1] + n[2] == 0, level.is_quiescing, n[1], n[2], n[3],
                               n[4], n[5], n[6]));
    }
    return out;
}

// Each active flow is a queue. Work is measured instead of estimated, so the columns of estimates
// hold seats or zero.
DumpRows queue_rows(FlowControl& control) {
    DumpRows out;
    const auto lock = control.seats();
    for (const auto& [name, level] : control.priorities().levels()) {
        int index = 0;
        for (const auto& [flow_name, flow] : level->seats->flows) {
            std::int64_t seats = 0;
            for (const Seats::Claim* claim : flow.waiting)
                seats += claim->width();
            out.push_back(dump_row(name, index++, flow.waiting.size(), flow.executing, flow.used,
                                   "0.00000000ss", seats, seats, "0.00000000ss"));
        }
    }
    return out;
}

std::string wall_time(base::SteadyTime at) {
    const auto time = api::wall_now() - (base::steady_now() - at);
    const auto second = std::chrono::floor<std::chrono::seconds>(time);
    return fmt::format("{:%FT%T}.{:09}Z", fmt::gmtime(std::chrono::system_clock::to_time_t(second)),
                       std::chrono::nanoseconds(time - second).count());
}

DumpRows request_rows(FlowControl& control) {
    DumpRows out;
    const auto lock = control.seats();
    std::map<const Seats::Flow*, std::pair<int, int>> places;  // its index, and its next request's
    for (const auto& [name, level] : control.priorities().levels()) {
        int index = 0;
        for (const auto& [flow_name, flow] : level->seats->flows)
            places[&flow].first = index++;
    }
    for (const Ticket* ticket : control.requests()) {
        if (!ticket->is_waiting() && !ticket->is_executing()) continue;
        const Schema& schema = *ticket->schema();
        const RequestInfo& info = ticket->context().info;
        const std::string& user = ticket->context().user.name;
        auto& [queue, next] = places[&schema.level().seats->flows.at(ticket->flow())];
        std::string distinguisher;
        if (!schema.method().empty())
            distinguisher = schema.method() == "ByUser" ? user : info.namespace_;
        const auto started = ticket->arrived() + ticket->time_in(Phase::kQueue);
        out.push_back(
            dump_row(schema.level().name, schema.name(), queue, ticket->is_waiting() ? next++ : -1,
                     distinguisher, wall_time(ticket->arrived()), ticket->width(), 0, "0s",
                     ticket->is_waiting() ? "0001-01-01T00:00:00Z" : wall_time(started), user,
                     info.verb_name, info.path, info.namespace_, info.name,
                     (info.api_group.empty() ? "" : info.api_group + "/") + info.api_version,
                     info.resource, info.subresource));
    }
    return out;
}

base::Awaitable<DumpRows> collect_rows(Worker& server, DumpRow header,
                                       std::function<DumpRows(FlowControl&)> read) {
    auto loops = co_await on_each_loop(server, std::move(read));
    DumpRows out(1, header);
    for (DumpRows& rows : loops)
        for (DumpRow& row : rows) {
            row.resize(header.size());
            out.push_back(std::move(row));
        }
    co_return out;
}

DumpRow queue_header() {
    return {"PriorityLevelName", "Index",       "PendingRequests",
            "ExecutingRequests", "SeatsInUse",  "NextDispatchR",
            "InitialSeatsSum",   "MaxSeatsSum", "TotalWorkSum"};
}

DumpRow request_header(bool with_details) {
    // The misspelling is upstream's.
    DumpRow out{"PriorityLevelName", "FlowSchemaName", "QueueIndex",   "RequestIndexInQueue",
                "FlowDistingsher",   "ArriveTime",     "InitialSeats", "FinalSeats",
                "AdditionalLatency", "StartTime"};
    if (with_details)
        out.insert(out.end(), {"UserName", "Verb", "APIPath", "Namespace", "Name", "APIVersion",
                               "Resource", "SubResource"});
    return out;
}

}  // namespace

base::Awaitable<bool> serve_dump(Worker& server, std::shared_ptr<RequestContext> context) {
    const std::string prefix = "/debug/api_priority_and_fairness/dump_";
    const RequestInfo& info = context->info;
    DumpRows rows;
    if (info.path == prefix + "priority_levels") {
        const std::function<AllLevelCounts(FlowControl&)> read = count_levels;
        rows = level_rows(co_await on_each_loop(server, read));
    } else if (info.path == prefix + "queues") {
        rows = queue_rows(server.flow());
        rows.insert(rows.begin(), queue_header());
    } else if (info.path == prefix + "requests") {
        const bool with_details = !info.param("includeRequestDetails").empty();
        rows = co_await collect_rows(server, request_header(with_details), request_rows);
    } else {
        co_return false;
    }
    respond_json(*context, 200, aligned(rows), "text/plain; charset=utf-8");
    co_return true;
}

}  // namespace apiserver::flow
