#pragma once
// Checks a LevelDB table as a file, without decoding its records. Pure; the bytes may come from
// anybody. Format: LevelDB's doc/table_format.md.

#include <cstdint>
#include <string_view>

#include "base/result.h"

namespace kvstore {

// A checksum of the checksums of all its blocks, which tells it from another table of the same name
// and size. DataLoss if a block does not match its checksum, or if the blocks do not fill the file.
base::Result<std::uint32_t> verify_table(std::string_view table);

}  // namespace kvstore
