#pragma once
// Fast scans of JSON text that is in the usual form. Reader uses them first, and handles whatever
// they decline. Pure.

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#ifdef __SSE2__
#include <emmintrin.h>
#endif

namespace api::codec {

// Whether a byte stands for itself in a string: it is ASCII, and needs no escape.
constexpr bool is_plain_byte(char c) {
    return static_cast<signed char>(c) >= ' ' && c != '"' && c != '\\';
}

// The position of the first other byte from `at` on, or one that is not in `text`.
inline std::size_t skip_plain(std::string_view text, std::size_t at) {
    using Bytes = signed char __attribute__((vector_size(16)));
    for (; at + sizeof(Bytes) <= text.size(); at += sizeof(Bytes)) {
        Bytes bytes{};
        std::memcpy(&bytes, text.data() + at, sizeof bytes);
        const auto special = (bytes < ' ') | (bytes == '"') | (bytes == '\\');
#ifdef __SSE2__
        const unsigned bits = _mm_movemask_epi8(std::bit_cast<__m128i>(special));
        if (bits != 0) return at + std::countr_zero(bits);
#else
        using Words = std::uint64_t __attribute__((vector_size(16)));
        if (const auto words = std::bit_cast<Words>(special); (words[0] | words[1]) != 0) break;
#endif
    }
    while (at < text.size() && is_plain_byte(text[at]))
        ++at;
    return at;
}

// The length of the object or array at the beginning of `text`, if it is valid JSON that
// Reader::copy_compact() would copy as it is, with at most `max_depth` levels. Otherwise 0. It may
// also return 0 for rare forms, such as exponents. `with_any_escapes` is Escapes::kAsWritten.
std::size_t compact_length(std::string_view text, int max_depth, bool with_any_escapes);

}  // namespace api::codec
