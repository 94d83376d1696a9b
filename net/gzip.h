#pragma once
// gzip (RFC 1952), as clients may send messages and ask for answers. Any thread.

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace net {

// ResourceExhausted when it would take more than `limit` bytes, of which no more are made; Internal
// when it is no gzip, or not whole.
base::Result<std::string> gunzip(std::string_view bytes, std::size_t limit);
// Up to `limit` bytes from the beginning of a stream. The rest may be missing or invalid.
std::string gunzip_prefix(std::string_view bytes, std::size_t limit);

// Writes a stream of pieces that are compressed independently, at the fastest level, so that one
// piece can be part of many streams: kHeader, the pieces, then trailer().
class Gzip {
  public:
    static constexpr std::string_view kHeader{"\x1f\x8b\x08\0\0\0\0\0\x04\x03", 10};

    static std::string compress(std::string_view plain);
    static std::uint32_t checksum(std::string_view plain);

    // Records the next piece, by the checksum and the size of its plain bytes.
    void add(std::uint32_t checksum, std::size_t size);
    std::string trailer() const;

  private:
    std::uint32_t checksum_ = 0;
    std::uint32_t size_ = 0;  // modulo 2^32, as the format has it
};

}  // namespace net
