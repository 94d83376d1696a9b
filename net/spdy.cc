#include "net/spdy.h"

#include <zlib.h>

#include "base/bytes.h"

namespace net {

namespace {

constexpr std::size_t kHead = 8;
constexpr std::size_t kMaxFrame = 1 << 20;
constexpr std::size_t kMaxHeaders = 64 << 10;
constexpr std::uint32_t kControl = 0x80030000, kStreamBits = 0x7fffffff;
constexpr std::uint32_t kSynStream = 1, kSynReply = 2, kRstStream = 3, kPing = 6, kGoAway = 7;
constexpr char kFin = 1;

// The words that a header block refers to without sending them (draft-mbelshe-httpbis-spdy-00,
// section 2.6.10.1): some with their lengths in front, the others as they are.
std::string make_dictionary() {
    constexpr const char* kWords[] = {"options",
                                      "head",
                                      "post",
                                      "put",
                                      "delete",
                                      "trace",
                                      "accept",
                                      "accept-charset",
                                      "accept-encoding",
                                      "accept-language",
                                      "accept-ranges",
                                      "age",
                                      "allow",
                                      "authorization",
                                      "cache-control",
                                      "connection",
                                      "content-base",
                                      "content-encoding",
                                      "content-language",
                                      "content-length",
                                      "content-location",
                                      "content-md5",
                                      "content-range",
                                      "content-type",
                                      "date",
                                      "etag",
                                      "expect",
                                      "expires",
                                      "from",
                                      "host",
                                      "if-match",
                                      "if-modified-since",
                                      "if-none-match",
                                      "if-range",
                                      "if-unmodified-since",
                                      "last-modified",
                                      "location",
                                      "max-forwards",
                                      "pragma",
                                      "proxy-authenticate",
                                      "proxy-authorization",
                                      "range",
                                      "referer",
                                      "retry-after",
                                      "server",
                                      "te",
                                      "trailer",
                                      "transfer-encoding",
                                      "upgrade",
                                      "user-agent",
                                      "vary",
                                      "via",
                                      "warning",
                                      "www-authenticate",
                                      "method",
                                      "get",
                                      "status",
                                      "200 OK",
                                      "version",
                                      "HTTP/1.1",
                                      "url",
                                      "public",
                                      "set-cookie",
                                      "keep-alive",
                                      "origin"};
    std::string out;
    for (const std::string_view word : kWords) {
        base::append_be(&out, static_cast<std::uint32_t>(word.size()));
        out += word;
    }
    out +=
        "100101201202205206300302303304305306307402405406407408409410411412413414415416417502"
        "504505203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad "
        "Request401 Unauthorized403 Forbidden404 Not Found500 Internal Server Error501 Not "
        "Implemented503 Service UnavailableJan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec "
        "00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMTchunked,text/html,image/png,image/jpg,"
        "image/gif,application/xml,application/xhtml+xml,text/plain,text/javascript,publicpriv"
        "atemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0.";
    return out;
}

const std::string& dictionary() {
    static const std::string made = make_dictionary();
    return made;
}
const Bytef* bytes_of(std::string_view text) {
    return reinterpret_cast<const Bytef*>(text.data());
}

// Counted strings: so many pairs, and of each string its length before it.
base::Result<net::Headers> read_pairs(std::string_view block) {
    const auto take_number = [&]() -> std::optional<std::uint32_t> {
        if (block.size() < 4) return std::nullopt;
        const auto number = base::load_be<std::uint32_t>(block.data());
        block.remove_prefix(4);
        return number;
    };
    const auto take_text = [&]() -> std::optional<std::string_view> {
        const auto size = take_number();
        if (!size || *size > block.size()) return std::nullopt;
        const auto text = block.substr(0, *size);
        block.remove_prefix(*size);
        return text;
    };
    net::Headers out;
    const auto count = take_number();
    for (std::uint32_t i = 0; count && i < *count; ++i) {
        const auto name = take_text();
        const auto value = name ? take_text() : std::nullopt;
        if (!value) return base::invalid_argument("truncated SPDY header block");
        out.add(*name, *value);
    }
    return out;
}

std::string control(std::uint32_t type, std::string_view payload) {
    std::string out;
    base::append_be(&out, kControl | type);
    base::append_be(&out, static_cast<std::uint32_t>(payload.size()));
    return out.append(payload);
}

}  // namespace

// One stream of compressed bytes each way, for all header blocks of the connection.
struct SpdyCodec::Impl {
    Impl() {
        inflateInit(&in);
        deflateInit(&out, Z_DEFAULT_COMPRESSION);
        deflateSetDictionary(&out, bytes_of(dictionary()), static_cast<uInt>(dictionary().size()));
    }
    ~Impl() {
        inflateEnd(&in);
        deflateEnd(&out);
    }

