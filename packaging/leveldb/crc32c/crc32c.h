#pragma once
// The library from which LevelDB takes its checksums, here on top of ISA-L. Without it, LevelDB
// does not use the processor's instructions.

#include <isa-l/crc.h>

#include <cstddef>
#include <cstdint>

namespace crc32c {

inline std::uint32_t Extend(std::uint32_t crc, const std::uint8_t* data, std::size_t size) {
    return ~crc32_iscsi(const_cast<std::uint8_t*>(data), static_cast<int>(size), ~crc);
}

}  // namespace crc32c
