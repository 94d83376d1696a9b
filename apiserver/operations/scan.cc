#include "apiserver/operations/scan.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/status.h"

namespace apiserver {

Scan::Scan(ObjectCache& cache, const Selection& selection, std::string from, std::size_t most,
           Undone undone)
    : cache_(cache),
      selection_(selection),
      next_key_(std::move(from)),
      most_(most),
      undone_(std::move(undone)),
      generation_(cache.scan_results().generation()) {
    if (undone_.empty() && cache.objects().size() >= kMinSharedObjects && selection.topic().empty())
        if (const auto signature = selection.signature(); !signature.empty())
            query_ = fmt::format("{} {} {}{}", most, next_key_.size(), next_key_, signature);
    if (const auto* known = cache.scan_results().find(query_)) {
        found_ = *known;
        end_walk();
    }
    advance();
    if (is_walking_) cache_.subscribe(this, selection_.topic());
}

void Scan::advance() {
    if (is_walking_) walk();
    while (!is_walking_ && !undone_.empty()) {
        CachedPtr old = std::move(undone_.extract(undone_.begin()).mapped());
        if (old && selection_.matches(old)) found_.push_back(std::move(old));
        if (base::turn_is_over()) return;
    }
}

void Scan::walk() {
    // Without a selector, reading the clock costs more than taking an object.
    const std::size_t stride = selection_.everything() ? 1024 : 1;
    std::size_t visited = 0;
    const Cached* paused_after = nullptr;
    const auto visit = [&](const CachedPtr& object) {
        if (!undone_.contains(object->key()) && selection_.matches(object))
            found_.push_back(object);
        if (found_.size() == most_) return false;
        if (++visited % stride == 0 && base::turn_is_over()) paused_after = object.get();
        return paused_after == nullptr;
    };
    selection_.for_each_candidate(cache_, visit, next_key_);
    if (paused_after == nullptr) return end_walk();
    next_key_ = paused_after->key() + '\0';
}

void Scan::end_walk() {
    if (std::exchange(is_walking_, false)) cache_.unsubscribe(this);
    unchanged_ = std::ssize(found_);
}

base::Result<std::vector<CachedPtr>> Scan::take() {
    CHECK(is_complete());
    if (was_reset_) return api::too_many_requests("storage is (re)initializing", 1);
    std::ranges::inplace_merge(found_, found_.begin() + unchanged_, {}, &Cached::key);
    found_.resize(std::min(found_.size(), most_));
    if (!query_.empty()) cache_.scan_results().add(query_, found_, generation_);
    return std::move(found_);
}

std::size_t Scan::held_bytes() const {
    constexpr std::size_t kUndoneBytes = 1024;  // a key and an old object, roughly
    return found_.capacity() * sizeof(CachedPtr) + undone_.size() * kUndoneBytes;
}

void Scan::on_event(const CacheEventPtr& event) {
    const std::string& key = event->shown().key();
    if (key >= next_key_ && key.starts_with(selection_.prefix()))
        undone_.try_emplace(key, event->previous);
}

void Scan::on_reset() {
    was_reset_ = true;
    end_walk();
}

}  // namespace apiserver
