// A Machine's snapshot as LevelDB's files.

#include <gtest/gtest.h>

#include <filesystem>

#include "base/file.h"
#include "base/log.h"
#include "base/random.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/table_checksums.h"
#include "kvstore/node/machine.h"

namespace kvstore {
namespace {

namespace fs = std::filesystem;

class TableTransfer : public testing::Test {
  protected:
    static constexpr std::size_t kTables = 8;
    static constexpr std::size_t kTableBytes = 100'000;

    TableTransfer() {
        base::set_log_level(base::LogLevel::kOff);
        for (std::size_t i = 0; i < kTables; ++i) {
            put("k" + std::to_string(i), kTableBytes);
            EXPECT_TRUE(from_->database().sync());
        }
        // Merges would otherwise rename the tables at any time.
        EXPECT_TRUE(from_->database().defragment("", SIZE_MAX));
    }
    ~TableTransfer() override {
        from_.reset();
        to_.reset();
        fs::remove_all(root_);
    }

    std::unique_ptr<Machine> open(const std::string& name) {
        Machine::Options options;
        options.directory = root_ / name;
        options.now_ms = [] { return 0; };
        options.on_failure = [](const base::Error& why) { throw std::runtime_error(why.message); };
        fs::create_directories(options.directory);
        return Machine::open(std::move(options)).value();
    }
    void put(const std::string& key, std::size_t bytes) {
        Command command;
        command.mutable_put()->set_key(key);
        for (std::size_t i = 0; i < bytes; ++i)
            command.mutable_put()->mutable_value()->push_back(static_cast<char>(random_.next()));
        from_->apply({raft::Index(++index_), raft::Term(1), false}, command.SerializeAsString());
        from_->end_of_batch({raft::Index(index_), raft::Term(1)});
    }
    std::unique_ptr<SnapshotReader> prepare() {
        std::unique_ptr<SnapshotReader> out;
        from_->prepare_snapshot([&](auto reader) { out = std::move(reader).value(); });
        return out;
    }
    // The bytes that were sent. Without `completes`, the stream ends before its last chunk.
    base::Result<std::size_t> transfer(SnapshotReader& reader, bool completes = true) {
        TRY(const auto writer, to_->begin_install(reader.position()));
        reader.skip(writer->held());
        std::size_t sent = 0;
        TRY(std::string chunk, reader.next(10'000));
        while (!chunk.empty()) {
            TRY(std::string next, reader.next(10'000));
            if (next.empty() && !completes) return sent;
            sent += chunk.size();
            TRY_VOID(writer->write(std::exchange(chunk, std::move(next))));
        }
        TRY_VOID(writer->seal());
        TRY_VOID(writer->finish());
        return sent;
    }
    fs::path largest_file_in(const std::string& directory) const {
        fs::path out;
        for (const auto& entry : fs::directory_iterator(root_ / directory))
            if (out.empty() || entry.file_size() > fs::file_size(out)) out = entry.path();
        return out;
    }
    static void corrupt(const fs::path& path) {
        std::string bytes = base::read_file(path).value();
        bytes[bytes.size() / 2] ^= 1;
        ASSERT_TRUE(base::write_file_atomic(path, bytes));
    }
    std::size_t directories_in(const std::string& name) const {
        return Files::of_system().directories_in(root_ / name).value().size();
    }

    const fs::path root_ = fs::temp_directory_path() / ("transfer-" + base::random_uuid());
    base::Random random_{1};
    std::uint64_t index_ = 0;
    std::unique_ptr<Machine> from_ = open("from");
    std::unique_ptr<Machine> to_ = open("to");
};

TEST_F(TableTransfer, TheCopyIsOfItsPositionWhateverFollows) {
    put("unsynced", 10);
    const auto hash = from_->store().hash(0).value();
    auto reader = prepare();
    EXPECT_EQ(reader->position(), from_->applied());
    put("later", 10);
    ASSERT_TRUE(from_->database().defragment("", SIZE_MAX));
    ASSERT_TRUE(transfer(*reader));
    EXPECT_EQ(to_->applied(), reader->position());
    EXPECT_EQ(to_->store().hash(0).value(), hash);
    reader.reset();
    EXPECT_EQ(directories_in("from") + directories_in("to"), 2U);
}

TEST_F(TableTransfer, AfterBothHaveRestartedOnlyNewTablesAreSent) {
    EXPECT_GT(transfer(*prepare(), false).value(), kTables * kTableBytes);
    from_.reset();
    to_.reset();
    from_ = open("from");
    to_ = open("to");
    put("new", 10);
    EXPECT_LT(transfer(*prepare()).value(), kTableBytes / 10);
    EXPECT_EQ(to_->store().hash(0).value(), from_->store().hash(0).value());
}

TEST_F(TableTransfer, AKeptTableThatIsCorruptIsSentAgain) {
    ASSERT_TRUE(transfer(*prepare(), false));
    corrupt(largest_file_in("to/incoming"));
    EXPECT_EQ(transfer(*prepare()).error().code, base::Code::kDataLoss);
    EXPECT_GT(transfer(*prepare()).value(), kTableBytes);
    EXPECT_EQ(to_->store().hash(0).value(), from_->store().hash(0).value());
}

TEST_F(TableTransfer, ASenderFindsItsOwnCorruption) {
    corrupt(largest_file_in("from/0"));
    EXPECT_THROW((void)transfer(*prepare()), std::runtime_error);
    EXPECT_TRUE(fs::exists(root_ / "from/damaged"));
    EXPECT_EQ(to_->store().keys(), 0);
}

TEST_F(TableTransfer, AMemberThatFollowsTheLogDropsWhatItHasKept) {
    ASSERT_TRUE(transfer(*prepare(), false));
    EXPECT_EQ(directories_in("to"), 2U);
    to_->sync([](const auto&) {});
    EXPECT_EQ(directories_in("to"), 1U);
}

TEST_F(TableTransfer, ASenderThatCannotLinkItsTablesSendsRecords) {
    // A file is in the way of the first checkpoint.
    ASSERT_TRUE(base::write_file_atomic(root_ / "from/checkpoint-1", ""));
    EXPECT_GT(transfer(*prepare(), false).value(), kTables * kTableBytes / 2);
    EXPECT_FALSE(fs::exists(root_ / "to/incoming"));
    ASSERT_TRUE(base::write_file_atomic(root_ / "from/checkpoint-2", ""));
    ASSERT_TRUE(transfer(*prepare()));
    EXPECT_EQ(to_->store().hash(0).value(), from_->store().hash(0).value());
}

TEST_F(TableTransfer, OnlyTablesAreWritten) {
    TableReceiver receiver(Files::of_system(), root_ / "to/incoming");
    const std::string table = base::read_file(largest_file_in("from/0")).value();
    const std::string end = fmt::format("-{}-{:08x}", table.size(), verify_table(table).value());
    ASSERT_TRUE(receiver.take("tables", "\n"));
    for (const char* name : {"../000001.ldb", "CURRENT", ".ldb", "1.ldb/../x"})
        EXPECT_FALSE(receiver.take(name + end, table)) << name;
    EXPECT_TRUE(receiver.take("000001.ldb" + end, table));
}

TEST_F(TableTransfer, AnyChangeOfABlockIsFound) {
    const std::string table = base::read_file(largest_file_in("from/0")).value();
    ASSERT_TRUE(verify_table(table));
    // The padding of the footer has no meaning.
    const std::size_t blocks = table.size() - 48;
    for (std::size_t at = 0; at < blocks + 4; at += at < blocks - 1000 ? 4001 : 1) {
        std::string changed = table;
        changed[std::min(at, blocks + 3)] ^= 4;
        EXPECT_FALSE(verify_table(changed)) << at;
        EXPECT_FALSE(verify_table(table.substr(0, at))) << at;
    }
}

}  // namespace
}  // namespace kvstore
