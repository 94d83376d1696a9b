#include "kvstore/backup/checkpoint.h"

#include <filesystem>
#include <map>
#include <vector>

#include "base/file.h"

namespace kvstore {

namespace fs = std::filesystem;

namespace {

// All paths are relative to the database directory.
struct DatabaseFiles {
    // The contents of the files that determine which tables count.
    std::map<fs::path, std::string> catalog;
    std::vector<fs::path> tables;
};

base::Result<DatabaseFiles> list_database(const fs::path& directory) {
    DatabaseFiles out;
    std::error_code ec;
    for (fs::recursive_directory_iterator it(directory, ec), end; !ec && it != end;
         it.increment(ec)) {
        const fs::path file = it->path().lexically_relative(directory);
        const std::string name = file.filename();
        if (name.ends_with(".ldb")) out.tables.push_back(file);
        if (name.starts_with("CURRENT") || name.starts_with("MANIFEST-")) {
            TRY(out.catalog[file], base::read_file(it->path()));
        }
    }
    if (ec) return base::errno_error(ec.value(), "list " + directory.string());
    if (out.catalog.empty()) return base::not_found(directory.string() + " contains no database");
    return out;
}

// LevelDB completes a table before the catalog names it, and removes it only after the catalog has
// dropped it. So the tables that are seen between two equal catalogs include all that count. It
// unlinks the others when it opens the copy, before it could reuse their names.
base::Status try_checkpoint(const CheckpointPaths& paths) {
    std::error_code ec;
    fs::remove_all(paths.to, ec);
    if (ec) return base::errno_error(ec.value(), "remove " + paths.to);
    TRY(const DatabaseFiles before, list_database(paths.from));
    TRY(const DatabaseFiles between, list_database(paths.from));
    // A mapping outlives the removal of its file, so the slow copies can follow the comparison.
    std::map<fs::path, base::Mapping> unlinkable;
    for (const fs::path& table : between.tables) {
        TRY_VOID(base::make_directories(paths.to / table.parent_path(), 0700));
        fs::create_hard_link(paths.from / table, paths.to / table, ec);
        if (ec) {
            TRY(unlinkable[table], base::Mapping::open(paths.from / table));
        }
    }
    TRY(const DatabaseFiles after, list_database(paths.from));
    if (after.catalog != before.catalog)
        return base::unavailable("the tables in " + paths.from + " keep changing");

    for (const auto& [table, content] : unlinkable)
        TRY_VOID(base::write_file_atomic(paths.to / table, content.bytes(), 0600));
    // This also syncs the directories with the links.
    for (const auto& [file, content] : before.catalog) {
        TRY_VOID(base::make_directories(paths.to / file.parent_path(), 0700));
        TRY_VOID(base::write_file_atomic(paths.to / file, content, 0600));
    }
    return base::sync_directory(paths.to);
}

}  // namespace

base::Status write_checkpoint(const CheckpointPaths& paths) {
    constexpr int kAttempts = 100;
    for (int attempt = 1;; ++attempt) {
        base::Status written = try_checkpoint(paths);
        if (written || attempt == kAttempts) return written;
        const base::Code code = written.error().code;
        if (code != base::Code::kUnavailable && code != base::Code::kNotFound) return written;
    }
}

}  // namespace kvstore
