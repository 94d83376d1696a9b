#include "hosts/supervisor/quarantine.h"

#include <algorithm>

#include "base/quarantine.h"
#include "hosts/coordination/put_at.h"
#include "hosts/supervisor/role_channel.h"
#include "hosts/system/aliases.h"

namespace tools {

namespace {

// Returns whether the key is new.
base::Task<bool> create_expiring(kvstore::Client* store, std::string key,
                                 std::chrono::seconds ttl) {
    CO_TRY(const auto lease, co_await store->lease_grant(hosts::lease_of(ttl.count())));
    pb::TxnRequest txn = hosts::put_at(0, key, "");
    txn.mutable_success(0)->mutable_request_put()->set_lease(lease.id());
    CO_TRY(const auto done, co_await store->txn(std::move(txn)));
    co_return done.succeeded();
}

// For "CONTROLLER: handling a change of OBJECT", the part without the controller. Otherwise "".
std::string_view for_all_controllers(std::string_view activity) {
    const auto parsed = base::ObjectActivity::parse(activity);
    if (!parsed || parsed->step != base::ObjectActivity::Step::kHandling) return "";
    return parsed->controller.empty() ? "" : activity.substr(parsed->controller.size() + 2);
}

}  // namespace

base::Task<std::string> record_crash(kvstore::Client* store, RoleCrash crash) {
    const std::string role = crash.role + "/";
    CO_TRY(const bool is_first,
           co_await create_expiring(store, kCrashPrefix + role + crash.activity,
                                    std::chrono::minutes(10)));
    if (is_first || !base::ObjectActivity::parse(crash.activity)) co_return std::string();
    CO_TRY(const auto others, co_await read_quarantine(store, crash.role));
    if (others.size() >= kMaxQuarantined) co_return base::unavailable("the quarantine is full");
    const std::string wider(for_all_controllers(crash.activity));
    const bool is_second = !wider.empty() && std::ranges::any_of(others, [&](const auto& other) {
        return other != crash.activity && for_all_controllers(other) == wider;
    });
    const std::string skipped = is_second ? wider : crash.activity;
    CO_TRY_VOID(co_await create_expiring(store, kQuarantinePrefix + role + skipped,
                                         std::chrono::hours(24)));
    co_return skipped;
}

base::Task<std::vector<std::string>> read_quarantine(kvstore::Client* store, std::string role) {
    const std::string prefix = kQuarantinePrefix + role;
    pb::RangeRequest request = hosts::range_below(prefix + "/");
    request.set_limit(kMaxQuarantined);
    request.set_serializable(true);
    CO_TRY(const auto found, co_await store->range(std::move(request)));
    std::vector<std::string> out;
    for (const auto& kv : found.kvs())
        out.push_back(kv.key().substr(prefix.size() + 1));
    co_return out;
}

}  // namespace tools
