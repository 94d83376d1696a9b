// MvccStore's reads: ranges at a revision, compares, history.

#include <algorithm>

#include "kvstore/errors.h"
#include "kvstore/mvcc/key_counts.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/record_cursor.h"
#include "kvstore/mvcc/response_memory.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/proto/rpc.pb.h"

namespace kvstore {

namespace pb = etcdserverpb;
using schema::KeyInterval;

namespace {

RecordView parse_or_die(std::string_view bytes) {
    auto record = RecordView::parse(bytes);
    CHECK(record.has_value(), "a record of {} bytes in the database is not a KeyValue",
          bytes.size());
    return *record;
}

}  // namespace

bool is_plain(const pb::RangeRequest& r) {
    const bool by_key =
        r.sort_target() == pb::RangeRequest::KEY && r.sort_order() != pb::RangeRequest::DESCEND;
    const bool filtered = r.min_mod_revision() != 0 || r.max_mod_revision() != 0 ||
                          r.min_create_revision() != 0 || r.max_create_revision() != 0;
    return by_key && !filtered;
}

namespace {

bool passes_filters(const pb::RangeRequest& r, const mvccpb::KeyValue& kv) {
    return (r.min_mod_revision() == 0 || kv.mod_revision() >= r.min_mod_revision()) &&
           (r.max_mod_revision() == 0 || kv.mod_revision() <= r.max_mod_revision()) &&
           (r.min_create_revision() == 0 || kv.create_revision() >= r.min_create_revision()) &&
           (r.max_create_revision() == 0 || kv.create_revision() <= r.max_create_revision());
}

// etcd's rule: a target other than the key with no order means ascending.
void sort_records(const pb::RangeRequest& r,
                  google::protobuf::RepeatedPtrField<mvccpb::KeyValue>* kvs) {
    auto less = [target = r.sort_target()](const mvccpb::KeyValue& a, const mvccpb::KeyValue& b) {
        switch (target) {
            case pb::RangeRequest::VERSION:
                return a.version() < b.version();
            case pb::RangeRequest::CREATE:
                return a.create_revision() < b.create_revision();
            case pb::RangeRequest::MOD:
                return a.mod_revision() < b.mod_revision();
            case pb::RangeRequest::VALUE:
                return a.value() < b.value();
            default:
                return a.key() < b.key();
        }
    };
    if (r.sort_order() == pb::RangeRequest::DESCEND)
        std::stable_sort(kvs->begin(), kvs->end(),
                         [&](const auto& a, const auto& b) { return less(b, a); });
    else
        std::stable_sort(kvs->begin(), kvs->end(), less);
}

// Gathers a range's records, which it is given in key order, within a budget.
class Gatherer {
  public:
    Gatherer(const pb::RangeRequest& request, ResponseBudget* budget, pb::RangeResponse* response)
        : request_(request), is_plain_(is_plain(request)), budget_(budget), response_(response) {}

    bool has_budget() const { return budget_ == nullptr || !budget_->is_spent(); }

    void add(std::string_view record) {
        auto* kv = response_->add_kvs();
        CHECK(kv->ParseFromArray(record.data(), static_cast<int>(record.size())));
        if (!is_plain_ && !passes_filters(request_, *kv))
            return response_->mutable_kvs()->RemoveLast();
        if (request_.keys_only() && request_.sort_target() != pb::RangeRequest::VALUE)
            std::string().swap(*kv->mutable_value());
        if (budget_ != nullptr && !budget_->take(cost(*kv))) return;
        // The sort is stable, so cutting early keeps the same records as cutting once.
        if (request_.limit() > 0 && response_->kvs_size() / 2 > request_.limit()) sort_and_cut();
    }

    void finish() {
        if (is_plain_) return;
        sort_and_cut();
        if (request_.keys_only())
            for (auto& kv : *response_->mutable_kvs())
                kv.clear_value();
    }

