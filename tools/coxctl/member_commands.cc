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

namespace tools {

namespace pb = etcdserverpb;
namespace json = boost::json;

namespace {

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

base::Status member_add(const std::vector<std::string>& urls, bool learner) {
    pb::MemberAddRequest request;
    for (const auto& url : urls)
        request.add_peerurls(url);
    request.set_islearner(learner);
    TRY(auto response, call(request));
    const std::string id = fmt::format("{:x}", response.member().id());
    return print_result({{"id", id}, {"members", response.members_size()}},
                        "member " + id + " added; start it with --join and this peer URL\n");
}

template <class Request>
base::Status change(Request request, const std::string& text) {
    TRY(const std::uint64_t id, find_member(text));
    request.set_id(id);
    TRY(auto response, call(request));
    return print_members(response);
}

base::Status member_update(const std::string& text, const std::vector<std::string>& urls) {
    pb::MemberUpdateRequest request;
    for (const auto& url : urls)
        request.add_peerurls(url);
    return change(std::move(request), text);
}

// Again where the leader failed meanwhile: it may have been done all the same.
base::Status member_promote(const std::string& text) {
    constexpr int kTries = 3;
    pb::MemberPromoteRequest request;
    TRY(const std::uint64_t id, find_member(text));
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

// Learners that have not caught up yet are waited for, `wait_seconds` at most.
base::Status members_change(const std::vector<std::string>& promote,
                            const std::vector<std::string>& remove, int wait_seconds) {
    coxswainpb::MembersChangeRequest request;
    for (const auto& text : promote) {
        TRY(const std::uint64_t id, find_member(text));
        request.add_promote(id);
    }
    for (const auto& text : remove) {
        TRY(const std::uint64_t id, find_member(text));
        request.add_remove(id);
    }
    TRY(const Target store, target());
    TRY(const auto response, call_despite(kvstore::errors::learner_not_ready(),
                                          std::chrono::seconds(wait_seconds), store, request));
    return print_members(response);
}

}  // namespace

void add_member_commands(CLI::App& app) {
    static std::string text;
    static std::vector<std::string> urls;
    static bool learner = false;
    auto* member = app.add_subcommand("member", "Manage the members of the datastore.");
    member->require_subcommand(1);
    store_command(*member, "list", "List the members.", member_list);
    auto* add = store_command(*member, "add", "Add a member. Start it afterwards with --join.",
                              [] { return member_add(urls, learner); });
    add_list(add, "--peer-urls", urls, "Peer URLs of the new member.")->required();
    add->add_flag("--learner", learner,
                  "Add the member as a learner, which replicates data but does not vote until it "
                  "is promoted.");
    const auto add_change = [member](const char* name, const char* help, base::Status (*run)()) {
        auto* command = store_command(*member, name, help, run);
        command->add_option("member", text, "Name or hexadecimal ID of the member.")->required();
        return command;
    };
    auto* update = add_change("update", "Change a member's peer URLs.",
                              [] { return member_update(text, urls); });
    add_list(update, "--peer-urls", urls, "New peer URLs of the member.")->required();
    add_change("remove", "Remove a member.",
               [] { return change(pb::MemberRemoveRequest(), text); });
    add_change("promote", "Promote a learner to a voting member.",
               [] { return member_promote(text); });
    static std::vector<std::string> promote;
    static std::vector<std::string> leave;
    static int wait_seconds = 0;
    auto* joint =
        store_command(*member, "change", "Promote and remove several members in one atomic change.",
                      [] { return members_change(promote, leave, wait_seconds); });
    add_list(joint, "--promote", promote, "Names or IDs of the learners to promote.");
    add_list(joint, "--remove", leave, "Names or IDs of the members to remove.");
    joint
        ->add_option("--wait", wait_seconds,
                     "Maximum time to wait for the learners to catch up, in seconds.")
        ->check(CLI::Range(0, 86400));
}

}  // namespace tools
