#include "base/crc32c.h"

#include <array>
#include <climits>
#include <cstring>

#if defined(__x86_64__)
#include <nmmintrin.h>
#elif defined(__AARCH64EL__)
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

// ISA-L's, if the program is linked with it.
extern "C" [[gnu::weak]] unsigned crc32_iscsi(const char* data, int size, unsigned crc);

namespace base {
namespace {

// From this size on, ISA-L's vector code is faster than one instruction after the other.
constexpr std::size_t kVectorBytes = 256;

constexpr std::uint32_t kPolynomialReflected = 0x82F63B78;

constexpr std::array<std::uint32_t, 256> kTable = [] {
    std::array<std::uint32_t, 256> table{};
    for (std::uint32_t i = 0; i < 256; ++i) {
        std::uint32_t crc = i;
        for (int bit = 0; bit < 8; ++bit)
            crc = (crc >> 1) ^ ((crc & 1) ? kPolynomialReflected : 0);
        table[i] = crc;
    }
    return table;
}();

#if defined(__x86_64__)
#define CRC_TARGET __attribute__((target("sse4.2")))
bool has_instructions() {
    return __builtin_cpu_supports("sse4.2");
}
CRC_TARGET std::uint64_t add_word(std::uint64_t crc, std::uint64_t word) {
    return _mm_crc32_u64(crc, word);
}
CRC_TARGET std::uint32_t add_byte(std::uint32_t crc, unsigned char byte) {
    return _mm_crc32_u8(crc, byte);
}
#elif defined(__AARCH64EL__)
#define CRC_TARGET __attribute__((target("+crc")))
bool has_instructions() {
    return (::getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}
CRC_TARGET std::uint64_t add_word(std::uint64_t crc, std::uint64_t word) {
    return __crc32cd(static_cast<std::uint32_t>(crc), word);
}
CRC_TARGET std::uint32_t add_byte(std::uint32_t crc, unsigned char byte) {
    return __crc32cb(crc, byte);
}
#endif

#ifdef CRC_TARGET
CRC_TARGET std::uint32_t crc32c_instructions(std::string_view data, std::uint32_t seed) {
    std::uint64_t crc = ~seed;
    const char* p = data.data();
    std::size_t n = data.size();
    for (; n >= 8; p += 8, n -= 8) {
        std::uint64_t word;
        std::memcpy(&word, p, 8);
        crc = add_word(crc, word);
    }
    auto crc32 = static_cast<std::uint32_t>(crc);
    for (; n > 0; ++p, --n)
        crc32 = add_byte(crc32, static_cast<unsigned char>(*p));
    return ~crc32;
}
#endif

}  // namespace

std::uint32_t crc32c_portable(std::string_view data, std::uint32_t seed) {
    std::uint32_t crc = ~seed;
    for (char c : data)
        crc = (crc >> 8) ^ kTable[(crc ^ static_cast<unsigned char>(c)) & 0xFF];
    return ~crc;
}

std::uint32_t crc32c(std::string_view data, std::uint32_t seed) {
    if (crc32_iscsi != nullptr && data.size() >= kVectorBytes && data.size() <= INT_MAX)
        return ~crc32_iscsi(data.data(), static_cast<int>(data.size()), ~seed);
#ifdef CRC_TARGET
    static const bool kHasInstructions = has_instructions();
    if (kHasInstructions) return crc32c_instructions(data, seed);
#endif
    return crc32c_portable(data, seed);
}

}  // namespace base
