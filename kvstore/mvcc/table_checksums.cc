#include "kvstore/mvcc/table_checksums.h"

#include <fmt/format.h>
#include <snappy.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "kvstore/mvcc/catalogue.h"

namespace kvstore {
namespace {

constexpr std::size_t kFooterBytes = 48;
constexpr std::uint64_t kMagic = 0xdb4775248b80fb57;
// After each block: how it is compressed, and the checksum of both.
constexpr std::size_t kTrailerBytes = 1 + sizeof(std::uint32_t);
constexpr char kSnappy = 1;

struct Block {
    std::uint64_t offset = 0;
    std::uint64_t size = 0;
};

bool take_block(std::string_view* in, Block* out) {
    return base::take_varint(in, &out->offset) && base::take_varint(in, &out->size);
}

// Its stored checksum. Nullopt if that is wrong, or if the block is not within `blocks`.
std::optional<std::string_view> checksum_of(std::string_view blocks, Block block) {
    if (block.offset > blocks.size() || block.size > blocks.size() ||
        block.offset + block.size + kTrailerBytes > blocks.size())
        return std::nullopt;
    const auto stored = blocks.substr(block.offset + block.size + 1, sizeof(std::uint32_t));
    const std::uint32_t actual = base::crc32c(blocks.substr(block.offset, block.size + 1));
    if (base::load_le<std::uint32_t>(&stored.front()) != masked_checksum(actual))
        return std::nullopt;
    return stored;
}

// Adds `index`, and the blocks that its values name.
bool add_indexed(std::string_view blocks, Block index, std::vector<Block>* out) {
    if (!checksum_of(blocks, index)) return false;
    out->push_back(index);
    std::string_view rest = blocks.substr(index.offset, index.size);
    std::string plain;
    if (blocks[index.offset + index.size] == kSnappy) {
        if (!snappy::IsValidCompressedBuffer(rest.data(), rest.size()) ||
            !snappy::Uncompress(rest.data(), rest.size(), &plain))
            return false;
        rest = plain;
    }
    // It ends with offsets of entries, and their number.
    constexpr std::size_t kWord = sizeof(std::uint32_t);
    if (rest.size() < kWord) return false;
    const std::uint64_t restarts = base::load_le<std::uint32_t>(&rest[rest.size() - kWord]);
    if ((restarts + 1) * kWord > rest.size()) return false;
    rest.remove_suffix((restarts + 1) * kWord);
    while (!rest.empty()) {
        std::uint64_t shared = 0;
        std::uint64_t key_bytes = 0;
        std::uint64_t value_bytes = 0;
        if (!base::take_varint(&rest, &shared) || !base::take_varint(&rest, &key_bytes) ||
            !base::take_varint(&rest, &value_bytes) || key_bytes > rest.size() ||
            value_bytes > rest.size() - key_bytes)
            return false;
        std::string_view value = rest.substr(key_bytes, value_bytes);
        if (!take_block(&value, &out->emplace_back())) return false;
        rest.remove_prefix(key_bytes + value_bytes);
    }
    return true;
}

}  // namespace

base::Result<std::uint32_t> verify_table(std::string_view table) {
    if (table.size() < kFooterBytes ||
        base::load_le<std::uint64_t>(&table[table.size() - sizeof kMagic]) != kMagic)
        return base::data_loss("the table has no footer");
    const std::string_view blocks = table.substr(0, table.size() - kFooterBytes);
    std::string_view footer = table.substr(blocks.size());
    Block filters;
    Block records;
    std::vector<Block> all;
    if (!take_block(&footer, &filters) || !take_block(&footer, &records) ||
        !add_indexed(blocks, filters, &all) || !add_indexed(blocks, records, &all))
        return base::data_loss("an index of the table is corrupt");
    std::ranges::sort(all, {}, &Block::offset);
    std::uint32_t sum = 0;
    std::uint64_t end = 0;
    for (const Block& block : all) {
        const auto checksum = block.offset == end ? checksum_of(blocks, block) : std::nullopt;
        if (!checksum) break;
        sum = base::crc32c(*checksum, sum);
        end += block.size + kTrailerBytes;
    }
    if (end == blocks.size()) return sum;
    return base::data_loss(fmt::format("the table's block at byte {} is corrupt", end));
}

}  // namespace kvstore
