#pragma once
// A store of the watch cache's tests: it stands at a revision, holds nothing that the cache knows,
// and its watches end when the test says so. Test loop.

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "kvstore/client/drained.h"
#include "kvstore/mvcc/record.h"
#include "test/apiserver/memory_store.h"

namespace apiserver {

class FakeStore final : public test::MemoryStore {
  public:
    // What its ranges say; none is answered while it is 0.
    std::int64_t revision = 0;
    // Its keys: so many, each with so large a value.
    int objects = 0;
    std::size_t object_bytes = 0;
    std::size_t largest_answer = 0;
    int seen = 0;
    bool is_drained = false;
    // What happened up to `revision`, and up to where that is compacted.
    std::vector<std::shared_ptr<const kvstore::Event>> history;
    std::int64_t compacted = 0;
    int asked_for_history = 0;
    // A watch of more revisions than this is cancelled after its first event, as by a timeout.
    std::int64_t revisions_in_time = INT64_MAX;
    // Ends the watch that is open, as though the member had gone.
    void end_watch() { watcher_->cancel(); }
    bool watched() const { return watcher_ != nullptr; }

    base::Task<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request) override {
        if (revision == 0) co_return base::unavailable("no leader");
        etcdserverpb::RangeResponse out;
        out.mutable_header()->set_revision(revision);
        for (int i = 0; i < objects; ++i) {
            const std::string key = "/registry/unknown/" + std::to_string(10'000 + i);
            if (key < request.key() || key >= request.range_end()) continue;
            if (out.kvs_size() == request.limit()) {
                out.set_more(true);
                break;
            }
            auto* kv = out.add_kvs();
            kv->set_key(key);
            if (!request.keys_only()) kv->set_value(std::string(object_bytes, 'v'));
        }
        largest_answer = std::max(largest_answer, out.ByteSizeLong());
        if (!request.keys_only()) seen += out.kvs_size();
        co_return out;
    }
    base::Task<etcdserverpb::StatusResponse> status() override {
        etcdserverpb::StatusResponse out;
        if (is_drained) out.add_errors(kvstore::kDrained);
        co_return out;
    }
    base::Task<std::shared_ptr<kvstore::Watcher>> watch(kvstore::WatchOptions options) override {
        if (options.start_revision <= revision) {
            ++asked_for_history;
            co_return std::make_shared<Historian>(*this, options.start_revision);
        }
        watcher_ = std::make_shared<SilentWatcher>();
        co_return watcher_;
    }

  private:
    class Historian final : public kvstore::Watcher {
      public:
        Historian(const FakeStore& store, std::int64_t from) : store_(store), from_(from) {}
        base::Task<kvstore::WatchUpdate> next() override {
            if (from_ < store_.compacted) co_return kvstore::errors::compacted();
            kvstore::WatchUpdate update;
            update.revision = store_.revision;
            for (const auto& event : store_.history)
                if (kvstore::RecordView::parse(event->record)->mod_revision >= from_)
                    update.events.push_back(event);
            if (store_.revision - from_ < store_.revisions_in_time) co_return update;
            if (std::exchange(has_sent_, true) || update.events.empty())
                co_return base::cancelled("the watch was cancelled");
            update.events.resize(1);
            update.revision = kvstore::RecordView::parse(update.events[0]->record)->mod_revision;
            co_return update;
        }
        void cancel() override {}
        std::int64_t created_revision() const override { return 0; }

      private:
        const FakeStore& store_;
        std::int64_t from_;
        bool has_sent_ = false;
    };

    class SilentWatcher final : public kvstore::Watcher {
      public:
        base::Task<kvstore::WatchUpdate> next() override {
            auto start = [this](base::UniqueFunction<void(int)> resolve) {
                resolve_ = std::move(resolve);
            };
            co_await base::suspend<int>(std::move(start));
            co_return base::unavailable("the watch ended");
        }
        void cancel() override {
            if (resolve_) std::exchange(resolve_, nullptr)(0);
        }
        std::int64_t created_revision() const override { return 0; }

      private:
        base::UniqueFunction<void(int)> resolve_;
    };

    std::shared_ptr<SilentWatcher> watcher_;
};

}  // namespace apiserver
