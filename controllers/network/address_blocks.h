#pragma once
// AddressBlocks: a range of addresses in equal blocks, one for each node. Pure.

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "controllers/settings.h"
#include "api/kinds/addresses.h"

namespace controllers {

class AddressBlocks {
  public:
    static constexpr int kMostBits = 16;  // at most 2^16 blocks, as upstream

    // `cidr`: all of it; `length`: of a block's prefix. InvalidArgument when one does not hold the
    // other, or holds too many.
    static base::Result<AddressBlocks> make(std::string_view cidr, int length);

    bool is_v4() const { return base_.v4; }
    // The next free one after the last that was given; nullopt when all are taken.
    std::optional<std::string> give();
    // All that `cidr` has a part in. What is no network, or none of these, has none.
    void take(std::string_view cidr) { mark(cidr, true); }
    void free(std::string_view cidr) { mark(cidr, false); }
    std::size_t count_free() const;

  private:
    AddressBlocks(const kinds::Address& first, int prefix, int length);
    void mark(std::string_view cidr, bool taken);
    kinds::Address block(std::size_t index) const;
    std::size_t index_of(const kinds::Address& address) const;

    kinds::Address base_;
    int prefix_ = 0;
    int length_ = 0;
    std::vector<bool> taken_;
    std::size_t next_ = 0;
};

// What kube-controller-manager's flags say of nodes' addresses.
struct NodeRangeFlags {
    std::vector<std::string> cidrs;  // --cluster-cidr
    int mask_v4 = kDefaultMaskV4;    // --node-cidr-mask-size-ipv4
    int mask_v6 = kDefaultMaskV6;
    std::string services;  // --service-cluster-ip-range: no node's
};
// One range, or one of each family. InvalidArgument names the flag.
base::Result<std::vector<AddressBlocks>> node_blocks(const NodeRangeFlags& ranges);

}  // namespace controllers
