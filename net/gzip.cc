#include "net/gzip.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>

#include "base/bytes.h"

namespace net {
namespace {

constexpr std::size_t kPiece = 64 << 10;
constexpr int kGzipOnly = MAX_WBITS + 16;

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
