#include "kvstore/server/membership_watch.h"

#include "base/log.h"

namespace kvstore {
namespace {

constexpr base::Millis kCheckEvery{500};
// How many checks in a row must find this member out: a removal that is not committed may be
// undone.
constexpr int kChecksToLeave = 4;

}  // namespace

std::optional<Member> own_member(const Replica& replica) {
    for (const auto& member : replica.members())
        if (member.id == replica.id()) return member;
    return std::nullopt;
}

MembershipWatch::MembershipWatch(base::Loop& loop, Replica& replica, Options options)
    : replica_(replica), options_(std::move(options)), timer_(loop) {
    timer_.every(kCheckEvery, [this] { check(); });
}

void MembershipWatch::check() {
    const auto own = own_member(replica_);
    if (own) publish(*own);
    was_member_ = was_member_ || own;
    checks_out_ = own || !was_member_ || replica_.is_leader() ? 0 : checks_out_ + 1;
    if (checks_out_ != kChecksToLeave) return;
    LOG_ERROR("store", "this member was removed from the cluster and is shutting down");
    timer_.cancel();
    options_.on_removed();
}

void MembershipWatch::publish(Member own) {
    if (is_published_ || *publishing_ || replica_.leader() == raft::kNobody) return;
    is_published_ = own.client_urls == std::vector{options_.client_url};
    if (is_published_) return;
    *publishing_ = true;
    MembershipChange change;
    change.kind = MembershipChange::Kind::kUpdate;
    change.member = std::move(own);
    change.member.name = options_.name;
    change.member.client_urls = {options_.client_url};
    replica_.change_membership(
        std::move(change),
        [publishing = publishing_](base::Result<std::vector<Member>>) { *publishing = false; });
}

}  // namespace kvstore
