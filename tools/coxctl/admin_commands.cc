// Commands on the store itself: status, hashes, compaction, leadership, alarms.

#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/system/table.h"

#include <fmt/format.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <set>

#include "hosts/node/member_warning.h"
#include "hosts/system/retry.h"
#include "kvstore/errors.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/commands.h"

namespace tools {

namespace {

base::Status compact(std::int64_t revision, bool physical) {
    pb::CompactionRequest request;
    request.set_revision(revision);
    request.set_physical(physical);
    TRY_VOID(call(request));
    return print_result({{"compact_revision", revision}},
                        fmt::format("compacted revision {}\n", revision));
}

// As the other members know it, or "".
std::string member_name_at(Target all, const net::Endpoint& endpoint) {
    std::erase(all.endpoints, endpoint);
    if (all.endpoints.empty()) return "";
    if (const auto list = known_members(all.within(std::min(all.timeout, base::Millis(500)))))
        for (const ClusterNode& node : list->nodes)
            if (node.client_url.ends_with("//" + endpoint.to_string())) return node.name;
    return "";
}

void print_status_table(const json::array& rows) {
    Table table({"NAME", "ENDPOINT", "ROLE", "REVISION", "SIZE", "VERSION", "PROBLEM"});
    for (const json::value& row : rows) {
        const bool is_known = !value_at(row, "/revision").is_null();
        const char* role = value_at(row, "/leader") == true    ? "leader"
                           : value_at(row, "/learner") == true ? "learner"
                           : is_known                          ? "follower"
                                                               : "unknown";
        table.add(one_line(string_at(row, "/name")), string_at(row, "/endpoint"), role,
                  is_known ? json::serialize(row.at("revision")) : "",
                  is_known ? fmt::format("{:.1f} MiB", number_at(row, "/db_size") / (1 << 20)) : "",
                  string_at(row, "/version"),
                  string_at(row, "/warning") + string_at(row, "/error"));
    }
    table.print();
}

// One line for every member; Unavailable when one of them does not answer. A learner need not serve
// what is asked.
base::Status each_member(const std::function<base::Result<json::object>(const Target&)>& ask,
                         void (*for_terminal)(const json::array&) = nullptr) {
    TRY(const Target all, every_member());
    bool failed = false;
    json::array rows;
    for (const auto& endpoint : all.endpoints) {
        const Target one = all.only(endpoint);
        auto row = ask(one);
        if (!row && is_learners(row.error())) row = json::object{{"learner", true}};
        json::object out = row ? std::move(*row) : json::object{{"error", row.error().message}};
        if (!row)
            if (const auto name = member_name_at(all, endpoint); !name.empty()) out["name"] = name;
        failed = failed || !row;
        out["endpoint"] = endpoint.to_string();
        rows.push_back(std::move(out));
    }
    if (as_json())
        print_json(json::object{{"members", std::move(rows)}});
    else if (for_terminal != nullptr && ::isatty(STDOUT_FILENO) == 1)
        for_terminal(rows);
    else
        for (const auto& row : rows) {
            fmt::print("{}", std::string(row.at("endpoint").as_string()));
            for (const auto& [key, value] : row.as_object())
                if (key != "endpoint")
                    fmt::print("  {}={}", std::string(key),
                               value.is_string() ? std::string(value.as_string())
                                                 : json::serialize(value));
            fmt::print("\n");
        }
    if (failed) return base::unavailable("at least one member did not respond");
    return {};
}

// An election is no outage.
base::Status wait_for_leader() {
    const auto has_leader = retry_for(std::min(call_timeout(), base::Millis(3000)), [] {
        const auto s = call(pb::StatusRequest());
        return s && s->leader() != 0;
    });
    return has_leader ? base::Status() : base::unavailable("the datastore has no leader");
}

base::Status print_status() {
    std::set<std::uint64_t> clusters;
    bool has_leader = false;
    const auto ask = [&](const Target& one) -> base::Result<json::object> {
        TRY(auto s, one.call(pb::StatusRequest()));
        has_leader = has_leader || s.leader() != 0;
        clusters.insert(s.header().cluster_id());
        json::object row{{"id", fmt::format("{:x}", s.header().member_id())},
                         {"leader", s.leader() == s.header().member_id()},
                         {"term", s.raftterm()},
                         {"revision", s.header().revision()},
                         {"raft_index", s.raftindex()},
                         {"applied_index", s.raftappliedindex()},
                         {"db_size", s.dbsize()},
                         {"learner", s.islearner()},
                         {"cluster", fmt::format("{:x}", s.header().cluster_id())}};
        if (const auto list = known_members(one))
            if (const auto* own = list->find(&ClusterNode::id, s.header().member_id()))
                row["name"] = own->name;
        const auto process = fetch_process_status(one).value_or(base::ProcessStatus());
        row["version"] = member_version(process);
        if (const auto warning = member_warning(process, s); !warning.empty())
            row["warning"] = warning;
        return row;
    };
    TRY_VOID(each_member(ask, print_status_table));
    if (clusters.size() <= 1) return has_leader || clusters.empty() ? base::Status() : wait_for_leader();
    return failed_precondition("these members belong to different clusters; see coxctl doctor");
}

// Without a revision: at the newest of one member, for what they have each written last may differ
// while somebody writes.
base::Status hash(std::int64_t revision) {
    if (revision == 0) {
        TRY(const auto s, call(pb::StatusRequest()));
        revision = s.header().revision();
    }
    pb::HashKVRequest request;
    request.set_revision(revision);
    return each_member([&](const Target& one) -> base::Result<json::object> {
        // A member may not have applied the revision yet.
        TRY(const auto h,
            call_despite(kvstore::errors::future_revision(), one.timeout, one, request));
        return json::object{{"hash", h.hash()},
                            {"revision", h.hash_revision()},
                            {"compact_revision", h.compact_revision()}};
    });
}

base::Status move_leader(const std::string& to) {
    TRY(const Membership members, call(pb::MemberListRequest()));
    const ClusterNode* const member = members.find(to);
    if (member == nullptr) return base::invalid_argument("no such member: " + to);
    const std::string id = fmt::format("{:x}", member->id);
    pb::MoveLeaderRequest request;
    request.set_targetid(member->id);
    TRY(const Target all, every_member());
    base::Status last = base::unavailable("the cluster has no leader");
    for (const auto& endpoint : all.endpoints) {
        const auto moved = all.only(endpoint).call(request);
        if (moved) return print_result({{"leader", id}}, "leadership moved to " + id + "\n");
        if (!kvstore::errors::is(moved.error(), kvstore::errors::not_leader()))
            last = moved.error();
    }
    return last;
}

base::Status defragment() {
    return each_member([](const Target& one) -> base::Result<json::object> {
        TRY_VOID(one.within(std::chrono::minutes(10)).call(pb::DefragmentRequest()));
        return json::object{{"defragmented", true}};
    });
}

base::Status alarms(bool disarm) {
    TRY(auto response, call(pb::AlarmRequest()));
    json::array rows;
    std::string text;
    for (const auto& alarm : response.alarms()) {
        if (disarm) {
            pb::AlarmRequest request;
            request.set_action(pb::AlarmRequest::DEACTIVATE);
            request.set_memberid(alarm.memberid());
            request.set_alarm(alarm.alarm());
            TRY_VOID(call(request));
        }
        const std::string member = fmt::format("{:x}", alarm.memberid());
        const std::string& name = pb::AlarmType_Name(alarm.alarm());
        rows.push_back(json::object{{"member", member}, {"alarm", name}});
        text += fmt::format("{}  {}{}\n", member, name, disarm ? "  disarmed" : "");
    }
    return print_result({{"alarms", std::move(rows)}}, text);
}

}  // namespace

void add_admin_commands(CLI::App& app) {
    static std::int64_t revision = 0;
    static bool physical = false;
    auto* compact_command =
        store_command(app, "compact", "Discard the key history before a revision.",
                      [] { return compact(revision, physical); });
    compact_command->add_option("revision", revision, "Oldest revision that stays readable.")
        ->required();
    compact_command->add_flag(
        "--physical", physical,
        "Wait until the compacted history has been removed from the database.");

    store_command(app, "status", "Show the status of each datastore member.", print_status);
    store_command(app, "hash",
                  "Print each member's hash of the key-value data. Healthy members have the same "
                  "hash at the same revision.",
                  [] { return hash(revision); })
        ->add_option("--rev", revision,
                     "Hash the data up to this revision. 0 means the latest revision.");
    static std::string text;
    store_command(app, "move-leader", "Transfer datastore leadership to another member.",
                  [] { return move_leader(text); })
        ->add_option("member", text, "Name or hexadecimal ID of the new leader.")
        ->required();
    store_command(app, "defrag",
                  "Defragment the database of every member to release unused disk space.",
                  defragment);
    auto* alarm = add_group(app, "alarm", "List and disarm datastore alarms.");
    store_command(*alarm, "list", "List the active alarms.", [] { return alarms(false); });
    store_command(*alarm, "disarm", "Disarm all active alarms.", [] { return alarms(true); });
}

}  // namespace tools
