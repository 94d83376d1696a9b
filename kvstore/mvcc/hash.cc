// MvccStore::hash: what two members compare, and a snapshot with the store that it was made of. It
// is etcd's HashKV: the CRC-32C of its bucket "key", whose entries lie in the order of revisions.
// Each record's checksum is made as it comes, so that only those need to be sorted.

#include <algorithm>
#include <array>
#include <boost/endian/conversion.hpp>
#include <string>

#include "base/bytes.h"
#include "base/crc32c.h"
#include "kvstore/mvcc/store.h"
#include "kvstore/mvcc/versions_in_order.h"

namespace kvstore {
namespace {

// What appending zeros does to a CRC-32C, which is linear: for each power of two of their number, a
// table of what it makes of each byte of the checksum.
class Zeros {
  public:
    Zeros() {
        fill(&powers_[0], [](std::uint32_t crc) {
            for (int bit = 0; bit < 8; ++bit)
                crc = (crc >> 1U) ^ ((crc & 1U) != 0 ? 0x82F63B78 : 0);  // the polynomial, reversed
            return crc;
        });
        for (std::size_t i = 1; i < powers_.size(); ++i)
            fill(&powers_[i], [&half = powers_[i - 1]](std::uint32_t crc) {
                return apply(half, apply(half, crc));
            });
    }
    // The checksum of what `first` is of, followed by `bytes` bytes, of which `second` is.
    std::uint32_t join(std::uint32_t first, std::uint32_t second, std::uint32_t bytes) const {
        for (std::size_t i = 0; bytes != 0; ++i, bytes >>= 1U)
            if ((bytes & 1U) != 0) first = apply(powers_[i], first);
        return first ^ second;
    }

  private:
    using Table = std::array<std::array<std::uint32_t, 256>, 4>;
    template <class Map>
    static void fill(Table* table, const Map& map) {
        for (std::uint32_t place = 0; place < 4; ++place)
            for (std::uint32_t byte = 0; byte < 256; ++byte)
                (*table)[place][byte] = map(byte << (8 * place));
    }
    static std::uint32_t apply(const Table& table, std::uint32_t crc) {
        return table[0][crc & 0xFFU] ^ table[1][(crc >> 8U) & 0xFFU] ^
               table[2][(crc >> 16U) & 0xFFU] ^ table[3][crc >> 24U];
    }
    std::array<Table, 32> powers_{};
};

// Adds etcd's name for what was the `sub`-th to happen at a revision.
std::uint32_t add_place(std::uint32_t crc, std::int64_t revision, std::int64_t sub,
                        bool is_deletion) {
    std::array<unsigned char, 18> place{};
    boost::endian::store_big_s64(&place[0], revision);
    place[8] = '_';
    boost::endian::store_big_s64(&place[9], sub);
    place[17] = 't';
    const std::size_t size = place.size() - (is_deletion ? 0 : 1);
    return base::crc32c({reinterpret_cast<const char*>(place.data()), size}, crc);
}

void keep_checksum(std::string_view record, std::string* out) {
    base::append_le(out, base::crc32c(record));
    base::append_le(out, static_cast<std::uint32_t>(record.size()));
}

}  // namespace

base::Result<std::uint32_t> MvccStore::hash(std::int64_t revision) const {
    TRY_VOID(check_revision(revision));
    const std::int64_t up_to = revision > 0 ? revision : revision_;
    const auto cursor = db_->has_uncommitted() ? db_->cursor() : db_->snapshot_cursor();
    VersionsInOrder versions(*cursor, db_->rests(),
                             {up_to, compacted_, db_->directory(), keep_checksum});
    TRY_VOID(versions.gather());
    static const Zeros zeros;
    std::uint32_t crc = base::crc32c("key");
    std::int64_t last = 0;
    TRY_VOID(versions.visit([&](const VersionsInOrder::Version& version) {
        last = version.revision;
        // Of what is compacted etcd counts what is still there at the revision asked for; if that
        // is nothing at all, everything.
        if (last <= compacted_ &&
            (version.is_deletion || (versions.has_live_key() && !version.is_newest)))
            return base::Status();
        const char* kept = version.kept.data();
        crc = zeros.join(add_place(crc, last, version.sub, version.is_deletion),
                         base::load_le<std::uint32_t>(kept),
                         base::load_le<std::uint32_t>(kept + sizeof crc));
        return base::Status();
    }));
    // Revisions that were skipped when this store was restored are noted with the last of them.
    if (up_to == revision_ && revision_ > std::max({std::int64_t{1}, compacted_, last}))
        crc = add_place(crc, revision_, 0, false);
    return crc;
}

}  // namespace kvstore
