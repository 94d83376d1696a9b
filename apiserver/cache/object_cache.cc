#include "apiserver/cache/object_cache.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/release.h"
#include "api/status.h"
#include "apiserver/encryption/stored_object.h"
#include "apiserver/request/phase.h"
#include "base/abandon.h"
#include "base/activity.h"
#include "base/clock.h"
#include "kvstore/mvcc/record.h"
#include "api/schema/conversion/conversion.h"
#include "api/schema/custom_resource.h"

namespace apiserver {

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
    const std::size_t hash = topic_hash(node);
    for (auto it = pods.lower_bound({hash, std::max(prefix, from)});
         it != pods.end() && it->first.first == hash && it->first.second.starts_with(prefix); ++it)
        if (it->second->node() == node && !f(it->second)) return;
}

std::size_t ObjectCache::count(std::string_view prefix, std::string_view from) const {
    std::string end(prefix);
    ++end.back();
    if (from >= end) return 0;
    return static_cast<std::size_t>(
        std::distance(objects().lower_bound(std::max(prefix, from)), objects().lower_bound(end)));
}

base::Status ObjectCache::check_loaded() const {
    constexpr int kRetryAfterSeconds = 3;
    if (!content_.is_loading) return {};
    return api::too_many_requests("storage is (re)initializing", kRetryAfterSeconds);
}

bool ObjectCache::is_decrypted(std::string_view key) const {
    const auto it = content_.undecrypted.lower_bound(key);
    if (it == content_.undecrypted.end()) return true;
    return key.ends_with('/') ? !it->first.starts_with(key) : it->first != key;
}

base::Status ObjectCache::check_watchable() const {
    if (is_decrypted()) return check_loaded();
    // The client may not be allowed to see the key, which can be in another namespace.
    const std::string why = "some " + resource_.qualified() + " cannot be decrypted";
    return api::too_many_requests("storage is (re)initializing: " + why, 1);
}

base::Status ObjectCache::check_decodable(std::string_view key) const {
    TRY_VOID(check_loaded());
    auto it = content_.undecodable.lower_bound(key);
    const auto matches = [&] {
        return it != content_.undecodable.end() && it->first.starts_with(key);
    };
    if (!matches() || (!key.ends_with('/') && it->first != key)) return {};
    const base::Error first = undecodable_value(it->first, it->second);
    if (!key.ends_with('/')) return first;
    auto status = api::to_status(first);
    if (!api::is_enabled("AllowUnsafeMalformedObjectDeletion"))
        return api::internal("unable to transform key: " + status.details().causes(0).message());
    status.set_reason("StorageReadError");
    status.set_message("failed to read one or more " + resource_.qualified() +
                       " from the storage: " + status.details().causes(0).message());
    status.clear_details();
    constexpr int kMaxCauses = 100;
    for (; matches() && status.details().causes_size() < kMaxCauses; ++it) {
        auto* cause = status.mutable_details()->add_causes();
        cause->set_reason("UnexpectedServerResponse");
        cause->set_field(it->first);
        cause->set_message(it->second);
    }
    return api::from_status(std::move(status));
}

void ObjectCache::load_undecodable(const std::string& key, std::int64_t revision,
                                   std::string_view value) {
    content_.undecodable[key] = why_undecodable(value);
    if (!is_encrypted(value)) return;
    content_.undecrypted[key] =
        std::make_shared<Undecrypted>(Undecrypted{revision, std::string(value)});
}

void ObjectCache::recover(const std::vector<Recovered>& all) {
    for (const auto& [key, object] : all) {
        const bool was_undecrypted = content_.undecrypted.erase(key) == 1;
        CHECK(was_undecrypted);
        content_.undecodable.erase(key);
        if (object)
            load(object);
        else
            load_undecodable(key);
    }
    // The history stays valid, because it begins after the last change to each of these keys.
    reset_subscribers();
}

void ObjectCache::recalled(std::int64_t since) {
    past_.move_to(&content_.recent, resource_, since, objects());
}

ObjectCache::Content ObjectCache::assign(Content content) {
    scan_results_.invalidate();
    return std::exchange(content_, std::move(content));
}

void ObjectCache::clear() {
    assign({});
    past_ = {};
    reset_subscribers();
}

void ObjectCache::reset_subscribers() {
    const auto told = subscribers_;
    for (const auto& [place, subscriber] : told)
        if (subscribers_.contains(place)) subscriber->on_reset();
}

void ObjectCache::stretch_history() {
    *content_.stretch = base::steady_now() + std::chrono::minutes(1);
}

void ObjectCache::subscribe(Subscriber* subscriber, std::string_view topic) {
    subscriber->place_ = {topic_hash(topic), ++subscriptions_};
    subscribers_.emplace(subscriber->place_, subscriber);
}

void ObjectCache::unsubscribe(Subscriber* subscriber) {
    subscribers_.erase(subscriber->place_);
}

