#include "tools/coxctl/bench/load.h"

#include <fmt/format.h>

#include <charconv>
#include <deque>

#include "api/codec/wire.h"
#include "base/blocking.h"
#include "base/random.h"
#include "hosts/coordination/requests.h"
#include "hosts/system/aliases.h"
#include "kvstore/errors.h"
#include "kvstore/mvcc/schema.h"

namespace tools::bench {
namespace {

using std::chrono::steady_clock;

// Values are windows of so many random bytes, so that neither the log nor a table compresses them.
constexpr std::size_t kValuePoolBytes = 16 << 20;

double thread_cpu_seconds() {
    timespec time{};
    ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return double(time.tv_sec) + double(time.tv_nsec) / 1e9;
}

const std::string& value_pool() {
    static const std::string pool = base::random_bytes(2 * kValuePoolBytes);
    return pool;
}

// One measurement, on one loop.
class Run {
  public:
    struct Plan {
        const Target* target = nullptr;
        const Options* options = nullptr;
        std::string prefix;
        Written* written = nullptr;
        std::int64_t most_timed_puts = 0;
        Workload workload = Workload::kPut;
        int clients = 1;
    };

    Run(base::Loop& loop, Plan plan)
        : plan_(std::move(plan)),
          target_(*plan_.target),
          options_(*plan_.options),
          clients_(loop),
          watchers_(loop) {
        const auto& endpoints = target_.endpoints;
        // Each endpoint gets equally many.
        while (std::ssize(channels_) < options_.connections)
            for (const net::Endpoint& endpoint : endpoints)
                channels_.emplace_back(loop, target_.only(endpoint).channel());
    }

    base::Task<Measurement> measure() {
        (void)value_pool();
        const std::size_t connections = channels_.size();
        for (std::size_t i = 0; i < connections; ++i) {
            const std::size_t watches =
                plan_.workload == Workload::kWatch ? (options_.watchers + i) / connections : 0;
            clients_.spawn("connect", connect(&channels_[i], watches));
        }
        co_await wait_until([this] { return clients_.size() == 0 && !awaits(uncreated_watches_); });
        const double cpu_before = thread_cpu_seconds();
        began_ = ended_ = steady_clock::now();
        for (int i = 0; i < plan_.clients; ++i)
            clients_.spawn("client", run_client());
        co_await wait_until(
            [this] { return clients_.size() == 0 && !awaits(undelivered_events_); });
        out_.seconds = std::chrono::duration<double>(ended_ - began_).count();
        out_.client_cpu_share = (thread_cpu_seconds() - cpu_before) /
                                std::chrono::duration<double>(steady_clock::now() - began_).count();
        const base::Status outcome = status_;
        for (net::GrpcChannel& channel : channels_)
            channel.close();
        co_await wait_until([this] { return watchers_.size() == 0; });
        CO_TRY_VOID(outcome);
        co_return std::move(out_);
    }

  private:
    // The first error counts.
    void fail(const base::Error& error) {
        if (status_) status_ = error;
    }
    void fail(base::Error error, const net::GrpcChannel& channel) {
        if (kvstore::errors::is(error, kvstore::errors::no_space()))
            error.message +=
                ". It now rejects all puts. To make room, run coxctl compact with the revision "
                "from coxctl status, which discards all history, then coxctl defrag, and coxctl "
                "alarm disarm";
        fail(error.with_context(channel.endpoint().to_string()));
    }

    // Whether it is still worth waiting for `missing` responses of the watch streams.
    bool awaits(std::int64_t missing) {
        if (missing < 0) fail(base::data_loss("the watchers received more events than were put"));
        if (missing > 0 && steady_clock::now() > ended_ + target_.timeout)
            fail(base::deadline_exceeded(
                fmt::format("the watchers still wait for {} events or responses", missing)));
        return missing > 0 && status_;
    }

    base::Awaitable<void> wait_until(std::function<bool()> is_done) {
        for (int turn = 0; !is_done(); ++turn) {
            if (turn % 10 == 0 && !options_.on_progress(out_.count))
                fail(base::cancelled("interrupted"));
            (void)co_await base::sleep_for(base::Millis(10));
        }
    }

    std::string key_of(std::int64_t number) const {
        return fmt::format("{}{:08x}-{}", plan_.prefix, std::uint32_t(number) * 2654435761U,
                           number);
    }

