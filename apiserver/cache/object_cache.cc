#include "apiserver/cache/object_cache.h"

#include <fmt/format.h>

#include <algorithm>

#include "apiserver/cache/stored_object.h"
#include "apiserver/flow/phase.h"
#include "base/clock.h"
#include "base/log.h"
#include "client/batch.h"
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
constexpr int kPagesAtOnce = 2;
// How far back the store is asked what happened before the start, and how long that may take.
constexpr std::int64_t kRecalled = 20'000;
constexpr base::Millis kRecallTime{3000};
constexpr base::Millis kAskProgress{20};
constexpr base::Millis kRetryMin{50};
constexpr base::Millis kRetryMax{2000};
constexpr base::Millis kRetryEncrypted{5000};

// 0 is for subscribers without a topic.
std::size_t topic_hash(std::string_view topic) {
    return topic.empty() ? 0 : std::hash<std::string_view>()(topic) | 1;
}

struct LoadPlan {
    std::int64_t revision = 0;
    std::deque<std::string> bounds{std::string(kRoot)};
};

// Splits /registry/ into pages. A range with a limit still counts all keys up to its end, so
// without bounds loading would take quadratic time.
base::Task<LoadPlan> plan_load(kvstore::Client* store) {
    constexpr std::int64_t kKeysAtOnce = 200 * kMostAPage;
    LoadPlan out;
    for (bool more = true; more;) {
        etcdserverpb::RangeRequest request;
        request.set_key(out.bounds.back());
        request.set_range_end(std::string(kRootEnd));
        request.set_limit(kKeysAtOnce);
        request.set_keys_only(true);
        CO_TRY(const auto keys, co_await store->range(std::move(request)));
        out.revision = keys.header().revision();
        for (int i = kMostAPage; i < keys.kvs_size(); i += kMostAPage)
            out.bounds.push_back(keys.kvs(i).key());
        more = keys.more() && keys.kvs_size() > kMostAPage;
    }
    out.bounds.emplace_back(kRootEnd);
    co_return out;
}

}  // namespace

CachedPtr ObjectCache::find(std::string_view key) const {
    const auto it = objects().find(key);
    return it == objects().end() ? nullptr : it->second;
}

void ObjectCache::for_each(std::string_view prefix, const Visit& f, std::string_view from) const {
    for (auto it = objects().lower_bound(std::max(prefix, from));
         it != objects().end() && it->first.starts_with(prefix); ++it)
        if (!f(it->second)) return;
}

void ObjectCache::for_each_on_node(std::string_view node, std::string_view prefix, const Visit& f,
                                   std::string_view from) const {
    const auto& pods = content_.by_node;
    for (auto it = pods.lower_bound({node, std::max(prefix, from)});
         it != pods.end() && it->first.first == node && it->first.second.starts_with(prefix); ++it)
        if (!f(it->second)) return;
}

std::size_t ObjectCache::count(std::string_view prefix, std::string_view from) const {
    std::string end(prefix);
    ++end.back();
    if (from >= end) return 0;
    return static_cast<std::size_t>(
        std::distance(objects().lower_bound(std::max(prefix, from)), objects().lower_bound(end)));
}

base::Status ObjectCache::check_decodable(std::string_view key) const {
    const auto it = content_.undecodable.lower_bound(key);
    if (it == content_.undecodable.end() ||
        (key.ends_with('/') ? !it->starts_with(key) : *it != key))
        return {};
    return undecodable_value(*it);
}

void ObjectCache::recalled(std::int64_t since) {
    past_.move_to(&content_.recent, resource_, since, objects());
}

void ObjectCache::clear() {
    content_ = {};
    past_ = {};
    const auto told = subscribers_;
    for (const auto& [place, subscriber] : told)
        if (subscribers_.contains(place)) subscriber->on_reset();
}

void ObjectCache::stretch_history() {
    stretched_until_ = base::steady_now() + std::chrono::minutes(1);
}

void ObjectCache::subscribe(Subscriber* subscriber, std::string_view topic) {
    subscriber->place_ = {topic_hash(topic), ++subscriptions_};
    subscribers_.emplace(subscriber->place_, subscriber);
}

void ObjectCache::unsubscribe(Subscriber* subscriber) {
    subscribers_.erase(subscriber->place_);
}

std::string_view ObjectCache::namespace_topic(std::string_view key) const {
    return key.substr(0, key.find('/', resource_.storage_prefix.size() + 1) + 1);
}

