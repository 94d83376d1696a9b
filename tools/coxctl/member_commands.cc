// `coxctl member …`: who is in the cluster.

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <boost/json.hpp>
#include <charconv>
#include <chrono>

#include "hosts/node/host_store.h"
#include "hosts/system/table.h"
#include "kvstore/errors.h"
#include "tools/coxctl/store_client.h"
#include "tools/coxctl/store_commands.h"

namespace tools {

namespace pb = etcdserverpb;
namespace json = boost::json;

namespace {

template <class Response>
base::Status print_members(const Response& response) {
    json::array members;
    for (const auto& m : response.members()) {
        json::array peers(m.peerurls().begin(), m.peerurls().end());
        json::array clients(m.clienturls().begin(), m.clienturls().end());
        members.push_back(json::object{{"id", fmt::format("{:x}", m.id())},
                                       {"name", m.name()},
                                       {"peer_urls", std::move(peers)},
                                       {"client_urls", std::move(clients)},
                                       {"learner", m.islearner()}});
    }
    if (as_json()) return print_json(json::object{{"members", std::move(members)}}), base::Status();
    Table table({"ID", "NAME", "PEER", "CLIENT", "LEARNER"});
    for (const auto& m : response.members())
        table.add(fmt::format("{:x}", m.id()), one_line(m.name()),
                  m.peerurls_size() > 0 ? m.peerurls(0) : "",
                  m.clienturls_size() > 0 ? m.clienturls(0) : "", m.islearner() ? "yes" : "no");
    table.print();
    return {};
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
    std::uint64_t id = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), id, 16);
    if (error != std::errc() || end != text.data() + text.size())
        return base::invalid_argument("no such member: " + text);
    return id;
}

base::Status member_add(const std::vector<std::string>& urls, bool learner) {
    pb::MemberAddRequest request;
    for (const auto& url : urls)
        request.add_peerurls(url);
    request.set_islearner(learner);
    TRY(auto response, call(request));
    if (as_json())
        return print_json(json::object{{"id", fmt::format("{:x}", response.member().id())},
                                       {"members", response.members_size()}}),
               base::Status();
    fmt::print("member {:x} added; start it with --join and this peer URL\n",
               response.member().id());
    return {};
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

void add_member_commands(CLI::App& app, int* exit_code) {
    static std::string text;
    static std::vector<std::string> urls;
    static bool learner = false;
    auto* member = app.add_subcommand("member", "Manage the members of the datastore.");
    member->require_subcommand(1);
    store_command(*member, exit_code, "list", "List the members.", member_list);
    auto* add =
        store_command(*member, exit_code, "add", "Add a member. Start it afterwards with --join.",
                      [] { return member_add(urls, learner); });
    add->add_option("--peer-urls", urls, "Peer URLs of the new member.")
        ->delimiter(',')
        ->required();
    add->add_flag("--learner", learner,
                  "Add the member as a learner, which replicates data but does not vote until it "
                  "is promoted.");
    auto* update = store_command(*member, exit_code, "update", "Change a member's peer URLs.",
                                 [] { return member_update(text, urls); });
    update->add_option("member", text, "Name or hexadecimal ID of the member.")->required();
    update->add_option("--peer-urls", urls, "New peer URLs of the member.")
        ->delimiter(',')
        ->required();
    store_command(*member, exit_code, "remove", "Remove a member.",
                  [] { return change(pb::MemberRemoveRequest(), text); })
        ->add_option("member", text, "Name or hexadecimal ID of the member.")
        ->required();
    store_command(*member, exit_code, "promote", "Promote a learner to a voting member.",
                  [] { return member_promote(text); })
        ->add_option("member", text, "Name or hexadecimal ID of the member.")
        ->required();
    static std::vector<std::string> promote;
    static std::vector<std::string> leave;
    static int wait_seconds = 0;
    auto* joint = store_command(*member, exit_code, "change",
                                "Promote and remove several members in one atomic change.",
                                [] { return members_change(promote, leave, wait_seconds); });
    joint->add_option("--promote", promote, "Names or IDs of the learners to promote.")
        ->delimiter(',');
    joint->add_option("--remove", leave, "Names or IDs of the members to remove.")->delimiter(',');
    joint
        ->add_option("--wait", wait_seconds,
                     "Maximum time to wait for the learners to catch up, in seconds.")
        ->check(CLI::Range(0, 86400));
}

}  // namespace tools
