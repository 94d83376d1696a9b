// ImageLocality: prefers nodes that have the pod's images already, the more bytes the better; an
// image that few nodes have counts less, so that they do not draw all pods.

#include <algorithm>

#include "scheduler/plugins/plugins.h"

namespace scheduler {
namespace {

constexpr std::int64_t kMiB = 1024 * 1024;
constexpr std::int64_t kLeast = 23 * kMiB;
constexpr std::int64_t kMostOfEach = 1000 * kMiB;

// As nodes tell of it: with a tag.
std::string full_name(const std::string& image) {
    const auto colon = image.rfind(':');
    const auto slash = image.rfind('/');
    const bool tagged = colon != std::string::npos && (slash == std::string::npos || colon > slash);
    return tagged ? image : image + ":latest";
}

std::vector<std::string> images_of(const api::core::PodSpec& pod) {
    std::vector<std::string> out;
    for (const auto& container : pod.initcontainers())
        out.push_back(full_name(container.image()));
    for (const auto& container : pod.containers())
        out.push_back(full_name(container.image()));
    for (const auto& volume : pod.volumes())
        if (volume.volumesource().has_image())
            out.push_back(full_name(volume.volumesource().image().reference()));
    return out;
}

class ImageLocality final : public ScorePlugin {
  public:
    std::string_view name() const override { return "ImageLocality"; }

    std::unique_ptr<NodeScorer> scorer(const PodInfo& pod, const Cluster& cluster,
                                       const Nodes&) const override {
        struct Image {
            const ImageIndex::Sizes* sizes = nullptr;
            double spread = 0;  // the part of all nodes that have it
        };
        std::vector<Image> there;
        const auto images = images_of(pod.pod->spec());
        for (const auto& name : images)
            if (const auto* sizes = cluster.images().find(name))
                there.push_back({sizes, static_cast<double>(sizes->size()) /
                                            static_cast<double>(cluster.nodes().size())});
        if (there.empty()) return nullptr;
        const auto most = static_cast<std::int64_t>(images.size()) * kMostOfEach;
        return score_by([there = std::move(there), most](const NodeInfo& node) {
            std::int64_t sum = 0;
            for (const auto& image : there) {
                const auto it = image.sizes->find(node.slot());
                if (it == image.sizes->end()) continue;
                const double bytes = static_cast<double>(it->second) * image.spread;
                sum += static_cast<std::int64_t>(std::clamp(bytes, 0.0, static_cast<double>(most)));
                sum = std::min(sum, most);
            }
            return kMaxScore * (std::clamp(sum, kLeast, most) - kLeast) / (most - kLeast);
        });
    }
};

}  // namespace

base::Result<std::shared_ptr<const Plugin>> make_image_locality(std::string_view) {
    return std::make_shared<ImageLocality>();
}

}  // namespace scheduler
