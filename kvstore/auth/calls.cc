#include "kvstore/auth/calls.h"

#include <algorithm>
#include <iterator>

#include "kvstore/errors.h"

namespace kvstore::auth {

namespace {

struct Row {
    std::string_view path;
    Level level;
};
constexpr Row kRows[] = {
    {"/coxswainpb.Members/Change", Level::kAdministrator},
    {"/coxswainpb.Members/Flush", Level::kAdministrator},
    {"/etcdserverpb.Auth/Authenticate", Level::kAnybody},
    {"/etcdserverpb.Cluster/MemberAdd", Level::kAdministrator},
    {"/etcdserverpb.Cluster/MemberList", Level::kSignedIn},
    {"/etcdserverpb.Cluster/MemberPromote", Level::kAdministrator},
    {"/etcdserverpb.Cluster/MemberRemove", Level::kAdministrator},
    {"/etcdserverpb.Cluster/MemberUpdate", Level::kAdministrator},
    {"/etcdserverpb.KV/Compact", Level::kAdministrator},
    {"/etcdserverpb.Lease/LeaseGrant", Level::kSignedIn},
    {"/etcdserverpb.Lease/LeaseKeepAlive", Level::kSignedIn},
    {"/etcdserverpb.Lease/LeaseLeases", Level::kSignedIn},
    {"/etcdserverpb.Lease/LeaseRevoke", Level::kSignedIn},
    {"/etcdserverpb.Lease/LeaseTimeToLive", Level::kSignedIn},
    // To look at alarms; who changes them is checked with the request.
    {"/etcdserverpb.Maintenance/Alarm", Level::kSignedIn},
    {"/etcdserverpb.Maintenance/Defragment", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/Downgrade", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/Hash", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/HashKV", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/MoveLeader", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/Snapshot", Level::kAdministrator},
    {"/etcdserverpb.Maintenance/Status", Level::kSignedIn},
    {"/grpc.health.v1.Health/Check", Level::kAnybody},
    // Both may begin with a lease of their own.
    {"/v3electionpb.Election/Campaign", Level::kSignedIn},
    {"/v3lockpb.Lock/Lock", Level::kSignedIn},
};
static_assert(std::ranges::is_sorted(kRows, {}, &Row::path));

}  // namespace

Level level_of(std::string_view path) {
    const auto* row = std::ranges::lower_bound(kRows, path, {}, &Row::path);
    return row != std::end(kRows) && row->path == path ? row->level : Level::kByKeys;
}

base::Status may_call(const AuthState& auth, const Caller& caller, Level level) {
    if (level == Level::kAdministrator) return auth.may_administrate(caller);
    if (level != Level::kSignedIn || !auth.enabled() || caller.trusted || !caller.user.empty())
        return {};
    return errors::user_empty();
}

}  // namespace kvstore::auth