  private:
    static std::size_t cost(const mvccpb::KeyValue& kv) {
        return ResponseBudget::decoded_cost(kv.key().size() + kv.value().size());
    }
    void sort_and_cut() {
        auto* kvs = response_->mutable_kvs();
        sort_records(request_, kvs);
        if (request_.limit() <= 0 || kvs->size() <= request_.limit()) return;
        const int limit = static_cast<int>(request_.limit());
        for (int i = limit; budget_ != nullptr && i < kvs->size(); ++i)
            budget_->give_back(cost(kvs->Get(i)));
        kvs->DeleteSubrange(limit, kvs->size() - limit);
        response_->set_more(true);
    }

    const pb::RangeRequest& request_;
    const bool is_plain_;
    ResponseBudget* budget_;
    pb::RangeResponse* response_;
};

// Whether `c` stands between what is stored and what is wanted.
template <class T>
bool satisfies(pb::Compare::CompareResult result, const T& stored, const T& wanted) {
    switch (result) {
        case pb::Compare::EQUAL:
            return stored == wanted;
        case pb::Compare::NOT_EQUAL:
            return stored != wanted;
        case pb::Compare::GREATER:
            return stored > wanted;
        case pb::Compare::LESS:
            return stored < wanted;
        default:
            return true;  // for etcd, what a newer client asks holds
    }
}

bool record_satisfies(const pb::Compare& c, const RecordView& record) {
    switch (c.target()) {
        case pb::Compare::VERSION:
            return satisfies(c.result(), record.version, c.version());
        case pb::Compare::CREATE:
            return satisfies(c.result(), record.create_revision, c.create_revision());
        case pb::Compare::MOD:
            return satisfies(c.result(), record.mod_revision, c.mod_revision());
        case pb::Compare::VALUE:
            return satisfies(c.result(), record.value, std::string_view(c.value()));
        case pb::Compare::LEASE:
            return satisfies(c.result(), record.lease, c.lease());
        default:
            return satisfies(c.result(), 0, 0);
    }
}

}  // namespace

base::Status MvccStore::check_revision(std::int64_t revision) const {
    if (revision > revision_) return errors::future_revision();
    if (revision > 0 && revision < compacted_) return errors::compacted();
    return {};
}

void MvccStore::index_keys(int budget) {
    if (index_.capacity() == 0) index_ = KeyIndex(index_bytes_);
    if (!index_.uncovered()) return;
    if (keys_ > index_.capacity()) return index_.finish(false);
    if (db_->may_be_slow(schema::current_key(*index_.uncovered()))) return;
    KeyCursor at(*db_, {.begin = *index_.uncovered(), .unbounded = true});
    at.seek_to_first();
    for (; budget > 0 && at.valid(); --budget, at.next())
        index_.cover(at.key());
    if (!at.valid()) index_.finish(true);
}

std::optional<std::string> MvccStore::head(std::string_view key) const {
    if (index_.guess(key).is_absent) return std::nullopt;
    return db_->get(schema::current_key(key));
}

std::optional<std::string> MvccStore::record(std::string_view key, std::int64_t revision) const {
    if (is_newest(revision)) {
        if (const std::int64_t guess = index_.guess(key).revision; guess != 0)
            if (auto bytes = version(key, guess); !bytes.empty()) return bytes;
        const auto found = head(key);
        if (!found) return std::nullopt;
        const std::int64_t newest = parse_or_die(*found).mod_revision;
        auto bytes = version(key, newest);
        CHECK(!bytes.empty(), "the record of revision {} is missing", newest);
        return bytes;
    }
    RecordCursor at(*db_, KeyInterval::of(key, {}), revision);
    if (!at.valid()) return std::nullopt;
    return std::string(at.record());
}

std::string MvccStore::version(std::string_view key, std::int64_t mod_revision) const {
    auto bytes = db_->get(schema::version_key(key, mod_revision)).value_or("");
    if (bytes.empty() || !RecordView::is_head(bytes)) return bytes;
    auto record = db_->get(schema::large_key(key, mod_revision));
    CHECK(record.has_value(), "the record of revision {} is missing", mod_revision);
    return *std::move(record);
}

void MvccStore::visit(std::string_view key, std::string_view range_end, std::int64_t revision,
                      const std::function<bool(std::string_view)>& f) const {
    const auto interval = KeyInterval::of(key, range_end);
    if (interval.empty()) return;
    if (interval.single) {
        if (const auto found = record(key, revision)) f(*found);
        return;
    }
    const bool now = revision <= 0 || revision >= revision_;
    for (RecordCursor at(*db_, interval, now ? RecordCursor::kNewest : revision); at.valid();
         at.next())
        if (!f(at.record())) return;
}

void MvccStore::visit_heads(
    std::string_view key, std::string_view range_end,
    const std::function<bool(std::string_view, std::string_view)>& f) const {
    const auto interval = KeyInterval::of(key, range_end);
    if (interval.empty()) return;
    if (interval.single) {
        if (const auto found = head(key)) f(key, *found);
        return;
    }
    KeyCursor at(*db_, interval);
    for (at.seek_to_first(); at.valid(); at.next())
        if (!f(at.key(), at.head())) return;
}

base::Result<pb::RangeResponse> MvccStore::range(const pb::RangeRequest& request,
                                                 ResponseBudget* budget) const {
    TRY_VOID(check_revision(request.revision()));
    ++counters_.ranges;
    pb::RangeResponse response;
    response.mutable_header()->set_revision(revision_);
    const bool plain = is_plain(request);
    const std::int64_t limit = request.limit() > 0 ? request.limit() : INT64_MAX;
    std::int64_t count = 0;
    const auto interval = KeyInterval::of(request.key(), request.range_end());
    const bool newest = is_newest(request.revision());
    // Whether the keys from the next one on are only counted, and are enough for KeyCounts.
    const auto counts_rest = [&] {
        return count >= KeyCounts::kKeysPerMark && (request.count_only() || (plain && count >= limit));
    };
    const auto count_from = [&](std::string_view key) {
        KeyInterval rest = interval;
        rest.begin = key;
        count += db_->key_counts().count(*db_, rest, newest ? 0 : request.revision()).keys;
    };
    Gatherer kept(request, budget, &response);
    if ((request.count_only() || (request.keys_only() && plain)) && newest) {
        visit_heads(request.key(), request.range_end(), [&](auto key, auto head) {
            if (counts_rest()) return count_from(key), false;
            if (++count > limit || request.count_only()) return true;
            RecordView record = parse_or_die(head);
            record.key = key;
            kept.add(record.encode());
            return kept.has_budget();
        });
    } else if (interval.single) {
        if (const auto found = record(interval.begin, request.revision())) {
            ++count;
            if (!request.count_only()) kept.add(*found);
        }
    } else if (!interval.empty()) {
        RecordCursor at(*db_, interval, newest ? RecordCursor::kNewest : request.revision());
        for (; at.valid() && !counts_rest() && kept.has_budget(); at.next())
            if ((++count <= limit || !plain) && !request.count_only()) kept.add(at.record());
        if (at.valid() && kept.has_budget()) count_from(at.key());
    }
    if (!kept.has_budget()) return response_too_large();
    if (plain) response.set_more(!request.count_only() && count > limit);
    response.set_count(count);
    kept.finish();
    return response;
}

bool MvccStore::compare_holds(const pb::Compare& compare) const {
    bool any = false;
    bool holds = true;
    const auto look = [&](std::string_view bytes) {
        any = true;
        holds = record_satisfies(compare, parse_or_die(bytes));
        return holds;
    };
    if (compare.target() == pb::Compare::VALUE)
        visit(compare.key(), compare.range_end(), 0, look);
    else
        visit_heads(compare.key(), compare.range_end(),
                    [&](std::string_view, std::string_view head) { return look(head); });
    if (any) return holds;
    // Nothing there: a value never compares, everything else compares as zero.
    return compare.target() != pb::Compare::VALUE && record_satisfies(compare, RecordView{});
}

bool MvccStore::all_hold(const pb::TxnRequest& request) const {
    return std::all_of(request.compare().begin(), request.compare().end(),
                       [this](const auto& compare) { return compare_holds(compare); });
}

base::Result<pb::TxnResponse> MvccStore::read_txn(const pb::TxnRequest& request,
                                                  ResponseBudget* budget) const {
    TRY(const Plan path, plan(request));
    ++counters_.txns;
    pb::TxnResponse response;
    TRY_VOID(read_branch(request, path, budget, &response));
    response.mutable_header()->set_revision(revision_);
    return response;
}

base::Status MvccStore::read_branch(const pb::TxnRequest& request, const Plan& plan,
                                    ResponseBudget* budget, pb::TxnResponse* response) const {
    std::size_t nested = 0;
    response->mutable_header();
    response->set_succeeded(plan.succeeded);
    for (const auto& op : plan.succeeded ? request.success() : request.failure()) {
        auto* out = response->add_responses();
        if (op.has_request_txn()) {
            TRY_VOID(read_branch(op.request_txn(), plan.nested[nested++], budget,
                                 out->mutable_response_txn()));
        } else {
            TRY(*out->mutable_response_range(), range(op.request_range(), budget));
        }
    }
    return {};
}

// What the branch that will run needs: keys for ignore_value and ignore_lease, leases that exist,
// readable revisions. As in etcd, what is wrong with a put comes before what is wrong with a range,
// and here, unlike in a put that stands alone, a missing key before a missing lease.
base::Result<MvccStore::Plan> MvccStore::plan(const pb::TxnRequest& request) const {
    base::Status puts;
    base::Status ranges;
    Plan out = plan(request, &puts, &ranges);
    TRY_VOID(puts);
    TRY_VOID(ranges);
    return out;
}

MvccStore::Plan MvccStore::plan(const pb::TxnRequest& request, base::Status* puts,
                                base::Status* ranges) const {
    Plan out{.succeeded = all_hold(request)};
    for (const auto& op : out.succeeded ? request.success() : request.failure()) {
        if (op.has_request_range() && *ranges)
            *ranges = check_revision(op.request_range().revision());
        if (op.has_request_put() && *puts) *puts = check_replaced(op.request_put());
        if (op.has_request_put() && *puts) *puts = check_lease(op.request_put());
        if (op.has_request_txn()) out.nested.push_back(plan(op.request_txn(), puts, ranges));
    }
    return out;
}

void MvccStore::visit_changes(
    schema::RevisionKey from,
    const std::function<bool(schema::RevisionKey, const schema::Change&)>& f) const {
    const auto cursor = db_->cursor();
    for (cursor->seek(schema::revision_key(from.revision, from.sub)); cursor->valid();
         cursor->next()) {
        const auto at = schema::parse_revision_key(cursor->key());
        if (!at) return;
        const auto change = schema::parse_change(cursor->value());
        CHECK(change.has_value(), "what happened at revision {} cannot be read", at->revision);
        if (!f(*at, *change)) return;
    }
}

Event MvccStore::event_of(std::int64_t revision, const schema::Change& change) const {
    return {change.is_delete,
            std::string(change.key),
            change.is_delete ? RecordView{.key = change.key, .mod_revision = revision}.encode()
                             : version(change.key, revision),
            change.replaced,
            {}};
}

std::string MvccStore::previous_of(std::int64_t revision, const Event& event, std::int64_t oldest) const {
    if (event.replaced == 0 || revision - 1 < oldest) return "";
    return version(event.key, event.replaced);
}

}  // namespace kvstore
