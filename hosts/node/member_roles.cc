#include "hosts/node/member_roles.h"

#include "hosts/node/host_store.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

// The node's name follows.
constexpr std::string_view kWorkerRolePrefix = "/coxswain/workers/";

}  // namespace

base::Status record_worker_role(const MasterHost& host, bool is_worker) {
    TRY(const Target own, host_target(host));
    // Short, because a shutdown waits for it.
    const Target store = own.within(base::Millis(5000));
    TRY(TextByName recorded, recorded_workers(store));
    if (recorded[host.name()] == (is_worker ? host.client_url() : "")) return {};
    const std::string key = std::string(kWorkerRolePrefix) + host.name();
    pb::TxnRequest change;
    if (is_worker) {
        auto* put = change.add_success()->mutable_request_put();
        put->set_key(key);
        put->set_value(host.client_url());
    } else {
        change.add_success()->mutable_request_delete_range()->set_key(key);
    }
    TRY_VOID(store.call(change));
    return {};
}

base::Result<TextByName> recorded_workers(const Target& store) {
    pb::RangeRequest request;
    request.set_key(std::string(kWorkerRolePrefix));
    request.set_range_end(kvstore::schema::prefix_end(request.key()));
    request.set_serializable(true);
    TRY(const auto found, store.call(request));
    TextByName out;
    for (const auto& kv : found.kvs())
        out[kv.key().substr(kWorkerRolePrefix.size())] = kv.value();
    return out;
}

bool succeeds_worker(const MasterHost& joining) {
    // Only its files name the cluster's members.
    const auto host = MasterHost::open(joining.files().directory());
    const auto store = host ? host_target(*host, host->known_voters()) : host.error();
    const auto members = store ? current_members(*store) : store.error();
    return members && members->find(&ClusterNode::name, joining.name()) == nullptr &&
           recorded_workers(*store).value_or(TextByName()).contains(joining.name());
}

}  // namespace tools
