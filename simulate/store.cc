#include "simulate/store.h"

#include <algorithm>

#include "kvstore/errors.h"
#include "kvstore/mvcc/record.h"

namespace simulate {
namespace {

namespace pb = etcdserverpb;

constexpr std::int64_t kKeptRevisions = 4096;
constexpr std::uint64_t kMinWriteMicros = 500;
constexpr std::uint64_t kMaxWriteMicros = 1500;

kvstore::RecordView record_of(const kvstore::Event& event) {
    return *kvstore::RecordView::parse(event.record);
}

// Without an `end`, the range is the one key `begin`.
bool is_in_range(const std::string& key, const std::string& begin, const std::string& end) {
    return key == begin || (key > begin && key < end);
}

}  // namespace

class Store::Watch final : public kvstore::Watcher {
  public:
    Watch(Store& store, kvstore::WatchOptions options)
        : store_(store),
          options_(std::move(options)),
          created_(store.revision_),
          delivered_(options_.start_revision == 0 ? created_ : options_.start_revision - 1) {
        store_.watches_.push_back(this);
    }
    ~Watch() override { store_.watches_.remove(this); }

    base::Task<kvstore::WatchUpdate> next() override {
        if (!cancelled_ && delivered_ >= store_.revision_) {
            auto start = [this](base::UniqueFunction<void(int)> resolve) {
                resolve_ = std::move(resolve);
            };
            co_await base::suspend<int>(start);
        }
        if (cancelled_) co_return base::cancelled("the watch was cancelled");
        if (delivered_ < store_.compacted_) co_return kvstore::errors::compacted();
        kvstore::WatchUpdate update;
        for (auto it = store_.history_after(delivered_); it != store_.history_.end(); ++it) {
            if (!is_in_range(it->event->key, options_.key, options_.range_end)) continue;
            if (options_.previous && it->replaced) it->event->previous = it->replaced->record;
            update.events.push_back(it->event);
        }
        update.revision = delivered_ = store_.revision_;
        co_return update;
    }
    void cancel() override {
        cancelled_ = true;
        wake();
    }
    std::int64_t created_revision() const override { return created_; }

    void wake() {
        if (resolve_) std::exchange(resolve_, nullptr)(0);
    }

