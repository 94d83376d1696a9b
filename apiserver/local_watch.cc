#include "apiserver/local_watch.h"

#include <deque>
#include <mutex>

namespace apiserver {

namespace {

using Events = std::deque<api::WatchEvent>;
using Filter = std::shared_ptr<const api::FieldFilter>;

api::WatchEvent to_event(const WatchItem& item, const Filter& filter) {
    api::WatchEvent event;
    event.type = static_cast<api::EventType>(item.type);
    event.initial_events_end = item.initial_events_end;
    if (item.object) {
        event.object = decode_filtered(*item.object, filter.get());
        event.filtered = filter != nullptr;
    } else {
        auto mark = std::make_shared<api::meta::PartialObjectMetadata>();
        mark->mutable_metadata()->set_resourceversion(std::to_string(item.revision));
        event.object = std::move(mark);
    }
    return event;
}

// What lies between the two loops. Any thread.
class Mailbox {
  public:
    struct Content {
        Events events;
        std::optional<base::Status> end;  // behind them
        std::size_t bytes = 0;

        bool is_full() const { return events.size() >= kEventsAhead || bytes >= kBytesAhead; }
    };

    bool is_full() {
        const std::lock_guard lock(mutex_);
        return content_.is_full();
    }
    void put(const WatchItem& item, const Filter& filter) {
        api::WatchEvent event = to_event(item, filter);
        std::unique_lock lock(mutex_);
        if (item.object) content_.bytes += item.object->size();
        content_.events.push_back(std::move(event));
        wake(std::move(lock));
    }
    // The first reason counts.
    void close(base::Status why) {
        std::unique_lock lock(mutex_);
        if (!content_.end) content_.end = std::move(why);
        wake(std::move(lock));
    }
    Content take() {
        std::unique_lock lock(mutex_);
        Content out{std::exchange(content_.events, {}), content_.end,
                    std::exchange(content_.bytes, 0)};
        wake(std::move(lock));
        return out;
    }
    // Waits while the box is full (true) or empty (false), unless it is closed.
    base::Awaitable<int> wait_while(bool full) {
        return base::suspend<int>([this, full](base::UniqueFunction<void(int)> resolve) {
            const std::lock_guard lock(mutex_);
            if (content_.end || !(full ? content_.is_full() : content_.events.empty()))
                return resolve(0);
            waiting_ = std::move(resolve);
        });
    }

  private:
    void wake(std::unique_lock<std::mutex> lock) {
        auto waiting = std::exchange(waiting_, nullptr);
        lock.unlock();
        if (waiting) waiting(0);
    }

    std::mutex mutex_;
    Content content_;
    // The reader of an empty box, or the writer of a full one.
    base::UniqueFunction<void(int)> waiting_;
};

base::Awaitable<void> fill(std::shared_ptr<Mailbox> box, std::shared_ptr<CacheWatch> watch,
                           Filter filter) {
    watch->offer_to([box, filter](const WatchItem& item) {
        if (box->is_full()) return false;
        box->put(item, filter);
        return true;
    });
    for (;;) {
        const auto item = co_await watch->next();
        if (!item) break;
        if (box->is_full()) co_await box->wait_while(true);
        box->put(*item, filter);
    }
    box->close(watch->ended());
}

class LocalWatch final : public api::WatchStream {
  public:
    LocalWatch(base::Loop& api_loop, std::shared_ptr<CacheWatch> watch, Filter filter)
        : api_loop_(api_loop), watch_(watch) {
        boost::asio::co_spawn(api_loop.context(), fill(box_, std::move(watch), std::move(filter)),
                              [box = box_](const std::exception_ptr& failure) {
                                  if (failure) box->close(base::internal_error("the watch failed"));
                              });
    }
    ~LocalWatch() override { cancel(); }

    base::Task<std::optional<api::WatchEvent>> next() override {
        while (!cancelled_ && taken_.events.empty() && !taken_.end) {
            taken_ = box_->take();
            if (taken_.events.empty() && !taken_.end) co_await box_->wait_while(false);
        }
        if (cancelled_) co_return base::cancelled("the watch was cancelled");
        if (taken_.events.empty()) {
            CO_TRY_VOID(*taken_.end);
            co_return std::optional<api::WatchEvent>();
        }
        std::optional<api::WatchEvent> event(std::move(taken_.events.front()));
        taken_.events.pop_front();
        co_return event;
    }

    void cancel() override {
        if (std::exchange(cancelled_, true)) return;
        box_->close({});
        api_loop_.post([weak = watch_] {
            if (const auto watch = weak.lock()) watch->cancel();
        });
    }

  private:
    base::Loop& api_loop_;
    std::weak_ptr<CacheWatch> watch_;  // fill() has it, and it ends on that loop
    std::shared_ptr<Mailbox> box_ = std::make_shared<Mailbox>();
    Mailbox::Content taken_;
    bool cancelled_ = false;
};

}  // namespace

api::ObjectPtr decode_filtered(const Cached& object, const api::FieldFilter* filter) {
    if (filter == nullptr) return object.object();
    auto out = filter->decode(object.resource().prototype(), object.message());
    return out ? out : object.object();  // one that is nested too deeply for protobuf
}

std::shared_ptr<api::WatchStream> make_local_watch(base::Loop& api_loop,
                                                   std::shared_ptr<CacheWatch> watch,
                                                   Filter filter) {
    return std::make_shared<LocalWatch>(api_loop, std::move(watch), std::move(filter));
}

}  // namespace apiserver
