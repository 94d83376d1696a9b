#include "apiserver/operations/watch.h"

#include "api/status.h"

namespace apiserver {

CacheWatch::CacheWatch(base::Loop& loop, ObjectCache& cache, Options options)
    : cache_(cache), options_(std::move(options)), bookmark_(loop) {}

base::Result<std::shared_ptr<CacheWatch>> CacheWatch::open(base::Loop& loop, ObjectCache& cache,
                                                           std::int64_t revision, Options options) {
    std::shared_ptr<CacheWatch> watch(new CacheWatch(loop, cache, std::move(options)));
    const Options& o = watch->options_;
    std::vector<CacheEventPtr> missed;
    if (o.since == 0 || o.initial_events) {
        TRY_VOID(cache.check_decodable(o.selection.prefix()));
        cache.for_each(o.selection.prefix(), [&](const CachedPtr& object) {
            if (o.selection.matches(*object))
                watch->queue_.push_back({{WatchItem::Type::kAdded, object}});
            return true;
        });
        if (o.initial_events)
            watch->queue_.push_back({{WatchItem::Type::kBookmark, nullptr, revision, true}});
    } else if (cache.events_since(o.since, &missed)) {
        for (const auto& event : missed)
            if (auto item = watch->select(*event)) watch->queue_.push_back({std::move(*item)});
    } else {
        return api::expired(o.since, revision);
    }
    watch->initial_ = watch->queue_.size();
    cache.subscribe(watch.get());
    if (o.bookmarks)
        watch->bookmark_.every(kBookmarkEvery, [w = watch.get()] { w->add_bookmark(); });
    return watch;
}

void CacheWatch::add_bookmark() {
    push({WatchItem::Type::kBookmark, nullptr, cache_.progress()});
}

CacheWatch::~CacheWatch() {
    cache_.unsubscribe(this);
}

// A change of an object into the selection is an addition to who watches, one out of it a deletion.
std::optional<WatchItem> CacheWatch::select(const CacheEvent& event) const {
    const Cached& any = event.shown();
    if (!std::string_view(any.key()).starts_with(options_.selection.prefix())) return std::nullopt;
    const bool before = event.previous && options_.selection.matches(*event.previous);
    const bool now = event.object && options_.selection.matches(*event.object);
    if (now && before && options_.selection.needs_shown())
        return WatchItem{.type = WatchItem::Type::kModified,
                         .object = event.object,
                         .previous = event.previous->at(event.revision)};
    if (now)
        return WatchItem{before ? WatchItem::Type::kModified : WatchItem::Type::kAdded,
                         event.object};
    if (!before) return std::nullopt;
    if (!event.object) return WatchItem{WatchItem::Type::kDeleted, event.tombstone};
    // It shows the last state that was selected, at the revision of the change.
    return WatchItem{WatchItem::Type::kDeleted, event.previous->at(event.revision)};
}

void CacheWatch::on_event(const CacheEventPtr& event) {
    if (auto item = select(*event); item && !offer(*item)) push(std::move(*item));
}

// Somebody waits only while the queue is empty, so nothing is overtaken.
bool CacheWatch::offer(const WatchItem& item) {
    if (!waiting_ || !reader_ || options_.selection.needs_shown()) return false;
    const auto* resource = options_.resource;
    if (resource == nullptr || resource == &item.object->resource()) return reader_(item);
    const WatchItem shown{item.type, Cached::in_version(item.object, *resource)};
    return shown.object && reader_(shown);
}

void CacheWatch::on_reset() {
    end(api::expired_reset());
}

void CacheWatch::push(WatchItem item) {
    if (over_) return;
    const std::size_t bytes = item.object ? item.object->bytes().size() : 0;
    if (queue_.size() - initial_ >= kMaxQueued ||
        (!queue_.empty() && queued_bytes_ + bytes > kMaxQueuedBytes)) {
        queue_.clear();
        return end(
            base::Error(base::Code::kResourceExhausted, "the client reads the watch too slowly"));
    }
    queued_bytes_ += bytes;
    if (item.object) item.kept = item.object->keep();
    queue_.push_back({std::move(item), bytes});
    wake();
}

void CacheWatch::end(base::Status why) {
    if (over_) return;
    over_ = true;
    ended_ = std::move(why);
    cache_.unsubscribe(this);
    bookmark_.cancel();
    wake();
}

void CacheWatch::cancel() {
    queue_.clear();
    end({});
}

void CacheWatch::wake() {
    if (waiting_) std::exchange(waiting_, nullptr)(0);
}

base::Awaitable<std::optional<WatchItem>> CacheWatch::next() {
    for (;;) {
        while (queue_.empty() && !over_) {
            auto start = [this](base::UniqueFunction<void(int)> resolve) {
                waiting_ = std::move(resolve);
            };
            co_await base::suspend<int>(std::move(start));
        }
        auto item = take();
        if (item || (queue_.empty() && over_)) co_return item;
        if (queue_.empty()) continue;
        if (auto converted = co_await convert(); !converted) {
            queue_.clear();
            end(std::move(converted));
        }
    }
}

base::Task<void> CacheWatch::convert() {
    // All that is there, but not so much that its reader waits for what he cannot take yet.
    constexpr std::size_t kAtOnce = 100;
    std::vector<CachedPtr> objects;
    for (auto next = queue_.begin(); next != queue_.end() && objects.size() < kAtOnce; ++next)
        for (const auto& one : {next->item.object, next->item.previous})
            if (one) objects.push_back(one);
    return options_.convert(std::move(objects));
}

std::optional<WatchItem> CacheWatch::take() {
    while (auto item = pop()) {
        const bool now = !item->object || options_.selection.matches_shown(*item->object);
        const bool before = item->previous && options_.selection.matches_shown(*item->previous);
        if (now && item->previous && !before) item->type = WatchItem::Type::kAdded;
        if (now) return item;
        if (before) return WatchItem{WatchItem::Type::kDeleted, item->previous};
    }
    return std::nullopt;
}

std::optional<WatchItem> CacheWatch::pop() {
    if (queue_.empty()) return std::nullopt;
    auto& [first, bytes] = queue_.front();
    if (const auto* resource = options_.resource) {
        CachedPtr shown = Cached::in_version(first.object, *resource);
        CachedPtr previous = Cached::in_version(first.previous, *resource);
        if ((first.object && !shown) || (first.previous && !previous)) return std::nullopt;
        first.object = std::move(shown);
        first.previous = std::move(previous);
    }
    std::optional<WatchItem> out(std::move(first));
    queued_bytes_ -= bytes;
    queue_.pop_front();
    if (initial_ > 0) --initial_;
    return out;
}

}  // namespace apiserver
