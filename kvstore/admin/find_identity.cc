#include "kvstore/admin/find_identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "base/file.h"
#include "base/log.h"
#include "kvstore/admin/data_directory.h"
#include "kvstore/admin/known_peers.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/admin/store_call.h"
#include "kvstore/proto/rpc.pb.h"
#include "kvstore/replica/member_codec.h"
#include "raft/transport/inquiry.h"

namespace tools {

namespace pb = etcdserverpb;

namespace {

constexpr auto kJoinPatience = std::chrono::seconds(30);
constexpr auto kJoinPause = std::chrono::milliseconds(500);
constexpr base::Millis kAskTimeout{3000};
// A member that responds later is asked again while this one runs.
constexpr base::Millis kInquiryTimeout{2000};

base::Error not_a_member(const std::string& peer_url) {
    return {base::Code::kFailedPrecondition, "the cluster has no member with the peer URL " +
                                                 peer_url + "; add it with coxctl member add"};
}

base::Result<Identity> ask_cluster(const IdentityOptions& config) {
    Target target;
    for (const auto& text : config.join) {
        TRY(auto endpoint, net::Endpoint::parse(text));
        target.endpoints.push_back(std::move(endpoint));
    }
    target.tls = config.join_tls;
    target.timeout = kAskTimeout;
    if (!config.join_user.empty()) {
        const auto colon = std::min(config.join_user.find(':'), config.join_user.size());
        target.user = config.join_user.substr(0, colon);
        target.password = config.join_user.substr(std::min(colon + 1, config.join_user.size()));
        TRY_VOID(target.sign_in());
    }
    pb::MemberListRequest request;
    request.set_linearizable(true);
    TRY(const auto response, target.call(request));
    const std::string own = config.advertise_peer;
    Identity out;
    out.joined = true;
    out.cluster = response.header().cluster_id();
    for (const auto& m : response.members()) {
        kvstore::Member other;
        other.id = raft::NodeId(m.id());
        for (const auto& url : m.peerurls()) {
            other.peer_urls.push_back(url);
            if (url == own) out.id = m.id();
        }
        out.others.push_back(std::move(other));
    }
    std::erase_if(out.others, [&](const auto& m) { return m.id.value() == out.id; });
    if (out.id == 0) return not_a_member(own);
    return out;
}

Identity configured(const IdentityOptions& config) {
    Identity out;
    out.id = member_id(config.cluster_token, config.name);
    std::vector<std::string> members = config.initial_cluster;
    if (members.empty()) members = {config.name + "=" + config.advertise_peer};
    // Whatever the order in which each host has them.
    std::sort(members.begin(), members.end());
    out.cluster = cluster_id(config.cluster_token, members);
    return out;
}

// Unlike ask_cluster(), it needs no client port, but a peer's membership may be outdated.
base::Result<Identity> ask_join_peers(const IdentityOptions& config) {
    const Identity own = configured(config);
    TRY(auto reports, raft::inquire({own.cluster, raft::NodeId(own.id), config.join_peers,
                                     config.peer_tls, kInquiryTimeout}));
    std::erase_if(reports, [](const auto& r) { return r.membership.config.members().empty(); });
    if (reports.empty()) return base::unavailable("no peer reports a cluster");
    const auto& newest =
        *std::ranges::max_element(reports, {}, [](const auto& r) { return r.membership.commit; });
    if (!std::ranges::all_of(reports, [&](auto& r) { return r.cluster_id == newest.cluster_id; }))
        return base::unavailable("the peers belong to different clusters; stop the outdated ones");
    Identity out{.cluster = newest.cluster_id,
                 .others = kvstore::to_members(newest.membership.config),
                 .joined = true};
    for (const kvstore::Member& m : out.others)
        if (std::ranges::count(m.peer_urls, config.advertise_peer) > 0) out.id = m.id.value();
    if (out.id == 0) return not_a_member(config.advertise_peer);
    std::erase_if(out.others, [&](const auto& m) { return m.id.value() == out.id; });
    return out;
}

base::Result<Identity> join(const IdentityOptions& config) {
    const char* const step = config.join_peers.empty() ? "--join" : "cannot join the cluster";
    for (const auto began = std::chrono::steady_clock::now();;) {
        auto identity = config.join.empty() ? ask_join_peers(config) : ask_cluster(config);
        if (!identity && identity.error().code != base::Code::kFailedPrecondition &&
            !config.join.empty() && !config.join_peers.empty())
            if (auto second = ask_join_peers(config);
                second || second.error().code == base::Code::kFailedPrecondition)
                identity = std::move(second);
        if (identity) return identity;
        const auto waited = std::chrono::steady_clock::now() - began;
        const auto code = identity.error().code;
        // A peer learns of this member's addition with the leader's next message.
        const bool may_lag = !config.join_peers.empty() && waited < kInquiryTimeout;
        if ((code == base::Code::kFailedPrecondition && !may_lag) ||
            code == base::Code::kInvalidArgument || waited > kJoinPatience)
            return identity.error().with_context(step);
        LOG_INFO("store", "{}: {}; retrying", step, identity.error().message);
        std::this_thread::sleep_for(kJoinPause);
    }
}

// A restore changes the cluster's ID, but derives the members' IDs from the token.
bool has_own_token(const IdentityOptions& config, const Identity& founder,
                   const raft::ClusterReport& report) {
    const auto members = kvstore::to_members(report.membership.config);
    return std::ranges::any_of(members, [&](const kvstore::Member& m) {
        return report.cluster_id == founder.cluster ||
               m.id.value() == member_id(config.cluster_token, m.name);
    });
}

// The identity in the cluster that the peers in --initial-cluster already form. Nullopt if the
// member may found one as `founder`, and an error if that cluster has no place for it.
base::Result<std::optional<Identity>> ask_peers(const IdentityOptions& config,
                                                const Identity& founder) {
    raft::Inquiry inquiry{
        founder.cluster, raft::NodeId(founder.id), {}, config.peer_tls, kInquiryTimeout};
    std::string own_url = config.advertise_peer;
    for (const auto& text : config.initial_cluster) {
        const std::string url = text.substr(text.find('=') + 1);
        if (text.starts_with(config.name + "="))
            own_url = url;
        else
            inquiry.urls.push_back(url);
    }
    if (inquiry.urls.empty()) return std::optional<Identity>();
    TRY(auto reports, raft::inquire(inquiry));
    std::erase_if(reports, [&](const auto& r) { return !has_own_token(config, founder, r); });
    if (reports.empty()) return std::optional<Identity>();
    // A restored cluster replaces the one that the flags describe.
    const auto& newest = *std::ranges::max_element(reports, {}, [&](const auto& r) {
        return std::pair(r.cluster_id != founder.cluster, r.membership.commit);
    });

    Identity out{.cluster = newest.cluster_id,
                 .others = kvstore::to_members(newest.membership.config),
                 .joined = true};
    const raft::Peer* same = newest.membership.config.find(raft::NodeId(founder.id));
    if (out.cluster == founder.cluster && same != nullptr) {
        if (!same->started) return std::optional<Identity>();
        out.id = founder.id;
    }
    for (const kvstore::Member& m : out.others)
        for (const auto& url : m.peer_urls)
            if (out.id == 0 && (url == own_url || url == config.advertise_peer))
                out.id = m.id.value();
    if (out.id == 0) return not_a_member(own_url).with_context("--initial-cluster");
    std::erase_if(out.others, [&](const auto& m) { return m.id.value() == out.id; });
    return std::optional(std::move(out));
}

bool is_same_member(const Identity& a, const Identity& b) {
    return a.cluster == b.cluster && a.id == b.id;
}

// At its first start, a host joins. At a later one, it has lost its data.
base::Result<Identity> join_as_host(IdentityOptions config) {
    const auto known = read_known_peers(config.peers_file);
    if (!known && known.error().code != base::Code::kNotFound) return known.error();
    const std::string empty = "the data directory " + config.data_dir + " is empty";
    if (known ? known->client_urls.empty() : config.join.empty())
        return base::Error(base::Code::kFailedPrecondition,
                           empty +
                               ", and this node knows no other member to fetch the data from. If "
                               "the disk is not mounted, mount it. Otherwise, run coxctl leave "
                               "--force, and then coxctl join --replace if other control-plane "
                               "nodes have a quorum, or coxctl restore if not");
    if (!known) return join(config);
    LOG_WARN("store", "{}; fetching the data from the other members", empty);
    config.join.insert(config.join.begin(), known->client_urls.begin(), known->client_urls.end());
    auto identity = join(config);
    if (!identity)
        return identity.error().with_context(
            empty + ", and only a quorum of the other members can refill it. Start them; if too "
                    "many are lost, run coxctl recover on one that has its data");
    if (identity->cluster == known->cluster) return identity;
    return base::Error(
        base::Code::kFailedPrecondition,
        fmt::format("{}, and its former peers now belong to cluster {:x} instead of {:x}; run "
                    "coxctl leave --force and coxctl join",
                    empty, identity->cluster, known->cluster));
}

base::Result<Identity> first_identity(const IdentityOptions& config) {
    if (!config.peers_file.empty()) return join_as_host(config);
    if (!config.join.empty() || !config.join_peers.empty()) return join(config);
    return configured(config);
}

}  // namespace

base::Result<Identity> find_identity(const IdentityOptions& config) {
    TRY(std::shared_ptr<const base::PlaceInUse> place, base::PlaceInUse::claim(config.data_dir));
    TRY(std::optional<Identity> identity, open_data_directory(config.data_dir));
    const bool is_empty = !identity;
    if (is_empty) {
        TRY(identity, first_identity(config));
    }
    TRY(const bool is_first, is_first_start(config.data_dir));
    std::optional<Identity> found;
    if (is_first && !identity->joined) {
        TRY(found, ask_peers(config, *identity));
    }
    // An earlier start as the same member may have voted.
    if (found && (is_empty || !is_same_member(*found, *identity))) {
        LOG_WARN("store", "this member has no data, and joins its peers' cluster {:x}",
                 found->cluster);
        identity = std::move(found);
        TRY_VOID(replace_first_start(config.data_dir, *identity));
    } else if (is_empty) {
        TRY_VOID(create_data_directory(config.data_dir, *identity));
    }
    TRY_VOID(check_not_removed(config.data_dir, *identity));
    identity->place = std::move(place);
    return std::move(*identity);
}

bool has_founded_in_vain(const IdentityOptions& config, const Identity& founder) {
    if (founder.joined || !is_first_start(config.data_dir).value_or(false)) return false;
    const auto found = ask_peers(config, founder);
    if (!found) return found.error().code == base::Code::kFailedPrecondition;
    return *found && !is_same_member(**found, founder);
}

base::Status found_cluster(const IdentityOptions& config) {
    return create_data_directory(config.data_dir, configured(config));
}

}  // namespace tools
