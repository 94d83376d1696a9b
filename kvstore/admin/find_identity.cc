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

namespace tools {

namespace pb = etcdserverpb;

namespace {

constexpr auto kJoinPatience = std::chrono::seconds(30);
constexpr auto kJoinPause = std::chrono::milliseconds(500);
constexpr base::Millis kAskTimeout{3000};

base::Result<Identity> ask_cluster(const IdentityOptions& config) {
    Target target;
    for (const auto& text : config.join) {
        TRY(auto endpoint, net::Endpoint::parse(text));
        target.endpoints.push_back(std::move(endpoint));
    }
    target.tls = config.join_tls;
    if (!config.join_user.empty()) {
        const auto colon = std::min(config.join_user.find(':'), config.join_user.size());
        target.user = config.join_user.substr(0, colon);
        target.password = config.join_user.substr(std::min(colon + 1, config.join_user.size()));
        TRY_VOID(sign_in(&target, kAskTimeout));
    }
    pb::MemberListRequest request;
    request.set_linearizable(true);
    target.timeout = kAskTimeout;
    TRY(const auto response,
        call_at<pb::MemberListResponse>(target, "/etcdserverpb.Cluster/MemberList", request));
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
    if (out.id == 0)
        return base::Error(base::Code::kFailedPrecondition,
                           "the cluster has no member with the peer URL " + own +
                               "; add it with coxctl member add");
    return out;
}

base::Result<Identity> join(const IdentityOptions& config) {
    const auto until = std::chrono::steady_clock::now() + kJoinPatience;
    for (;;) {
        auto identity = ask_cluster(config);
        if (identity) return identity;
        const auto code = identity.error().code;
        if (code == base::Code::kFailedPrecondition || code == base::Code::kInvalidArgument ||
            std::chrono::steady_clock::now() > until)
            return identity.error().with_context("--join");
        LOG_INFO("store", "--join: {}; retrying", identity.error().message);
        std::this_thread::sleep_for(kJoinPause);
    }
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
    if (!config.join.empty()) return join(config);
    return configured(config);
}

}  // namespace

base::Result<Identity> find_identity(const IdentityOptions& config) {
    TRY(std::shared_ptr<const base::PlaceInUse> place, base::PlaceInUse::claim(config.data_dir));
    TRY(std::optional<Identity> identity, open_data_directory(config.data_dir));
    if (!identity) {
        TRY(identity, first_identity(config));
        TRY_VOID(create_data_directory(config.data_dir, *identity));
    }
    TRY_VOID(check_not_removed(config.data_dir, *identity));
    identity->place = std::move(place);
    return std::move(*identity);
}

base::Status found_cluster(const IdentityOptions& config) {
    return create_data_directory(config.data_dir, configured(config));
}

}  // namespace tools
