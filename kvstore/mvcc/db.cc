#include "kvstore/mvcc/db.h"

#include <leveldb/db.h>
#include <leveldb/write_batch.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>

#include "base/account.h"
#include "base/log.h"
#include "base/metrics.h"
#include "base/planted.h"
#include "kvstore/mvcc/batch.h"
#include "kvstore/mvcc/cursors.h"
#include "kvstore/mvcc/level.h"
#include "kvstore/mvcc/recent_reads.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

// What a batch on its way to LevelDB may keep for the next one.
constexpr std::size_t kKeptBytes = 4 << 20;
constexpr std::size_t kKeptEntries = 100'000;

// Sets the size at which lazy commits are handed over. Larger batches save little more CPU time.
constexpr std::size_t kBatchesPerMemtable = 64;

// So much is written without a look at how LevelDB keeps up.
constexpr std::size_t kPacedBytes = 1 << 20;

// LevelDB says of a file that is gone what it says of a key, but with the file's name.
bool is_no_such_key(const leveldb::Status& status) {
    static const std::string no_such_key = leveldb::Status::NotFound("").ToString();
    return status.IsNotFound() && status.ToString() == no_such_key;
}

}  // namespace

Database::Database(std::shared_ptr<Level> level)
    : level_(std::move(level)),
      recent_(std::make_unique<RecentReads>()),
      out_(std::make_unique<leveldb::WriteBatch>()) {
    on_failure = level_->options.on_failure;
    if (on_failure) return;
    on_failure = [](const base::Error& error) {
        LOG_ERROR("kvstore", "fatal database error; its contents are in an unknown state: {}",
                  error.message);
        std::abort();
    };
}

Database::~Database() = default;

base::Result<std::unique_ptr<Database>> Database::open(const Options& options) {
    auto level = std::make_shared<Level>(options);
    TRY_VOID(level->open());
    return std::unique_ptr<Database>(new Database(std::move(level)));
}

std::unique_ptr<Database> Database::fork() const {
    hand_over();
    std::unique_ptr<Database> out(new Database(level_));
    out->on_failure = on_failure;
    out->pinned_ = pinned_;
    out->freeze();
    return out;
}

void Database::when_closed(std::function<void()> f) const {
    level_->when_closed = std::move(f);
}

KeyCounts& Database::key_counts() const {
    return level_->key_counts;
}

void Database::freeze() {
    hand_over();
    pinned_ = snapshot();
}

void Database::thaw() {
    pinned_.reset();
    paused_ = true;  // what the fork has written may call for a pause
}

void Database::fail(const base::Error& error) const {
    on_failure(error);
    CHECK(false, "on_failure returned");
}

std::optional<std::string> Database::get(std::string_view key) const {
    if (const auto* written = batch_ ? batch_->find(key) : nullptr) return written->get();
    if (pinned_ || !RecentReads::keeps(key)) return get(key, pinned_.get());
    return recent_->get(key, level_->writes, [&] { return get(key, nullptr); });
}

std::optional<std::string> Database::get_in_batch(std::string_view key) const {
    const auto* written = batch_ ? batch_->find(key) : nullptr;
    return written != nullptr ? written->get() : std::nullopt;
}

bool Database::is_known_vacant(std::string_view first, std::string_view last) {
    using Clock = std::chrono::steady_clock;
    if (Clock::now() < probes_from_ || may_be_slow(first)) return false;
    const auto before = base::thread_cpu_time();
    LevelCursor cursor(*this, snapshot(), false);
    cursor.seek(first);
    const bool is_vacant = !cursor.valid() || cursor.key() > last;
    // A seek steps over all deleted keys that follow. Slow or futile ones get 2% of the time.
    const auto cost = base::thread_cpu_time() - before;
    if (!level_->is_simulated() && (!is_vacant || cost > std::chrono::microseconds(200)))
        probes_from_ = Clock::now() + 50 * cost;
    return is_vacant;
}

Database::Snapshot Database::snapshot() const {
    if (pinned_) return pinned_;
    if (!has_uncommitted()) hand_over();
    const std::uint64_t writes = level_->writes;
    ++(*level_->snapshots.lock())[writes];
    return {level_->db().GetSnapshot(), [level = level_, writes](const leveldb::Snapshot* taken) {
                level->db().ReleaseSnapshot(taken);
                const auto all = level->snapshots.lock();
                if (--(*all)[writes] == 0) all->erase(writes);
            }};
}

std::optional<std::string> Database::get(std::string_view key,
                                         const leveldb::Snapshot* snapshot) const {
    std::string value;
    leveldb::ReadOptions options = read_options();
    options.snapshot = snapshot;
    const auto status = level_->db().Get(options, slice(key), &value);
    if (is_no_such_key(status)) return std::nullopt;
    if (!status.ok()) fail(to_error(status, "read"));
    return value;
}

void Database::put(std::string_view key, std::string_view value) {
    if (in_slices_)
        out_->Put(slice(key), slice(value));
    else
        batch().set(key, value);
}

void Database::erase(std::string_view key) {
    sample_erasure(key);
    if (in_slices_)
        out_->Delete(slice(key));
    else
        batch().set(key, std::nullopt);
}

bool Database::has_uncommitted() const {
    return batch_ && batch_->has_uncommitted();
}

void Database::write_in_slices() {
    CHECK(pinned_ && !has_uncommitted());
    in_slices_ = true;
}

void Database::slice_boundary() {
    if (!in_slices_ || out_->ApproximateSize() < level_->options.slice_bytes) return;
    write_out();
    // Where crashes are simulated they are to find such a slice.
    if (level_->is_simulated())
        if (const auto status = sync(); !status) fail(status.error());
}

