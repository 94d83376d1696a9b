// Lease/LeaseKeepAlive. etcd's clients renew all their leases on one stream, so each renewal is
// passed on when it is read. The responses keep the order of the requests, as etcd's do.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <utility>

#include "kvstore/node/node.h"
#include "kvstore/server/etcd_service.h"
#include "kvstore/server/grpc_methods.h"

namespace kvstore {
namespace {

// At either limit of unanswered renewals, a stream that has one waits before it reads another.
constexpr std::size_t kMaxRenewalsPerStream = 16'384;
constexpr std::size_t kMaxRenewalsOfAllStreams = 40'000;
constexpr std::uint64_t kRenewalsPerTurn = 256;

// The renewals of one stream that have no response yet. Store loop only.
class KeepAliveStream : public std::enable_shared_from_this<KeepAliveStream> {
  public:
    // `total` counts the renewals of all streams.
    KeepAliveStream(std::shared_ptr<Gate> gate, std::shared_ptr<net::GrpcStream> stream,
                    std::shared_ptr<std::size_t> total)
        : gate_(std::move(gate)), stream_(std::move(stream)), total_(std::move(total)) {}

    // The caller is resolved for each renewal: tokens expire, and roles change.
    void renew(std::int64_t id) {
        // A deque keeps its elements in place.
        Slot* slot = &slots_.emplace_back();
        ++*total_;
        is_resolving_ = true;
        gate_->resolve(*stream_, [self = shared_from_this(), slot, id](base::Result<Caller> who) {
            self->is_resolving_ = false;
            if (!who) return self->complete(slot, who.error());
            auto done = [self, slot](Outcome outcome) { self->complete(slot, std::move(outcome)); };
            self->gate_->node().lease_keep_alive(id, std::move(done), std::move(*who));
            self->wake();
        });
    }

    bool is_idle() const { return slots_.empty(); }
    bool may_read() const {
        return is_idle() ||
               (!is_resolving_ && !has_failed_ && slots_.size() < kMaxRenewalsPerStream &&
                *total_ < kMaxRenewalsOfAllStreams);
    }
    // Returns when those two may have changed. Requires !is_idle().
    base::Awaitable<bool> progress() {
        return base::suspend<bool>(
            [this](base::UniqueFunction<void(bool)> resume) { resume_ = std::move(resume); });
    }

  private:
    using Outcome = base::Result<etcdserverpb::LeaseKeepAliveResponse>;
    using Slot = std::optional<Outcome>;

    void complete(Slot* slot, Outcome outcome) {
        has_failed_ = has_failed_ || !outcome;
        *slot = std::move(outcome);
        while (!slots_.empty()) {
            const Slot first = std::exchange(slots_.front(), std::nullopt);
            if (!first) return;
            slots_.pop_front();
            --*total_;
            const base::Status sent =
                *first ? stream_->write_frame(net::share(framed(**first))) : first->error();
            if (!sent) stream_->finish(sent);
            wake();
        }
    }

    void wake() {
        if (resume_) std::exchange(resume_, nullptr)(true);
    }

    std::shared_ptr<Gate> gate_;
    std::shared_ptr<net::GrpcStream> stream_;
    std::shared_ptr<std::size_t> total_;
    std::deque<Slot> slots_;
    base::UniqueFunction<void(bool)> resume_;
    bool is_resolving_ = false;
    bool has_failed_ = false;
};

// Returns how the stream ends, unless a renewal ends it first.
base::Task<void> read_renewals(std::shared_ptr<net::GrpcStream> stream,
                               std::shared_ptr<KeepAliveStream> renewals) {
    for (std::uint64_t count = 1; !stream->closed(); ++count) {
        CO_TRY(const auto message, co_await stream->read());
        if (!message) break;
        etcdserverpb::LeaseKeepAliveRequest request;
        if (!request.ParseFromString(*message)) co_return unreadable_message();
        renewals->renew(request.id());
        if (count % kRenewalsPerTurn == 0) co_await base::yield();
        while (!renewals->may_read())
            co_await renewals->progress();
    }
    co_return base::Status();
}

base::Awaitable<void> serve_keep_alive(std::shared_ptr<net::GrpcStream> stream,
                                       std::shared_ptr<KeepAliveStream> renewals) {
    const base::Status end = co_await read_renewals(stream, renewals);
    while (!renewals->is_idle())
        co_await renewals->progress();
    stream->finish(end);
}

}  // namespace

void add_keep_alive_service(GatedService& service) {
    auto serve = [gate = service.gate, total = std::make_shared<std::size_t>(0)](
                     const std::shared_ptr<net::GrpcStream>& stream) {
        return serve_keep_alive(stream, std::make_shared<KeepAliveStream>(gate, stream, total));
    };
    service.streaming("/etcdserverpb.Lease/LeaseKeepAlive", std::move(serve));
}

}  // namespace kvstore
