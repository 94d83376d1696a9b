#include "tools/coxctl/bench/store_watchers.h"

#include <algorithm>
#include <utility>

#include "api/codec/wire.h"
#include "base/bytes.h"
#include "hosts/system/aliases.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/schema.h"

namespace tools::bench {
namespace {

using std::chrono::steady_clock;

constexpr std::size_t kStampBytes = sizeof(base::SteadyTime::rep);

base::Error why_canceled(std::string_view message) {
    pb::WatchResponse response;
    (void)response.ParseFromString(std::string(message));
    const bool is_compacted = response.compact_revision() > 0;
    return base::unavailable("the server canceled a watch: " + (is_compacted
                                                                    ? "its revision is compacted"
                                                                    : response.cancel_reason()));
}

}  // namespace

void stamp(std::string* value, base::SteadyTime due) {
    std::string bytes;
    base::append_le(&bytes, due.time_since_epoch().count());
    value->replace(0, kStampBytes, bytes);
}

StoreWatchers::StoreWatchers(Thread& thread, StoreChannels& channels, std::string prefix,
                             int count_of_event)
    : thread_(thread),
      channels_(channels),
      prefix_(std::move(prefix)),
      count_of_event_(count_of_event),
      tasks_(thread.loop()) {}

base::Task<void> StoreWatchers::open(int watches, std::int64_t revision) {
    streams_.resize(std::min<std::size_t>(watches, channels_.size()));
    for (int i = 0; i < watches; ++i)
        streams_[i % streams_.size()].push_back(revision);
    for (Stream& stream : streams_)
        tasks_.spawn("watcher", keep_watching(&stream));
    const auto deadline = steady_clock::now() + channels_.timeout();
    while (created_ < watches && steady_clock::now() < deadline)
        (void)co_await base::sleep_for(base::Millis(1));
    if (created_ >= watches) co_return base::Status();
    CO_TRY_VOID(last_error_);
    co_return base::deadline_exceeded("the watches were not created in time");
}

bool StoreWatchers::have_seen(std::int64_t revision) const {
    return std::ranges::all_of(streams_, [revision](const Stream& stream) {
        return std::ranges::min(stream) >= revision;
    });
}

base::Awaitable<void> StoreWatchers::close() {
    return tasks_.stop();
}

base::Awaitable<void> StoreWatchers::keep_watching(Stream* stream) {
    while (!tasks_.stopping()) {
        last_error_ = co_await watch(stream);
        thread_.record(last_error_.error(), steady_clock::now());
        (void)co_await base::sleep_for(base::Millis(100));
    }
}

// Returns only an error.
base::Task<void> StoreWatchers::watch(Stream* stream) {
    CO_TRY(const auto call, co_await channels_.open_watch_stream());
    pb::WatchRequest request;
    pb::WatchCreateRequest& create = *request.mutable_create_request();
    create.set_key(prefix_);
    create.set_range_end(kvstore::schema::prefix_end(prefix_));
    for (const std::int64_t seen : *stream) {
        create.set_watch_id(create.watch_id() + 1);
        create.set_start_revision(seen + 1);
        CO_TRY_VOID(call->write(request.SerializeAsString()));
    }
    for (;;) {
        CO_TRY(const auto response, co_await call->read());
        if (!response) co_return base::unavailable("the watch stream has ended");
        CO_TRY_VOID(take(*response, stream));
    }
}

// Decoding whole responses would make the client the limit.
base::Status StoreWatchers::take(std::string_view response, Stream* stream) {
    constexpr std::array kRecord = {int(mvccpb::Event::kKvFieldNumber)};
    std::uint64_t id = 0;
    std::int64_t seen = 0;
    bool is_created = false;
    std::string_view rest = response;
    for (api::wire::Field field; api::wire::take_field(&rest, &field);) {
        if (field.number == pb::WatchResponse::kCanceledFieldNumber) return why_canceled(response);
        if (field.number == pb::WatchResponse::kCreatedFieldNumber) is_created = true;
        if (field.number == pb::WatchResponse::kWatchIdFieldNumber)
            (void)base::take_varint(&field.varint, &id);
        if (field.number != pb::WatchResponse::kEventsFieldNumber) continue;
        const auto record =
            kvstore::RecordView::parse(api::wire::find(field.bytes, kRecord).value_or(""));
        if (!record) return base::internal_error("cannot decode an event");
        seen = record->mod_revision;
        if (record->value.size() < kStampBytes) continue;
        const base::SteadyTime due(Nanos(base::load_le<Nanos::rep>(&record->value.front())));
        // A put of an earlier load may be applied late.
        if (due >= began_ && due <= steady_clock::now())
            thread_.record({"event", count_of_event_}, due);
    }
    created_ += int(is_created);
    if (seen == 0) return {};
    if (id == 0 || id > stream->size()) return base::internal_error("an event is for no watch");
    if (std::exchange((*stream)[id - 1], seen) >= seen)
        return base::data_loss("a watch has received an event twice, or out of order");
    return {};
}

base::Task<void> KeyWatch::open(StoreChannels* channels, std::string key, std::int64_t revision) {
    CO_TRY(stream_, co_await channels->open_watch_stream());
    deadline_.after(channels->timeout(), [this] {
        is_late_ = true;
        stream_->cancel();
    });
    pb::WatchRequest request;
    request.mutable_create_request()->set_key(std::move(key));
    request.mutable_create_request()->set_start_revision(revision);
    CO_TRY_VOID(stream_->write(request.SerializeAsString()));
    co_return co_await next();
}

base::Task<void> KeyWatch::next() {
    const auto message = co_await stream_->read();
    if (is_late_) co_return base::deadline_exceeded("a watch has no event");
    if (!message) co_return message.error();
    pb::WatchResponse response;
    if (!*message || !response.ParseFromString(**message))
        co_return base::unavailable("the watch stream has ended");
    co_return response.canceled() ? why_canceled(**message) : base::Status();
}

}  // namespace tools::bench
