#pragma once
// SPDY/3.1 frames, a server's side of them: what kubectl speaks with kubelets beside WebSocket.
// Many streams share a connection; each begins with headers. Without flow control, which no client
// of Kubernetes has. Pure.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "net/http.h"

namespace net {

struct SpdyFrame {
    enum class Type { kOpen, kData, kReset, kPing, kGoAway };
    Type type = Type::kData;
    std::uint32_t stream = 0;  // of a ping: its number
    bool is_last = false;      // the client sends nothing more on the stream
    net::Headers headers;      // of kOpen
    std::string data;
};

class SpdyCodec {
  public:
    SpdyCodec();
    ~SpdyCodec();

    void add(std::string_view bytes);
    // The next whole frame; those that say nothing of interest are passed over. Nullopt: more is
    // needed. InvalidArgument for what is none, or is too long.
    base::Result<std::optional<SpdyFrame>> next();

    // Takes a stream that the client has opened.
    std::string reply(std::uint32_t stream);
    static std::string data(std::uint32_t stream, std::string_view bytes, bool is_last);
    static std::string pong(std::uint32_t number);

  private:
    struct Impl;
    std::unique_ptr<Impl> impl_;
};

}  // namespace net