  private:
    Store& store_;
    const kvstore::WatchOptions options_;
    const std::int64_t created_;
    std::int64_t delivered_;
    bool cancelled_ = false;
    base::UniqueFunction<void(int)> resolve_;
};

void Store::stage(const std::string& key, std::optional<std::string_view> value,
                  std::int64_t lease) {
    const auto present = keys_.find(key);
    const EventPtr replaced = present == keys_.end() ? nullptr : present->second;
    if (!value && !replaced) return;
    const auto before = replaced ? record_of(*replaced) : kvstore::RecordView();
    if (before.lease != 0) leases_.at(before.lease).keys.erase(key);
    if (lease != 0) leases_.at(lease).keys.insert(key);

    kvstore::RecordView record{.key = key, .mod_revision = revision_ + 1, .lease = lease};
    if (value) {
        record.create_revision = replaced ? before.create_revision : record.mod_revision;
        record.version = before.version + 1;
        record.value = *value;
    }
    auto event = std::make_shared<const kvstore::Event>(
        kvstore::Event{!value, key, record.encode(), before.mod_revision});
    history_.push_back({record.mod_revision, event, replaced});
    if (value)
        keys_.insert_or_assign(present, key, std::move(event));
    else
        keys_.erase(present);
}

void Store::commit() {
    auto it = history_after(revision_);
    if (it == history_.end()) return;
    ++revision_;
    for (; it != history_.end(); ++it) {
        trace_hash_ =
            base::Random(trace_hash_ + time_.steady_now().time_since_epoch().count()).next() ^
            std::hash<std::string>()(it->event->record);
        if (!observer_) continue;
        Change change{.revision = revision_, .key = it->event->key};
        if (it->replaced) change.before = record_of(*it->replaced).value;
        if (!it->event->is_delete) change.after = record_of(*it->event).value;
        observer_(change);
    }
    compacted_ = std::max(compacted_, revision_ - kKeptRevisions);
    while (history_.front().revision <= compacted_)
        history_.pop_front();
    for (Watch* watch : watches_)
        watch->wake();
}

std::deque<Store::Version>::const_iterator Store::history_after(std::int64_t revision) const {
    auto it = history_.end();
    while (it != history_.begin() && std::prev(it)->revision > revision)
        --it;
    return it;
}

void Store::set(const std::string& key, std::string_view value) {
    stage(key, value, 0);
    commit();
}

void Store::erase(const std::string& key) {
    stage(key, std::nullopt, 0);
    commit();
}

std::optional<std::string_view> Store::find(const std::string& key) const {
    const auto it = keys_.find(key);
    if (it == keys_.end()) return std::nullopt;
    return record_of(*it->second).value;
}

pb::RangeResponse Store::read(const pb::RangeRequest& request) const {
    const auto wanted = [&](const std::string& key) {
        return is_in_range(key, request.key(), request.range_end());
    };
    // The first change of a key after the requested revision holds the version to return.
    std::map<std::string_view, const kvstore::Event*> found;
    if (request.revision() > 0)
        for (auto it = history_after(request.revision()); it != history_.end(); ++it)
            if (wanted(it->event->key)) found.emplace(it->event->key, it->replaced.get());
    for (auto it = keys_.lower_bound(request.key()); it != keys_.end() && wanted(it->first); ++it)
        found.emplace_hint(found.end(), it->first, it->second.get());

    pb::RangeResponse out;
    out.mutable_header()->set_revision(revision_);
    for (const auto& [key, event] : found) {
        if (event == nullptr) continue;
        out.set_count(out.count() + 1);
        if (request.count_only()) continue;
        out.set_more(request.limit() > 0 && out.count() > request.limit());
        if (out.more()) continue;
        auto* record = out.add_kvs();
        CHECK(record->ParseFromString(event->record));
        if (request.keys_only()) record->clear_value();
    }
    return out;
}

base::Task<pb::RangeResponse> Store::range(pb::RangeRequest request) {
    if (request.revision() > revision_) co_return kvstore::errors::future_revision();
    if (request.revision() > 0 && request.revision() < compacted_)
        co_return kvstore::errors::compacted();
    co_return read(request);
}

base::Result<pb::TxnResponse> Store::apply(const pb::TxnRequest& request) {
    pb::TxnResponse out;
    out.set_succeeded(std::ranges::all_of(request.compare(), [&](const pb::Compare& compare) {
        CHECK(compare.target() == pb::Compare::MOD && compare.result() == pb::Compare::EQUAL);
        const auto it = keys_.find(compare.key());
        return compare.mod_revision() ==
               (it == keys_.end() ? 0 : record_of(*it->second).mod_revision);
    }));
    const auto& operations = out.succeeded() ? request.success() : request.failure();
    for (const auto& operation : operations)
        if (const auto id = operation.request_put().lease(); id != 0 && !leases_.contains(id))
            return kvstore::errors::lease_not_found();
    for (const auto& operation : operations) {
        auto* response = out.add_responses();
        if (operation.has_request_range()) {
            *response->mutable_response_range() = read(operation.request_range());
        } else if (const auto& put = operation.request_put(); operation.has_request_put()) {
            stage(put.key(), put.value(), put.lease());
        } else {
            const auto& removal = operation.request_delete_range();
            CHECK(operation.has_request_delete_range() && removal.range_end().empty());
            response->mutable_response_delete_range()->set_deleted(keys_.count(removal.key()));
            stage(removal.key(), std::nullopt, 0);
        }
    }
    commit();
    out.mutable_header()->set_revision(revision_);
    return out;
}

base::Task<pb::TxnResponse> Store::txn(pb::TxnRequest request) {
    using Outcome = base::Result<pb::TxnResponse>;
    const std::chrono::microseconds latency(
        time_.random().between(kMinWriteMicros, kMaxWriteMicros));
    auto start = [this, latency, &request](base::UniqueFunction<void(Outcome)> resolve) {
        time_.schedule(
            time_.steady_now() + latency,
            [this, &request, done = std::move(resolve)]() mutable { done(apply(request)); });
    };
    co_return co_await base::suspend<Outcome>(start);
}

base::Task<pb::PutResponse> Store::put(pb::PutRequest request) {
    pb::TxnRequest wrapped;
    *wrapped.add_success()->mutable_request_put() = std::move(request);
    CO_TRY(const auto response, co_await txn(std::move(wrapped)));
    pb::PutResponse out;
    *out.mutable_header() = response.header();
    co_return out;
}

base::Task<pb::LeaseGrantResponse> Store::lease_grant(pb::LeaseGrantRequest request) {
    const std::int64_t id = ++last_lease_;
    Lease& lease = leases_.try_emplace(id, time_.loop()).first->second;
    lease.expiry.after(std::chrono::seconds(request.ttl()), [this, id] {
        for (const auto& key : std::exchange(leases_.at(id).keys, {}))
            stage(key, std::nullopt, 0);
        leases_.erase(id);
        commit();
    });
    pb::LeaseGrantResponse out;
    out.set_id(id);
    out.set_ttl(request.ttl());
    co_return out;
}

base::Task<pb::StatusResponse> Store::status() {
    pb::StatusResponse out;
    out.mutable_header()->set_revision(revision_);
    out.set_leader(1);
    co_return out;
}

base::Task<std::shared_ptr<kvstore::Watcher>> Store::watch(kvstore::WatchOptions options) {
    co_return std::make_shared<Watch>(*this, std::move(options));
}

base::Task<pb::DeleteRangeResponse> Store::delete_range(pb::DeleteRangeRequest) {
    co_return base::unimplemented("the simulated datastore does not support DeleteRange");
}
base::Task<pb::CompactionResponse> Store::compact(pb::CompactionRequest) {
    co_return base::unimplemented("the simulated datastore does not support Compact");
}
base::Task<pb::LeaseRevokeResponse> Store::lease_revoke(pb::LeaseRevokeRequest) {
    co_return base::unimplemented("the simulated datastore does not support LeaseRevoke");
}
base::Task<pb::LeaseKeepAliveResponse> Store::lease_keep_alive(std::int64_t) {
    co_return base::unimplemented("the simulated datastore does not support LeaseKeepAlive");
}

}  // namespace simulate
