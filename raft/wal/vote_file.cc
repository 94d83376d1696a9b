#include "raft/wal/vote_file.h"

#include "base/bytes.h"
#include "base/crc32c.h"

namespace raft::wal {
namespace {
constexpr std::string_view kMagic = "CXVOTE\x01\n";
constexpr std::size_t kSize = 8 + 3 * 8 + 4;
constexpr std::size_t kSizeWithPromise = kSize + 8 + 4;

// Of the sequence number, the term, the vote and the promise. A checksum over the first checksum,
// too, would be the same for every vote.
std::uint32_t promise_checksum(std::string_view bytes) {
    return base::crc32c(std::string(bytes.substr(8, 3 * 8)).append(bytes.substr(kSize, 8)));
}

std::uint64_t parse_promise(std::string_view bytes) {
    const bool is_valid = bytes.size() >= kSizeWithPromise &&
                          base::load_le<std::uint32_t>(&bytes[kSize + 8]) == promise_checksum(bytes);
    return is_valid ? base::load_le<std::uint64_t>(&bytes[kSize]) : 0;
}
}  // namespace

std::string encode_vote(const VoteRecord& record) {
    std::string out(kMagic);
    base::append_le(&out, record.sequence);
    base::append_le(&out, record.state.term.value());
    base::append_le(&out, record.state.vote.value());
    base::append_le(&out, base::crc32c(out));
    if (record.state.promise_ms == 0) return out;
    base::append_le(&out, record.state.promise_ms);
    base::append_le(&out, promise_checksum(out));
    return out;
}

std::optional<VoteRecord> parse_vote(std::string_view bytes) {
    if (bytes.size() < kSize || bytes.substr(0, 8) != kMagic) return std::nullopt;
    if (base::load_le<std::uint32_t>(&bytes[kSize - 4]) != base::crc32c(bytes.substr(0, kSize - 4)))
        return std::nullopt;
    return VoteRecord{base::load_le<std::uint64_t>(&bytes[8]),
                      {Term(base::load_le<std::uint64_t>(&bytes[16])),
                       NodeId(base::load_le<std::uint64_t>(&bytes[24])), parse_promise(bytes)}};
}

}  // namespace raft::wal
