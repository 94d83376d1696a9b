#include "net/gzip.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/check.h"

namespace net {
namespace {

constexpr std::size_t kPiece = 64 << 10;
constexpr int kGzipOnly = MAX_WBITS + 16;
constexpr int kRawDeflate = -MAX_WBITS;
// The head and the tail of a list do not repay setting up a compressor.
constexpr std::size_t kMinCompressedBytes = 256;

// Stops after `most` bytes. Returns zlib's last result.
int inflate_into(std::string_view bytes, std::size_t most, std::string* out) {
    z_stream stream{};
    int result = inflateInit2(&stream, kGzipOnly);
    if (result != Z_OK) return result;
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    stream.avail_in = static_cast<uInt>(bytes.size());
    std::size_t size = 0;
    while (result == Z_OK && size < most) {
        out->resize(size + std::min(std::max(kPiece, size), most - size));
        stream.next_out = reinterpret_cast<Bytef*>(out->data() + size);
        stream.avail_out = static_cast<uInt>(out->size() - size);
        result = inflate(&stream, Z_NO_FLUSH);
        size = out->size() - stream.avail_out;
    }
    inflateEnd(&stream);
    out->resize(size);
    return result;
}

// RFC 1951, section 3.2.4. `plain` is shorter than 64 KiB.
std::string stored_block(std::string_view plain) {
    std::string out(1, '\0');
    base::append_le(&out, static_cast<std::uint16_t>(plain.size()));
    base::append_le(&out, static_cast<std::uint16_t>(~plain.size()));
    return out.append(plain);
}

}  // namespace

base::Result<std::string> gunzip(std::string_view bytes, std::size_t limit) {
    std::string out;
    const int result = inflate_into(bytes, limit + 1, &out);
    if (out.size() > limit)
        return base::Error(
            base::Code::kResourceExhausted,
            fmt::format("grpc: received message after decompression larger than max {}", limit));
    if (result != Z_STREAM_END)
        return base::internal_error("grpc: the message is not valid gzip data");
    return out;
}

std::string gunzip_prefix(std::string_view bytes, std::size_t limit) {
    std::string out;
    inflate_into(bytes, limit, &out);
    return out;
}

std::string Gzip::compress(std::string_view plain) {
    constexpr int kUsualMemory = 8;
    constexpr std::size_t kFlushBytes = 16;  // which deflateBound() does not count
    if (plain.empty()) return {};
    if (plain.size() < kMinCompressedBytes) return stored_block(plain);
    z_stream stream{};
    const int begun = deflateInit2(&stream, Z_BEST_SPEED, Z_DEFLATED, kRawDeflate, kUsualMemory,
                                   Z_DEFAULT_STRATEGY);
    CHECK(begun == Z_OK, "cannot initialize zlib");
    std::string out(deflateBound(&stream, plain.size()) + kFlushBytes, '\0');
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(plain.data()));
    stream.avail_in = static_cast<uInt>(plain.size());
    stream.next_out = reinterpret_cast<Bytef*>(out.data());
    stream.avail_out = static_cast<uInt>(out.size());
    // It ends at a byte boundary, and not with a final block.
    const int result = deflate(&stream, Z_SYNC_FLUSH);
    CHECK(result == Z_OK && stream.avail_out > 0);
    deflateEnd(&stream);
    return out.substr(0, out.size() - stream.avail_out);
}

std::uint32_t Gzip::checksum(std::string_view plain) {
    return static_cast<std::uint32_t>(
        crc32_z(0, reinterpret_cast<const Bytef*>(plain.data()), plain.size()));
}

void Gzip::add(std::uint32_t checksum, std::size_t size) {
    checksum_ =
        static_cast<std::uint32_t>(crc32_combine(checksum_, checksum, static_cast<z_off_t>(size)));
    size_ += static_cast<std::uint32_t>(size);
}

std::string Gzip::trailer() const {
    std::string out("\x03\0", 2);  // an empty final block
    base::append_le(&out, checksum_);
    base::append_le(&out, size_);
    return out;
}

}  // namespace net
