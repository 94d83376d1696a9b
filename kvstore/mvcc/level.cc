#include "kvstore/mvcc/level.h"

#include <leveldb/write_batch.h>
#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdlib>
#include <string>
#include <string_view>

#include "base/cgroup.h"
#include "base/file.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/system_env.h"

namespace kvstore {
namespace {

// Removes spaces and a decimal number from the front of `text`. False if there is no number.
bool take_number(std::string_view* text, std::uint64_t* out) {
    text->remove_prefix(std::min(text->find_first_not_of(' '), text->size()));
    const auto [end, error] = std::from_chars(text->data(), text->data() + text->size(), *out);
    text->remove_prefix(end - text->data());
    return error == std::errc();
}

// An open table holds its index and its filter, about 400 kB, and a read of a closed one loads both.
std::size_t max_open_tables() {
    static const std::size_t kByMemory =
        std::clamp<std::size_t>(base::available_memory_bytes() >> 23U, 256, 2048);
    return std::min(kByMemory, base::max_open_files() / 4);
}

// Of a level that are merged with one table of the level above, at the most; nearly always fewer.
constexpr std::uint64_t kMergedTables = 12;

// A loop may write so much to the memtables before it looks whether they are full.
constexpr std::uint64_t kBatchBytes = 4 << 20;

}  // namespace

leveldb::ReadOptions read_options() {
    leveldb::ReadOptions out;
    out.verify_checksums = true;
    return out;
}

base::Error to_error(const leveldb::Status& status, std::string_view what) {
    const std::string message = std::string(what) + ": " + status.ToString();
    if (status.IsCorruption()) return base::data_loss(message);
    if (is_disk_full(status)) return {base::Code::kResourceExhausted, message};
    if (status.IsNotFound()) return base::not_found(message);
    return base::internal_error(message);
}

Database::Level::Level(const Options& o)
    : options(o),
      env_(o.env != nullptr ? o.env : &system_env()),
      cache_(leveldb::NewLRUCache(o.block_cache_bytes)) {}

Database::Level::~Level() {
    before_waiting();
    env_.let_go();
    db_.reset();
    if (when_closed) when_closed();
}

leveldb::Options Database::Level::table_options() {
    leveldb::Options o;
    o.env = &env_;
    o.comparator = &order_;
    o.filter_policy = &filter_;
    o.max_file_size = table_bytes();
    o.block_size = kBlockBytes;
    return o;
}

base::Status Database::Level::open_parked() {
    leveldb::Options o = table_options();
    o.create_if_missing = true;
    o.paranoid_checks = true;
    o.write_buffer_size = options.write_buffer_bytes;
    o.block_cache = cache_.get();
    o.max_open_files = static_cast<int>(max_open_tables());
    if (!is_simulated()) env_.park();
    leveldb::DB* db = nullptr;
    auto status = leveldb::DB::Open(o, options.directory, &db);
    if (is_disk_full(status) && options.make_room && options.make_room())
        status = leveldb::DB::Open(o, options.directory, &db);
    if (!status.ok()) return to_error(status, "open " + options.directory);
    db_.reset(db);
    // What everybody reads first: damage there is an error of the opening.
    std::string applied;
    const auto found = db_->Get(read_options(), slice(schema::kMetaApplied), &applied);
    if (!found.ok() && !found.IsNotFound()) return to_error(found, "open " + options.directory);
    return {};
}

base::Status Database::Level::open() {
    TRY_VOID(open_parked());
    if (std::string record; db_->Get(read_options(), slice(schema::kMetaErased), &record).ok())
        erased.lock()->add_record(record);
    env_.be_patient(options.make_room);
    // Simulated, it merges whenever it is asked.
    if (!is_simulated())
        env_.hold_back({[this] { return should_merge(); }, [this] { return may_rest(); }});
    return {};
}

std::array<std::uint64_t, 7> Database::Level::levels() const {
    std::array<std::uint64_t, 7> out{};
    // A line for each level that has tables: the level, their number, their megabytes, …
    std::string text;
    db_->GetProperty("leveldb.stats", &text);
    for (std::string_view rest = text; !rest.empty();) {
        std::string_view line = rest.substr(0, rest.find('\n'));
        rest.remove_prefix(std::min(line.size() + 1, rest.size()));
        std::uint64_t level = 0;
        std::uint64_t tables = 0;
        std::uint64_t megabytes = 0;
        if (take_number(&line, &level) && take_number(&line, &tables) &&
            take_number(&line, &megabytes) && level < out.size())
            out[level] = megabytes << 20;
    }
    return out;
}

std::uint64_t Database::Level::table_bytes() const {
    return std::min(kTableBytes, options.write_buffer_bytes / 4);
}

std::uint64_t Database::Level::merge_bytes() const {
    const auto bytes = levels();
    // All of the first level at once, with all that it overlaps.
    std::uint64_t most = bytes[0] > 0 ? bytes[0] + bytes[1] : 0;
    for (std::size_t i = 1; i + 1 < bytes.size(); ++i)
        most = std::max(most, std::min(bytes[i] + bytes[i + 1], kMergedTables * table_bytes()));
    return most + memory();
}

std::uint64_t Database::Level::room() const {
    Files& files = options.files != nullptr ? *options.files : Files::of_system();
    return files.space(options.directory).free;
}

void Database::Level::found_room() {
    if (held_for_room_.exchange(false)) env_.reconsider();
}

bool Database::Level::should_merge() {
    bool too_much = uncompacted() >= Pacer::kFewTables;
    const auto bytes = levels();
    for (std::size_t i = 1; i < bytes.size(); ++i)
        too_much = too_much || static_cast<double>(bytes[i] >> 20) >= std::pow(10.0, i);
    if (!too_much) return false;
    // Half of a merge helps nobody, and takes the room of what does.
    held_for_room_ = room() < merge_bytes();
    return !held_for_room_;
}

bool Database::Level::memory_is_full() const {
    const std::uint64_t kept = std::max<std::uint64_t>(
        options.write_buffer_bytes / 8, std::min(kBatchBytes, options.write_buffer_bytes / 2));
    return memory() > 2 * options.write_buffer_bytes - kept;
}

bool Database::Level::may_rest() {
    return written_since(&asked_at_) && memory() < options.write_buffer_bytes * 3 / 2 &&
           uncompacted() < Pacer::kManyTables;
}

std::uint64_t Database::Level::memory() const {
    const std::uint64_t all = number("leveldb.approximate-memory-usage");
    return all - std::min<std::uint64_t>(all, cache_->TotalCharge());
}

std::uint64_t Database::Level::number(const char* property) const {
    std::string text;
    return db_->GetProperty(property, &text) ? std::strtoull(text.c_str(), nullptr, 10) : 0;
}

void Database::Level::await_fewer_tables(std::uint64_t count) {
    constexpr int kPauseMicros = 10'000;
    if (is_simulated() || uncompacted() < count) return;
    const TablesEnv::Unheld unheld(env_);
    // After an error in the background, which every write returns, LevelDB merges no more.
    leveldb::WriteBatch empty;
    while (uncompacted() >= count && env_.is_patient() && db_->Write({}, &empty).ok())
        env_.SleepForMicroseconds(kPauseMicros);
}

base::Status Database::Level::write_memtable() {
    await_fewer_tables(Pacer::kMostTables);
    // LevelDB silently drops the request if it groups it with another thread's write.
    const std::uint64_t before = TablesEnv::own_memtable_switches();
    while (TablesEnv::own_memtable_switches() == before) {
        leveldb::WriteBatch empty;
        if (is_simulated()) {
            // A write of no batch begins a new memtable; the one before becomes a table.
            before_waiting();
            (void)db_->Write(leveldb::WriteOptions(), nullptr);
            before_waiting();
        } else {
            // The same, and waits for it, while others go on writing. No table has such a key.
            const leveldb::Slice nowhere;
            const TablesEnv::Unheld unheld(env());
            db_->CompactRange(&nowhere, &nowhere);
        }
        // LevelDB answers every write with what went wrong in the background.
        const auto status = db_->Write(leveldb::WriteOptions(), &empty);
        if (!status.ok()) return to_error(status, "sync " + options.directory);
    }
    return {};
}

std::uint64_t Database::Level::size_of(std::string_view first, std::string_view last) const {
    const leveldb::Range range(slice(first), slice(last));
    std::uint64_t size = 0;
    db_->GetApproximateSizes(&range, 1, &size);
    return size;
}

base::Status Database::Level::merge(std::string_view first, std::string_view last) {
    before_waiting();
    // LevelDB compacts nothing else during a merge that was asked for.
    await_fewer_tables(Pacer::kManyTables);
    const TablesEnv::Unheld unheld(env_);
    leveldb::WriteBatch batch;
    if (is_young()) {
        // LevelDB rewrites the last level only to merge something into it. These deletions span
        // all keys, and neither key exists.
        TRY_VOID(write_memtable());
        batch.Delete(slice(first = ""));
        batch.Delete(slice(last = kAfterAllKeys));
        (void)db_->Write(leveldb::WriteOptions(), &batch);
        batch.Clear();
    }
    const leveldb::Slice from = slice(first);
    const leveldb::Slice to = slice(last);
    db_->CompactRange(&from, &to);
    // LevelDB answers every write with what went wrong in the background.
    const auto status = db_->Write(leveldb::WriteOptions(), &batch);
    return status.ok() ? base::Status() : to_error(status, "rewrite tables");
}

}  // namespace kvstore
