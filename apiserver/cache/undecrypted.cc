// How values that could not be decrypted get into the caches later. A cache keeps such a value as
// it is stored, and goes on applying changes. So a retry needs neither the datastore nor its
// history, and it runs beside the feed, which a KMS plugin that hangs must not hold up.

#include <algorithm>

#include "apiserver/cache/object_cache.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/encryption/stored_object.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"

namespace apiserver {
namespace {

constexpr base::Millis kFirstDecryptionPause{100};
constexpr base::Millis kLongestDecryptionPause{3000};
// A round ends at its first failure after this time, which bounds the cost of a long outage.
constexpr base::Millis kFailingRoundTime{50};
constexpr std::chrono::minutes kOutageLogInterval{1};

}  // namespace

void CacheSet::note_undecrypted() {
    has_undecrypted_ = false;
    bool is_synced = ready_;
    for (const auto& [prefix, cache] : caches_) {
        if (cache->is_decrypted()) continue;
        has_undecrypted_ = true;
        is_synced = is_synced && custom_.contains(prefix);
    }
    if (sequencer_ != nullptr) return;
    if (is_synced) has_synced_ = true;
    if (has_undecrypted_ && !tasks_.stopping() && !std::exchange(is_retrying_decryption_, true))
        tasks_.spawn("decryption of cached values", retry_decryption());
}

base::Awaitable<void> CacheSet::retry_decryption() {
    struct Outage {
        std::string cursor;
        base::SteadyTime next_log{};
    };
    std::map<std::string, Outage> outages;  // by prefix
    base::Retry retry({kFirstDecryptionPause, kLongestDecryptionPause});
    while (has_undecrypted_ || !outages.empty()) {
        if (auto slept = co_await base::sleep_for(retry.next_pause()); !slept) co_return;
        // Caches may be added meanwhile, but none is removed.
        for (const auto& [prefix, cache] : caches_) {
            if (cache->is_decrypted() && !outages.contains(prefix)) continue;
            if (!ready_ || !cache->check_loaded()) continue;
            const std::string name = cache->resource().qualified();
            Outage& outage = outages[prefix];
            const base::Status done = co_await decrypt_some(cache.get(), &outage.cursor);
            if (tasks_.stopping()) co_return;
            if (cache->is_decrypted()) {
                LOG_INFO("apiserver", "all {} can be decrypted again", name);
                base::report_success(base::ConditionType::kWatchCache, name);
                outages.erase(prefix);
            } else if (!done) {
                base::report_failure(base::ConditionType::kWatchCache, name, done.error().message);
                if (base::steady_now() < outage.next_log) continue;
                outage.next_log = base::steady_now() + kOutageLogInterval;
                LOG_ERROR("apiserver", "{} of the {} are unavailable; retrying: {}",
                          cache->content().undecrypted.size(), name, done.error().message);
            }
        }
    }
    is_retrying_decryption_ = false;
}

base::Task<void> CacheSet::decrypt_some(ObjectCache* cache, std::string* cursor) {
    auto* const encrypting = encryption::EncryptingStore::of(store_);
    const auto& pending = cache->content().undecrypted;
    const auto deadline = base::steady_now() + kFailingRoundTime;
    base::Status out;
    std::vector<ObjectCache::Recovered> recovered;
    std::map<std::string, std::shared_ptr<const ObjectCache::Undecrypted>> sources;
    for (std::size_t left = pending.size(); left > 0 && !pending.empty(); --left) {
        auto next = pending.upper_bound(*cursor);
        if (next == pending.end()) next = pending.begin();
        *cursor = next->first;
        const auto source = next->second;
        base::Result<std::string> plaintext = missing_key(*cursor, source->value);
        if (encrypting != nullptr)
            plaintext = co_await encrypting->decrypt_again(*cursor, source->value);
        if (tasks_.stopping()) co_return base::cancelled("the cache was stopped");
        if (!plaintext) {
            out = plaintext.error();
            if (base::steady_now() > deadline) break;
        } else if (sources.emplace(*cursor, source).second) {
            recovered.push_back(
                {*cursor, Cached::make(cache->resource(), *cursor, source->revision, *plaintext)});
        }
        if (base::turn_is_over()) co_await base::yield();
    }
    // A change or a reload may have replaced a value meanwhile.
    std::erase_if(recovered, [&](const ObjectCache::Recovered& one) {
        const auto current = pending.find(one.key);
        return current == pending.end() || current->second != sources.at(one.key);
    });
    if (recovered.empty() || !ready_) co_return out;
    cache->recover(recovered);
    const auto shared =
        std::make_shared<const std::vector<ObjectCache::Recovered>>(std::move(recovered));
    for (const Follower& follower : followers_) {
        if (!follower.is_attached) continue;
        follower.caches->loop_.post([caches = follower.caches, shared] {
            caches->cache_of_key(shared->front().key)->recover(*shared);
            caches->note_undecrypted();
        });
    }
    note_undecrypted();
    co_return out;
}

}  // namespace apiserver
