// Node: what Cluster asks for, and leadership.

#include <algorithm>

#include "base/random.h"
#include "kvstore/core/member_checks.h"
#include "kvstore/node/node_calls.h"
#include "kvstore/proto/members.pb.h"
#include "kvstore/replica/member_codec.h"
#include "raft/core/core.h"

namespace kvstore {

namespace pb = etcdserverpb;

namespace {

void fill_member(const Member& member, pb::Member* out) {
    out->set_id(member.id.value());
    out->set_name(member.name);
    for (const auto& url : member.peer_urls)
        out->add_peerurls(url);
    for (const auto& url : member.client_urls)
        out->add_clienturls(url);
    out->set_islearner(member.learner);
    out->set_isarbiter(member.is_arbiter);
}

}  // namespace

void Node::move_leader(std::uint64_t target, Done<pb::MoveLeaderResponse> done) {
    if (!replica_.is_leader()) return done(errors::not_leader());
    const auto members = replica_.members();
    const auto it = std::find_if(members.begin(), members.end(), [&](const auto& m) {
        return m.id.value() == target && !m.learner;
    });
    if (it == members.end()) return done(errors::bad_leader_transferee());
    replica_.transfer_leadership(raft::NodeId(target),
                                 [this, d = std::move(done)](base::Status moved) mutable {
                                     if (!moved) return d(moved.error());
                                     pb::MoveLeaderResponse response;
                                     fill_header(response.mutable_header());
                                     d(std::move(response));
                                 });
}

void Node::member_list(bool linearizable, Done<pb::MemberListResponse> done) {
    auto list = [this]() {
        pb::MemberListResponse response;
        fill_header(response.mutable_header());
        const raft::Log& log = replica_.core().log();
        for (const auto& member : to_members(log.config_at(log.commit())))
            fill_member(member, response.add_members());
        return response;
    };
    if (!linearizable) {
        pb::MemberListResponse known = list();
        if (!known.members().empty()) return done(std::move(known));
        return done(base::unavailable("this member has not caught up with the cluster yet"));
    }
    after_read_index([list, d = std::move(done)](base::Status ready) mutable {
        if (!ready) return d(ready.error());
        d(list());
    });
}

void Node::after_roll_call(std::map<raft::NodeId, std::uint64_t> heard_at, std::int64_t until,
                           base::UniqueFunction<void(base::Status)> then) {
    const auto& progress = replica_.core().progress();
    std::erase_if(heard_at, [&](const auto& member) {
        const auto it = progress.find(member.first);
        return it == progress.end() || !it->second.alive() || it->second.heard_at > member.second;
    });
    if (heard_at.empty() && !changes_members_) return then({});
    if (machine_.now_ms() >= until) return then(errors::timeout());
    ask_again_.push_back([this, heard_at, until, t = std::move(then)]() mutable {
        after_roll_call(std::move(heard_at), until, std::move(t));
    });
    plan_tick();
}

template <class T>
void Node::change_members(const std::vector<MembershipChange>& changes,
                          std::function<base::Status()> check, Done<T> done) {
    // A stopped member counts as alive for two more election timeouts. A new quorum must not
    // depend on it.
    std::map<raft::NodeId, std::uint64_t> heard_at;
    for (const auto& [id, progress] : replica_.core().progress()) {
        const auto own = std::ranges::find(changes, id, [](auto& one) { return one.member.id; });
        const bool is_needed = own == changes.end() ? replica_.core().config().is_voter(id)
                                                    : own->kind == MembershipChange::Kind::kPromote;
        if (is_needed && id != replica_.id()) heard_at[id] = progress.heard_at;
    }
    auto propose = [this, changes, check, done = std::move(done)](base::Status allowed) mutable {
        if (allowed) allowed = check();
        if (!allowed) return done(allowed.error());
        changes_members_ = true;
        auto respond = [this, alive = alive_,
                        d = std::move(done)](base::Result<std::vector<Member>> members) mutable {
            if (*alive) changes_members_ = false;
            if (!members) return d(members.error());
            T response;
            fill_header(response.mutable_header());
            for (const auto& member : *members)
                fill_member(member, response.add_members());
            d(std::move(response));
        };
        replica_.change_membership(changes, std::move(respond));
    };
    after_roll_call(std::move(heard_at), machine_.now_ms() + replica_.request_timeout().count(),
                    std::move(propose));
}

// The one that is to come is not there yet, and counts: those who are must be a majority without
// it.
bool Node::may_add_voter() const {
    const raft::Config& config = replica_.core().config();
    std::size_t alive = 0;
    for (const auto& [id, progress] : replica_.core().progress())
        if (config.is_voter(id) && (id == replica_.id() || progress.alive())) ++alive;
    // Alone it gets a second one, which begins without a vote.
    return config.voters() == 1 || alive > (config.voters() + 1) / 2;
}

void Node::member_add(pb::MemberAddRequest request, Done<pb::MemberAddResponse> done) {
    const auto members = replica_.members();
    const std::vector<std::string> urls(request.peerurls().begin(), request.peerurls().end());
    if (auto bad = check_peer_urls(members, raft::kNobody, urls); !bad) return done(bad.error());
    if (!replica_.is_leader())
        return ask_leader("/etcdserverpb.Cluster/MemberAdd", request, std::move(done));
    const auto check = [this, urls, is_learner = request.islearner()]() -> base::Status {
        const auto current = replica_.members();
        TRY_VOID(check_peer_urls(current, raft::kNobody, urls));
        if (is_learner) return check_add_learner(current, options_.max_learners);
        TRY_VOID(check_add_voter(current));
        return may_add_voter() ? base::Status() : errors::unhealthy();
    };
    MembershipChange change;
    change.kind = request.islearner() ? MembershipChange::Kind::kAddLearner
                                      : MembershipChange::Kind::kAddVoter;
    while (change.member.id == raft::kNobody)
        change.member.id = raft::NodeId(base::entropy64());
    change.member.peer_urls = urls;
    change.member.learner = request.islearner();
    const auto id = change.member.id.value();
    change_members<pb::MemberAddResponse>(
        {std::move(change)}, check,
        [id, d = std::move(done)](base::Result<pb::MemberAddResponse> response) mutable {
            if (response)
                for (const auto& member : response->members())
                    if (member.id() == id) *response->mutable_member() = member;
            d(std::move(response));
        });
}

void Node::member_remove(pb::MemberRemoveRequest request, Done<pb::MemberRemoveResponse> done) {
    if (!replica_.is_leader())
        return ask_leader("/etcdserverpb.Cluster/MemberRemove", request, std::move(done));
    MembershipChange change;
    change.kind = MembershipChange::Kind::kRemove;
    change.member.id = raft::NodeId(request.id());
    const auto check = [this, change] {
        return check_remove(replica_.members(), change.member.id);
    };
    change_members<pb::MemberRemoveResponse>({std::move(change)}, check, std::move(done));
}

void Node::member_update(pb::MemberUpdateRequest request, Done<pb::MemberUpdateResponse> done) {
    const auto members = replica_.members();
    const raft::NodeId id(request.id());
    const std::vector<std::string> urls(request.peerurls().begin(), request.peerurls().end());
    if (auto bad = check_peer_urls(members, id, urls); !bad) return done(bad.error());
    if (!replica_.is_leader())
        return ask_leader("/etcdserverpb.Cluster/MemberUpdate", request, std::move(done));
    MembershipChange change;
    for (const auto& member : members)
        if (member.id == id) change.member = member;
    if (change.member.id != id) return done(errors::member_not_found());
    change.member.peer_urls = urls;
    const auto check = [this, id, urls] { return check_peer_urls(replica_.members(), id, urls); };
    change_members<pb::MemberUpdateResponse>({std::move(change)}, check, std::move(done));
}

void Node::member_promote(pb::MemberPromoteRequest request, Done<pb::MemberPromoteResponse> done) {
    if (!replica_.is_leader())
        return ask_leader("/etcdserverpb.Cluster/MemberPromote", request, std::move(done));
    MembershipChange change;
    change.kind = MembershipChange::Kind::kPromote;
    change.member.id = raft::NodeId(request.id());
    const auto check = [this, change] {
        return check_promote(replica_.members(), change.member.id);
    };
    change_members<pb::MemberPromoteResponse>({std::move(change)}, check, std::move(done));
}

void Node::members_change(coxswainpb::MembersChangeRequest request,
                          Done<coxswainpb::MembersChangeResponse> done) {
    if (!replica_.is_leader())
        return ask_leader("/coxswainpb.Members/Change", request, std::move(done));
    std::vector<MembershipChange> changes;
    const auto add = [&changes](MembershipChange::Kind kind, std::uint64_t id) {
        MembershipChange change;
        change.kind = kind;
        change.member.id = raft::NodeId(id);
        changes.push_back(std::move(change));
    };
    for (const auto id : request.promote())
        add(MembershipChange::Kind::kPromote, id);
    for (const auto id : request.remove())
        add(MembershipChange::Kind::kRemove, id);
    const auto check = [this, changes] { return check_change(replica_.members(), changes); };
    change_members<coxswainpb::MembersChangeResponse>(changes, check, std::move(done));
}

}  // namespace kvstore
