#include "net/gzip.h"

#include <fmt/format.h>
#include <zlib.h>

#include <algorithm>

#include "base/check.h"

namespace net {

constexpr std::size_t kPiece = 64 << 10;
constexpr int kGzipOnly = 15 + 16;

base::Result<std::string> gunzip(std::string_view bytes, std::size_t limit) {
    z_stream stream{};
    if (inflateInit2(&stream, kGzipOnly) != Z_OK)
        return base::internal_error("cannot initialize zlib");
    stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    stream.avail_in = static_cast<uInt>(bytes.size());
    std::string out;
    std::size_t size = 0;
    int result = Z_OK;
    while (result == Z_OK && size <= limit) {
        out.resize(size + std::min(std::max(kPiece, size), limit + 1 - size));
        stream.next_out = reinterpret_cast<Bytef*>(out.data() + size);
        stream.avail_out = static_cast<uInt>(out.size() - size);
        result = inflate(&stream, Z_NO_FLUSH);
        size = out.size() - stream.avail_out;
    }
    inflateEnd(&stream);
    if (size > limit)
        return base::Error(
            base::Code::kResourceExhausted,
            fmt::format("grpc: received message after decompression larger than max {}", limit));
    if (result != Z_STREAM_END)
        return base::internal_error("grpc: the message is not valid gzip data");
    out.resize(size);
    return out;
}

Gzip::Gzip() : stream_(std::make_unique<z_stream>()) {
    constexpr int kUsualMemory = 8;
    const int begun = deflateInit2(stream_.get(), Z_BEST_SPEED, Z_DEFLATED, kGzipOnly, kUsualMemory,
                                   Z_DEFAULT_STRATEGY);
    CHECK(begun == Z_OK, "cannot initialize zlib");
}

Gzip::~Gzip() {
    deflateEnd(stream_.get());
}

std::string Gzip::add(std::string_view bytes, bool is_last) {
    stream_->next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    stream_->avail_in = static_cast<uInt>(bytes.size());
    std::string out;
    do {
        out.resize(out.size() + kPiece);
        stream_->next_out = reinterpret_cast<Bytef*>(out.data() + out.size() - kPiece);
        stream_->avail_out = kPiece;
        deflate(stream_.get(), is_last ? Z_FINISH : Z_NO_FLUSH);
    } while (stream_->avail_out == 0);
    out.resize(out.size() - stream_->avail_out);
    return out;
}

}  // namespace net
