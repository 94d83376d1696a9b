// Node: requests that a follower forwards to the leader. Between members, a request is kChecked
// or kUnchecked, its gRPC path, a space, and its message.

#include "kvstore/node/node_calls.h"
#include "kvstore/node/renewals.h"
#include "kvstore/proto/members.pb.h"
#include "raft/core/core.h"

namespace kvstore {
namespace {

// Whether the follower has authorized the caller. It has not if authentication is disabled in its
// database, which may be outdated or empty.
constexpr char kChecked = '+';
constexpr char kUnchecked = '-';

// Decodes `message` for `method`, and encodes its response.
template <class Request, class Reply, class... Rest>
void run_forwarded(Node& node, void (Node::*method)(Request, Done<Reply>, Rest...),
                   std::string_view message, Done<std::string> respond) {
    Request request;
    if (!request.ParseFromArray(message.data(), static_cast<int>(message.size())))
        return respond(base::invalid_argument("cannot decode a forwarded request"));
    auto encode = [done = std::move(respond)](base::Result<Reply> response) mutable {
        if (!response) return done(response.error());
        done(response->SerializeAsString());
    };
    (node.*method)(std::move(request), std::move(encode), Rest()...);
}

}  // namespace

void Node::forward(const std::string& path, const std::string& message, Done<std::string> done) {
    const char checked = machine_.auth().enabled() ? kChecked : kUnchecked;
    replica_.call_leader(checked + path + ' ' + message, path.starts_with("/etcdserverpb.Lease/"),
                         std::move(done));
}

void Node::serve_forwarded(std::string_view request, Done<std::string> respond) {
    if (request.empty() || (request.front() != kChecked && machine_.auth().enabled()))
        return respond(errors::permission_denied());
    // Nor does a leader without the cluster's state know who may call.
    if (!state_guard().status()) return respond(errors::no_leader());
    request.remove_prefix(1);
    const std::string_view path = request.substr(0, request.find(' '));
    request.remove_prefix(std::min(request.size(), path.size() + 1));
    const auto run = [&](auto method) {
        run_forwarded(*this, method, request, std::move(respond));
    };
    if (path == Renewals::kBatchPath) return renewals_->serve(request, std::move(respond));
    if (path == "/etcdserverpb.Lease/LeaseTimeToLive") return run(&Node::lease_time_to_live);
    if (path == "/etcdserverpb.Cluster/MemberAdd") return run(&Node::member_add);
    if (path == "/etcdserverpb.Cluster/MemberRemove") return run(&Node::member_remove);
    if (path == "/etcdserverpb.Cluster/MemberUpdate") return run(&Node::member_update);
    if (path == "/etcdserverpb.Cluster/MemberPromote") return run(&Node::member_promote);
    if (path == "/coxswainpb.Members/Change") return run(&Node::members_change);
    respond(base::unimplemented("the leader does not support this forwarded request"));
}

}  // namespace kvstore
