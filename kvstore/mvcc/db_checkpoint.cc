// Database::checkpoint().

#include <algorithm>

#include "kvstore/mvcc/catalogue.h"
#include "kvstore/mvcc/files.h"
#include "kvstore/mvcc/level.h"
#include "kvstore/mvcc/schema.h"

namespace kvstore {
namespace {

base::Result<std::vector<std::string>> tables_in(Files& files, const std::string& directory) {
    TRY(auto names, files.files_in(directory));
    std::erase_if(names, [](const std::string& name) { return !name.ends_with(".ldb"); });
    return names;
}

// A table is complete before the catalogue names it, so the tables come second. They include some
// that do not count, which LevelDB unlinks when it opens the copy.
base::Status link_files(Files& files, const std::string& from, const std::string& to) {
    TRY_VOID(files.make_directories(to));
    TRY(const std::string catalogue, read_catalogue(files, from));
    TRY(const auto tables, tables_in(files, from));
    for (const std::string& name : tables)
        if (const auto linked = files.link(from + "/" + name, to + "/" + name);
            !linked && linked.error().code != base::Code::kNotFound)
            return linked;
    return write_catalogue(files, to, catalogue);
}

}  // namespace

base::Result<Database::Checkpoint> Database::checkpoint(const std::string& directory) const {
    Options options = level_->options;
    Files& files = options.files != nullptr ? *options.files : Files::of_system();
    level_->env().keep_tables(true);
    const base::Status linked = link_files(files, options.directory, directory);
    level_->env().keep_tables(false);
    TRY_VOID(linked);

    options.directory = directory;
    options.make_room = nullptr;
    Level copy(options);
    TRY_VOID(copy.open_parked());
    // A merge may still begin while it is being closed.
    copy.env().keep_tables(true);
    Checkpoint out{.directory = directory};
    (void)copy.db().Get(read_options(), slice(schema::kMetaApplied), &out.applied);
    TRY(out.catalogue, read_catalogue(files, directory));
    TRY(out.tables, tables_in(files, directory));
    return out;
}

}  // namespace kvstore
