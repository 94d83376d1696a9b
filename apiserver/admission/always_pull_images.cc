// AlwaysPullImages: a pod cannot use an image that another tenant's credentials have put on a node.

#include <set>

#include "api/kinds/place.h"
#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/admission/plugin.h"

namespace apiserver {
namespace {

std::set<std::string_view> container_images(const api::core::PodSpec& spec) {
    std::set<std::string_view> out;
    for (const auto* list : {&spec.initcontainers(), &spec.containers()})
        for (const auto& container : *list)
            out.insert(container.image());
    return out;
}

// The pull policy is immutable, so other updates of pods that predate the plugin must pass.
bool adds_images(const Admitting& write) {
    const auto* old = write.old_as<api::core::Pod>();
    return old == nullptr ||
           !std::ranges::includes(container_images(old->spec()),
                                  container_images(write.object_as<api::core::Pod>()->spec()));
}

}  // namespace

base::Status set_pull_always(const Admitting& write) {
    if (!adds_images(write)) return {};
    auto* spec = write.object_as<api::core::Pod>()->mutable_spec();
    for (auto* list : {spec->mutable_initcontainers(), spec->mutable_containers()})
        for (auto& container : *list)
            container.set_imagepullpolicy("Always");
    for (auto& volume : *spec->mutable_volumes())
        if (volume.volumesource().has_image())
            volume.mutable_volumesource()->mutable_image()->set_pullpolicy("Always");
    return {};
}

base::Status check_pull_always(const Admitting& write) {
    if (!adds_images(write)) return {};
    const auto& spec = write.object_as<api::core::Pod>()->spec();
    kinds::FieldErrors errors;
    const kinds::Place at("spec", &errors);
    for (const auto& [field, list] :
         {std::pair("initContainers", &spec.initcontainers()), {"containers", &spec.containers()}})
        for (int i = 0; i < list->size(); ++i)
            ((at / field)[i] / "imagePullPolicy")
                .is_one_of(list->Get(i).imagepullpolicy(), {"Always"});
    for (int i = 0; i < spec.volumes_size(); ++i)
        if (const auto& source = spec.volumes(i).volumesource(); source.has_image())
            ((at / "volumes")[i] / "image" / "pullPolicy")
                .is_one_of(source.image().pullpolicy(), {"Always"});
    if (errors.empty()) return {};
    return write.refuse(errors.front().to_string());
}

}  // namespace apiserver
