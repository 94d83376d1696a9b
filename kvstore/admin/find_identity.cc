#include "kvstore/admin/find_identity.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <thread>

#include "base/file.h"
#include "base/log.h"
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

// Of a member that began before identities were written down: names only, in the order given.
Identity before_identities(const IdentityOptions& config) {
    Identity out;
    out.id = member_id(config.cluster_token, config.name);
    std::vector<std::string> names;
    for (const auto& m : config.initial_cluster)
        names.push_back(m.substr(0, m.find('=')));
    out.cluster = cluster_id(config.cluster_token, names);
    return out;
}

}  // namespace

base::Result<Identity> find_identity(const IdentityOptions& config) {
    TRY(std::shared_ptr<const base::PlaceInUse> place, base::PlaceInUse::claim(config.data_dir));
    const std::string path = config.data_dir + "/identity";
    std::error_code ignored;
    if (std::filesystem::exists(path, ignored)) {
        TRY(const std::string text, base::read_file(path));
        auto identity = decode_identity(text);
        if (!identity) return identity.error().with_context(path);
        identity->place = std::move(place);
        return identity;
    }
    Identity out;
    if (std::filesystem::exists(config.data_dir + "/log", ignored)) {
        out = before_identities(config);
    } else if (config.join.empty()) {
        out = configured(config);
    } else {
        TRY(out, join(config));
    }
    TRY_VOID(base::write_file_atomic(path, encode(out), 0600));
    out.place = std::move(place);
    return out;
}

}  // namespace tools
