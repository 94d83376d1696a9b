#include "api/packed_bytes.h"

#include <lz4.h>

#include <algorithm>
#include <bit>
#include <span>

#include "base/check.h"

namespace api {
namespace {

// Smaller objects would save little. LZ4 looks back no further than 64 KiB.
constexpr std::size_t kMinPackedBytes = 384;
constexpr std::size_t kMaxPackedBytes = 48 << 10;
constexpr std::size_t kMinPackRatio = 3;
// What small objects differ in: names, UIDs and times.
constexpr std::size_t kMinPackRoom = 256;

// Returns the part of `out` that it has filled, or "" if `out` is too small.
std::string_view compress_with(const std::string& dictionary, const std::string& bytes,
                               std::span<char> out) {
    // LZ4_loadDict() resets it.
    thread_local LZ4_stream_t stream{};
    LZ4_loadDict(&stream, dictionary.data(), static_cast<int>(dictionary.size()));
    const int size =
        LZ4_compress_fast_continue(&stream, bytes.data(), out.data(),
                                   static_cast<int>(bytes.size()), static_cast<int>(out.size()), 1);
    return {out.data(), static_cast<std::size_t>(size)};
}

}  // namespace

std::string_view PackedBytes::unpack(std::string* buffer) const {
    if (dictionary_ == nullptr) return own_;
    if (own_.empty()) return *dictionary_;
    buffer->resize(size_);
    const int size = LZ4_decompress_safe_usingDict(
        own_.data(), buffer->data(), static_cast<int>(own_.size()), static_cast<int>(size_),
        dictionary_->data(), static_cast<int>(dictionary_->size()));
    CHECK(size == static_cast<int>(size_));
    return *buffer;
}

PackedBytes Packer::pack(std::string_view kind, std::string bytes) {
    const std::size_t size = bytes.size();
    if (size < kMinPackedBytes || size > kMaxPackedBytes || kind == "Secret")
        return PackedBytes(std::move(bytes));
    // Eight size classes for each power of two.
    auto& recent = recent_[size - size % (std::bit_floor(size) / 8)];
    std::string room(std::max(size / kMinPackRatio, kMinPackRoom), '\0');
    for (auto& candidate : recent) {
        auto dictionary = candidate.lock();
        const auto block = dictionary ? compress_with(*dictionary, bytes, room) : "";
        if (block.empty()) continue;
        std::rotate(recent.data(), &candidate, &candidate + 1);
        return {std::move(dictionary), block, size};
    }
    auto dictionary = std::make_shared<const std::string>(std::move(bytes));
    std::shift_right(recent.begin(), recent.end(), 1);
    recent.front() = dictionary;
    return {std::move(dictionary), "", size};
}

}  // namespace api
