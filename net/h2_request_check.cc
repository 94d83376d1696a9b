#include "net/h2_request_check.h"

#include <nghttp2/nghttp2.h>

#include <algorithm>

#include "base/ascii.h"

namespace net {
namespace {

constexpr std::string_view kPseudoFields[] = {":method", ":scheme", ":path", ":authority"};
constexpr std::uint8_t kRequiredPseudoFields = 0b111;
constexpr std::string_view kConnectionFields[] = {"connection", "keep-alive", "proxy-connection",
                                                  "transfer-encoding", "upgrade"};

bool passes(int (*check)(const std::uint8_t*, std::size_t), std::string_view text) {
    return check(reinterpret_cast<const std::uint8_t*>(text.data()), text.size()) != 0;
}

}  // namespace

bool is_request_target(std::string_view text) {
    return !text.empty() && passes(nghttp2_check_path, text);
}

void H2RequestCheck::on_field(std::string_view name, std::string_view value) {
    require(passes(nghttp2_check_header_value, value));
    require(name.starts_with(':') ? is_valid_pseudo(name, value) : is_valid_regular(name, value));
}

bool H2RequestCheck::is_valid_pseudo(std::string_view name, std::string_view value) {
    const auto* known = std::ranges::find(kPseudoFields, name);
    const auto bit = static_cast<std::uint8_t>(1 << (known - kPseudoFields));
    if (is_past_pseudo_fields_ || known == std::end(kPseudoFields) || (pseudo_fields_ & bit) != 0)
        return false;
    pseudo_fields_ |= bit;
    if (name == ":method") return passes(nghttp2_check_method, value);
    return name != ":path" || value == "*" || (value.starts_with('/') && is_request_target(value));
}

bool H2RequestCheck::is_valid_regular(std::string_view name, std::string_view value) {
    is_past_pseudo_fields_ = true;
    if (name == "te") return value == "trailers" || value.empty();
    if (name != "content-length")
        return passes(nghttp2_check_header_name, name) &&
               std::ranges::count(kConnectionFields, name) == 0;
    if (bytes_left_ || is_past_headers_) return false;
    bytes_left_ = base::parse_number<std::uint64_t>(value);
    return bytes_left_.has_value();
}

bool H2RequestCheck::on_fields_end() {
    is_past_pseudo_fields_ = is_past_headers_ = true;
    return require((pseudo_fields_ & kRequiredPseudoFields) == kRequiredPseudoFields);
}

bool H2RequestCheck::on_data(std::size_t bytes) {
    if (bytes_left_ && require(bytes <= *bytes_left_)) *bytes_left_ -= bytes;
    return is_valid_;
}

bool H2RequestCheck::on_end() {
    return require(bytes_left_.value_or(0) == 0);
}

}  // namespace net
