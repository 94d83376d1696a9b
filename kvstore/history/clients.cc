#include "kvstore/history/clients.h"

#include <fmt/format.h>

#include "base/random.h"
#include "kvstore/proto/rpc.pb.h"

namespace history {
namespace {

namespace pb = etcdserverpb;
namespace wv = watch_validator;
using linearizable::Kind;
using linearizable::Operation;
using std::chrono::steady_clock;
using Channel = std::shared_ptr<net::GrpcChannel>;

constexpr base::Millis kDeadline{3000};
constexpr base::Millis kMarkDeadline{10'000};
constexpr base::Millis kHistoryDeadline{60'000};
constexpr std::size_t kClients = 8;  // without those that stay with one endpoint
constexpr std::size_t kWatchers = 12;
constexpr std::uint64_t kKeys = 5;

struct State : Recording {
    const ClientOptions* options = nullptr;
    base::Loop* loop = nullptr;
    steady_clock::time_point began = steady_clock::now();
    bool ended = false;  // watchers
    std::int64_t first_revision = 0;
    std::uint64_t next_value = 0;

    std::string prefix_end() const {
        return options->prefix.substr(0, options->prefix.size() - 1) + "0";
    }
    std::uint64_t now_us() const {
        return static_cast<std::uint64_t>(
            std::chrono::duration_cast<std::chrono::microseconds>(steady_clock::now() - began)
                .count());
    }
};

Channel channel_to(const State& state, std::size_t first, bool is_pinned = false) {
    net::GrpcChannelOptions options;
    const auto& all = state.options->endpoints;
    for (std::size_t i = 0; i < (is_pinned ? 1 : all.size()); ++i)
        options.endpoints.push_back(all[(first + i) % all.size()]);
    options.tls = state.options->tls;
    options.backoff_max = base::Millis(200);
    options.ping_interval = base::Millis(1000);
    options.ping_timeout = base::Millis(1000);
    return std::make_shared<net::GrpcChannel>(*state.loop, std::move(options));
}

template <class Response, class Request>
base::Task<Response> call(Channel channel, std::string path, Request request) {
    std::string bytes = request.SerializeAsString();
    auto answer = co_await channel->call(std::move(path), std::move(bytes), kDeadline);
    if (!answer) co_return answer.error();
    Response response;
    if (!response.ParseFromString(*answer)) co_return base::data_loss("cannot decode a response");
    co_return response;
}

linearizable::Seen seen_of(const pb::RangeResponse& range) {
    linearizable::Seen seen;
    if (range.kvs_size() == 0) return seen;
    return {true, range.kvs(0).value(), range.kvs(0).mod_revision()};
}

// --- clients

base::Task<void> do_get(Channel channel, Operation* op) {
    pb::RangeRequest request;
    request.set_key(op->key);
    auto answer = co_await call<pb::RangeResponse>(channel, "/etcdserverpb.KV/Range", request);
    if (!answer) co_return answer.error();
    op->seen = seen_of(*answer);
    op->revision = answer->header().revision();
    co_return base::Status();
}

base::Task<void> do_put(Channel channel, Operation* op) {
    pb::PutRequest request;
    request.set_key(op->key);
    request.set_value(*op->value);
    auto answer = co_await call<pb::PutResponse>(channel, "/etcdserverpb.KV/Put", request);
    if (!answer) co_return answer.error();
    op->revision = answer->header().revision();
    co_return base::Status();
}

base::Task<void> do_delete(Channel channel, Operation* op) {
    pb::DeleteRangeRequest request;
    request.set_key(op->key);
    auto answer =
        co_await call<pb::DeleteRangeResponse>(channel, "/etcdserverpb.KV/DeleteRange", request);
    if (!answer) co_return answer.error();
    op->succeeded = answer->deleted() > 0;
    op->revision = answer->header().revision();
    co_return base::Status();
}

// As kube-apiserver writes: if the key is at this revision, put or delete, else read it.
base::Task<void> do_cas(Channel channel, Operation* op) {
    pb::TxnRequest request;
    auto* compare = request.add_compare();
    compare->set_key(op->key);
    compare->set_target(pb::Compare::MOD);
    compare->set_mod_revision(op->expected);
    if (op->value) {
        auto* put = request.add_success()->mutable_request_put();
        put->set_key(op->key);
        put->set_value(*op->value);
    } else {
        request.add_success()->mutable_request_delete_range()->set_key(op->key);
    }
    request.add_failure()->mutable_request_range()->set_key(op->key);
    auto answer = co_await call<pb::TxnResponse>(channel, "/etcdserverpb.KV/Txn", request);
    if (!answer) co_return answer.error();
    op->succeeded = answer->succeeded();
    op->revision = answer->header().revision();
    if (!op->succeeded) op->seen = seen_of(answer->responses(0).response_range());
    co_return base::Status();
}

base::Task<void> perform(Channel channel, Operation* op) {
    switch (op->kind) {
        case Kind::kGet:
            return do_get(channel, op);
        case Kind::kPut:
            return do_put(channel, op);
        case Kind::kDelete:
            return do_delete(channel, op);
        case Kind::kCas:
            break;
    }
    return do_cas(channel, op);
}

base::Awaitable<void> client(State* state, std::size_t number) {
    const bool is_pinned = number >= kClients;
    const std::size_t endpoint = is_pinned ? number - kClients : number;
    Channel channel = channel_to(*state, endpoint, is_pinned);
    base::Random random(state->options->seed * 1000 + number);
    std::map<std::string, std::int64_t> known;  // mod revisions last seen
    for (std::uint64_t process = number; !state->options->is_over();) {
        Operation op;
        op.process = process;
        op.key = fmt::format("{}{}", state->options->prefix, is_pinned ? number : random.below(kKeys));
        const std::uint64_t what = is_pinned ? 4 : random.below(10);
        op.kind = what < 4   ? Kind::kGet
                  : what < 6 ? Kind::kPut
                  : what < 7 ? Kind::kDelete
                             : Kind::kCas;
        if (op.kind == Kind::kCas) op.expected = known[op.key];
        // What is not there is not deleted.
        const bool deletes = op.kind == Kind::kDelete || (op.expected != 0 && random.chance(1, 6));
        if (op.kind != Kind::kGet && !deletes) op.value = std::to_string(++state->next_value);
        op.invoked_us = state->now_us();
        const base::Status done = co_await perform(channel, &op);
        if (done) {
            op.returned_us = state->now_us();
            if (op.seen) known[op.key] = op.seen->found ? op.seen->mod_revision : 0;
            if (op.kind != Kind::kGet && !op.seen) known[op.key] = op.value ? op.revision : 0;
            state->operations.push_back(std::move(op));
            if (is_pinned) state->options->on_put(endpoint);
        } else {
            // What reads were not answered says nothing; what became of a write is unknown, and
            // its client continues under another number.
            if (op.kind != Kind::kGet && net::maybe_processed(done.error()))
                state->operations.push_back(std::move(op));
            process += 1000;
            channel->rotate();
            (void)co_await base::sleep_for(base::Millis(20));
        }
        if (!is_pinned && random.chance(1, 50)) channel->rotate();
        (void)co_await base::sleep_for(base::Millis(random.below(4)));
    }
}

// --- watchers

wv::Record record_of(const mvccpb::KeyValue& kv) {
    return {kv.value(), kv.create_revision(), kv.mod_revision(), kv.version()};
}

wv::Response response_of(const pb::WatchResponse& r) {
    wv::Response out;
    out.revision = r.header().revision();
    out.fragment = r.fragment();
    for (const auto& e : r.events()) {
        wv::Event event;
        event.is_delete = e.type() == mvccpb::Event::DELETE;
        event.key = e.kv().key();
        event.record = record_of(e.kv());
        if (e.has_prev_kv()) event.previous = record_of(e.prev_kv());
        out.events.push_back(std::move(event));
    }
    return out;
}

pb::WatchRequest create_request(const wv::Watch& watch, std::int64_t id, bool progress) {
    pb::WatchRequest request;
    auto* create = request.mutable_create_request();
    create->set_key(watch.key);
    create->set_range_end(watch.range_end);
    create->set_start_revision(watch.start_revision);
    create->set_prev_kv(watch.previous);
    create->set_fragment(watch.fragment);
    create->set_progress_notify(progress);
    create->set_watch_id(id);
    if (watch.no_put) create->add_filters(pb::WatchCreateRequest::NOPUT);
    if (watch.no_delete) create->add_filters(pb::WatchCreateRequest::NODELETE);
    return request;
}

// Two watches on one stream, made again where they left off when it breaks.
class WatcherPair {
  public:
    WatcherPair(State& state, std::size_t number)
        : state_(state), number_(number), random_(state.options->seed * 7919 + number) {
        for (wv::Watch& w : shape_) {
            const bool all = random_.chance(2, 3);
            w.key = state.options->prefix + (all ? "" : std::to_string(random_.below(kKeys)));
            if (all) w.range_end = state.prefix_end();
            w.no_put = random_.chance(1, 6);
            w.no_delete = !w.no_put && random_.chance(1, 6);
            w.previous = random_.chance(1, 2);
            w.fragment = random_.chance(1, 4);
            w.start_revision = state.first_revision + 1;
        }
    }

    static base::Awaitable<void> run(std::shared_ptr<WatcherPair> self, Channel channel) {
        while (!self->state_.ended) {
            co_await self->one_stream(channel);
            channel->rotate();
            (void)co_await base::sleep_for(base::Millis(20));
        }
    }

  private:
    base::Awaitable<void> one_stream(Channel channel) {
        net::Headers metadata{{"hasleader", "true"}};
        auto opened =
            co_await channel->open("/etcdserverpb.Watch/Watch", kDeadline, std::move(metadata));
        if (!opened) co_return;
        stream_ = *opened;
        for (std::size_t i = 0; i < 2; ++i) {
            shape_[i].name =
                fmt::format("watcher {}.{} from {}", number_, i, shape_[i].start_revision);
            live_[i] = &state_.watches.emplace_back(shape_[i]);
            const auto id = static_cast<std::int64_t>(i) + 1;
            const bool progress = state_.options->progress && random_.chance(1, 2);
            const auto request = create_request(shape_[i], id, progress);
            if (!stream_->write(request.SerializeAsString())) co_return;
        }
        const auto until =
            steady_clock::now() + std::chrono::milliseconds(random_.between(500, 4000));
        while (!state_.ended && steady_clock::now() < until) {
            auto message = co_await stream_->read();
            if (!message || !*message) break;
            pb::WatchResponse response;
            if (!response.ParseFromString(**message)) {
                state_.inconsistent_changes.emplace_back("cannot decode a watch response");
                break;
            }
            if (response.canceled()) break;
            if (!response.created()) take(response);
            // Manual progress is for all of the stream's watches.
            if (state_.options->progress && random_.chance(1, 20)) {
                pb::WatchRequest ask;
                ask.mutable_progress_request();
                if (!stream_->write(ask.SerializeAsString())) break;
            }
        }
        stream_->cancel();
        stream_.reset();
    }

    void take(const pb::WatchResponse& response) {
        for (std::size_t i = 0; i < 2; ++i) {
            const auto id = static_cast<std::int64_t>(i) + 1;
            if (response.watch_id() != id && response.watch_id() != -1) continue;
            live_[i]->responses.push_back(response_of(response));
            if (!response.fragment())
                shape_[i].start_revision = std::max(shape_[i].start_revision, next_after(response));
        }
    }
    // Where to go on: behind the last event, or behind what progress promised.
    static std::int64_t next_after(const pb::WatchResponse& response) {
        if (response.events_size() == 0) return response.header().revision() + 1;
        return response.events(response.events_size() - 1).kv().mod_revision() + 1;
    }

    State& state_;
    std::size_t number_;
    base::Random random_;
    wv::Watch shape_[2];
    wv::Watch* live_[2] = {};
    std::shared_ptr<net::GrpcClientStream> stream_;
};

// Everything from the first revision on, read by one watch in peace.
base::Task<void> whole_history(State* state, std::int64_t last) {
    Channel channel = channel_to(*state, 0);
    base::Timer patience(*state->loop);
    patience.after(kHistoryDeadline, [channel] { channel->close(); });
    CO_TRY(const auto stream, co_await channel->open("/etcdserverpb.Watch/Watch", kDeadline));
    wv::Watch all;
    all.key = state->options->prefix;
    all.range_end = state->prefix_end();
    all.start_revision = state->first_revision + 1;
    CO_TRY_VOID(stream->write(create_request(all, 1, false).SerializeAsString()));
    for (std::int64_t at = 0; at < last;) {
        CO_TRY(const auto message, co_await stream->read());
        pb::WatchResponse response;
        if (!message || !response.ParseFromString(*message) || response.canceled())
            co_return base::unavailable(fmt::format("the watch ended after revision {}", at));
        for (const wv::Event& event : response_of(response).events) {
            if (auto wrong = state->changes.add(event))
                state->inconsistent_changes.push_back(std::move(*wrong));
            at = event.record.mod_revision;
        }
    }
    co_return base::Status();
}

// Returns its revision.
base::Task<std::int64_t> write_mark(State* state, std::string key) {
    Channel channel = channel_to(*state, 0);
    pb::PutRequest request;
    request.set_key(std::move(key));
    for (const auto until = steady_clock::now() + kMarkDeadline;;) {
        auto answer = co_await call<pb::PutResponse>(channel, "/etcdserverpb.KV/Put", request);
        if (answer) co_return answer->header().revision();
        if (steady_clock::now() > until) co_return answer.error();
        channel->rotate();
        (void)co_await base::sleep_for(base::Millis(250));
    }
}

}  // namespace

base::Task<Recording> record(base::Loop* loop, ClientOptions options) {
    State state;
    state.options = &options;
    state.loop = loop;
    CO_TRY(state.first_revision, co_await write_mark(&state, "before-" + options.prefix));
    base::TaskGroup clients(*loop);
    base::TaskGroup watchers(*loop);
    for (std::size_t i = 0; i < kClients + options.endpoints.size(); ++i)
        clients.spawn("client", client(&state, i));
    std::vector<Channel> watched;
    for (std::size_t i = 0; i < kWatchers / 2; ++i) {
        watched.push_back(channel_to(state, i));
        watchers.spawn("watcher",
                       WatcherPair::run(std::make_shared<WatcherPair>(state, i), watched.back()));
    }
    while (clients.size() > 0)
        (void)co_await base::sleep_for(base::Millis(20));
    // The last write, so that watches and the history have an end to reach.
    const auto last = co_await write_mark(&state, options.prefix + "end");
    (void)co_await base::sleep_for(base::Millis(300));
    state.ended = true;
    for (const Channel& channel : watched)
        channel->close();
    while (watchers.size() > 0)
        (void)co_await base::sleep_for(base::Millis(20));
    if (!last) co_return last.error().with_context("the datastore accepts no write");
    const base::Status read = co_await whole_history(&state, *last);
    if (!read) co_return read.error().with_context("cannot read the datastore's history");
    co_return std::move(static_cast<Recording&>(state));
}

}  // namespace history
