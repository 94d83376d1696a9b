#include "apiserver/cache/object_cache.h"

#include <fmt/format.h>

#include <algorithm>

#include "apiserver/cache/stored_object.h"
#include "base/log.h"
#include "kvstore/mvcc/record.h"
#include "schema/conversion/conversion.h"
#include "schema/custom_resource.h"

namespace apiserver {
namespace {

constexpr std::string_view kRoot = "/registry/";
constexpr std::string_view kRootEnd = "/registry0";  // '0' follows '/'
// What is asked of the store at a time, about: as many objects as the last ones let expect.
constexpr std::size_t kPageBytes = 8 << 20;
constexpr std::int64_t kFirstPage = 10;
constexpr std::int64_t kMostAPage = 500;
// How far back the store is asked what happened before the start, and how long that may take.
constexpr std::int64_t kRecalled = 20'000;
constexpr base::Millis kRecallTime{3000};
constexpr base::Millis kAskProgress{20};
constexpr base::Millis kRetryMin{50};
constexpr base::Millis kRetryMax{2000};
constexpr base::Millis kRetryEncrypted{30'000};

base::Error encrypted_store(std::string_view key) {
    constexpr std::string_view kAdvice =
        " is encrypted at rest, which Coxswain does not support. Decrypt the source cluster first: "
        "make `identity` the first provider in kube-apiserver's EncryptionConfiguration, restart "
        "it, run `kubectl get RESOURCE -A -o json | kubectl replace -f -` for each encrypted "
        "resource, then take and restore a new snapshot";
    return base::Error(base::Code::kUnimplemented, fmt::format("{}{}", key, kAdvice));
}

}  // namespace

CachedPtr ObjectCache::find(std::string_view key) const {
    const auto it = objects_.find(key);
    return it == objects_.end() ? nullptr : it->second;
}

void ObjectCache::for_each(std::string_view prefix,
                           const std::function<bool(const CachedPtr&)>& f) const {
    for (auto it = objects_.lower_bound(prefix);
         it != objects_.end() && it->first.starts_with(prefix); ++it)
        if (!f(it->second)) return;
}

std::size_t ObjectCache::count(std::string_view prefix) const {
    std::size_t n = 0;
    for (auto it = objects_.lower_bound(prefix);
         it != objects_.end() && it->first.starts_with(prefix); ++it)
        ++n;
    return n;
}

base::Status ObjectCache::check_decodable(std::string_view key) const {
    const auto it = undecodable_.lower_bound(key);
    if (it == undecodable_.end() || (key.ends_with('/') ? !it->starts_with(key) : *it != key))
        return {};
    return undecodable_value(*it);
}

void ObjectCache::recalled(std::int64_t since) {
    past_.move_to(&recent_, resource_, since, objects_);
}

void ObjectCache::clear() {
    objects_.clear();
    undecodable_.clear();
    recent_.begin(0);
    past_ = {};
    tell_all([](Subscriber& s) { s.on_reset(); });
}

void ObjectCache::unsubscribe(Subscriber* subscriber) {
    if (telling_)
        std::replace(subscribers_.begin(), subscribers_.end(), subscriber,
                     static_cast<Subscriber*>(nullptr));
    else
        std::erase(subscribers_, subscriber);
}

template <class Tell>
void ObjectCache::tell_all(Tell tell) {
    telling_ = true;
    // Who joins meanwhile began with what is told here.
    const std::size_t count = subscribers_.size();
    for (std::size_t i = 0; i < count; ++i)
        if (subscribers_[i] != nullptr) tell(*subscribers_[i]);
    telling_ = false;
    std::erase(subscribers_, nullptr);
}

void ObjectCache::apply(const kvstore::Event& event) {
    const auto record = kvstore::RecordView::parse(event.record);
    CHECK(record.has_value());
    auto made = std::make_shared<CacheEvent>();
    made->revision = record->mod_revision;
    made->previous = find(event.key);
    // Held, so that the selectors of thousands of watchers look at objects that are decoded once.
    api::ObjectPtr now;
    if (!event.is_delete)
        made->object =
            Cached::make(resource_, event.key, made->revision, std::string(record->value), &now);
    if (!event.is_delete && !made->object) {
        // The object still exists, so watchers must not see a deletion.
        undecodable_.insert(event.key);
        return;
    }
    undecodable_.erase(event.key);
    if (made->object) {
        objects_[event.key] = made->object;
    } else {
        if (!made->previous) return;
        made->tombstone = made->previous->at(made->revision);
        objects_.erase(event.key);
    }
    CacheEventPtr shared = std::move(made);
    recent_.add(shared);
    if (subscribers_.empty()) return;
    const api::ObjectPtr before = shared->previous ? shared->previous->object() : nullptr;
    const Cached::Kept kept = shared->shown().keep();
    tell_all([&](Subscriber& s) { s.on_event(shared); });
}

CacheSet::CacheSet(base::Loop& loop, kvstore::Client& store)
    : loop_(loop), store_(store), tasks_(loop) {
    for (const auto& r : api::all_resources()) {
        if (r.storage_prefix.empty() || !api::is_stored_as_served(r)) continue;
        auto cache = std::make_unique<ObjectCache>(r, &revision_);
        built_in_[&r] = cache.get();
        const bool added =
            caches_.emplace(std::string(r.storage_prefix) + "/", std::move(cache)).second;
        CHECK(added, "two resources are stored below {}", r.storage_prefix);
    }
}

CacheSet::~CacheSet() = default;

void CacheSet::start() {
    tasks_.spawn("cache feed", feed());
}

base::Awaitable<void> CacheSet::stop() {
    if (watcher_) watcher_->cancel();
    co_await tasks_.stop();
    for (auto& [which, resolve] : std::exchange(waiters_, {}))
        resolve(false);
}

ObjectCache& CacheSet::of(const api::ResourceInfo& resource) {
    if (const auto it = built_in_.find(&resource); it != built_in_.end()) return *it->second;
    CHECK(!resource.storage_prefix.empty(), "{} is not stored", resource.plural);
    return cache_at(std::string(resource.storage_prefix) + "/");
}

ObjectCache& CacheSet::of_custom(std::string_view group, std::string_view plural) {
    return cache_at(fmt::format("{}{}/{}/", kRoot, group, plural));
}

ObjectCache& CacheSet::cache_at(std::string_view prefix) {
    if (const auto it = caches_.find(prefix); it != caches_.end()) return *it->second;
    const auto [entry, added] = custom_.try_emplace(std::string(prefix));
    const std::string_view path = std::string_view(entry->first).substr(kRoot.size());
    const auto slash = path.find('/');
    api::ResourceInfo& info = entry->second;
    info.group = path.substr(0, slash);
    info.plural = path.substr(slash + 1, path.size() - slash - 2);
    info.storage_prefix = std::string_view(entry->first).substr(0, prefix.size() - 1);
    info.message_name = api::kCustomObject;
    auto& cache = caches_[entry->first];
    cache = std::make_unique<ObjectCache>(info, &revision_);
    // Nothing has happened there yet.
    cache->loaded(known_since_);
    return *cache;
}

ObjectCache* CacheSet::cache_of_key(std::string_view key) {
    // The prefix that sorts last before the key: no stored prefix begins another.
    auto it = caches_.upper_bound(key);
    if (it != caches_.begin() && key.starts_with(std::prev(it)->first))
        return std::prev(it)->second.get();
    // Of a custom resource: "/registry/example.com/widgets/…". Only their groups have a dot (those
    // of built-in ones that have one are in the table).
    const auto group_end = key.find('/', kRoot.size());
    if (group_end == std::string_view::npos) return nullptr;
    const auto plural_end = key.find('/', group_end + 1);
    const bool custom = plural_end != std::string_view::npos && plural_end > group_end + 1 &&
                        key.substr(0, group_end).find('.') != std::string_view::npos;
    return custom ? &cache_at(key.substr(0, plural_end + 1)) : nullptr;
}

void CacheSet::advance(std::int64_t revision) {
    if (revision <= revision_) return;
    revision_ = revision;
    while (!waiters_.empty() && waiters_.begin()->first.revision <= revision)
        waiters_.extract(waiters_.begin()).mapped()(true);
}

base::Awaitable<void> CacheSet::feed() {
    auto pause = kRetryMin;
    while (!tasks_.stopping()) {
        const auto began = std::chrono::steady_clock::now();
        auto ended = co_await load_and_watch();
        if (tasks_.stopping()) co_return;
        if (!ended && ended.error().code == base::Code::kUnimplemented) {
            LOG_ERROR("apiserver", "refusing to start the API server: {}", ended.error().message);
            if (auto slept = co_await base::sleep_for(kRetryEncrypted); !slept) co_return;
            continue;
        }
        if (!ended)
            LOG_WARN("apiserver", "the datastore watch ended; reloading the caches: {}",
                     ended.error().message);
        if (std::chrono::steady_clock::now() - began > kRetryMax) pause = kRetryMin;
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
        pause = std::min(pause * 2, kRetryMax);
    }
}

base::Task<std::int64_t> CacheSet::load() {
    std::int64_t at = 0;
    std::string from(kRoot);
    std::int64_t limit = kFirstPage;
    for (;;) {
        etcdserverpb::RangeRequest request;
        request.set_key(from);
        request.set_range_end(std::string(kRootEnd));
        request.set_limit(limit);
        request.set_revision(at);
        CO_TRY(auto page, co_await store_.range(std::move(request)));
        if (at == 0) at = page.header().revision();
        const std::size_t an_object =
            1 + page.ByteSizeLong() / static_cast<std::size_t>(std::max(page.kvs_size(), 1));
        limit = std::clamp<std::int64_t>(static_cast<std::int64_t>(kPageBytes / an_object), 1,
                                         kMostAPage);
        for (auto& kv : *page.mutable_kvs()) {
            from = kv.key() + '\0';
            auto* cache = cache_of_key(kv.key());
            if (cache == nullptr) continue;
            if (is_encrypted(kv.value())) co_return encrypted_store(kv.key());
            if (auto object = Cached::make(cache->resource(), kv.key(), kv.mod_revision(),
                                           std::move(*kv.mutable_value())))
                cache->load(std::move(object));
            else
                cache->load_undecodable(kv.key());
        }
        if (!page.more()) co_return at;
    }
}

base::Task<void> CacheSet::recall(std::int64_t at) {
    // What is compacted refuses at once: a half, a quarter, … of the way back may still be there.
    for (std::int64_t back = std::min(kRecalled, at); back > 1; back /= 2) {
        auto recalled = co_await recall_since(at - back, at);
        if (recalled || recalled.error().code != base::Code::kOutOfRange) co_return recalled;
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
                cache->recalled(at);
            co_return update.error();
        }
        for (const auto& event : update->events) {
            const auto record = kvstore::RecordView::parse(event->record);
            CHECK(record.has_value());
            if (record->mod_revision > at) continue;
            if (auto* cache = cache_of_key(event->key)) cache->recall(event);
        }
        reached = update->revision;
    }
    // Of the first one itself some changes may be compacted.
    known_since_ = since + 1;
    for (auto& [prefix, cache] : caches_)
        cache->recalled(known_since_);
    co_return base::Status();
}

base::Task<void> CacheSet::load_and_watch() {
    ready_ = false;
    for (auto& [prefix, cache] : caches_)
        cache->clear();
    CO_TRY(const std::int64_t at, co_await load());
    known_since_ = at;
    for (auto& [prefix, cache] : caches_)
        cache->loaded(at);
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
    ready_ = true;
    // Who waits is told even if nothing was written since; a restored store may stand lower.
    revision_ = 0;
    advance(at);
    for (;;) {
        CO_TRY(auto update, co_await watcher_->next());
        for (const auto& event : update.events)
            if (auto* cache = cache_of_key(event->key)) cache->apply(*event);
        advance(update.revision);
    }
}

base::Task<void> CacheSet::wait_for(std::int64_t revision, base::Millis timeout) {
    if (ready_ && revision_ >= revision) co_return base::Status();
    const Waiter waiter{revision, next_waiter_++};
    auto timer = std::make_shared<base::Timer>(loop_);
    timer->after(timeout, [this, waiter] {
        if (auto late = waiters_.extract(waiter)) late.mapped()(false);
    });
    auto start = [this, waiter](base::UniqueFunction<void(bool)> resolve) {
        waiters_.emplace(waiter, std::move(resolve));
    };
    // Another key than ours may have moved the store on: ask for word of where it stands.
    store_.request_progress();
    const bool reached = co_await base::suspend<bool>(std::move(start));
    timer->cancel();
    if (!reached)
        co_return base::unavailable("the watch cache did not catch up with the datastore in time");
    co_return base::Status();
}

base::Task<std::int64_t> CacheSet::wait_fresh(base::Millis timeout) {
    // A linearizable read of nothing: its header says how far the store is.
    etcdserverpb::RangeRequest request;
    request.set_key(std::string(kRoot));
    request.set_count_only(true);
    CO_TRY(auto answer, co_await store_.range(std::move(request)));
    const std::int64_t revision = answer.header().revision();
    CO_TRY_VOID(co_await wait_for(revision, timeout));
    co_return revision;
}

}  // namespace apiserver
