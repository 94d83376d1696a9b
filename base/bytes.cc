#include "base/bytes.h"

#include <openssl/evp.h>

#include <algorithm>
#include <bit>
#include <boost/algorithm/hex.hpp>

namespace base {

static_assert(std::endian::native == std::endian::little,
              "load_le and store_le copy the machine's own order");

void append_varint(std::string* out, std::uint64_t v) {
    while (v >= 0x80) {
        out->push_back(static_cast<char>(v | 0x80));
        v >>= 7;
    }
    out->push_back(static_cast<char>(v));
}

void append_field(std::string* out, int number, std::string_view bytes) {
    append_varint(out, static_cast<std::uint64_t>(number) << 3 | 2);
    append_varint(out, bytes.size());
    out->append(bytes);
}

bool take_varint(std::string_view* in, std::uint64_t* out) {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < in->size() && i < 10; ++i) {
        auto byte = static_cast<unsigned char>((*in)[i]);
        value |= static_cast<std::uint64_t>(byte & 0x7F) << (7 * i);
        if ((byte & 0x80) == 0) {
            in->remove_prefix(i + 1);
            *out = value;
            return true;
        }
    }
    return false;
}

std::string base64_encode(std::string_view bytes) {
    std::string out((bytes.size() + 2) / 3 * 4, '\0');
    // OpenSSL also writes a NUL behind the text, where std::string keeps its own.
    EVP_EncodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                    reinterpret_cast<const unsigned char*>(bytes.data()),
                    static_cast<int>(bytes.size()));
    return out;
}

Result<std::string> base64_decode(std::string_view text) {
    if (text.empty()) return std::string();
    if (text.size() % 4 != 0)
        return invalid_argument("invalid base64: the length is not a multiple of 4");
    const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with("=") ? 1 : 0;
    // OpenSSL leaves some of these out, and takes '-' for the end.
    for (const char c : std::string_view("= \n\r\t-"))
        if (text.find(c) < text.size() - padding)
            return invalid_argument("invalid base64: illegal character");
    std::string out(text.size() / 4 * 3, '\0');
    int n = EVP_DecodeBlock(reinterpret_cast<unsigned char*>(out.data()),
                            reinterpret_cast<const unsigned char*>(text.data()),
                            static_cast<int>(text.size()));
    if (n < 0) return invalid_argument("invalid base64: illegal character");
    out.resize(static_cast<std::size_t>(n) - padding);
    return out;
}

std::string base64url_encode(std::string_view bytes) {
    std::string out = base64_encode(bytes);
    std::erase(out, '=');
    std::ranges::replace(out, '+', '-');
    std::ranges::replace(out, '/', '_');
    return out;
}

Result<std::string> base64url_decode(std::string_view text) {
    if (text.find_first_of("+/=") != text.npos)
        return invalid_argument("invalid base64url: illegal character");
    std::string standard(text);
    std::ranges::replace(standard, '-', '+');
    std::ranges::replace(standard, '_', '/');
    standard.resize((text.size() + 3) / 4 * 4, '=');
    return base64_decode(standard);
}

std::string hex_encode(std::string_view bytes) {
    std::string out(bytes.size() * 2, '\0');
    boost::algorithm::hex_lower(bytes, out.begin());
    return out;
}

bool contains(std::string_view text, std::string_view part) {
    if (part.empty() || part.size() > text.size()) return part.empty();
    return ::memmem(text.data(), text.size(), part.data(), part.size()) != nullptr;
}

}  // namespace base
