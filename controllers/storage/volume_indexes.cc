// The indexes that the volume controllers share.

#include "api/volume_binding.h"
#include "controllers/storage/volumes.h"

namespace controllers {

void index_by_claim(api::Informer& pods) {
    pods.add_index(kByClaim, [](const api::Message& object) {
        const auto& pod = api::as<api::core::Pod>(object);
        std::vector<std::string> out;
        for (const auto& volume : pod.spec().volumes())
            if (const auto name = api::claim_name_of(pod, volume); !name.empty())
                out.push_back(api::key_of(pod.metadata().namespace_(), name));
        return out;
    });
}

void index_by_claim_ref(api::Informer& volumes) {
    volumes.add_index(kByClaimRef, [](const api::Message& volume) {
        const auto& ref = api::as<Volume>(volume).spec().claimref();
        return std::vector<std::string>{api::key_of(ref.namespace_(), ref.name())};
    });
}

}  // namespace controllers