Database::Batch& Database::batch() {
    if (!batch_) batch_ = std::make_unique<Batch>();
    return *batch_;
}

namespace {
base::Histogram& commit_seconds() {
    static base::Histogram& h = base::metrics().histogram(
        "etcd_disk_backend_commit_duration_seconds",
        "Latency of writing a batch of applied entries to LevelDB, without fsync, in seconds.",
        {0.00001, 0.000025, 0.00005, 0.0001, 0.00025, 0.0005, 0.001, 0.002, 0.004, 0.008,
         0.016,   0.032,    0.064,   0.128,  0.256,   0.512,  1.024, 2.048, 4.096, 8.192});
    return h;
}
}  // namespace

void Database::commit() {
    if (in_slices_) return write_out();
    if (!batch_) return;
    batch_->mark_committed();
    hand_over();
    if (batch_->capacity() > kKeptEntries) batch_.reset();
}

// The memtable is a skip list, where a large, sorted batch takes far fewer cache misses.
void Database::commit_lazily() {
    CHECK(!pinned_);
    batch().mark_committed();
    ++level_->commits;
    if (batch_->committed_bytes() >= level_->options.write_buffer_bytes / kBatchesPerMemtable)
        commit();
}

void Database::hand_over() const {
    if (!batch_ || batch_->committed_bytes() == 0) return;
    CHECK(!has_uncommitted());
    const auto began = std::chrono::steady_clock::now();
    std::vector<Batch::Entry> entries = batch_->entries();
    const KeyOrder order;
    // Downwards, a new key lands in front of the last one, on the path that led there.
    std::ranges::sort(entries, [&](const Batch::Entry& a, const Batch::Entry& b) {
        return order.Compare(slice(a.key), slice(b.key)) > 0;
    });
    for (const auto& [key, value] : entries) {
        recent_->update(key, value);
        if (value)
            out_->Put(slice(key), slice(*value));
        else
            out_->Delete(slice(key));
    }
    batch_->clear();
    write_out();
    recent_->wrote();
    commit_seconds().observe(
        std::chrono::duration<double>(std::chrono::steady_clock::now() - began).count());
}

void Database::write_out() const {
    level_->before_waiting();
    // With the erasures that it describes, so that a crash keeps both or neither. The simulator
    // merges nothing, and compares all records of its members.
    if (const auto erased = level_->erased.lock()->take_record(); erased && !level_->is_simulated())
        out_->Put(slice(schema::kMetaErased), *erased);
    unpaced_bytes_ += out_->ApproximateSize();
    const auto status = level_->db().Write(leveldb::WriteOptions(), out_.get());
    if (!status.ok()) fail(to_error(status, "write"));
    // Not earlier, or another front could remember what this write has replaced.
    ++level_->writes;
    ++level_->commits;
    if (out_->ApproximateSize() <= kKeptBytes)
        out_->Clear();
    else
        *out_ = leveldb::WriteBatch();
}

std::chrono::milliseconds Database::pause() {
    using std::chrono::milliseconds;
    // The simulator's LevelDB has compacted whenever it is asked.
    if ((unpaced_bytes_ < kPacedBytes && !paused_) || level_->is_simulated())
        return milliseconds(0);
    auto pause = pacer_.pause(std::chrono::steady_clock::now(), std::exchange(unpaced_bytes_, 0),
                              level_->uncompacted());
    if (level_->memory_is_full()) pause = std::max(pause, milliseconds(1));
    paused_ = pause > milliseconds(0);
    return pause;
}

void Database::make_room(std::chrono::milliseconds pause) const {
    std::this_thread::sleep_for(pause);
    level_->before_waiting();
    // A write of no batch waits for the memtable that is being written out, and begins a new one.
    // Every write answers with what went wrong in the background, of which no waiting would tell.
    const bool next = level_->uncompacted() < Pacer::kMostTables && level_->memory_is_full();
    leveldb::WriteBatch empty;
    const auto status = level_->db().Write(leveldb::WriteOptions(), next ? nullptr : &empty);
    if (!status.ok() && level_->env().is_patient()) fail(to_error(status, "write"));
}

base::Status Database::sync() {
    hand_over();
    return sync_handed_over();
}

base::Status Database::sync_handed_over() const {
    if (base::planted(base::PlantedBug::kCompactUnsynced)) return {};
    // It would wait for the disk, and nobody could tell it to stop.
    constexpr std::uint64_t kLittle = 1 << 20;
    const std::uint64_t written = level_->memory();
    if (level_->env().lacks_room() || (written > kLittle && level_->room() < written))
        return base::Error(
            base::Code::kResourceExhausted,
            "not enough disk space to flush the in-memory data of " + level_->options.directory);
    return level_->write_memtable();
}

std::unique_ptr<Cursor> Database::cursor() const {
    if (!has_uncommitted()) return std::make_unique<LevelCursor>(*this, snapshot(), false);
    return std::make_unique<MergedCursor>(*this, snapshot(), *batch_);
}

std::unique_ptr<Cursor> Database::snapshot_cursor() const {
    hand_over();
    return std::make_unique<LevelCursor>(*this, snapshot(), true);
}

const std::string& Database::directory() const {
    return level_->options.directory;
}

std::int64_t Database::approximate_size() const {
    return static_cast<std::int64_t>(level_->size() + (batch_ ? batch_->committed_bytes() : 0));
}

std::uint64_t Database::memtable_bytes() const {
    return level_->memory();
}

Rests Database::rests() const {
    return {[level = level_, then = level_->commits.load()]() mutable {
                return level->written_since(&then);
            },
            [level = level_](Rests::Micros time) {
                level->env().SleepForMicroseconds(static_cast<int>(time.count()));
            }};
}

}  // namespace kvstore
