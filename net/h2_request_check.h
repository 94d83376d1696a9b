#pragma once
// H2RequestCheck: whether the frames of an HTTP/2 stream are a well-formed request (RFC 9113,
// sections 8.1 to 8.3). It replaces nghttp2's checks, which reject the :authority of etcdctl 3.4.
// Pure.

#include <cstdint>
#include <optional>
#include <string_view>

namespace net {

class H2RequestCheck {
  public:
    // Of the headers, or of the trailers.
    void on_field(std::string_view name, std::string_view value);
    // These return false once the request is malformed.
    bool on_fields_end();
    bool on_data(std::size_t bytes);
    bool on_end();

  private:
    bool is_valid_pseudo(std::string_view name, std::string_view value);
    bool is_valid_regular(std::string_view name, std::string_view value);
    bool require(bool holds) { return is_valid_ = is_valid_ && holds; }

    std::optional<std::uint64_t> bytes_left_;  // by content-length
    std::uint8_t pseudo_fields_ = 0;           // a bit for each that has occurred
    bool is_past_pseudo_fields_ = false;
    bool is_past_headers_ = false;
    bool is_valid_ = true;
};

// Whether the text can be the target in an HTTP/1.1 request line.
bool is_request_target(std::string_view text);

}  // namespace net