std::size_t ObjectCache::audience(std::string_view key) const {
    std::size_t out = 0;
    for (const auto topic : std::set{std::string_view(), namespace_topic(key), key}) {
        const std::size_t hash = topic_hash(topic);
        out += static_cast<std::size_t>(std::distance(
            subscribers_.lower_bound({hash, 0}), subscribers_.lower_bound({hash, UINT64_MAX})));
    }
    return out;
}

void ObjectCache::find_subscribers(std::string_view topic, std::vector<Place>* out) const {
    const std::size_t hash = topic_hash(topic);
    for (auto it = subscribers_.lower_bound({hash, 0});
         it != subscribers_.end() && it->first.first == hash; ++it)
        out->push_back(it->first);
}

void ObjectCache::replace(const CachedPtr& previous, const CachedPtr& object) {
    auto next = content_.objects.end();
    if (previous) {
        content_.bytes -= previous->size();
        // Not assigned in place, because its key points into it.
        next = content_.objects.erase(content_.objects.find(previous->key()));
        if (!previous->node().empty()) content_.by_node.erase({previous->node(), previous->key()});
    }
    if (!object) return;
    content_.bytes += object->size();
    content_.objects.emplace_hint(next, object->key(), object);
    if (!object->node().empty()) content_.by_node[{object->node(), object->key()}] = object;
}

void ObjectCache::load(const CachedPtr& object) {
    if (object) replace(find(object->key()), object);
}

CacheEventPtr ObjectCache::apply(const kvstore::Event& event) {
    const auto record = kvstore::RecordView::parse(event.record);
    CHECK(record.has_value());
    auto made = std::make_shared<CacheEvent>();
    made->revision = record->mod_revision;
    made->previous = find(event.key);
    if (!event.is_delete) {
        made->object = Cached::make(resource_, event.key, made->revision,
                                    std::string(record->value), &packer_);
        if (!made->object) {
            // The object still exists, so watchers must not see a deletion.
            content_.undecodable.insert(event.key);
            return nullptr;
        }
    } else if (made->previous) {
        made->tombstone = made->previous->at(made->revision);
    } else {
        content_.undecodable.erase(event.key);
        return nullptr;
    }
    apply(made);
    return made;
}

void ObjectCache::apply(const CacheEventPtr& event) {
    const Cached& shown = event->shown();
    const std::string_view key = shown.key();
    content_.undecodable.erase(shown.key());
    replace(event->previous, event->object);
    if (stretched_until_ && base::steady_now() > *stretched_until_)
        stretched_until_.reset();
    content_.recent.add(event, objects().size(), stretched_until_.has_value());
    if (subscribers_.empty()) return;

    // Collected first: a subscriber may leave, or add one that begins after this event.
    std::vector<Place> told;
    find_subscribers("", &told);
    const auto prefix = namespace_topic(key);
    const auto node_before = event->previous ? event->previous->node() : std::string_view();
    for (const auto topic : {key, prefix, shown.node(), node_before})
        if (!topic.empty()) find_subscribers(topic, &told);
    if (told.empty()) return;
    // In the order of subscription, and once, though two topics may be the same.
    if (!std::ranges::is_sorted(told, {}, &Place::second))
        std::ranges::sort(told, {}, &Place::second);
    told.erase(std::unique(told.begin(), told.end()), told.end());
    const Cached::Kept kept = shown.keep();
    const Cached::Kept kept_before = event->previous ? event->previous->keep() : nullptr;
    for (const Place& place : told)
        if (const auto it = subscribers_.find(place); it != subscribers_.end())
            it->second->on_event(event);
}

CacheSet::CacheSet(base::Loop& loop, kvstore::Client& store, CacheSet* sequencer)
    : loop_(loop), store_(store), sequencer_(sequencer), tasks_(loop) {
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

void CacheSet::start(std::vector<CacheSet*> followers) {
    CHECK(sequencer_ == nullptr);
    followers_ = std::move(followers);
    tasks_.spawn("cache feed", feed());
}

base::Awaitable<void> CacheSet::stop() {
    if (watcher_) watcher_->cancel();
    co_await tasks_.stop();
    for (auto& [which, resolve] : std::exchange(waiters_, {}))
        resolve(false);
}

void CacheSet::abandon() {
    struct Abandoned {
        ObjectCache::Content content;
        const Abandoned* next = nullptr;
    };
    // They stay reachable, for leak checkers.
    static std::atomic<const Abandoned*> all;
    for (auto& [prefix, cache] : caches_) {
        auto* one = new Abandoned{cache->take_content()};
        one->next = all.exchange(one);
    }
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
        const auto began = base::steady_now();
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
        if (base::steady_now() - began > kRetryMax) pause = kRetryMin;
        if (auto slept = co_await base::sleep_for(pause); !slept) co_return;
        pause = std::min(pause * 2, kRetryMax);
    }
}

