// How the sequencer's CacheSet gets its content from the datastore: the objects, their recent
// history, and then every change.

#include <algorithm>

#include "api/client/batch.h"
#include "apiserver/cache/object_cache.h"
#include "apiserver/encryption/encrypting_store.h"
#include "apiserver/encryption/stored_object.h"
#include "base/activity.h"
#include "base/clock.h"
#include "base/conditions.h"
#include "base/log.h"
#include "kvstore/mvcc/record.h"

namespace apiserver {
namespace {

constexpr std::string_view kRootEnd = "/registry0";  // '0' follows '/'
constexpr std::string_view kEvents = "/registry/events/";
constexpr std::string_view kEventsEnd = "/registry/events0";
// What is asked of the store at a time, about: as many objects as the last ones let expect.
constexpr std::size_t kPageBytes = 8 << 20;
constexpr std::int64_t kFirstPage = 10;
constexpr std::int64_t kMostAPage = 500;
constexpr int kPagesAtOnce = 2;
// How far back the store is asked what happened before the start, and how long that may take.
constexpr std::int64_t kRecalled = 20'000;
constexpr base::Millis kRecallTime{3000};
// The fallback if that times out. It reaches the bookmarks of a graceful stop, to avoid relists.
constexpr std::int64_t kRecalledAtLeast = 1'000;
constexpr base::Millis kAskProgress{20};
constexpr base::Millis kRetryMin{50};
constexpr base::Millis kRetryMax{2000};

base::Status first_failure(const std::vector<base::Status>& results) {
    for (const base::Status& result : results)
        TRY_VOID(result);
    return {};
}

// Null if it cannot be decoded. An unchanged object is shared with `cache`, so that a reload does
// not double the memory. After a restore, equal revisions do not imply equal values.
CachedPtr cached_from(mvccpb::KeyValue* kv, ObjectCache* cache) {
    if (is_encrypted(kv->value())) return nullptr;
    auto known = cache->find(kv->key());
    if (known && known->revision() == kv->mod_revision() && known->bytes() == kv->value())
        return known;
    return Cached::make(cache->resource(), kv->key(), kv->mod_revision(), kv->value());
}

}  // namespace

ObjectCache& CacheSet::staged(const ObjectCache& cache) {
    const auto [entry, is_new] = staged_.try_emplace(&cache, cache.resource());
    if (is_new) entry->second.loaded(known_since_);
    return entry->second;
}

base::Awaitable<void> CacheSet::feed() {
    base::Retry retry({kRetryMin, kRetryMax}, base::ConditionType::kWatchCache);
    while (!tasks_.stopping()) {
        const auto began = base::steady_now();
        auto ended = co_await load_and_watch();
        if (tasks_.stopping()) co_return;
        staged_.clear();
        if (base::steady_now() - began > kRetryMax) retry.start_over();
        const base::Millis pause = ended ? retry.next_pause() : retry.failed(ended.error().message);
        if (!ended)
            LOG_WARN("apiserver", "the datastore watch ended; reloading the caches: {}",
                     ended.error().message);
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
    }
}

// A range with a limit still counts all keys up to its end, so without pages, loading would take
// quadratic time.
base::Task<std::int64_t> CacheSet::plan_pages(std::string_view begin, std::string_view end,
                                              Pages* out) {
    constexpr std::int64_t kKeysAtOnce = 200 * kMostAPage;
    for (std::string from(begin);;) {
        etcdserverpb::RangeRequest request;
        request.set_key(from);
        request.set_range_end(std::string(end));
        request.set_limit(kKeysAtOnce);
        request.set_keys_only(true);
        CO_TRY(const auto keys, co_await store_.range(std::move(request)));
        for (int i = kMostAPage; i < keys.kvs_size(); i += kMostAPage)
            out->emplace_back(std::exchange(from, keys.kvs(i).key()), keys.kvs(i).key());
        if (keys.more() && keys.kvs_size() > kMostAPage) continue;
        out->emplace_back(from, end);
        co_return keys.header().revision();
    }
}

base::Task<std::int64_t> CacheSet::load() {
    constexpr std::size_t kManyPages = 20;
    Pages pages;
    CO_TRY_VOID(co_await plan_pages(kRoot, kEvents, &pages));
    CO_TRY(const std::int64_t at, co_await plan_pages(kEventsEnd, kRootEnd, &pages));
    if (pages.size() > kManyPages) {
        staged(cache_at(kEvents)).set_loading(true);
    } else {
        CO_TRY_VOID(co_await plan_pages(kEvents, kEventsEnd, &pages));
    }
    CO_TRY_VOID(co_await load_pages(std::move(pages), at));
    co_return at;
}

base::Task<void> CacheSet::load_events(std::int64_t at) {
    Pages pages;
    CO_TRY_VOID(co_await plan_pages(kEvents, kEventsEnd, &pages));
    co_return co_await load_pages(std::move(pages), at);
}

base::Task<void> CacheSet::load_events_late(std::int64_t at) {
    ObjectCache& events = cache_at(kEvents);
    base::Retry retry({kRetryMin, kRetryMax}, base::ConditionType::kWatchCache, "Events");
    for (;;) {
        const base::Status loaded = co_await load_events(at);
        if (watch_has_ended_) co_return base::Status();
        if (loaded) break;
        // An election or a compaction must not end the watches of all other resources.
        LOG_WARN("apiserver", "cannot load the Events into the watch cache; retrying: {}",
                 loaded.error().message);
        CO_TRY_VOID(co_await base::sleep_for(retry.failed(loaded.error().message)));
        if (watch_has_ended_) co_return base::Status();
        at = revision_;
        late_changes_.clear();
        events.clear();
        events.set_loading(true);
        events.loaded(at);
    }
    retry.succeeded();
    for (const auto& change : std::exchange(late_changes_, {}))
        events.apply(*change);
    events.set_loading(false);
    for (const Follower& follower : followers_) {
        if (!follower.is_attached) continue;
        follower.caches->loop_.post(
            [caches = follower.caches, content = events.content()]() mutable {
                caches->cache_at(kEvents).assign(std::move(content));
                caches->note_undecrypted();
            });
    }
    note_undecrypted();
    LOG_INFO("apiserver", "loaded {} Events into the watch cache", events.objects().size());
    co_return base::Status();
}

base::Task<void> CacheSet::load_pages(Pages pages, std::int64_t at) {
    // Several at once, so that the datastore reads the next pages while this loop indexes one.
    std::vector<base::Task<void>> readers;
    readers.reserve(kPagesAtOnce);
    for (int i = 0; i < kPagesAtOnce; ++i)
        readers.push_back(read_pages(&pages, at));
    co_return first_failure(co_await api::run_all(std::move(readers)));
}

base::Task<void> CacheSet::read_pages(Pages* pages, std::int64_t at) {
    etcdserverpb::RangeRequest next;
    next.set_limit(kFirstPage);
    next.set_revision(at);
    if (ready_) base::charge_to(background_);
    auto* const encrypting = encryption::EncryptingStore::of(store_);
    for (bool more = false; more || !pages->empty();) {
        if (tasks_.stopping() || watch_has_ended_)
            co_return base::cancelled("the cache was stopped");
        if (!more) {
            next.set_key(pages->front().first);
            next.set_range_end(pages->front().second);
            pages->pop_front();
        }
        auto reading = encrypting ? encrypting->range_for_cache(next) : store_.range(next);
        auto read = co_await std::move(reading);
        // These objects are much larger than those of the last page.
        more = !read && read.error().code == base::Code::kResourceExhausted && next.limit() > 1;
        if (more) {
            next.set_limit(1);
            continue;
        }
        CO_TRY(auto page, std::move(read));
        more = page.more();
        if (page.kvs().empty()) continue;
        const std::size_t an_object =
            1 + page.ByteSizeLong() / static_cast<std::size_t>(page.kvs_size());
        next.set_limit(std::clamp<std::int64_t>(static_cast<std::int64_t>(kPageBytes / an_object),
                                                1, kMostAPage));
        for (auto& kv : *page.mutable_kvs()) {
            if (base::turn_is_over()) co_await base::yield();
            const base::Activity activity("caching ", kv.key());
            next.set_key(kv.key() + '\0');
            auto* cache = cache_of_key(kv.key());
            if (cache == nullptr) continue;
            // Only Events are loaded when the caches are ready, and nobody reads those meanwhile.
            ObjectCache& target = ready_ ? *cache : staged(*cache);
            if (const auto object = cached_from(&kv, cache))
                target.load(object);
            else
                target.load_undecodable(kv.key(), kv.mod_revision(), kv.value());
        }
    }
    co_return base::Status();
}

base::Task<void> CacheSet::recall(std::int64_t at) {
    // What is compacted refuses at once: a half, a quarter, … of the way back may still be there.
    for (std::int64_t back = std::min(kRecalled, at); back > 1;) {
        auto recalled = co_await recall_since(at - back, at);
        if (recalled || tasks_.stopping()) co_return recalled;
        const bool is_compacted = recalled.error().code == base::Code::kOutOfRange;
        if (!is_compacted && back <= kRecalledAtLeast) co_return recalled;
        back = is_compacted ? back / 2 : kRecalledAtLeast;
    }
    co_return base::Status();
}

base::Task<void> CacheSet::recall_since(std::int64_t since, std::int64_t at) {
    kvstore::WatchOptions options;
    options.key = kRoot;
    options.range_end = kRootEnd;
    options.start_revision = since + 1;
    options.previous = true;
    options.progress = true;
    CO_TRY(watcher_, co_await store_.watch(std::move(options)));
    const auto watcher = watcher_;
    base::Timer late(loop_);
    late.after(kRecallTime, [w = watcher.get()] { w->cancel(); });
    // The last changes may have been of other keys: then only word of its progress ends it.
    base::Timer ask(loop_);
    ask.every(kAskProgress, [this] { store_.request_progress(); });
    store_.request_progress();
    for (std::int64_t reached = 0; reached < at;) {
        auto update = co_await watcher->next();
        if (!update) {
            for (auto& [prefix, cache] : caches_)
                staged(*cache).recalled(at);
            co_return update.error();
        }
        for (const auto& event : update->events) {
            const auto record = kvstore::RecordView::parse(event->record);
            CHECK(record.has_value());
            if (record->mod_revision > at) continue;
            if (auto* cache = cache_of_key(event->key)) staged(*cache).recall(event);
        }
        reached = update->revision;
    }
    // Of the first one itself some changes may be compacted.
    known_since_ = since + 1;
    for (auto& [prefix, cache] : caches_)
        staged(*cache).recalled(known_since_);
    co_return base::Status();
}

base::Task<void> CacheSet::load_and_watch() {
    reset();
    watch_has_ended_ = false;
    late_changes_.clear();
    CO_TRY(const std::int64_t at, co_await load());
    known_since_ = at;
    for (auto& [prefix, cache] : caches_)
        staged(*cache).loaded(at);
    if (auto recalled = co_await recall(at); !recalled)
        LOG_INFO("apiserver", "watches cannot resume from before revision {}: {}", at,
                 recalled.error().message);
    if (tasks_.stopping()) co_return base::cancelled("the cache was stopped");
    kvstore::WatchOptions options;
    options.key = kRoot;
    options.range_end = kRootEnd;
    options.start_revision = at + 1;
    options.progress = true;
    CO_TRY(watcher_, co_await store_.watch(std::move(options)));
    for (auto& [prefix, cache] : caches_)
        cache->assign(staged(*cache).assign({}));
    staged_.clear();
    become_ready(at);
    base::report_success(base::ConditionType::kWatchCache);
    attach_followers();
    if (cache_at(kEvents).check_loaded()) co_return co_await follow();
    std::vector<base::Task<void>> both;
    both.push_back(load_events_late(at));
    both.push_back(follow());
    co_return first_failure(co_await api::run_all(std::move(both)));
}

base::Task<void> CacheSet::follow() {
    // Requests wait for these changes, so they must not inherit the account of a late load.
    base::charge_to(nullptr);
    for (;;) {
        auto next = co_await watcher_->next();
        watch_has_ended_ = !next;
        CO_TRY(auto update, std::move(next));
        std::vector<Change> changes;
        bool is_unusual = false;
        for (auto& source : update.events) {
            auto* cache = cache_of_key(source->key);
            if (cache == nullptr) continue;
            if (cache->content().is_loading) {
                late_changes_.push_back(std::move(source));
                continue;
            }
            CacheEventPtr event = cache->apply(*source);
            is_unusual = is_unusual || !event;
            if (!followers_.empty())
                changes.push_back({std::move(source), std::move(event), cache->content().stretch});
        }
        if (is_unusual) note_undecrypted();
        advance(update.revision);
        publish(std::move(changes), update.revision);
    }
}

}  // namespace apiserver
