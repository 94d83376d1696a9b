#include "hosts/migration/snapshot_tail.h"

#include <fmt/format.h>

#include "base/blocking.h"
#include "hosts/system/aliases.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

// The current revision, by a linearizable read at the oldest revision that the snapshot has.
base::Result<std::int64_t> probe_revision(StoreSession& source,
                                          const kvstore::SnapshotSummary& snapshot) {
    pb::RangeRequest request;
    request.set_key("/");
    request.set_revision(std::max<std::int64_t>(snapshot.compacted, 1));
    TRY(const auto response, source.call(request));
    return response.header().revision();
}

base::Task<void> read_events(base::Loop* loop, const Target* source, std::int64_t after,
                             kvstore::SnapshotTail* tail) {
    net::GrpcChannel channel(*loop, source->channel());
    CO_TRY(auto stream, co_await channel.open(Rpc<pb::WatchRequest>::kPath, source->timeout));
    pb::WatchRequest request;
    request.mutable_create_request()->set_key(std::string(1, '\0'));
    request.mutable_create_request()->set_range_end(std::string(1, '\0'));
    request.mutable_create_request()->set_start_revision(after + 1);
    CO_TRY_VOID(stream->write(request.SerializeAsString()));
    // No revision is split between two responses.
    while (after < tail->revision) {
        CO_TRY(const auto message, co_await stream->read());
        pb::WatchResponse response;
        if (!message || !response.ParseFromString(*message) || response.canceled())
            co_return base::unavailable("the source ended the watch of its last changes");
        for (auto& event : *response.mutable_events()) {
            const std::int64_t revision = event.kv().mod_revision();
            if (revision != after + 1 && (revision != after || tail->events.empty()))
                co_return base::data_loss(fmt::format("the source skipped revision {}", after + 1));
            after = revision;
            tail->events.push_back(std::move(event));
        }
    }
    co_return base::Status();
}

base::Status read_leases(StoreSession& source, kvstore::SnapshotTail* tail) {
    TRY(const auto list, source.call(pb::LeaseLeasesRequest()));
    std::map<std::int64_t, StoreSession::Answer> responses;
    for (const auto& lease : list.leases()) {
        pb::LeaseTimeToLiveRequest request;
        request.set_id(lease.id());
        responses[lease.id()] = source.begin(request);
    }
    for (auto& [id, response] : responses) {
        TRY(const auto lease, source.read<pb::LeaseTimeToLiveRequest>(std::move(response)));
        if (lease.grantedttl() <= 0)
            return base::unavailable(fmt::format("the source reports no TTL for lease {:x}", id));
        tail->lease_ttl_seconds[id] = lease.grantedttl();
    }
    return {};
}

}  // namespace

base::Status check_not_compacted(StoreSession& source, const kvstore::SnapshotSummary& snapshot) {
    TRY_VOID(probe_revision(source, snapshot));
    return {};
}

base::Result<kvstore::SnapshotTail> read_tail(const Target& source,
                                              const kvstore::SnapshotSummary& snapshot) {
    StoreSession session(source);
    kvstore::SnapshotTail tail;
    TRY(tail.revision, probe_revision(session, snapshot));
    TRY_VOID(base::run_blocking<void>(
        [&](base::Loop& loop) { return read_events(&loop, &source, snapshot.revision, &tail); }));
    TRY_VOID(read_leases(session, &tail));
    TRY(const std::int64_t now, probe_revision(session, snapshot));
    if (now != tail.revision || now < snapshot.revision)
        return base::data_loss("the source is still accepting writes");
    return tail;
}

}  // namespace tools
