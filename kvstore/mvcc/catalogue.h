#pragma once
// LevelDB's catalogue of tables (MANIFEST), and what a crash left of it. Any thread. Format:
// LevelDB's doc/log_format.md.

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace kvstore {

class Files;

// A CRC-32C as LevelDB stores it.
std::uint32_t masked_checksum(std::uint32_t crc);

// How many bytes of it count. It is synced at each change, so only its last record can be torn: a
// bad record with a good one behind it is damage, and left for LevelDB to find.
std::size_t intact_catalogue(std::string_view bytes);

// The file number of what write_catalogue() writes. Tables have higher ones.
inline constexpr std::uint64_t kFirstCatalogue = 1;

struct CatalogueEntry {
    std::uint64_t number = 0;
    std::uint64_t bytes = 0;
    // Its first and last key as the table has them, with the sequence number 1.
    std::string first;
    std::string last;
};
// Of tables that do not overlap. They are all in the first level that has room for them.
std::string make_catalogue(const std::vector<CatalogueEntry>& tables);

// The one in use in a LevelDB's directory.
base::Result<std::string> read_catalogue(Files& files, const std::string& directory);
// Puts one in use in a directory that has only its tables. Durable.
base::Status write_catalogue(Files& files, const std::string& directory, std::string_view bytes);

}  // namespace kvstore
