#include "apiserver/encryption/readability.h"

#include "apiserver/encryption/stored_object.h"

namespace apiserver::encryption {
namespace {

using Finding = std::optional<Unreadable>;

// An empty `end` selects the single key `begin`.
etcdserverpb::RangeRequest local_range(std::string begin, std::string end) {
    etcdserverpb::RangeRequest request;
    request.set_key(std::move(begin));
    request.set_range_end(std::move(end));
    request.set_serializable(true);
    return request;
}

base::Task<Finding> find_in(kvstore::Client* store, const ReadabilityScan* scan,
                            etcdserverpb::RangeRequest request) {
    CO_TRY(const auto page, co_await store->range(std::move(request)));
    for (const auto& kv : page.kvs()) {
        const auto readable = co_await check_readable(scan->providers, kv.key(), kv.value());
        if (readable) continue;
        if (scan->baseline) {
            const auto before = co_await check_readable(scan->baseline, kv.key(), kv.value());
            // A KMS plugin that is down does not show that the value was lost before.
            if (!before && before.error().code != base::Code::kUnavailable) continue;
        }
        co_return Finding({kv.key(), readable.error()});
    }
    co_return Finding();
}

}  // namespace

base::Task<void> check_readable(std::shared_ptr<const Providers> providers, std::string key,
                                std::string value) {
    const bool is_plain = !is_encrypted(value);
    if (!resource_of_key(key) || (is_plain && !providers->covers(key))) co_return base::Status();
    const auto decrypted = co_await providers->decrypt(key, value);
    if (decrypted) co_return base::Status();
    if (decrypted.error().code == base::Code::kUnavailable)
        co_return decrypted.error().with_context("cannot decrypt " + key);
    co_return missing_key(key, is_plain ? kRejectedPlaintext : value);
}

base::Task<Finding> find_unreadable(kvstore::Client* store, ReadabilityScan scan) {
    // A limited range counts all remaining keys, so small pages are cut from few long key lists.
    constexpr int kKeysPerList = 20'000;
    constexpr int kValuesPerPage = 64;
    for (const std::string& key : {scan.suspect, std::string(kFrontProxyKey)}) {
        if (key.empty()) continue;
        CO_TRY(Finding found, co_await find_in(store, &scan, local_range(key, "")));
        if (found) co_return found;
    }
    std::string next = "/registry/";
    for (bool more = true; more;) {
        auto request = local_range(next, "/registry0");
        request.set_keys_only(true);
        request.set_limit(kKeysPerList);
        CO_TRY(const auto list, co_await store->range(std::move(request)));
        for (int i = 0; i < list.kvs_size(); i += kValuesPerPage) {
            const int last = std::min(i + kValuesPerPage, list.kvs_size()) - 1;
            request = local_range(next, list.kvs(last).key() + '\0');
            next = request.range_end();
            CO_TRY(Finding found, co_await find_in(store, &scan, std::move(request)));
            if (found) co_return found;
        }
        more = list.more();
    }
    co_return Finding();
}

}  // namespace apiserver::encryption
