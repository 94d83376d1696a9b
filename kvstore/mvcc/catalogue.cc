#include "kvstore/mvcc/catalogue.h"

#include <fmt/format.h>
#include <leveldb/comparator.h>

#include <algorithm>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "kvstore/mvcc/files.h"

namespace kvstore {
namespace {

constexpr std::size_t kBlock = 32768;
constexpr std::size_t kHeader = 7;  // u32 masked checksum, u16 length, u8 type
enum : char { kFull = 1, kFirst = 2, kMiddle = 3, kLast = 4 };

// Reads records up to the first that is not whole.
class Records {
  public:
    explicit Records(std::string_view bytes, std::size_t at = 0) : bytes_(bytes), at_(at) {}

    // False at the end of what is intact.
    bool next() {
        std::size_t at = at_;
        for (bool begun = false;;) {
            // The rest of a block that is too short for a header is padding.
            if (kBlock - at % kBlock < kHeader) at += kBlock - at % kBlock;
            if (at + kHeader > bytes_.size()) return false;
            const auto length = base::load_le<std::uint16_t>(&bytes_[at + 4]);
            const char type = bytes_[at + 6];
            const std::size_t end = at + kHeader + length;
            if (end > bytes_.size() || at % kBlock + kHeader + length > kBlock) return false;
            if (base::load_le<std::uint32_t>(&bytes_[at]) !=
                masked_checksum(base::crc32c(bytes_.substr(at + 6, 1 + length))))
                return false;
            const bool begins = type == kFull || type == kFirst;
            if (begins == begun || (!begins && type != kMiddle && type != kLast)) return false;
            at = end;
            if (type == kFull || type == kLast) break;
            begun = true;
        }
        at_ = at;
        return true;
    }
    // The end of the last record.
    std::size_t end() const { return at_; }

  private:
    std::string_view bytes_;
    std::size_t at_;
};

// The tags of a record's fields.
enum : std::uint8_t { kOrder = 1, kLogNumber = 2, kNextNumber = 3, kLastSequence = 4, kTable = 7 };

void append_text(std::string* out, std::string_view text) {
    base::append_varint(out, text.size());
    out->append(text);
}

// A file of this one record.
std::string in_blocks(std::string_view record) {
    std::string out;
    while (!record.empty()) {
        const std::string_view part = record.substr(0, kBlock - kHeader);
        record.remove_prefix(part.size());
        const char ends = out.empty() ? kFull : kLast;
        const char goes_on = out.empty() ? kFirst : kMiddle;
        const std::string body = (record.empty() ? ends : goes_on) + std::string(part);
        base::append_le(&out, masked_checksum(base::crc32c(body)));
        base::append_le(&out, static_cast<std::uint16_t>(part.size()));
        out += body;
    }
    return out;
}

}  // namespace

std::string make_catalogue(const std::vector<CatalogueEntry>& tables) {
    constexpr std::uint64_t kLastLevel = 6;
    std::uint64_t bytes = 0;
    std::uint64_t last_number = kFirstCatalogue;
    for (const CatalogueEntry& table : tables) {
        bytes += table.bytes;
        last_number = std::max(last_number, table.number);
    }
    // Level N has room for 10^N MiB. LevelDB puts a memtable no deeper than level 2.
    std::uint64_t level = 2;
    for (std::uint64_t room = 100 << 20; room <= bytes && level < kLastLevel; room *= 10)
        ++level;
    std::string record(1, kOrder);
    append_text(&record, leveldb::BytewiseComparator()->Name());
    const auto append = [&](std::initializer_list<std::uint64_t> numbers) {
        for (const std::uint64_t number : numbers)
            base::append_varint(&record, number);
    };
    append({kLogNumber, 0, kNextNumber, last_number + 1, kLastSequence, 1});
    for (const CatalogueEntry& table : tables) {
        append({kTable, level, table.number, table.bytes});
        append_text(&record, table.first);
        append_text(&record, table.last);
    }
    return in_blocks(record);
}

std::uint32_t masked_checksum(std::uint32_t crc) {
    return ((crc >> 15U) | (crc << 17U)) + 0xa282ead8U;
}

base::Result<std::string> read_catalogue(Files& files, const std::string& directory) {
    TRY(const std::string name, files.read(directory + "/CURRENT"));
    return files.read(directory + "/" + name.substr(0, name.find('\n')));
}

base::Status write_catalogue(Files& files, const std::string& directory, std::string_view bytes) {
    const std::string name = fmt::format("MANIFEST-{:06}", kFirstCatalogue);
    TRY_VOID(files.write_atomic(directory + "/" + name, bytes));
    return files.write_atomic(directory + "/CURRENT", name + "\n");
}

std::size_t intact_catalogue(std::string_view bytes) {
    Records records(bytes);
    while (records.next()) {
    }
    for (std::size_t at = records.end() + 1; at + kHeader <= bytes.size(); ++at)
        if (Records(bytes, at).next()) return bytes.size();
    return records.end();
}

}  // namespace kvstore
