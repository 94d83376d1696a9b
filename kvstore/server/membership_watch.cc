#include "kvstore/server/membership_watch.h"

#include "base/planted.h"
#include "raft/core/core.h"

namespace kvstore {
namespace {

constexpr base::Millis kCheckEvery{500};

}  // namespace

std::optional<Member> own_member(const Replica& replica) {
    for (const auto& member : replica.members())
        if (member.id == replica.id()) return member;
    return std::nullopt;
}

// A new member replays memberships from before its addition, so an earlier one must have had it.
bool has_committed_own_removal(const Replica& replica) {
    const raft::Log& log = replica.core().log();
    const auto is_member_at = [&](raft::Index at) {
        return log.config_at(at).find(replica.id()) != nullptr;
    };
    if (is_member_at(log.commit())) return false;
    // The membership before the first entry only says whom to talk to.
    for (std::optional at = std::max(log.base().index, raft::Index(1)); at && *at < log.commit();
         at = log.next_config_after(*at))
        if (is_member_at(*at)) return true;
    return false;
}

MembershipWatch::MembershipWatch(Timers& timers, Replica& replica, Options options)
    : replica_(replica), options_(std::move(options)), timer_(timers.make_timer()) {
    replica_.on_members_change([this, alive = std::weak_ptr(publishing_)](const auto&) {
        if (alive.expired() || !is_published_ || is_removed_) return;
        // It may have published itself in a history that has since been replaced.
        const raft::Peer* own = replica_.core().config().find(replica_.id());
        is_published_ = options_.peer_url.empty() && (own == nullptr || own->started);
        watch();
    });
    watch();
}

void MembershipWatch::watch() {
    timer_->after(kCheckEvery, [this] { check(); });
}

void MembershipWatch::check() {
    is_removed_ = has_committed_own_removal(replica_);
    if (is_removed_) return options_.on_removed();
    const auto own = own_member(replica_);
    if (own) publish(*own);
    if (!own || !is_published_) watch();
}

void MembershipWatch::publish(const Member& own) {
    if (is_published_ || *publishing_ || replica_.leader() == raft::kNobody) return;
    const raft::Log& log = replica_.core().log();
    // Before that, a member that has run looks like one whose disk was emptied.
    if (std::min(log.commit(), log.stable()) <= raft::Index(1)) return;
    // A restored membership has the URLs already. An update that is not committed may be undone.
    Member wanted = own;
    wanted.client_urls = {options_.client_url};
    if (options_.client_url.empty()) wanted.client_urls.clear();
    if (!options_.peer_url.empty()) wanted.peer_urls = {options_.peer_url};
    wanted.is_arbiter = options_.is_arbiter;
    const bool is_current =
        own == wanted && (log.config().find(own.id)->started ||
                          base::planted(base::PlantedBug::kRestoredNeverStarts));
    is_published_ = is_current && log.config_index() <= log.commit();
    if (is_current) return;
    *publishing_ = true;
    MembershipChange change;
    change.kind = MembershipChange::Kind::kUpdate;
    change.member = std::move(wanted);
    change.member.name = options_.name;
    replica_.change_membership(
        std::move(change),
        [weak = std::weak_ptr(publishing_)](base::Result<std::vector<Member>>) {
            if (const auto publishing = weak.lock()) *publishing = false;
        });
}

}  // namespace kvstore
