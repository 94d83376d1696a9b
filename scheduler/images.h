#pragma once
// Which container images are on which nodes. The Cluster owns the index. Pure; one thread.

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/proto/core_v1_node.pb.h"
#include "api/v1.h"
#include "scheduler/interner.h"

namespace scheduler {

struct NodeImage {
    std::shared_ptr<const std::string> name;
    std::int64_t size_bytes = 0;
    // Compares the names by address, so it finds only interned names equal.
    bool operator==(const NodeImage&) const = default;
};
using NodeImages = std::shared_ptr<const std::vector<NodeImage>>;

// One entry for each name in status.images.
NodeImages read_node_images(const api::core::Node& node, Interner<std::string>* names);

class ImageIndex {
  public:
    // The size in bytes, by NodeInfo::slot().
    using Sizes = boost::unordered_flat_map<std::size_t, std::int64_t>;

    // Replaces the images of a node. Null removes them.
    void set(std::size_t slot, NodeImages images);
    // Null if no node has the image. Valid until the next set().
    const Sizes* find(const std::string& name) const;

  private:
    std::vector<NodeImages> by_slot_;
    std::unordered_map<std::string, Sizes> by_name_;  // no entry is empty
};

}  // namespace scheduler
