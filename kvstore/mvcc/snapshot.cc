#include "kvstore/mvcc/snapshot.h"

#include <fmt/format.h>
#include <leveldb/env.h>

#include <charconv>

#include "base/log.h"
#include "base/planted.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/schema.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/mvcc/unfinished.h"
#include "kvstore/proto/command.pb.h"

namespace kvstore {

using namespace snapshot_format;

namespace {

// An install cannot be undone once the log has committed to it, so it waits as other writes do.
template <class Step>
auto when_there_is_space(const Database::Options& options, Step step) {
    constexpr int kRetryMicros = 200'000;
    for (bool is_first = true;; is_first = false) {
        auto result = step();
        if (result || result.error().code != base::Code::kResourceExhausted) return result;
        if (is_first)
            LOG_ERROR("kvstore", "the snapshot install waits for free disk space: {}",
                      result.error().message);
        if (options.make_room && options.make_room()) continue;
        (options.env ? options.env : leveldb::Env::Default())->SleepForMicroseconds(kRetryMicros);
    }
}

constexpr std::size_t kCommitBytes = 1 << 20;

constexpr std::string_view kCurrentFile = "/CURRENT-GENERATION";
constexpr std::string_view kIncoming = "incoming";

// What is read when the copy is put in use must be sound; then it is too late to refuse it.
base::Status check_copy(const Database& db) {
    if (db.get(schema::kMetaFormat) != schema::encode_number(schema::kFormat))
        return base::data_loss("the snapshot has no valid format marker");
    const auto malformed = [](std::string_view what) {
        return base::data_loss(fmt::format("the snapshot contains {} that cannot be decoded", what));
    };
    for (const auto number :
         {schema::kMetaRevision, schema::kMetaCompacted, schema::kMetaScrubbed, schema::kMetaKeys})
        if (const auto value = db.get(number); value && value->size() != sizeof(std::int64_t))
            return malformed(number);
    const auto cursor = db.cursor();
    for (cursor->seek({&schema::kLease, 1}); cursor->valid() && cursor->key()[0] == schema::kLease;
         cursor->next())
        if (!LeaseRecord().ParseFromString(std::string(cursor->value())))
            return malformed("a lease");
    if (has_unfinished(db, MvccStore::history_span(db).revision))
        return base::data_loss("the snapshot contains changes newer than its revision");
    return {};
}

}  // namespace

SnapshotSource::SnapshotSource(const Database& db) : cursor_(db.snapshot_cursor()) {
    cursor_->seek("");
}

std::string SnapshotSource::next_chunk(std::size_t bytes) {
    std::string out;
    if (at_ == At::kHeader) {
        out = framing_.begin(kMagic);
        at_ = At::kEntries;
    }
    for (; at_ == At::kEntries && cursor_->valid() && out.size() < bytes; cursor_->next()) {
        framing_.append_head(&out, cursor_->key(), cursor_->value());
        out += cursor_->value();
    }
    if (at_ == At::kEntries && !cursor_->valid() && out.size() < bytes) {
        out += framing_.end();
        at_ = At::kDone;
    }
    return out;
}

DatabaseDirectory::DatabaseDirectory(std::string directory, Database::Options options)
    : directory_(std::move(directory)),
      options_(std::move(options)),
      files_(options_.files != nullptr ? *options_.files : Files::of_system()) {}

std::string DatabaseDirectory::path_of(std::uint64_t generation) const {
    return directory_ + "/" + std::to_string(generation);
}

base::Result<std::uint64_t> DatabaseDirectory::read_current() const {
    const std::string path = directory_ + std::string(kCurrentFile);
    auto text = files_.read(path);
    if (!text && text.error().code == base::Code::kNotFound) return std::uint64_t{0};
    if (!text) return text.error();
    std::uint64_t generation = 0;
    const auto [end, ec] = std::from_chars(text->data(), text->data() + text->size(), generation);
    if (ec != std::errc() || *end != '\n')
        return base::data_loss(path + " does not contain a number");
    return generation;
}

base::Result<std::unique_ptr<Database>> DatabaseDirectory::open() {
    TRY_VOID(files_.make_directories(directory_));
    TRY(current_, read_current());
    TRY(const auto generations, files_.directories_in(directory_));
    for (const std::string& name : generations) {
        if (name == std::to_string(current_) || name == kIncoming) continue;
        LOG_INFO("kvstore", "removing unused {}/{}", directory_, name);
        TRY_VOID(files_.remove_all(directory_ + "/" + name));
    }
    options_.directory = path_of(current_);
    return Database::open(options_);
}

base::Result<std::unique_ptr<Database>> DatabaseDirectory::reopen(const Database& old) {
    const std::string replaced = options_.directory;
    TRY(current_, read_current());
    options_.directory = path_of(current_);
    if (options_.directory != replaced)
        // What cannot be removed now is removed at the next start.
        old.when_closed([&files = files_, replaced] { (void)files.remove_all(replaced); });
    return when_there_is_space(options_, [this] { return Database::open(options_); });
}

std::string DatabaseDirectory::checkpoint_path() {
    return fmt::format("{}/checkpoint-{}", directory_, ++checkpoints_);
}

std::string DatabaseDirectory::incoming_path() const {
    return fmt::format("{}/{}", directory_, kIncoming);
}

base::Status DatabaseDirectory::sync_names() {
    return files_.sync_directory(path_of(current_));
}

base::Result<std::unique_ptr<DatabaseDirectory::Installer>> DatabaseDirectory::install() {
    const std::uint64_t generation = current_ + 1;
    TRY_VOID(files_.remove_all(path_of(generation)));
    if (base::planted(base::PlantedBug::kSnapshotNotAtomic))
        TRY_VOID(files_.write_atomic(directory_ + std::string(kCurrentFile),
                                     std::to_string(generation) + "\n"));
    return std::unique_ptr<Installer>(new Installer(*this, generation));
}

DatabaseDirectory::Installer::Installer(DatabaseDirectory& owner, std::uint64_t generation)
    : owner_(owner),
      generation_(generation),
      parser_([this](std::string_view key, std::string_view value) {
          if (taken_) taken_ = take(key, value);
      }),
      tables_(owner.files_, owner.incoming_path()) {}

DatabaseDirectory::Installer::~Installer() {
    db_.reset();
    // What cannot be removed now is removed at the next start.
    if (!finished_) (void)owner_.files_.remove_all(owner_.path_of(generation_));
}

base::Status DatabaseDirectory::Installer::add(std::string_view chunk) {
    // Once its memtables are full, whoever writes would wait for the disk.
    if (owner_.files_.space(owner_.directory_).free < 3 * owner_.options_.write_buffer_bytes) {
        // The next snapshot may be smaller, and would find no room beside these.
        (void)owner_.files_.remove_all(owner_.incoming_path());
        return base::Error(base::Code::kResourceExhausted, "not enough disk space for a snapshot");
    }
    TRY_VOID(parser_.add(chunk));
    return taken_;
}

base::Status DatabaseDirectory::Installer::open_database() {
    if (db_) return {};
    Database::Options options = owner_.options_;
    options.directory = owner_.path_of(generation_);
    TRY(db_, Database::open(options));
    return {};
}

base::Status DatabaseDirectory::Installer::take(std::string_view key, std::string_view value) {
    if (parser_.has_files()) return tables_.take(key, value);
    TRY_VOID(open_database());
    db_->put(key, value);
    uncommitted_ += key.size() + value.size();
    if (uncommitted_ < kCommitBytes) return {};
    db_->commit();
    uncommitted_ = 0;
    return {};
}

base::Status DatabaseDirectory::Installer::seal() {
    TRY_VOID(taken_);
    if (!parser_.complete()) return base::data_loss("the snapshot is truncated");
    if (parser_.has_files()) TRY_VOID(tables_.move_to(owner_.path_of(generation_)));
    TRY_VOID(open_database());
    db_->commit();
    TRY_VOID(check_copy(*db_));
    if (!parser_.has_files()) TRY_VOID(db_->sync());
    db_.reset();
    TRY_VOID(owner_.files_.sync_directory(owner_.path_of(generation_)));
    sealed_ = true;
    return {};
}

base::Status DatabaseDirectory::Installer::finish() {
    CHECK(sealed_, "seal() comes first");
    TRY_VOID(when_there_is_space(owner_.options_, [this] {
        return owner_.files_.write_atomic(owner_.directory_ + std::string(kCurrentFile),
                                          std::to_string(generation_) + "\n");
    }));
    finished_ = true;
    return {};
}

}  // namespace kvstore