    void fill_put(pb::PutRequest* put) {
        put->set_key(key_of(plan_.written->keys++));
        put->set_value(
            value_pool().data() + random_.below(value_pool().size() - options_.value_bytes + 1),
            options_.value_bytes);
        if (plan_.workload != Workload::kWatch) return;
        put_times_.push_back(steady_clock::now());
        undelivered_events_ += options_.watchers;
    }

    // The number of operations in the next request, or 0 at the end.
    std::int64_t take_operations() {
        const bool writes = plan_.workload != Workload::kGet;
        std::int64_t count = writes ? options_.batch : 1;
        if (options_.operations > 0) {
            count = std::min(count, options_.operations - operations_);
        } else if (operations_ > 0) {
            out_.is_cut_short = writes && operations_ >= plan_.most_timed_puts;
            if (out_.is_cut_short || steady_clock::now() > began_ + options_.duration) count = 0;
        }
        operations_ += count;
        return status_ ? count : 0;
    }

    std::pair<const char*, std::string> next_request(std::int64_t operations) {
        if (plan_.workload == Workload::kGet) {
            auto get = hosts::range_of(key_of(std::int64_t(random_.below(plan_.written->keys))));
            get.set_serializable(options_.is_serializable);
            return {Rpc<pb::RangeRequest>::kPath, get.SerializeAsString()};
        }
        if (options_.batch == 1) {
            pb::PutRequest put;
            fill_put(&put);
            return {Rpc<pb::PutRequest>::kPath, put.SerializeAsString()};
        }
        pb::TxnRequest txn;
        while (txn.success_size() < operations)
            fill_put(txn.add_success()->mutable_request_put());
        return {Rpc<pb::TxnRequest>::kPath, txn.SerializeAsString()};
    }

    // Like etcd's client, it sends each request to the next endpoint.
    base::Awaitable<void> run_client() {
        constexpr int kFoundKey[] = {pb::RangeResponse::kKvsFieldNumber};
        while (const std::int64_t operations = take_operations()) {
            net::GrpcChannel& channel = channels_[requests_++ % channels_.size()];
            auto [path, request] = next_request(operations);
            const auto sent = steady_clock::now();
            const auto response = co_await channel.call(path, std::move(request), target_.timeout,
                                                        target_.metadata());
            ended_ = steady_clock::now();
            if (!response) {
                const base::Code code = response.error().code;
                if (plan_.workload != Workload::kGet && net::maybe_processed(response.error()) &&
                    (code == base::Code::kDeadlineExceeded || code == base::Code::kUnavailable))
                    plan_.written->has_unanswered_put = true;
                fail(response.error(), channel);
            } else if (plan_.workload == Workload::kGet && !api::wire::find(*response, kFoundKey)) {
                fail(base::data_loss("a key that was put is missing"), channel);
            } else if (plan_.workload != Workload::kWatch) {
                out_.count += operations;
                out_.latencies.add(ended_ - sent);
            }
        }
    }

    // The handshake is not part of the measurement. A linearizable read also makes sure that the
    // member has all keys, and none of them arrives as an event.
    base::Awaitable<void> connect(net::GrpcChannel* channel, std::size_t watches) {
        const auto get = hosts::range_of(plan_.prefix);
        const auto response =
            co_await channel->call(Rpc<pb::RangeRequest>::kPath, get.SerializeAsString(),
                                   target_.timeout, target_.metadata());
        if (!response) co_return fail(response.error(), *channel);
        uncreated_watches_ += std::int64_t(watches);
        if (watches > 0) watchers_.spawn("watcher", run_watcher(channel, watches));
    }

    base::Awaitable<void> run_watcher(net::GrpcChannel* channel, std::size_t watches) {
        const base::Status ended = co_await watch(channel, watches);
        fail(ended.error(), *channel);
    }

    // Returns only an error.
    base::Task<void> watch(net::GrpcChannel* channel, std::size_t watches) {
        CO_TRY(const auto stream, co_await channel->open(Rpc<pb::WatchRequest>::kPath,
                                                         target_.timeout, target_.metadata()));
        pb::WatchRequest request;
        request.mutable_create_request()->set_key(plan_.prefix);
        request.mutable_create_request()->set_range_end(kvstore::schema::prefix_end(plan_.prefix));
        for (std::size_t i = 0; i < watches; ++i)
            CO_TRY_VOID(stream->write(request.SerializeAsString()));
        for (;;) {
            CO_TRY(const auto message, co_await stream->read());
            if (!message) co_return base::unavailable("the watch stream has ended");
            CO_TRY_VOID(take_watch_response(*message));
        }
    }

