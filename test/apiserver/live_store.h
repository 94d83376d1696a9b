#pragma once
// LiveStore: a MemoryStore that an ApiServer runs on: ranges, leases that never end, and watches
// with the whole history. One loop.

#include <set>

#include "kvstore/mvcc/record.h"
#include "test/apiserver/memory_store.h"

namespace test {

class LiveStore final : public MemoryStore {
  public:
    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override {
        if (request.range_end().empty()) co_return co_await MemoryStore::range(std::move(request));
        etcdserverpb::RangeResponse out;
        out.mutable_header()->set_revision(revision());
        for (auto it = keys().lower_bound(request.key());
             it != keys().end() && it->first < request.range_end(); ++it) {
            if (request.limit() > 0 && out.kvs_size() == request.limit()) {
                out.set_more(true);
                break;
            }
            *out.add_kvs() = it->second;
        }
        co_return out;
    }
    base::Task<etcdserverpb::TxnResponse> txn(etcdserverpb::TxnRequest request) override {
        auto answer = co_await MemoryStore::txn(std::move(request));
        // Who waits for a revision need not wait for a change after it.
        wake_all();
        co_return answer;
    }
    base::Task<etcdserverpb::LeaseGrantResponse> lease_grant(
        etcdserverpb::LeaseGrantRequest) override {
        etcdserverpb::LeaseGrantResponse out;
        out.set_id(1);
        co_return out;
    }
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions options) override {
        const auto from = options.start_revision == 0 ? revision() + 1 : options.start_revision;
        co_return std::make_shared<Watch>(*this, from);
    }
    int progress_requests_to_drop = 0;
    void request_progress() override {
        if (progress_requests_to_drop > 0)
            --progress_requests_to_drop;
        else
            wake_all();
    }

  private:
    struct Change {
        std::int64_t revision;
        std::shared_ptr<const kvstore::Event> event;
    };

    class Watch final : public kvstore::Watcher {
      public:
        Watch(LiveStore& store, std::int64_t from) : store_(store), from_(from) {
            store_.watches_.insert(this);
        }
        ~Watch() override { store_.watches_.erase(this); }

        base::Task<kvstore::WatchUpdate> next() override {
            if (!cancelled_ && from_ > store_.revision()) {
                auto start = [this](base::UniqueFunction<void(int)> resolve) {
                    resolve_ = std::move(resolve);
                };
                co_await base::suspend<int>(std::move(start));
            }
            if (cancelled_) co_return base::cancelled("the watch was cancelled");
            kvstore::WatchUpdate out;
            const auto first = std::lower_bound(
                store_.history_.begin(), store_.history_.end(), from_,
                [](const Change& change, std::int64_t at) { return change.revision < at; });
            for (auto it = first; it != store_.history_.end(); ++it)
                out.events.push_back(it->event);
            out.revision = store_.revision();
            from_ = out.revision + 1;
            co_return out;
        }
        void cancel() override {
            cancelled_ = true;
            wake();
        }
        std::int64_t created_revision() const override { return from_ - 1; }
        void wake() {
            if (resolve_) std::exchange(resolve_, nullptr)(0);
        }

      private:
        LiveStore& store_;
        std::int64_t from_;
        bool cancelled_ = false;
        base::UniqueFunction<void(int)> resolve_;
    };

    void on_change(const std::string& key, const mvccpb::KeyValue* now) override {
        kvstore::RecordView record;
        record.key = key;
        record.mod_revision = revision();
        if (now != nullptr) record.value = now->value();
        auto event = std::make_shared<kvstore::Event>();
        event->is_delete = now == nullptr;
        event->key = key;
        event->record = record.encode();
        history_.push_back({revision(), std::move(event)});
        wake_all();
    }
    void wake_all() {
        for (auto* watch : watches_)
            watch->wake();
    }

    std::vector<Change> history_;
    std::set<Watch*> watches_;
};

}  // namespace test
