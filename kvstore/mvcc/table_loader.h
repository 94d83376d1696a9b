#pragma once
// TableLoader: makes a new LevelDB of records that are already sorted. It writes the tables and the
// catalogue itself, so no record passes a memtable, and nothing is left to merge. It holds one open
// table for each space of keys (schema.h). Blocking; one thread. Formats: LevelDB's
// doc/table_format.md and doc/impl.md.

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "kvstore/mvcc/catalogue.h"

namespace kvstore {

class TableLoader {
  public:
    // `directory` exists, and is empty.
    explicit TableLoader(std::string directory);
    ~TableLoader();
    TableLoader(const TableLoader&) = delete;
    TableLoader& operator=(const TableLoader&) = delete;

    // The keys of one space ascend, and the spaces may alternate. Errors are those of the disk, and
    // nothing works after one.
    base::Status add(std::string_view key, std::string_view value);
    // Once. Until it has succeeded, the directory is no database. Afterwards, that is durable.
    base::Status finish();

  private:
    struct Space;

    base::Status begin_table(Space& space);
    base::Status end_table(Space& space);

    const std::string directory_;
    std::map<char, std::unique_ptr<Space>> spaces_;
    std::vector<CatalogueEntry> tables_;
    std::uint64_t last_number_ = kFirstCatalogue;
};

}  // namespace kvstore
