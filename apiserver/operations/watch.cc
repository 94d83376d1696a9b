#include "apiserver/operations/watch.h"

#include "api/status.h"
#include "base/clock.h"
#include "base/metrics.h"

namespace apiserver {
namespace {

base::Labels watched_resource_labels(const api::ResourceInfo& resource) {
    static auto* custom_resources = new base::LabelLimit(1000);
    std::string group(resource.group);
    std::string plural(resource.plural);
    if (api::find_resource(group, resource.version, plural) == nullptr &&
        !custom_resources->admits(resource.qualified()))
        group = plural = base::LabelLimit::kOverflow;
    return {{"group", std::move(group)}, {"resource", std::move(plural)}};
}

void count_initial_events(const api::ResourceInfo& resource, std::size_t events) {
    if (events == 0) return;
    base::metrics()
        .counter("apiserver_init_events_total",
                 "Number of events that watches began with: the initial state, or missed changes.",
                 watched_resource_labels(resource))
        .add(events);
}

}  // namespace

CacheWatch::CacheWatch(WatchSet& set, ObjectCache& cache, Options options)
    : set_(set),
      cache_(cache),
      options_(std::move(options)),
      shared_match_(set.share_match(options_.selection.signature())),
      began_(base::steady_now()) {}

base::Result<std::shared_ptr<CacheWatch>> CacheWatch::open(WatchSet& set, ObjectCache& cache,
                                                           std::int64_t revision, Options options) {
    TRY_VOID(cache.check_watchable());
    std::shared_ptr<CacheWatch> watch(new CacheWatch(set, cache, std::move(options)));
    const Options& o = watch->options_;
    std::vector<CacheEventPtr> missed;
    if (o.since == 0 || o.initial_events) {
        TRY_VOID(cache.check_decodable(o.selection.prefix()));
        watch->scan_ = std::make_unique<Scan>(cache, o.selection);
        watch->take_scanned_state();
        if (o.initial_events)
            watch->queue_.push_back({{WatchItem::Type::kBookmark, nullptr, revision, true}});
    } else if (cache.events_since(o.since, &missed, o.selection.topic())) {
        for (const auto& event : missed)
            if (auto item = watch->select(event)) watch->queue_.push_back({std::move(*item)});
        count_initial_events(cache.resource(), watch->queue_.size());
    } else {
        // The client will list again, and must not be too late a second time.
        cache.stretch_history();
        return api::expired(o.since, revision);
    }
    watch->initial_ = watch->queue_.size();
    cache.subscribe(watch.get(), o.selection.topic());
    set.schedule(watch.get(), watch->began_);
    return watch;
}

base::SteadyTime CacheWatch::next_due(base::SteadyTime now) const {
    // The last one lets the next watch begin where this one ends, also where nothing has happened.
    constexpr base::Millis kLastBookmark{500};
    constexpr base::Millis kFirstBookmark{15'000};
    const auto end =
        options_.timeout > base::Millis(0) ? began_ + options_.timeout : base::SteadyTime::max();
    if (!options_.bookmarks || end - kLastBookmark <= now) return end;
    // Most watches are of one ConfigMap or Secret, which is as cheap to list again as to resume.
    const base::Millis period = kBookmarkEvery * (options_.selection.is_one_key() ? 10 : 1);
    // Phases are coarse, so that bookmarks wake the loop only ten times a second.
    constexpr base::Millis kPhaseStep{100};
    const auto phase =
        kPhaseStep * static_cast<int>(options_.bookmark_group % (period / kPhaseStep));
    const auto after = std::max(now, began_ + kFirstBookmark);
    const auto tick = after - (after.time_since_epoch() + phase) % period + period;
    return std::min(tick, end - kLastBookmark);
}

void CacheWatch::add_bookmark() {
    WatchItem item{WatchItem::Type::kBookmark, nullptr, cache_.progress()};
    if (has_items() || !offer(item)) push(std::move(item));
}

CacheWatch::~CacheWatch() {
    if (over_) return;
    cache_.unsubscribe(this);
    set_.remove(this);
}

std::pair<bool, bool> CacheWatch::match(const CacheEventPtr& event) const {
    if (shared_match_ && shared_match_->event.lock() == event)
        return {shared_match_->before, shared_match_->now};
    const bool before = event->previous && options_.selection.matches(event->previous);
    const bool now = event->object && options_.selection.matches(event->object);
    if (shared_match_) *shared_match_ = {event, before, now};
    return {before, now};
}

// A change of an object into the selection is an addition to who watches, one out of it a deletion.
std::optional<WatchItem> CacheWatch::select(const CacheEventPtr& change) const {
    const CacheEvent& event = *change;
    const Cached& any = event.shown();
    if (!std::string_view(any.key()).starts_with(options_.selection.prefix())) return std::nullopt;
    const auto [before, now] = match(change);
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
    auto item = select(event);
    if (!item) return;
    const bool defer =
        waiting_ && reader_ && !options_.is_urgent && (deferred_ || set_.should_defer(*event));
    if (defer || has_items() || !offer(*item)) push(std::move(*item), defer);
}

void CacheWatch::deliver() {
    deferred_ = false;
    while (!queue_.empty() && offer(queue_.front().item))
        drop_front();
    if (!queue_.empty()) wake();
}

bool CacheWatch::offer(const WatchItem& item) {
    if (!waiting_ || !reader_ || options_.selection.needs_shown()) return false;
    const auto* resource = options_.resource;
    if (resource == nullptr || !item.object || resource == &item.object->resource())
        return reader_(item);
    const WatchItem shown{item.type, Cached::in_version(item.object, *resource)};
    return shown.object && reader_(shown);
}

void CacheWatch::on_reset() {
    end(api::expired_reset());
}

void CacheWatch::push(WatchItem item, bool defer) {
    // More than fills a few packets gains nothing by waiting.
    constexpr std::size_t kMaxDeferredBytes = 64 << 10;
    if (over_) return;
    const std::size_t bytes = item.object ? item.object->size() : 0;
    queued_bytes_ += bytes;
    if (item.object) item.kept = item.object->keep();
    queue_.push_back({std::move(item), bytes});
    if (!lag_ && is_behind()) {
        lag_ = std::make_unique<Lag>(set_.loop_);
        lag_->timer.every(set_.lag_tick_, [this] { check_lag(); });
        cache_.stretch_history();
    }
    if (!defer || queued_bytes_ > kMaxDeferredBytes) return deliver();
    if (!std::exchange(deferred_, true)) set_.defer(weak_from_this());
}

// Early enough that the cache still has all the events that it has not sent.
bool CacheWatch::is_behind() const {
    return queue_.size() - initial_ > kRecentEvents / 2 || queued_bytes_ > kRecentBytes / 2;
}

void CacheWatch::check_lag() {
    if (!is_behind()) return lag_.reset();
    cache_.stretch_history();
    ++lag_->ticks;
    ++lag_->stalled_ticks;
    const bool is_slow = lag_->stalled_ticks >= kMaxStalledTicks || lag_->ticks >= kMaxBehindTicks;
    if (is_slow && (queue_.size() - initial_ > kMaxQueued || queued_bytes_ > kMaxQueuedBytes))
        cut_off();
}

std::size_t CacheWatch::backlog_bytes() const {
    return queued_bytes_ + queue_.size() * sizeof(Queued) + state_.capacity() * sizeof(CachedPtr) +
           (scan_ ? scan_->held_bytes() : 0);
}

void CacheWatch::cut_off() {
    const bool lacks_state = is_starting() && (options_.since == 0 || options_.initial_events);
    drop_backlog();
    if (!lacks_state) return end({});
    end(base::Error(base::Code::kResourceExhausted, "the client reads the watch too slowly"));
}

void CacheWatch::drop_backlog() {
    queue_.clear();
    scan_.reset();
    state_ = std::vector<CachedPtr>();
    queued_bytes_ = initial_ = state_taken_ = staged_ = 0;
}

void CacheWatch::end(base::Status why) {
    if (over_) return;
    over_ = true;
    ended_ = std::move(why);
    cache_.unsubscribe(this);
    set_.remove(this);
    shared_match_.reset();
    lag_.reset();
    if (on_end_) std::exchange(on_end_, nullptr)();
    wake();
}

void CacheWatch::cancel() {
    drop_backlog();
    end({});
}

void CacheWatch::hand_over() {
    if (!is_idle() || !options_.bookmarks) return cancel();
    add_bookmark();
    end({});
}

void CacheWatch::wake() {
    if (waiting_) std::exchange(waiting_, nullptr)(0);
}

base::Awaitable<std::optional<WatchItem>> CacheWatch::next() {
    for (;;) {
        while (is_idle()) {
            auto start = [this](base::UniqueFunction<void(int)> resolve) {
                waiting_ = std::move(resolve);
            };
            co_await base::suspend<int>(std::move(start));
        }
        auto item = take();
        if (item || (!has_items() && over_)) co_return item;
        if (has_items()) co_await prepare();
    }
}

void CacheWatch::take_scanned_state() {
    if (!scan_->is_complete()) return;
    auto objects = std::exchange(scan_, nullptr)->take();
    if (objects)
        state_ = std::move(*objects);
    else
        drop_backlog();  // on_reset() has ended the watch
}

base::Awaitable<void> CacheWatch::prepare() {
    if (scan_) {
        co_await base::yield();
        if (!scan_) co_return;
        scan_->advance();
        take_scanned_state();
    } else if (auto converted = co_await convert(); !converted) {
        drop_backlog();
        end(std::move(converted));
    }
}

void CacheWatch::stage_state() {
    constexpr std::size_t kAtOnce = 100;
    staged_ = std::min(kAtOnce, state_left());
    initial_ += staged_;
    count_initial_events(cache_.resource(), staged_);
    const auto changes = queue_.begin();
    for (std::size_t i = 0; i < staged_; ++i)
        queue_.insert(changes,
                      Queued{{WatchItem::Type::kAdded, std::move(state_[state_taken_++])}});
    if (state_left() > 0) return;
    state_ = std::vector<CachedPtr>();
    state_taken_ = 0;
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
    if (scan_) return std::nullopt;
    if (staged_ == 0 && state_left() > 0) stage_state();
    if (queue_.empty()) return std::nullopt;
    WatchItem& first = queue_.front().item;
    if (const auto* resource = options_.resource) {
        CachedPtr shown = Cached::in_version(first.object, *resource);
        CachedPtr previous = Cached::in_version(first.previous, *resource);
        if ((first.object && !shown) || (first.previous && !previous)) return std::nullopt;
        first.object = std::move(shown);
        first.previous = std::move(previous);
    }
    std::optional<WatchItem> out(std::move(first));
    drop_front();
    return out;
}

void CacheWatch::drop_front() {
    queued_bytes_ -= queue_.front().bytes;
    queue_.pop_front();
    if (initial_ > 0) --initial_;
    if (staged_ > 0) --staged_;
    if (lag_) lag_->stalled_ticks = 0;
}

}  // namespace apiserver
