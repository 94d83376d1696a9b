// Registry::update_status_shared(): the first waiter for a key applies the changes of all waiters
// in their order, and stores the result with one update.

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/status.h"
#include "api/util.h"
#include "apiserver/registry/attempts.h"
#include "apiserver/registry/key_queues.h"
#include "apiserver/registry/registry.h"
#include "apiserver/request/phase.h"

namespace apiserver {

// One caller's change. The holder of the key's turn uses it, on its own thread, while that caller
// is suspended.
struct SharedChange {
    Registry::Transform transform;
    std::string absent_key;
    base::Status verdict = {};  // of the transform's last call
    std::optional<base::Status> result = std::nullopt;
};

namespace {

using Changes = std::vector<SharedChange*>;

// Each can add a comparison, and a datastore takes 128 in a transaction by default.
constexpr std::size_t kMaxSharedChanges = 100;

// Ends an update in which every transform has failed. No client sees it.
constexpr const char* kAllRejected = "every change was rejected";

base::Result<std::unique_ptr<api::Message>> apply_all(const Changes& changes,
                                                      const api::Message& current) {
    std::unique_ptr<api::Message> out;
    for (SharedChange* change : changes) {
        auto changed = change->transform(out ? *out : current);
        change->verdict = changed ? base::Status() : base::Status(changed.error());
        if (changed) out = std::move(*changed);
    }
    if (out == nullptr) return base::cancelled(kAllRejected);
    return out;
}

// Ends the changes whose absent_key exists, and removes them from `changes`.
base::Task<void> reject_taken(kvstore::Client* store, Changes* changes) {
    for (SharedChange* change : *changes) {
        if (change->absent_key.empty()) continue;
        bool exists = changes->size() == 1;  // the transaction has shown it
        if (!exists) {
            etcdserverpb::RangeRequest request;
            request.set_key(change->absent_key);
            request.set_keys_only(true);
            CO_TRY(const auto found, co_await store->range(std::move(request)));
            exists = !found.kvs().empty();
        }
        if (exists) change->result = api::already_exists("key", change->absent_key);
    }
    std::erase_if(*changes, [](const SharedChange* change) { return change->result.has_value(); });
    co_return base::Status();
}

}  // namespace

base::Task<void> Registry::update_status_shared(const api::ResourceInfo& resource,
                                                std::string namespace_name, std::string name,
                                                Transform transform, std::string absent_key) {
    SharedChange own{std::move(transform), std::move(absent_key)};
    KeyQueues::Turn turn;
    while (!turn) {
        const flow::PhaseScope phase(flow::Phase::kStore);
        turn = co_await queues_->enter(resource.storage_key(namespace_name, name), "", &own);
        if (own.result) co_return *own.result;
        CO_TRY_VOID(flow::check_deadline());
    }
    Changes changes = turn.take_changes(kMaxSharedChanges - 1);
    changes.insert(changes.begin(), &own);
    const Transform all = [&](const api::Message& current) { return apply_all(changes, current); };
    base::Status stored;
    for (int attempt = 0; !changes.empty(); ++attempt) {
        WriteContext context = WriteContext::own();
        for (const SharedChange* change : changes)
            if (!change->absent_key.empty()) context.absent_keys.push_back(change->absent_key);
        const auto done = co_await update_stored(&resource, &resource, namespace_name, name,
                                                 "status", all, std::move(context), &turn);
        if (done || done.error().message == kAllRejected) break;
        if (api::is_already_exists(done.error()) && attempt < kMaxAttempts)
            stored = co_await reject_taken(&store_, &changes);
        else
            stored = done.error();
        if (!stored) break;
    }
    // This request's timeout says nothing about the others. Without a result, they queue again.
    if (!stored && !flow::check_deadline()) co_return stored;
    for (SharedChange* change : changes)
        if (!change->result) change->result = stored ? change->verdict : stored;
    co_return *own.result;
}

}  // namespace apiserver
