#include "tools/coxctl/top/sample.h"

#include <algorithm>
#include <boost/json.hpp>
#include <cmath>
#include <map>

#include "base/candidate.h"
#include "hosts/node/host_api.h"

namespace top {
namespace {

namespace json = boost::json;
using tools::array_at, tools::string_at, tools::value_at;

constexpr std::pair<const char*, double Row::*> kNumbers[] = {
    {"cpuCores", &Row::cpu_cores},
    {"requestsPerSecond", &Row::requests_per_second},
    {"bytesPerSecond", &Row::bytes_per_second},
    {"rejectedPerSecond", &Row::rejected_per_second},
    {"watches", &Row::watches},
    {"queued", &Row::queued},
    {"heldBytes", &Row::held_bytes}};

// Not negative, and small enough for an integer.
double number(const json::value& value) {
    constexpr double kLargest = 1e18;
    return value.is_number() ? std::clamp(value.to_number<double>(), 0.0, kLargest) : 0;
}

std::int64_t integer(const json::value& value) {
    return std::llround(number(value));
}

json::value parse(std::string_view body) {
    json::parse_options options;
    // A user name can be any bytes.
    options.allow_invalid_utf8 = true;
    boost::system::error_code ignored;
    return json::parse(body, ignored, {}, options);
}

std::vector<Row> parse_rows(const json::value& rows) {
    std::vector<Row> out;
    for (const json::value& item : array_at(rows, "")) {
        Row& row = out.emplace_back();
        row.name = string_at(item, "/name");
        row.priority_level = string_at(item, "/priorityLevel");
        row.top_request = string_at(item, "/topRequest");
        for (const auto& [key, member] : kNumbers)
            row.*member = number(value_at(item, std::string("/") + key));
    }
    return out;
}

Datastore parse_datastore(const json::value& store) {
    Datastore out;
    out.member_id = string_at(store, "/memberID");
    const std::string leader = string_at(store, "/leaderID");
    out.has_leader = !leader.empty() && leader != "0";
    out.is_leader = out.has_leader && leader == out.member_id;
    out.revision = integer(value_at(store, "/revision"));
    out.term = integer(value_at(store, "/raftTerm"));
    out.committed_index = integer(value_at(store, "/raftIndex"));
    out.applied_index = integer(value_at(store, "/raftAppliedIndex"));
    out.cache_revision = integer(value_at(store, "/cacheRevision"));
    return out;
}

double rank(const Row& row, SortKey key) {
    if (key != nullptr) return row.*key;
    // The first row is the client to stop or throttle, which a load balancer never is.
    return row.name == "system:health-checks" ? -1 : row.load();
}

json::array rows_json(const std::vector<Row>& rows, bool are_users) {
    json::array out;
    for (const Row& row : rows) {
        json::object one{{"name", row.name}};
        if (are_users) {
            one["priorityLevel"] = row.priority_level;
            one["topRequest"] = row.top_request;
        }
        // Boost.JSON would print 12 as 1.2E1.
        for (const auto& [key, member] : kNumbers)
            if (const double value = row.*member; value == std::floor(value) && value < 1e18)
                one[key] = std::llround(value);
            else
                one[key] = value;
        out.push_back(std::move(one));
    }
    return out;
}

json::object server_json(const Server& server, const Sample& sample) {
    if (!server.error.empty()) return {{"address", server.address}, {"error", server.error}};
    json::object out{{"address", server.address},
                     {"ready", server.ready},
                     {"workers", server.workers},
                     {"busy", server.busy},
                     {"connections", server.connections}};
    out["memory"] = json::object{{"limitBytes", server.limit_bytes},
                                 {"usedBytes", server.used_bytes},
                                 {"clientBytes", server.client_bytes},
                                 {"pressure", server.pressure}};
    if (const auto& store = server.datastore)
        out["datastore"] = json::object{{"memberID", store->member_id},
                                        {"leader", store->is_leader},
                                        {"raftTerm", store->term},
                                        {"revision", store->revision},
                                        {"cacheRevision", store->cache_revision},
                                        {"lag", sample.lag(*store)}};
    return out;
}

json::object holder_json(const Holder& holder) {
    if (!holder.error.empty()) return {{"error", holder.error}};
    return {{"holder", holder.name}};
}

}  // namespace

double Row::load() const {
    return cpu_cores + held_bytes / (256 << 20) + rejected_per_second / 1000;
}

std::vector<Row> Sample::sum(std::vector<Row> Server::*table, SortKey key) const {
    std::map<std::string_view, std::vector<const Row*>> by_name;
    for (const Server& server : servers)
        for (const Row& row : server.*table)
            by_name[row.name].push_back(&row);
    std::vector<Row> out;
    for (const auto& [name, parts] : by_name) {
        // The heaviest part has the request and the priority level that matter.
        Row& total = out.emplace_back(**std::ranges::max_element(parts, {}, &Row::load));
        for (const auto& [unused, member] : kNumbers) {
            total.*member = 0;
            for (const Row* part : parts)
                total.*member += part->*member;
        }
    }
    std::ranges::stable_sort(out, std::greater(), [key](const Row& row) { return rank(row, key); });
    return out;
}

std::int64_t Sample::lag(const Datastore& member) const {
    std::int64_t committed = member.applied_index;
    for (const Server& server : servers)
        if (server.datastore) committed = std::max(committed, server.datastore->committed_index);
    return committed - member.applied_index;
}

std::string Sample::to_json(SortKey key) const {
    json::object out;
    auto& all = out["servers"].emplace_array();
    for (const Server& server : servers)
        all.push_back(server_json(server, *this));
    out["controllerManager"] = holder_json(controllers);
    out["scheduler"] = holder_json(scheduler);
    out["users"] = rows_json(sum(&Server::users, key), true);
    out["resources"] = rows_json(sum(&Server::resources, key), false);
    return json::serialize(out);
}

base::Result<Server> parse_load(std::string_view body) {
    const json::value report = parse(body);
    if (!value_at(report, "/users").is_array())
        return base::invalid_argument("the response to GET /debug/load is not a load report");
    Server out;
    out.address = string_at(report, "/server");
    for (const json::value& peer : array_at(report, "/servers"))
        out.peers.push_back(string_at(peer, ""));
    out.ready = value_at(report, "/ready") == true;
    out.workers = integer(value_at(report, "/workers"));
    out.busy = number(value_at(report, "/busy"));
    out.connections = integer(value_at(report, "/connections"));
    const json::value& memory = value_at(report, "/memory");
    out.limit_bytes = integer(value_at(memory, "/limitBytes"));
    out.used_bytes = integer(value_at(memory, "/usedBytes"));
    out.client_bytes = integer(value_at(memory, "/clientBytes"));
    out.pressure = string_at(memory, "/pressure");
    if (const json::value& store = value_at(report, "/datastore"); store.is_object())
        out.datastore = parse_datastore(store);
    out.users = parse_rows(value_at(report, "/users"));
    out.resources = parse_rows(value_at(report, "/resources"));
    return out;
}

base::Result<std::string> parse_holder(std::string_view body) {
    const json::value lease = parse(body);
    if (!value_at(lease, "/spec").is_object()) return base::invalid_argument("not a Lease");
    return base::candidate_name(string_at(lease, "/spec/holderIdentity"));
}

}  // namespace top
