#include "controllers/network/address_blocks.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/ascii.h"

namespace controllers {

AddressBlocks::AddressBlocks(const kinds::Address& first, int prefix, int length)
    : base_(first),
      prefix_(prefix),
      length_(length),
      taken_(std::size_t{1} << static_cast<unsigned>(length - prefix)) {}

base::Result<AddressBlocks> AddressBlocks::make(std::string_view cidr, int length) {
    const auto all = kinds::read_cidr(cidr);
    if (!all) return base::invalid_argument(fmt::format("\"{}\" is not a valid CIDR", cidr));
    if (length < all->length || length > all->address.bits())
        return base::invalid_argument(
            fmt::format("{} cannot be divided into node CIDRs of size /{}", cidr, length));
    if (length - all->length > kMostBits)
        return base::invalid_argument(fmt::format(
            "{} would hold more than 2^{} node CIDRs of size /{}", cidr, kMostBits, length));
    return AddressBlocks(all->address.network(all->length), all->length, length);
}

kinds::Address AddressBlocks::block(std::size_t index) const {
    kinds::Address out = base_;
    for (int bit = length_ - 1; bit >= prefix_; --bit, index >>= 1)
        if ((index & 1) != 0)
            out.bytes[static_cast<std::size_t>(bit / 8)] |=
                static_cast<unsigned char>(0x80 >> (bit % 8));
    return out;
}

std::size_t AddressBlocks::index_of(const kinds::Address& address) const {
    std::size_t out = 0;
    for (int bit = prefix_; bit < length_; ++bit) {
        const unsigned byte = address.bytes[static_cast<std::size_t>(bit / 8)];
        out = out << 1 | ((byte >> (7 - bit % 8)) & 1);
    }
    return out;
}

std::optional<std::string> AddressBlocks::give() {
    for (std::size_t i = 0; i < taken_.size(); ++i) {
        const std::size_t index = (next_ + i) % taken_.size();
        if (taken_[index]) continue;
        taken_[index] = true;
        next_ = index + 1;
        return fmt::format("{}/{}", block(index).text(), length_);
    }
    return std::nullopt;
}

void AddressBlocks::mark(std::string_view cidr, bool taken) {
    const auto network = kinds::read_cidr(cidr);
    if (!network || network->address.v4 != base_.v4) return;
    const int common = std::min(prefix_, network->length);
    if (!(network->address.network(common) == base_.network(common))) return;
    std::size_t first = 0;
    std::size_t count = taken_.size();
    if (network->length > prefix_) {
        const int inner = std::min(network->length, length_);
        first = index_of(network->address.network(network->length));
        count = std::size_t{1} << static_cast<unsigned>(length_ - inner);
    }
    std::fill_n(taken_.begin() + static_cast<std::ptrdiff_t>(first), count, taken);
}

std::size_t AddressBlocks::count_free() const {
    return static_cast<std::size_t>(std::count(taken_.begin(), taken_.end(), false));
}

base::Result<std::vector<AddressBlocks>> node_blocks(const NodeRangeFlags& ranges) {
    std::vector<AddressBlocks> out;
    for (const auto& cidr : ranges.cidrs) {
        const bool v6 = cidr.find(':') != cidr.npos;
        auto blocks = AddressBlocks::make(cidr, v6 ? ranges.mask_v6 : ranges.mask_v4);
        if (!blocks) return blocks.error().with_context("--cluster-cidr");
        const auto comma = ranges.services.find(',');
        blocks->take(base::trim(ranges.services.substr(0, comma)));
        if (comma != std::string::npos) blocks->take(base::trim(ranges.services.substr(comma + 1)));
        out.push_back(std::move(*blocks));
    }
    if (out.empty() || out.size() > 2 || (out.size() == 2 && out[0].is_v4() == out[1].is_v4()))
        return base::invalid_argument(
            "--allocate-node-cidrs requires --cluster-cidr with one CIDR, or one per IP family");
    return out;
}

}  // namespace controllers
