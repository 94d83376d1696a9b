// How the sequencer's CacheSet keeps those of the workers equal to itself. Everything is posted to
// a follower's loop in order, so a follower goes through the same states, a little later. A
// follower that falls too far behind is detached: it gets a reset, then nothing until it works
// again, and then the whole content. So its queue holds a bounded backlog and at most two contents.

#include "apiserver/cache/object_cache.h"
#include "base/log.h"

namespace apiserver {

void CacheSet::reset() {
    ready_ = false;
    for (Follower& follower : followers_)
        detach(&follower);
    // A restored store may stand lower.
    announced_ = 0;
    for (auto& [prefix, cache] : caches_)
        cache->reset_subscribers();
}

void CacheSet::detach(Follower* follower) {
    if (!std::exchange(follower->is_attached, false)) return;
    follower->caches->posted_resets_ += 1;
    follower->caches->loop_.post([caches = follower->caches] {
        caches->reset();
        caches->posted_resets_ -= 1;
    });
}

void CacheSet::become_ready(std::int64_t at) {
    // Requests in progress may have subscribed, or built indexes, since reset().
    for (auto& [prefix, cache] : caches_)
        cache->reset_subscribers();
    ready_ = true;
    note_undecrypted();
    // Waiters are woken even if nothing was written since. A restored store may stand lower.
    revision_ = 0;
    advance(at);
}

void CacheSet::attach_followers() {
    if (!ready_) return;
    announce(revision_);
    for (auto& [caches, is_attached] : followers_) {
        CacheSet* const follower = caches;
        if (is_attached) continue;
        if (follower->posted_resets_ > 1 || follower->backlog_bytes_ > kMaxBacklogBytes) {
            attach_timer_.after(base::Millis(10), [this] { attach_followers(); });
            continue;
        }
        is_attached = true;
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
    constexpr std::size_t kOverheadBytes = 512;
    std::size_t bytes = kOverheadBytes;
    // The record, the object made from it, and the one that it replaces.
    for (const Change& change : changes)
        bytes += kOverheadBytes + 2 * change.source->record.size() +
                 (change.event && change.event->previous ? change.event->previous->size() : 0);
    const auto shared = std::make_shared<const std::vector<Change>>(std::move(changes));
    for (Follower& entry : followers_) {
        CacheSet* const follower = entry.caches;
        if (!entry.is_attached) continue;
        if (follower->backlog_bytes_ > kMaxBacklogBytes) {
            LOG_WARN("apiserver",
                     "an API worker is more than {} MiB of changes behind; its watches end, and it "
                     "gets a new copy of the caches",
                     kMaxBacklogBytes >> 20);
            detach(&entry);
            attach_timer_.after(base::Millis(0), [this] { attach_followers(); });
            continue;
        }
        follower->backlog_bytes_ += bytes;
        follower->loop_.post([follower, shared, revision, bytes] {
            follower->backlog_bytes_ -= bytes;
            bool is_unusual = false;
            for (const auto& [source, event, stretch] : *shared) {
                ObjectCache* cache = follower->cache_of_key(source->key);
                cache->share(stretch);
                if (event)
                    cache->apply(event);
                else
                    cache->apply(*source);
                is_unusual = is_unusual || !event;
            }
            if (is_unusual) follower->note_undecrypted();
            follower->advance(revision);
        });
    }
}

void CacheSet::announce(std::int64_t revision) {
    auto& announced = (sequencer_ != nullptr ? sequencer_ : this)->announced_;
    for (auto known = announced.load(); known < revision;)
        if (announced.compare_exchange_weak(known, revision)) break;
}

bool CacheSet::lags() const {
    // In this order, because a reload clears announced_ after it has posted the resets.
    return sequencer_ != nullptr && (sequencer_->announced_ > revision_ || posted_resets_ > 0);
}

base::Task<void> CacheSet::catch_up() {
    constexpr base::Millis kPatience{1000};
    if (!lags()) co_return base::Status();
    if (const std::int64_t wanted = sequencer_->announced_; posted_resets_ == 0) {
        const bool reached = co_await reach(wanted, kPatience);
        if (reached) co_return base::Status();
    }
    // What was announced may be out of date, or after a restore out of reach.
    CO_TRY_VOID(co_await wait_fresh());
    co_return base::Status();
}

}  // namespace apiserver
