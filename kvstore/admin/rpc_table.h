#pragma once
// The datastore's gRPC methods by their request's type, so that a caller names neither the path
// nor the type of the response.

#include "kvstore/proto/members.pb.h"
#include "kvstore/proto/rpc.pb.h"

namespace tools {

// Has the method's `Response` and its `kPath`.
template <class Request>
struct Rpc;

template <class Request>
using ResponseTo = typename Rpc<Request>::Response;

#define COXSWAIN_RPC(path, message)                \
    template <>                                    \
    struct Rpc<message##Request> {                 \
        using Response = message##Response;        \
        static constexpr const char* kPath = path; \
    }
#define ETCD_RPC(method, message) COXSWAIN_RPC("/etcdserverpb." method, etcdserverpb::message)

COXSWAIN_RPC("/coxswainpb.Members/Change", coxswainpb::MembersChange);
ETCD_RPC("KV/Range", Range);
ETCD_RPC("KV/Put", Put);
ETCD_RPC("KV/DeleteRange", DeleteRange);
ETCD_RPC("KV/Txn", Txn);
ETCD_RPC("KV/Compact", Compaction);
ETCD_RPC("Watch/Watch", Watch);
ETCD_RPC("Lease/LeaseGrant", LeaseGrant);
ETCD_RPC("Lease/LeaseRevoke", LeaseRevoke);
ETCD_RPC("Lease/LeaseKeepAlive", LeaseKeepAlive);
ETCD_RPC("Lease/LeaseTimeToLive", LeaseTimeToLive);
ETCD_RPC("Lease/LeaseLeases", LeaseLeases);
ETCD_RPC("Cluster/MemberAdd", MemberAdd);
ETCD_RPC("Cluster/MemberRemove", MemberRemove);
ETCD_RPC("Cluster/MemberUpdate", MemberUpdate);
ETCD_RPC("Cluster/MemberList", MemberList);
ETCD_RPC("Cluster/MemberPromote", MemberPromote);
ETCD_RPC("Maintenance/Alarm", Alarm);
ETCD_RPC("Maintenance/Status", Status);
ETCD_RPC("Maintenance/Defragment", Defragment);
ETCD_RPC("Maintenance/HashKV", HashKV);
ETCD_RPC("Maintenance/Snapshot", Snapshot);
ETCD_RPC("Maintenance/MoveLeader", MoveLeader);
ETCD_RPC("Auth/AuthEnable", AuthEnable);
ETCD_RPC("Auth/AuthDisable", AuthDisable);
ETCD_RPC("Auth/AuthStatus", AuthStatus);
ETCD_RPC("Auth/Authenticate", Authenticate);
ETCD_RPC("Auth/UserAdd", AuthUserAdd);
ETCD_RPC("Auth/UserGet", AuthUserGet);
ETCD_RPC("Auth/UserList", AuthUserList);
ETCD_RPC("Auth/UserDelete", AuthUserDelete);
ETCD_RPC("Auth/UserChangePassword", AuthUserChangePassword);
ETCD_RPC("Auth/UserGrantRole", AuthUserGrantRole);
ETCD_RPC("Auth/UserRevokeRole", AuthUserRevokeRole);
ETCD_RPC("Auth/RoleAdd", AuthRoleAdd);
ETCD_RPC("Auth/RoleGet", AuthRoleGet);
ETCD_RPC("Auth/RoleList", AuthRoleList);
ETCD_RPC("Auth/RoleDelete", AuthRoleDelete);
ETCD_RPC("Auth/RoleGrantPermission", AuthRoleGrantPermission);
ETCD_RPC("Auth/RoleRevokePermission", AuthRoleRevokePermission);

#undef ETCD_RPC
#undef COXSWAIN_RPC

}  // namespace tools
