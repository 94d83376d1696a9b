// How the sequencer's CacheSet keeps those of the workers equal to itself. Everything is posted to
// a follower's loop in order, so a follower goes through the same states, a little later.

#include "apiserver/cache/object_cache.h"

namespace apiserver {

void CacheSet::reset() {
    ready_ = false;
    // A restored store may stand lower.
    announced_ = 0;
    for (auto& [prefix, cache] : caches_)
        cache->reset_subscribers();
    for (CacheSet* follower : followers_)
        follower->loop_.post([follower] { follower->reset(); });
}

void CacheSet::become_ready(std::int64_t at) {
    // Requests in progress may have subscribed, or built indexes, since reset().
    for (auto& [prefix, cache] : caches_)
        cache->reset_subscribers();
    ready_ = true;
    // Waiters are woken even if nothing was written since. A restored store may stand lower.
    revision_ = 0;
    advance(at);
}

void CacheSet::publish_content() {
    for (CacheSet* follower : followers_) {
        std::vector<std::pair<std::string, ObjectCache::Content>> all;
        all.reserve(caches_.size());
        for (const auto& [prefix, cache] : caches_)
            all.emplace_back(prefix, cache->content());
        follower->loop_.post(
            [follower, all = std::move(all), since = known_since_, at = revision_]() mutable {
                follower->known_since_ = since;
                // It may have caches of custom resources that the store has no objects of.
                for (auto& [prefix, cache] : follower->caches_)
                    cache->loaded(since);
                for (auto& [prefix, content] : all)
                    follower->cache_at(prefix).assign(std::move(content));
                follower->become_ready(at);
            });
    }
}

void CacheSet::publish(std::vector<Change> changes, std::int64_t revision) {
    if (followers_.empty()) return;
    announce(revision);
    const auto shared = std::make_shared<const std::vector<Change>>(std::move(changes));
    for (CacheSet* follower : followers_)
        follower->loop_.post([follower, shared, revision] {
            for (const auto& [source, event, stretch] : *shared) {
                ObjectCache* cache = follower->cache_of_key(source->key);
                cache->share(stretch);
                if (event)
                    cache->apply(event);
                else
                    cache->apply(*source);
            }
            follower->advance(revision);
        });
}

void CacheSet::announce(std::int64_t revision) {
    auto& announced = (sequencer_ != nullptr ? sequencer_ : this)->announced_;
    for (auto known = announced.load(); known < revision;)
        if (announced.compare_exchange_weak(known, revision)) break;
}

base::Awaitable<void> CacheSet::catch_up() {
    constexpr base::Millis kPatience{1000};
    if (lags()) co_await reach(sequencer_->announced_, kPatience);
}

}  // namespace apiserver