std::size_t ObjectCache::audience(std::string_view key) const {
    std::size_t out = 0;
    for (const auto topic : std::set{std::string_view(), namespace_topic(resource_, key), key}) {
        const std::size_t hash = topic_hash(topic);
        out += static_cast<std::size_t>(std::distance(
            subscribers_.lower_bound({hash, 0}), subscribers_.lower_bound({hash, UINT64_MAX})));
    }
    return out;
}

void ObjectCache::find_subscribers(std::size_t hash, std::vector<Place>* out) const {
    for (auto it = subscribers_.lower_bound({hash, 0});
         it != subscribers_.end() && it->first.first == hash; ++it)
        out->push_back(it->first);
}

void ObjectCache::replace(const CachedPtr& previous, const CachedPtr& object) {
    scan_results_.invalidate();
    auto next = content_.objects.end();
    if (previous) {
        content_.bytes -= previous->size();
        // Not assigned in place, because its key points into it.
        next = content_.objects.erase(content_.objects.find(previous->key()));
        if (!previous->node().empty())
            content_.by_node.erase({topic_hash(previous->node()), previous->key()});
    }
    if (!object) return;
    content_.bytes += object->size();
    content_.objects.emplace_hint(next, object->key(), object);
    if (!object->node().empty())
        content_.by_node[{topic_hash(object->node()), object->key()}] = object;
}

void ObjectCache::load(const CachedPtr& object) {
    if (object) replace(find(object->key()), object);
}

CacheEventPtr ObjectCache::apply(const kvstore::Event& event) {
    const base::Activity activity("caching ", event.key);
    const auto record = kvstore::RecordView::parse(event.record);
    CHECK(record.has_value());
    auto made = std::make_shared<CacheEvent>();
    made->revision = record->mod_revision;
    made->previous = find(event.key);
    const bool is_unreadable = !event.is_delete && is_encrypted(record->value);
    if (!event.is_delete && !is_unreadable)
        made->object =
            Cached::make(resource_, event.key, made->revision, record->value, made->previous.get());
    if (content_.undecrypted.erase(event.key) > 0 || is_unreadable) {
        // One side of the change is unknown, so clients have to list again.
        content_.undecodable.erase(event.key);
        replace(made->previous, made->object);
        if (!event.is_delete && !made->object)
            load_undecodable(event.key, made->revision, record->value);
        content_.recent.begin(made->revision);
        reset_subscribers();
        return nullptr;
    }
    if (!event.is_delete) {
        if (!made->object) {
            // The object still exists, so watchers must not see a deletion.
            load_undecodable(event.key, made->revision, record->value);
            return nullptr;
        }
    } else if (made->previous) {
        made->tombstone = made->previous->at(made->revision);
    } else {
        if (content_.undecodable.erase(event.key) == 0) return nullptr;
        // Clients may hold an earlier state, and without one there is no DELETED event to send.
        content_.recent.begin(made->revision);
        reset_subscribers();
        return nullptr;
    }
    apply(made);
    return made;
}

void ObjectCache::apply(const CacheEventPtr& event) {
    const Cached& shown = event->shown();
    const base::Activity activity("caching ", shown.key());
    content_.undecodable.erase(shown.key());
    replace(event->previous, event->object);
    const base::SteadyTime until = *content_.stretch;
    const bool is_stretched = until != base::SteadyTime() && base::steady_now() <= until;
    content_.recent.add(event, objects().size(), is_stretched);
    if (subscribers_.empty()) return;

    // Collected first: a subscriber may leave, or add one that begins after this event.
    std::vector<Place> told;
    find_subscribers(0, &told);
    for (const std::size_t topic : topics_of(*event))
        if (topic != 0) find_subscribers(topic, &told);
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

CacheSet::~CacheSet() {
    for (auto& [prefix, cache] : caches_)
        base::abandon(cache->assign({}));
}

void CacheSet::start(std::vector<CacheSet*> followers) {
    CHECK(sequencer_ == nullptr);
    for (CacheSet* follower : followers)
        followers_.push_back({follower});
    tasks_.spawn("cache feed", feed());
}

base::Awaitable<void> CacheSet::stop() {
    if (watcher_) watcher_->cancel();
    co_await tasks_.stop();
    attach_timer_.cancel();
    for (auto& [which, resolve] : std::exchange(waiters_, {}))
        resolve(false);
}

ObjectCache& CacheSet::of(const api::ResourceInfo& resource) {
    if (const auto it = built_in_.find(&resource); it != built_in_.end()) return *it->second;
    CHECK(!resource.storage_prefix.empty(), "{} is not stored", resource.plural);
    return cache_at(std::string(resource.storage_prefix) + "/");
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
    const auto request_progress = [this, revision] {
        if (sequencer_ == nullptr)
            store_.request_progress();
        else if (!ready_ || sequencer_->announced_ < revision)
            sequencer_->loop_.post([&store = sequencer_->store_] { store.request_progress(); });
    };
    request_progress();
    // etcd and kine drop the request while the watch is behind.
    base::Timer again(loop_);
    again.every(base::Millis(100), request_progress);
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
