// The part of net/gzip.h that needs ISA-L. The installed libraries do not contain it.

#include <isa-l/crc.h>
#include <isa-l/igzip_lib.h>

#include <algorithm>
#include <array>
#include <memory>

#include "base/bytes.h"
#include "base/check.h"
#include "net/gzip.h"

namespace net {
namespace {

// The head and the tail of a list do not repay setting up a compressor.
constexpr std::size_t kMinCompressedBytes = 256;

// Only a large object makes a piece this long. It is often a Helm release or another archive.
constexpr std::size_t kMinSampledBytes = 128 << 10, kSampleBytes = 2 << 10;

// RFC 1951, section 3.2.4.
std::string stored_blocks(std::string_view plain) {
    constexpr std::size_t kHeaderBytes = 5;
    std::string out;
    out.reserve(plain.size() + (plain.size() / UINT16_MAX + 1) * kHeaderBytes);
    for (std::size_t at = 0; at < plain.size(); at += UINT16_MAX) {
        const std::string_view block = plain.substr(at, UINT16_MAX);
        out += '\0';
        base::append_le(&out, static_cast<std::uint16_t>(block.size()));
        base::append_le(&out, static_cast<std::uint16_t>(~block.size()));
        out += block;
    }
    return out;
}

// Compressing such text takes as long as all the rest of a response, and saves under a third.
bool is_incompressible(std::string_view plain) {
    if (plain.size() < kMinSampledBytes) return false;
    return std::ranges::all_of(std::array{1U, 2U, 3U}, [&](std::size_t quarter) {
        const std::string_view sample = plain.substr(plain.size() / 4 * quarter, kSampleBytes);
        return Gzip::compress(sample).size() > kSampleBytes * 2 / 3;
    });
}

struct Compressor {
    isal_zstream stream;
    alignas(16) std::array<std::uint8_t, ISAL_DEF_LVL1_DEFAULT> state;
    std::array<char, 64 << 10> output;
};

}  // namespace

std::string Gzip::compress(std::string_view plain) {
    if (plain.size() < kMinCompressedBytes || is_incompressible(plain)) return stored_blocks(plain);
    CHECK(plain.size() <= UINT32_MAX);
    thread_local const auto kCompressor = std::make_unique<Compressor>();
    auto& [stream, state, output] = *kCompressor;
    isal_deflate_init(&stream);
    stream.level = 1;
    stream.level_buf = state.data();
    stream.level_buf_size = sizeof state;
    stream.flush = SYNC_FLUSH;  // ends at a byte boundary, and not with a final block
    // NOLINTNEXTLINE(cppcoreguidelines-pro-type-const-cast): ISA-L only reads it
    stream.next_in = reinterpret_cast<std::uint8_t*>(const_cast<char*>(plain.data()));
    stream.avail_in = static_cast<std::uint32_t>(plain.size());
    std::string out;
    while (stream.avail_in > 0 || stream.internal_state.state != ZSTATE_NEW_HDR) {
        stream.next_out = reinterpret_cast<std::uint8_t*>(output.data());
        stream.avail_out = sizeof output;
        CHECK(isal_deflate(&stream) == COMP_OK);
        out.append(output.data(), output.size() - stream.avail_out);
    }
    return out;
}

std::uint32_t Gzip::checksum(std::string_view plain) {
    return crc32_gzip_refl(0, reinterpret_cast<const unsigned char*>(plain.data()), plain.size());
}

}  // namespace net