base::Task<std::int64_t> CacheSet::load() {
    constexpr std::size_t kManyPages = 20;
    CO_TRY(auto plan, co_await plan_load(&store_));
    is_loading_many_ = plan.bounds.size() - 1 > kManyPages;
    // Several at once, so that the datastore reads the next pages while this loop indexes one.
    std::vector<base::Task<void>> readers;
    for (int i = 0; i < kPagesAtOnce; ++i)
        readers.push_back(load_ranges(&plan.bounds, plan.revision));
    const auto results = co_await api::run_all(std::move(readers));
    is_loading_many_ = false;
    for (const base::Status& result : results)
        CO_TRY_VOID(result);
    co_return plan.revision;
}

base::Task<void> CacheSet::load_ranges(std::deque<std::string>* bounds, std::int64_t at) {
    etcdserverpb::RangeRequest next;
    next.set_limit(kFirstPage);
    next.set_revision(at);
    for (bool more = false; more || bounds->size() > 1;) {
        if (tasks_.stopping()) co_return base::cancelled("the cache was stopped");
        if (!more) {
            next.set_key(bounds->front());
            bounds->pop_front();
            next.set_range_end(bounds->front());
        }
        CO_TRY(auto page, co_await store_.range(next));
        more = page.more();
        const std::size_t an_object =
            1 + page.ByteSizeLong() / static_cast<std::size_t>(std::max(page.kvs_size(), 1));
        next.set_limit(std::clamp<std::int64_t>(static_cast<std::int64_t>(kPageBytes / an_object),
                                                1, kMostAPage));
        for (auto& kv : *page.mutable_kvs()) {
            next.set_key(kv.key() + '\0');
            auto* cache = cache_of_key(kv.key());
            if (cache == nullptr) continue;
            if (is_encrypted(kv.value())) co_return missing_key(kv.key(), kv.value());
            if (const auto object = Cached::make(cache->resource(), kv.key(), kv.mod_revision(),
                                                 std::move(*kv.mutable_value()), cache->packer()))
                cache->load(object);
            else
                cache->load_undecodable(kv.key());
        }
    }
    co_return base::Status();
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
    reset();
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
    publish_content();
    for (;;) {
        CO_TRY(auto update, co_await watcher_->next());
        std::vector<Change> changes;
        for (auto& source : update.events) {
            auto* cache = cache_of_key(source->key);
            if (cache == nullptr) continue;
            CacheEventPtr event = cache->apply(*source);
            if (!followers_.empty()) changes.push_back({std::move(source), std::move(event)});
        }
        advance(update.revision);
        publish(std::move(changes), update.revision);
    }
}

base::Awaitable<bool> CacheSet::reach(std::int64_t revision, base::Millis timeout) {
    const Waiter waiter{revision, next_waiter_++};
    base::Timer timer(loop_);
    timer.after(timeout, [this, waiter] {
        if (auto late = waiters_.extract(waiter)) late.mapped()(false);
    });
    auto start = [this, waiter](base::UniqueFunction<void(bool)> resolve) {
        waiters_.emplace(waiter, std::move(resolve));
    };
    co_return co_await base::suspend<bool>(std::move(start));
}

base::Task<void> CacheSet::wait_for(std::int64_t revision, base::Millis timeout) {
    if (ready_ && revision_ >= revision) co_return base::Status();
    const flow::PhaseScope phase(flow::Phase::kStore);
    // Another key than ours may have moved the store on: ask for word of where it stands.
    if (sequencer_ == nullptr)
        store_.request_progress();
    else if (!ready_ || sequencer_->announced_ < revision)
        sequencer_->loop_.post([&store = sequencer_->store_] { store.request_progress(); });
    const bool reached = co_await reach(revision, timeout);
    if (!reached)
        co_return base::unavailable("the watch cache did not catch up with the datastore in time");
    co_return base::Status();
}

base::Task<std::int64_t> CacheSet::wait_fresh(base::Millis timeout) {
    const flow::PhaseScope phase(flow::Phase::kStore);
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