    // Decoding whole events would make the client the limit.
    base::Status take_watch_response(std::string_view message) {
        constexpr int kEventKey[] = {mvccpb::Event::kKvFieldNumber,
                                     mvccpb::KeyValue::kKeyFieldNumber};
        const auto now = ended_ = steady_clock::now();
        std::string_view rest = message;
        for (api::wire::Field field; api::wire::take_field(&rest, &field);) {
            if (field.number == pb::WatchResponse::kCreatedFieldNumber) --uncreated_watches_;
            if (field.number == pb::WatchResponse::kCanceledFieldNumber) {
                pb::WatchResponse response;
                (void)response.ParseFromString(std::string(message));
                return base::unavailable("the server canceled a watch: " +
                                         response.cancel_reason());
            }
            if (field.number != pb::WatchResponse::kEventsFieldNumber) continue;
            const std::string_view key = api::wire::find(field.bytes, kEventKey).value_or("");
            std::int64_t number = -1;
            std::from_chars(key.data() + key.rfind('-') + 1, key.data() + key.size(), number);
            if (number < first_key_ || number >= plan_.written->keys)
                return base::data_loss("a watcher received an event for a key that was not put");
            out_.latencies.add(now - put_times_[number - first_key_]);
            ++out_.count;
            --undelivered_events_;
        }
        return {};
    }

    const Plan plan_;
    const Target& target_;
    const Options& options_;
    const std::int64_t first_key_ = plan_.written->keys;
    base::Random random_{base::entropy64()};
    std::deque<net::GrpcChannel> channels_;
    base::TaskGroup clients_;
    base::TaskGroup watchers_;

    base::Status status_;
    base::SteadyTime began_;
    base::SteadyTime ended_ = steady_clock::now();  // the last response
    std::int64_t operations_ = 0;                   // that were sent
    std::size_t requests_ = 0;
    std::vector<base::SteadyTime> put_times_;  // of the watched keys, from first_key_ on
    std::int64_t uncreated_watches_ = 0;
    std::int64_t undelivered_events_ = 0;
    Measurement out_;
};

// A datastore that reaches its quota rejects all writes, until an operator has made room.
std::int64_t most_timed_puts(const Target& target, int value_bytes) {
    constexpr std::int64_t kDefaultQuotaBytes = std::int64_t{2} << 30;  // etcd reports it since 3.6
    constexpr std::int64_t kBytesPerKey = 100;
    // With authentication, only root may get the status.
    const auto status = target.call(pb::StatusRequest()).value_or(pb::StatusResponse());
    const std::int64_t quota = status.dbsizequota() > 0 ? status.dbsizequota() : kDefaultQuotaBytes;
    const std::int64_t left =
        quota > status.dbsize() ? quota - status.dbsize() : kDefaultQuotaBytes;
    return std::min(left / 4, std::int64_t{256} << 20) / (value_bytes + kBytesPerKey);
}

}  // namespace

Load::Load(Target target)
    : target_(std::move(target)),
      prefix_(fmt::format("coxctl-bench/{:08x}/", std::uint32_t(base::entropy64()))) {}

base::Result<Measurement> Load::measure(Workload workload, int clients, const Options& options) {
    CHECK(workload != Workload::kGet || keys() > 0);
    CHECK(std::size_t(options.value_bytes) <= value_pool().size());
    // An earlier token may have expired.
    if (!target_.user.empty()) TRY_VOID(target_.sign_in());
    const std::int64_t most_puts = most_timed_puts(target_, options.value_bytes);
    return base::run_blocking<Measurement>([&](base::Loop& loop) -> base::Task<Measurement> {
        Run run(loop, {&target_, &options, prefix_, &written_, most_puts, workload, clients});
        co_return co_await run.measure();
    });
}

base::Status Load::remove_keys() {
    // etcd serves no other write during a deletion, and takes seconds for 100,000 keys.
    constexpr std::int64_t kKeysPerSlice = 5000;
    if (keys() == 0) return {};
    if (!target_.user.empty()) TRY_VOID(target_.sign_in());
    const std::int64_t slices = keys() / kKeysPerSlice + 1;
    const auto bound = [&](std::int64_t slice) {
        return slice == slices ? kvstore::schema::prefix_end(prefix_)
                               : fmt::format("{}{:08x}", prefix_, (slice << 32) / slices);
    };
    for (std::int64_t slice = 0; slice < slices; ++slice)
        TRY_VOID(target_.call(hosts::deletion_of(bound(slice), bound(slice + 1))));
    if (written_.has_unanswered_put)
        return base::unavailable("a put without a response may still be applied");
    return {};
}

}  // namespace tools::bench
