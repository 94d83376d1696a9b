// `coxctl member …`: who is in the cluster.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <chrono>

#include "hosts/node/host_store.h"
#include "hosts/system/table.h"
#include "kvstore/errors.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/commands.h"
#include "hosts/engine/joint_change.h"
#include "hosts/operations/leave_host.h"
#include "tools/coxctl/host_commands.h"

namespace tools {

namespace {

struct MemberFlags {
    std::string member;
    std::vector<std::string> urls;
    bool is_learner = false;
    std::vector<std::string> promoted, removed;
    int wait_seconds = 0;
    bool dry_run = false;
    bool force = false;
} member_flags;

template <class Response>
base::Status print_members(const Response& response) {
    json::array members;
    Table table({"ID", "NAME", "PEER", "CLIENT", "LEARNER"});
    for (const auto& m : response.members()) {
        json::array peers(m.peerurls().begin(), m.peerurls().end());
        json::array clients(m.clienturls().begin(), m.clienturls().end());
        members.push_back(json::object{{"id", fmt::format("{:x}", m.id())},
                                       {"name", m.name()},
                                       {"peer_urls", std::move(peers)},
                                       {"client_urls", std::move(clients)},
                                       {"learner", m.islearner()}});
        if (m.isarbiter()) members.back().as_object()["arbiter"] = true;
        table.add(fmt::format("{:x}", m.id()), one_line(m.name()),
                  m.peerurls_size() > 0 ? m.peerurls(0) : "",
                  m.clienturls_size() > 0 ? m.clienturls(0) : "", 
                  m.islearner() ? "yes" : m.isarbiter() ? "no (arbiter)" : "no");
    }
    return print_result({{"members", std::move(members)}}, table.text());
}

base::Status member_list() {
    pb::MemberListRequest request;
    request.set_linearizable(true);
    TRY(auto response, call(request));
    return print_members(response);
}

// By its id in hexadecimal or, when that is one member's only, its name.
base::Result<std::uint64_t> find_member(const std::string& text) {
    TRY(const Membership list, call(pb::MemberListRequest()));
    if (const ClusterNode* member = list.find(text)) return member->id;
    // Members' IDs are written as those of leases are.
    if (const auto id = lease_id(text)) return static_cast<std::uint64_t>(*id);
    return base::invalid_argument("no such member: " + text);
}

base::Result<std::vector<std::uint64_t>> find_members(const std::vector<std::string>& texts) {
    std::vector<std::uint64_t> out;
    for (const std::string& text : texts) {
        TRY(out.emplace_back(), find_member(text));
    }
    return out;
}

// `step` is the line of --dry-run, and `removed` are the members that `commit` removes. On a
// control-plane node, it is an operation of the engine.
base::Status change_members(const std::string& step, const std::vector<std::uint64_t>& removed,
                            const std::function<base::Status()>& commit) {
    TRY(const Target store, target());
    JointChange change{.command = "coxctl member", .is_repair = true, .commit = commit};
    change.plan = [&]() -> base::Result<std::string> {
        if (!removed.empty() && !member_flags.force) {
            TRY(const Membership members, known_members(store));
            TRY_VOID(check_api_remains(members, removed));
        }
        return step + "\n";
    };
    if (targets_host() && separate_role(host_directory()).empty() && !member_flags.force) {
        TRY(const MasterHost host, MasterHost::open(host_directory()));
        return run_joint_change(host, change,
                                {.dry_run = member_flags.dry_run, .runs_when_full = true});
    }
    TRY(const std::string text, change.plan());
    return member_flags.dry_run ? (fmt::print("{}", text), base::Status()) : commit();
}

template <class Request>
base::Status call_and_list(const Request& request) {
    TRY(const auto response, call(request));
    return print_members(response);
}

base::Status member_add() {
    pb::MemberAddRequest request;
    request.mutable_peerurls()->Add(member_flags.urls.begin(), member_flags.urls.end());
    request.set_islearner(member_flags.is_learner);
    const std::string step = fmt::format("add a {} at {}", request.islearner() ? "learner" : "voter",
                                         fmt::join(member_flags.urls, ", "));
    return change_members(step, {}, [&]() -> base::Status {
        TRY(const auto response, call(request));
        const std::string id = fmt::format("{:x}", response.member().id());
        return print_result({{"id", id}, {"members", response.members_size()}},
                            "member " + id + " added; start it with --join and this peer URL\n");
    });
}

base::Status member_update() {
    TRY(const std::uint64_t id, find_member(member_flags.member));
    pb::MemberUpdateRequest request;
    request.set_id(id);
    request.mutable_peerurls()->Add(member_flags.urls.begin(), member_flags.urls.end());
    return change_members(
        fmt::format("move member {:x} to {}", id, fmt::join(member_flags.urls, ", ")), {},
        [&] { return call_and_list(request); });
}

base::Status member_remove() {
    TRY(const std::uint64_t id, find_member(member_flags.member));
    pb::MemberRemoveRequest request;
    request.set_id(id);
    return change_members(fmt::format("remove member {:x}", id), {id},
                          [&] { return call_and_list(request); });
}

// Again where the leader failed meanwhile: it may have been done all the same.
base::Status promote_member(std::uint64_t id) {
    constexpr int kTries = 3;
    pb::MemberPromoteRequest request;
    request.set_id(id);
    for (int tries = 1;; ++tries) {
        auto response = call(request);
        if (response) return print_members(*response);
        const base::Error& error = response.error();
        if (tries > 1 && kvstore::errors::is(error, kvstore::errors::not_learner()))
            return member_list();
        const bool leader_failed =
            error.code == base::Code::kDeadlineExceeded || error.code == base::Code::kUnavailable;
        if (!leader_failed || tries == kTries) return error;
    }
}

base::Status member_promote() {
    TRY(const std::uint64_t id, find_member(member_flags.member));
    return change_members(fmt::format("promote member {:x}", id), {},
                          [&] { return promote_member(id); });
}

// Learners that have not caught up yet are waited for, `wait_seconds` at most.
base::Status members_change() {
    TRY(const auto promoted, find_members(member_flags.promoted));
    TRY(const auto removed, find_members(member_flags.removed));
    coxswainpb::MembersChangeRequest request;
    request.mutable_promote()->Add(promoted.begin(), promoted.end());
    request.mutable_remove()->Add(removed.begin(), removed.end());
    const std::string step = fmt::format("promote [{:x}] and remove [{:x}]",
                                         fmt::join(promoted, ", "), fmt::join(removed, ", "));
    // A promoted learner may be the one that serves the API afterwards.
    const auto lost = promoted.empty() ? removed : std::vector<std::uint64_t>();
    return change_members(step, lost, [&]() -> base::Status {
        TRY(const Target store, target());
        TRY(const auto response,
            call_despite(kvstore::errors::learner_not_ready(),
                         std::chrono::seconds(member_flags.wait_seconds), store, request));
        return print_members(response);
    });
}

}  // namespace

void add_member_commands(CLI::App& app) {
    auto* member = add_group(app, "member", "Manage the members of the datastore.");
    store_command(*member, "list", "List the members.", member_list);
    const auto add_change = [member](const char* name, const char* help, base::Status (*run)()) {
        auto* command = store_command(*member, name, help, run);
        add_dry_run_flag(command, &member_flags.dry_run);
        command->add_flag("--force", member_flags.force,
                          "Proceed although another operation is running, or only an arbiter "
                          "would remain.");
        return command;
    };
    auto* add = add_change("add", "Add a member. Start it afterwards with --join.", member_add);
    add_list(add, "--peer-urls", member_flags.urls, "Peer URLs of the new member.")->required();
    add->add_flag("--learner", member_flags.is_learner,
                  "Add the member as a learner, which replicates data but does not vote until it "
                  "is promoted.");
    auto* update = add_change("update", "Change a member's peer URLs.", member_update);
    for (auto* command :
         {update, add_change("remove", "Remove a member.", member_remove),
          add_change("promote", "Promote a learner to a voting member.", member_promote)})
        add_required(command, "member", member_flags.member,
                     "Name or hexadecimal ID of the member.");
    add_list(update, "--peer-urls", member_flags.urls, "New peer URLs of the member.")->required();
    auto* joint = add_change("change", "Promote and remove several members in one atomic change.",
                             members_change);
    add_list(joint, "--promote", member_flags.promoted, "Names or IDs of the learners to promote.");
    add_list(joint, "--remove", member_flags.removed, "Names or IDs of the members to remove.");
    joint
        ->add_option("--wait", member_flags.wait_seconds,
                     "Maximum time to wait for the learners to catch up, in seconds.")
        ->check(CLI::Range(0, 86400));
}

}  // namespace tools
