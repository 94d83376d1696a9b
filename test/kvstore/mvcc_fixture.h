#pragma once
// A store on LevelDB in a directory of its own, with short ways to say what a test does.

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "base/random.h"
#include "kvstore/mvcc/record.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/proto/rpc.pb.h"
#include "resting_env.h"

namespace kvstore {

inline etcdserverpb::TxnRequest txn(const std::string& text) {
    etcdserverpb::TxnRequest out;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &out)) << text;
    return out;
}

inline std::string value_of(const std::string& record) {
    return record.empty() ? "" : std::string(RecordView::parse(record)->value);
}

class MvccTest : public testing::Test {
  protected:
    MvccTest()
        : directory_(std::filesystem::temp_directory_path() / ("mvcc-" + base::random_uuid())) {
        open();
    }
    ~MvccTest() override {
        store_.reset();
        db_.reset();
        std::filesystem::remove_all(directory_);
    }

    void open() {
        store_.reset();
        db_.reset();
        Database::Options options;
        options.directory = directory_;
        options.env = &env_;
        options.slice_bytes = 200;
        options.write_buffer_bytes = write_buffer_bytes_;
        auto db = Database::open(options);
        ASSERT_TRUE(db) << db.error().message;
        db_ = std::move(*db);
        store_ = std::make_unique<MvccStore>(*db_, index_bytes_);
        store_->on_events = [this](RevisionEventsPtr e) { events_.push_back(std::move(e)); };
    }

    std::int64_t put(const std::string& key, const std::string& value, std::int64_t lease = 0) {
        etcdserverpb::PutRequest r;
        r.set_key(key);
        r.set_value(value);
        r.set_lease(lease);
        auto out = store_->put(r);
        EXPECT_TRUE(out) << out.error().message;
        return store_->revision();
    }
    std::int64_t del(const std::string& key, const std::string& end = "") {
        etcdserverpb::DeleteRangeRequest r;
        r.set_key(key);
        r.set_range_end(end);
        return store_->delete_range(r)->deleted();
    }
    static etcdserverpb::RangeRequest range_request(const std::string& key,
                                                    const std::string& end = "",
                                                    std::int64_t revision = 0) {
        etcdserverpb::RangeRequest r;
        r.set_key(key);
        r.set_range_end(end);
        r.set_revision(revision);
        return r;
    }
    // "k=v@mod k=v@mod …"
    std::string show(const std::string& key, const std::string& end = "",
                     std::int64_t revision = 0) {
        auto out = store_->range(range_request(key, end, revision));
        if (!out) return out.error().message;
        std::string text;
        for (const auto& kv : out->kvs())
            text += (text.empty() ? "" : " ") + kv.key() + "=" + kv.value() + "@" +
                    std::to_string(kv.mod_revision());
        return text;
    }

    // All events from that revision on, with what they have replaced.
    std::vector<Event> history(std::int64_t from) {
        std::vector<Event> out;
        store_->visit_changes({from, 0}, [&](schema::RevisionKey at, const schema::Change& change) {
            const Event& event = out.emplace_back(store_->event_of(at.revision, change));
            event.previous = store_->previous_of(at.revision, event, store_->compacted_revision());
            return true;
        });
        return out;
    }

    std::filesystem::path directory_;
    std::size_t index_bytes_ = 0;
    std::size_t write_buffer_bytes_ = Database::Options().write_buffer_bytes;
    RestingEnv env_;
    std::shared_ptr<Database> db_;
    std::unique_ptr<MvccStore> store_;
    std::vector<RevisionEventsPtr> events_;
};

}  // namespace kvstore
