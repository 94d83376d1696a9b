#include "controllers/volume_match.h"

#include <algorithm>

#include "api/quantity.h"
#include "api/selector.h"
#include "api/storage_class.h"
#include "api/util.h"

namespace controllers {

namespace {

template <class Map>
api::Quantity storage(const Map& amounts) {
    const auto it = amounts.find("storage");
    return it == amounts.end() ? api::Quantity() : api::Quantity::from(it->second);
}

// One that is not said is a file system.
template <class Spec>
bool is_block(const Spec& spec) {
    return spec.volumemode() == "Block";
}

bool has_modes(const Volume& volume, const Claim& claim) {
    return std::ranges::all_of(claim.spec().accessmodes(), [&](const auto& mode) {
        return std::ranges::find(volume.spec().accessmodes(), mode) !=
               volume.spec().accessmodes().end();
    });
}

bool is_selected(const Volume& volume, const Claim& claim) {
    if (!claim.spec().has_selector()) return true;
    const auto selector = api::LabelSelector::from(claim.spec().selector());
    return selector && selector->matches(volume.metadata().labels());
}

}  // namespace

bool is_reserved_for(const Volume& volume, const Claim& claim) {
    const auto& ref = volume.spec().claimref();
    return volume.spec().has_claimref() && ref.name() == claim.metadata().name() &&
           ref.namespace_() == claim.metadata().namespace_() &&
           (ref.uid().empty() || ref.uid() == claim.metadata().uid());
}

std::string misfit(const Volume& volume, const Claim& claim) {
    if (storage(volume.spec().capacity()) < storage(claim.spec().resources().requests()))
        return "requested PV is too small";
    if (api::storage_class_of(volume) != api::storage_class_of(claim))
        return "storageClassName does not match";
    if (is_block(volume.spec()) != is_block(claim.spec())) return "incompatible volumeMode";
    return has_modes(volume, claim) ? "" : "incompatible accessMode";
}

VolumePtr best_volume(const Claim& claim, const std::vector<VolumePtr>& volumes,
                      bool reserved_only) {
    VolumePtr best;
    for (const auto& volume : volumes) {
        if (is_reserved_for(*volume, claim)) return volume;
        const bool is_free = !reserved_only && !volume->spec().has_claimref() &&
                             volume->status().phase() == "Available" && !api::is_deleting(*volume);
        if (!is_free || !misfit(*volume, claim).empty() || !is_selected(*volume, claim) ||
            volume->spec().volumeattributesclassname() != claim.spec().volumeattributesclassname())
            continue;
        if (!best || storage(volume->spec().capacity()) < storage(best->spec().capacity()))
            best = volume;
    }
    return best;
}

}  // namespace controllers
