#pragma once
// The cursors of a Database: over LevelDB, and over a batch with LevelDB below it. Private to
// db.cc.

#include "kvstore/mvcc/batch.h"
#include "kvstore/mvcc/level.h"

namespace kvstore {

class Database::LevelCursor final : public Cursor {
  public:
    // `long_walk`: it must not push the working set out of the cache.
    LevelCursor(const Database& owner, Snapshot snapshot, bool long_walk)
        : owner_(owner), snapshot_(std::move(snapshot)), long_walk_(long_walk) {
        leveldb::ReadOptions options = read_options();
        options.snapshot = snapshot_.get();
        options.fill_cache = !long_walk;
        it_.reset(owner.level_->db().NewIterator(options));
        check();  // it has opened the first level's tables
    }
    void seek(std::string_view key) override {
        step(key, [this] { it_->Seek(from_); });
    }
    bool valid() const override { return it_->Valid(); }
    void next() override {
        step(key(), [this] { it_->Next(); });
    }
    std::string_view key() const override { return view(it_->key()); }
    std::string_view value() const override { return view(it_->value()); }
    std::optional<std::string> get(std::string_view key) const override {
        return owner_.get(key, snapshot_.get());
    }
    std::unique_ptr<Cursor> twin() const override {
        return std::make_unique<LevelCursor>(owner_, snapshot_, long_walk_);
    }
    const Snapshot& snapshot() const { return snapshot_; }

  private:
    // A seek among all levels takes a few hundred.
    static constexpr std::uint64_t kSlowComparisons = 2000;

    // LevelDB's iterators step over what cannot be read: it must not look like nothing.
    void check() const {
        if (const auto status = it_->status(); !status.ok()) owner_.fail(to_error(status, "read"));
    }

    template <class Move>
    void step(std::string_view from, const Move& move) {
        from_ = from;
        const std::uint64_t before = KeyOrder::comparisons;
        const std::uint64_t reads = TablesEnv::own_table_reads;
        move();
        // The status costs more than a step within a block.
        if (reads != TablesEnv::own_table_reads || !valid()) check();
        if (const std::uint64_t cost = KeyOrder::comparisons - before; cost >= kSlowComparisons)
            owner_.note_slow_step(from_, valid() ? std::optional(key()) : std::nullopt, cost);
    }

    const Database& owner_;
    const Snapshot snapshot_;
    const bool long_walk_;
    std::unique_ptr<leveldb::Iterator> it_;
    std::string from_;  // where the last step began
};

// The batch laid over LevelDB: where both have a key the batch's is the newer one.
class Database::MergedCursor final : public Cursor {
  public:
    MergedCursor(const Database& owner, Snapshot snapshot, Batch& batch)
        : owner_(owner),
          level_(owner, std::move(snapshot), false),
          batch_(batch),
          sorted_(batch.sorted()),
          at_(sorted_.end()) {}

    void seek(std::string_view key) override {
        level_.seek(key);
        at_ = sorted_.lower_bound(key);
        settle();
    }
    bool valid() const override { return at_ != sorted_.end() || level_.valid(); }
    void next() override {
        if (in_batch_) {
            if (level_.valid() && level_.key() == at_->first) level_.next();
            ++at_;
        } else {
            level_.next();
        }
        settle();
    }
    std::string_view key() const override { return in_batch_ ? at_->first : level_.key(); }
    std::string_view value() const override {
        return in_batch_ ? *batch_.entries()[at_->second].value : level_.value();
    }
    std::optional<std::string> get(std::string_view key) const override {
        const auto* written = batch_.find(key);
        return written ? written->get() : level_.get(key);
    }
    std::unique_ptr<Cursor> twin() const override {
        return std::make_unique<MergedCursor>(owner_, level_.snapshot(), batch_);
    }

  private:
    // Chooses the smaller side and steps over what the batch erased.
    void settle() {
        for (;;) {
            in_batch_ = at_ != sorted_.end() && (!level_.valid() || at_->first <= level_.key());
            if (!in_batch_ || batch_.entries()[at_->second].value) return;
            if (level_.valid() && level_.key() == at_->first) level_.next();
            ++at_;
        }
    }

    const Database& owner_;
    LevelCursor level_;
    Batch& batch_;
    const Batch::Sorted& sorted_;
    Batch::Sorted::const_iterator at_;
    bool in_batch_ = false;
};

}  // namespace kvstore