    base::Result<std::string> unpack(std::string_view packed) {
        std::string text(kMaxHeaders, '\0');
        in.next_in = const_cast<Bytef*>(bytes_of(packed));
        in.avail_in = static_cast<uInt>(packed.size());
        in.next_out = reinterpret_cast<Bytef*>(text.data());
        in.avail_out = static_cast<uInt>(text.size());
        int code = inflate(&in, Z_SYNC_FLUSH);
        if (code == Z_NEED_DICT) {
            inflateSetDictionary(&in, bytes_of(dictionary()),
                                 static_cast<uInt>(dictionary().size()));
            code = inflate(&in, Z_SYNC_FLUSH);
        }
        if ((code != Z_OK && code != Z_BUF_ERROR) || in.avail_in > 0)
            return base::invalid_argument("cannot decompress a SPDY header block");
        text.resize(text.size() - in.avail_out);
        return text;
    }

    std::string pack(std::string_view text) {
        std::string packed(deflateBound(&out, text.size()) + 64, '\0');
        out.next_in = const_cast<Bytef*>(bytes_of(text));
        out.avail_in = static_cast<uInt>(text.size());
        out.next_out = reinterpret_cast<Bytef*>(packed.data());
        out.avail_out = static_cast<uInt>(packed.size());
        deflate(&out, Z_SYNC_FLUSH);
        packed.resize(packed.size() - out.avail_out);
        return packed;
    }

    std::string input;
    z_stream in{};
    z_stream out{};
};

SpdyCodec::SpdyCodec() : impl_(std::make_unique<Impl>()) {}
SpdyCodec::~SpdyCodec() = default;

void SpdyCodec::add(std::string_view bytes) {
    impl_->input += bytes;
}

base::Result<std::optional<SpdyFrame>> SpdyCodec::next() {
    for (;;) {
        std::string& input = impl_->input;
        if (input.size() < kHead) return std::optional<SpdyFrame>();
        const auto first = base::load_be<std::uint32_t>(input.data());
        const std::size_t size = base::load_be<std::uint32_t>(input.data() + 4) & 0xffffff;
        if (size > kMaxFrame) return base::invalid_argument("a SPDY frame is too long");
        if (input.size() < kHead + size) return std::optional<SpdyFrame>();
        SpdyFrame frame;
        frame.is_last = (input[4] & kFin) != 0;
        const std::string payload = input.substr(kHead, size);
        input.erase(0, kHead + size);
        if ((first & ~kStreamBits) == 0) {
            frame.stream = first;
            frame.data = payload;
            return std::optional(std::move(frame));
        }
        if ((first & 0xffff0000) != kControl) return base::invalid_argument("not a SPDY/3 frame");
        const std::uint32_t type = first & 0xffff;
        if (payload.size() >= 4)
            frame.stream = base::load_be<std::uint32_t>(payload.data()) & kStreamBits;
        constexpr std::size_t kBeforeHeaders = 10;
        if (type == kSynStream) {
            if (payload.size() < kBeforeHeaders)
                return base::invalid_argument("a SPDY stream has no ID");
            frame.type = SpdyFrame::Type::kOpen;
            TRY(const std::string block,
                impl_->unpack(std::string_view(payload).substr(kBeforeHeaders)));
            TRY(frame.headers, read_pairs(block));
        } else if (type == kRstStream) {
            frame.type = SpdyFrame::Type::kReset;
        } else if (type == kPing) {
            frame.type = SpdyFrame::Type::kPing;
        } else if (type == kGoAway) {
            frame.type = SpdyFrame::Type::kGoAway;
        } else {
            continue;  // settings and windows
        }
        return std::optional(std::move(frame));
    }
}

std::string SpdyCodec::reply(std::uint32_t stream) {
    std::string payload, nothing;
    base::append_be(&payload, stream);
    base::append_be(&nothing, std::uint32_t{0});
    return control(kSynReply, payload + impl_->pack(nothing));
}

std::string SpdyCodec::data(std::uint32_t stream, std::string_view bytes, bool is_last) {
    std::string out;
    base::append_be(&out, stream);
    base::append_be(&out, static_cast<std::uint32_t>(bytes.size()));
    if (is_last) out[4] = kFin;
    return out.append(bytes);
}

std::string SpdyCodec::pong(std::uint32_t number) {
    std::string payload;
    base::append_be(&payload, number);
    return control(kPing, payload);
}

}  // namespace net
