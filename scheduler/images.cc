#include "scheduler/images.h"

#include <utility>

namespace scheduler {

NodeImages read_node_images(const api::core::Node& node, Interner<std::string>* names) {
    std::vector<NodeImage> out;
    for (const auto& image : node.status().images())
        for (const auto& name : image.names())
            out.push_back({names->intern(name), image.sizebytes()});
    out.shrink_to_fit();
    return std::make_shared<const std::vector<NodeImage>>(std::move(out));
}

void ImageIndex::set(std::size_t slot, NodeImages images) {
    if (slot >= by_slot_.size()) by_slot_.resize(slot + 1);
    const NodeImages old = std::exchange(by_slot_[slot], std::move(images));
    const NodeImages& now = by_slot_[slot];
    if (old != nullptr && now != nullptr && *old == *now) return;
    if (old != nullptr)
        for (const auto& image : *old) {
            const auto it = by_name_.find(*image.name);
            if (it == by_name_.end()) continue;  // the node listed the name twice
            it->second.erase(slot);
            if (it->second.empty()) by_name_.erase(it);
        }
    if (now != nullptr)
        for (const auto& image : *now)
            by_name_[*image.name][slot] = image.size_bytes;
}

const ImageIndex::Sizes* ImageIndex::find(const std::string& name) const {
    const auto it = by_name_.find(name);
    return it == by_name_.end() ? nullptr : &it->second;
}

}  // namespace scheduler
