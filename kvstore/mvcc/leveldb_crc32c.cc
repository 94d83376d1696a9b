// Debian's LevelDB computes its checksums without the processor's CRC-32C instructions. The static
// programs replace that function with ours when they are linked (--wrap).

#include <cstddef>

#include "base/crc32c.h"

namespace kvstore {

// leveldb::crc32c::Extend
std::uint32_t extend_crc32c(std::uint32_t seed, const char* data,
                            std::size_t size) asm("__wrap__ZN7leveldb6crc32c6ExtendEjPKcm");

std::uint32_t extend_crc32c(std::uint32_t seed, const char* data, std::size_t size) {
    return base::crc32c({data, size}, seed);
}

}  // namespace kvstore
