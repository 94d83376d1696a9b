#pragma once
// A snapshot as LevelDB's files, which costs neither side any work for each record. Both verify
// every block. The receiver keeps the tables of a transfer that was cut off, also across a restart,
// and a later transfer sends only those that it lacks. Documented in docs/internals/storage.md.
// The receiver blocks. One thread each.

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/function.h"
#include "base/result.h"
#include "kvstore/mvcc/db.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/snapshot_parser.h"

namespace kvstore {

class TableSender {
  public:
    // Runs `work` on another thread, and `then` on this one.
    using InBackground =
        std::function<void(base::UniqueFunction<void()> work, base::UniqueFunction<void()> then)>;
    // It owns the checkpoint's directory, and removes it. `files` outlives it and its work, which
    // is to read and verify one table ahead.
    TableSender(Files& files, Database::Checkpoint checkpoint, InBackground in_background);
    ~TableSender();
    TableSender(const TableSender&) = delete;
    TableSender& operator=(const TableSender&) = delete;

    bool is_ready() const;
    // Once it is ready: at most `max_bytes` more, and "" at the end. `held` is
    // TableReceiver::held(), or "". DataLoss if a table is corrupt.
    base::Result<std::string> next_chunk(std::size_t max_bytes, std::string_view held);

  private:
    struct Table {
        bool is_read = true;  // only then may the rest be looked at
        base::Status status;
        std::string label;
        std::string bytes;
    };

    bool is_between_entries() const { return head_.empty() && sent_ == value_.size(); }
    void read_ahead(std::size_t table);
    base::Status load_entry(std::string_view held);

    Files& files_;
    const Database::Checkpoint checkpoint_;
    const InBackground in_background_;
    // The next one. It swaps its memory with `value_`, because fresh pages cost more than the rest.
    const std::shared_ptr<Table> ahead_ = std::make_shared<Table>();
    SnapshotFraming framing_;
    std::size_t entries_ = 0;
    std::string head_;  // what is left to send before the entry's value
    std::string value_;
    std::size_t sent_ = 0;  // of the value
};

class TableReceiver {
  public:
    // The tables wait in `directory`. `files` outlives it.
    TableReceiver(Files& files, std::string directory)
        : files_(files), directory_(std::move(directory)) {}

    // The tables of earlier transfers.
    std::string held() const;
    // An entry of the stream. DataLoss if it is not what TableSender sends.
    base::Status take(std::string_view key, std::string_view value);
    // After the last one: makes `to` a database of those files.
    base::Status move_to(const std::string& to);

  private:
    base::Status take_list(std::string_view list);

    Files& files_;
    const std::string directory_;
    std::vector<std::string> taken_;
    std::string catalogue_;
};

}  // namespace kvstore
