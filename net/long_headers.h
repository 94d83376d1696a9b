#pragma once
// LongHeaders lets an HTTP/2 server take header fields of any length. nghttp2's HPACK decoder ends
// the connection, and all of its streams with it, for a value of more than 64 KiB. This stands
// before it: a block of headers that takes more than one frame is gathered, its long values are
// taken out, and nghttp2 gets short ones in their place, which whoever is told of the fields
// changes back. All other bytes pass as they are, at the cost of a look at each frame's head. Pure;
// for one connection, from the first byte behind the client's preface.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace net {

class LongHeaders {
  public:
    // Of a value that is longer than `limit` bytes a byte more than that is kept. A block of more
    // than twice the limit is left to nghttp2 as it came.
    explicit LongHeaders(std::size_t limit) : limit_(limit) {}

    // The next bytes for nghttp2, valid until the next call and while `*in` is, off whose front it
    // takes what it has seen. Nothing: not yet.
    std::string_view next(std::string_view* in);
    // What a field's value stands for; null: itself. Once for each, while nghttp2 reads what next()
    // has answered.
    std::unique_ptr<const std::string> take(std::string_view value);

    // Whether the last bytes from next() begin with a frame. Each DATA or PRIORITY frame does.
    bool at_frame() const { return at_frame_; }
    // A block has begun, and its end has not come.
    bool gathering() const { return gathering_; }

    // HPACK's Huffman code (RFC 7541, appendix B), up to so many bytes. Nothing: it is damaged.
    static std::optional<std::string> decode_huffman(std::string_view bytes, std::size_t most);

  private:
    std::string_view gather(std::string_view* in);
    std::string_view give_up();
    std::string_view finish();
    bool rewrite(std::string_view block, std::string* out);

    std::size_t limit_;
    std::size_t skip_ = 0;   // bytes until the next frame's head
    std::string held_;       // a part of a head
    std::string raw_;        // frames that are gathered
    std::size_t frame_ = 0;  // where in these the last one begins
    std::string out_;
    std::vector<std::unique_ptr<const std::string>> values_;
    bool gathering_ = false;
    bool at_frame_ = false;
    bool passes_all_ = false;
};

}  // namespace net
