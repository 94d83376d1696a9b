#include "kvstore/replicated.h"

#include <fmt/format.h>

#include <future>
#include <thread>
#include <utility>

#include "kvstore/assembly/member_url.h"
#include "kvstore/assembly/running_member.h"
#include "kvstore/node/local_client.h"
#include "kvstore/node/node.h"

namespace kvstore {
namespace {

namespace pb = etcdserverpb;

constexpr base::Millis kReadinessPoll{10};

base::Status check_settings(const ReplicatedOptions& options) {
    const Settings& settings = options.settings;
    if (options.directory.empty()) return base::invalid_argument("directory is required");
    if (!options.peers.contains(options.name))
        return base::invalid_argument(
            fmt::format("peers does not include this member's name, \"{}\"", options.name));
    if (options.joins && options.peers.size() == 1)
        return base::invalid_argument("joins requires other members in peers");
    if (settings.heartbeat_ms < 10 || settings.heartbeat_ms > 5000)
        return base::invalid_argument("settings.heartbeat_ms must be from 10 to 5000");
    if (settings.election_ms < 3 * settings.heartbeat_ms || settings.election_ms > 50'000)
        return base::invalid_argument(
            "settings.election_ms must be from three times settings.heartbeat_ms to 50000");
    if (options.keep_history.count() < 0)
        return base::invalid_argument("keep_history must not be negative");
    return {};
}

base::Status add_peers(const ReplicatedOptions& options, tools::IdentityOptions* identity) {
    std::map<std::string, std::string> names;
    for (const auto& [name, url] : options.peers) {
        if (name.empty() || name.find('=') != std::string::npos)
            return base::invalid_argument(
                fmt::format("peers: the name \"{}\" is empty or contains =", name));
        TRY_VOID(check_member_url({.name = "peers", .url = url}, options));
        if (const auto [other, is_new] = names.emplace(url, name); !is_new)
            return base::invalid_argument(
                fmt::format("peers: {} and {} have the same URL", other->second, name));
        if (!options.joins) identity->initial_cluster.push_back(fmt::format("{}={}", name, url));
        if (options.joins && name != options.name) identity->join_peers.push_back(url);
    }
    return {};
}

base::Result<MemberOptions> member_options(const ReplicatedOptions& options) {
    TRY_VOID(check_settings(options));
    MemberOptions out;
    TRY_VOID(add_peers(options, &out.identity));
    const std::string& url = options.peers.at(options.name);
    TRY(out.listen_peer,
        check_member_url({.name = "peers", .url = url, .listen = options.listen}, options));
    out.identity.name = options.name;
    out.identity.data_dir = options.directory;
    out.identity.cluster_token = options.cluster_token;
    out.identity.advertise_peer = url;
    if (url.starts_with("https://")) {
        out.identity.peer_tls = out.identity.join_tls = options.tls.client();
        out.peer_port_tls = options.tls.server(net::ClientAuth::kRequire);
    }
    out.settings = options.settings;
    if (options.keep_history.count() > 0)
        out.auto_compaction = {AutoCompactor::Mode::kPeriodic,
                               base::Millis(options.keep_history).count()};
    if (options.etcd_api) TRY_VOID(options.etcd_api(options, &out));
    return out;
}

base::Error error_after(MemberEnd end) {
    if (end == MemberEnd::kRemoved)
        return {base::Code::kFailedPrecondition, "this member was removed from the cluster"};
    return {base::Code::kAborted,
            "this member's data is not the cluster's; open the store again to fetch that"};
}

// Runs a method of the node on the store loop, once the member has data, and waits for it.
template <class Request, class Reply>
base::Result<Reply> call_node(RunningMember& member, void (Node::*method)(Request, Done<Reply>),
                              Request request) {
    CHECK(!member.loop().on_loop(), "a blocking call on the store's thread would never return");
    std::promise<base::Result<Reply>> promise;
    auto reply = promise.get_future();
    Done<Reply> done = [p = std::move(promise)](base::Result<Reply> result) mutable {
        p.set_value(std::move(result));
    };
    member.loop().run_and_wait([&] {
        Node& node = member.node();
        node.state_guard().pass([&node, method, r = std::move(request),
                                 d = std::move(done)](const base::Status& has_state) mutable {
            if (!has_state) return d(has_state.error());
            (node.*method)(std::move(r), std::move(d));
        });
    });
    return reply.get();
}

}  // namespace

ReplicatedStore::ReplicatedStore(std::unique_ptr<RunningMember> member)
    : member_(std::move(member)) {}

ReplicatedStore::~ReplicatedStore() = default;

base::Result<std::unique_ptr<ReplicatedStore>> ReplicatedStore::open(
    const ReplicatedOptions& options) {
    TRY(MemberOptions parts, member_options(options));
    TRY(auto member, RunningMember::start(std::move(parts)));
    member->on_end([&node = member->node(), tell = options.on_end](MemberEnd end) {
        node.leave();
        node.state_guard().close(error_after(end));
        if (tell) tell(error_after(end));
    });
    return std::unique_ptr<ReplicatedStore>(new ReplicatedStore(std::move(member)));
}

base::Status ReplicatedStore::wait_until_ready(base::Millis timeout) {
    for (const auto began = std::chrono::steady_clock::now();;) {
        base::Status open;
        member_->loop().run_and_wait([&] { open = member_->node().state_guard().check_open(); });
        TRY_VOID(open);
        const Readiness readiness = member_->readiness();
        if (readiness == Readiness::kServing) return {};
        const auto waited = std::chrono::steady_clock::now() - began;
        if (std::chrono::duration_cast<base::Millis>(waited) >= timeout)
            return base::deadline_exceeded(readiness == Readiness::kNoLeader
                                               ? "this member has no leader; start a quorum"
                                               : "this member has not caught up with the leader");
        std::this_thread::sleep_for(kReadinessPoll);
    }
}

std::shared_ptr<Client> ReplicatedStore::client(base::Loop& home) {
    return make_local_client(home, member_->loop(), member_->node());
}

base::Result<std::vector<pb::Member>> ReplicatedStore::members() {
    TRY(const auto list, call_node(*member_, &Node::member_list, /*linearizable*/ true));
    return std::vector<pb::Member>(list.members().begin(), list.members().end());
}

base::Result<std::uint64_t> ReplicatedStore::add_member(const std::string& peer_url) {
    pb::MemberAddRequest request;
    request.add_peerurls(peer_url);
    TRY(const auto added, call_node(*member_, &Node::member_add, std::move(request)));
    return added.member().id();
}

base::Status ReplicatedStore::remove_member(std::uint64_t id) {
    pb::MemberRemoveRequest request;
    request.set_id(id);
    TRY_VOID(call_node(*member_, &Node::member_remove, std::move(request)));
    return {};
}

}  // namespace kvstore
