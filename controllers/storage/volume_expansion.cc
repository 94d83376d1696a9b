// Claims that ask for more than they have. Only drivers' own resizers can give it to them: their
// users are told so.

#include <fmt/format.h>

#include <boost/json/object.hpp>

#include "api/codec/json.h"
#include "api/csi_migration.h"
#include "api/volume_binding.h"
#include "controllers/storage/volumes.h"

namespace controllers {
namespace {

constexpr int kWorkers = 1;
constexpr const char* kResizer = "volume.kubernetes.io/storage-resizer";

// A claim that has more than it asks for stays as it is.
bool wants_more(const Claim& claim) {
    return claim.status().phase() == "Bound" &&
           api::requested_storage(claim) > api::storage_in(claim.status().capacity());
}

class VolumeExpansion final : public api::Controller {
  public:
    VolumeExpansion(base::Loop& loop, std::shared_ptr<api::Client> client,
                    api::Informers& informers, api::EventRecorder& events)
        : Controller("volume_expand", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          claims_(informers.of<Claim>()),
          volumes_(informers.of<Volume>()) {
        claims_.on_change([this](const auto& before, const auto& now) {
            if (now == nullptr || !wants_more(api::as<Claim>(*now))) return;
            const bool is_new = before == nullptr || !wants_more(api::as<Claim>(*before)) ||
                                api::requested_storage(api::as<Claim>(*before)) !=
                                    api::requested_storage(api::as<Claim>(*now));
            if (is_new) queue().add(api::key_of(*now));
        });
    }

  private:
    base::Task<void> reconcile(std::string key) override {
        const auto claim = claims_.get_as<Claim>(key);
        if (claim == nullptr || !wants_more(*claim)) co_return base::Status();
        const auto volume = volumes_.get_as<Volume>(claim->spec().volumename());
        if (volume == nullptr || volume->spec().claimref().uid() != claim->metadata().uid())
            co_return base::not_found("PersistentVolume " + claim->spec().volumename() +
                                      " does not exist or is not bound to this PVC");
        const auto plugin = api::migrated_plugin_of(volume->spec().persistentvolumesource());
        if (plugin.empty()) {
            events_.normal(*claim, "ExternalExpanding",
                           "waiting for an external controller to expand this PVC");
            co_return base::Status();
        }
        events_.normal(*claim, "ExternalExpanding",
                       fmt::format("CSI migration enabled for {}; waiting for external resizer to "
                                   "expand the pvc",
                                   plugin));
        // The driver's resizer takes in-tree volumes only when this annotation names it.
        const std::string driver(api::csi_driver_replacing(plugin));
        if (api::annotation(*claim, kResizer) == driver) co_return base::Status();
        boost::json::object patch;
        patch["metadata"].emplace_object()["annotations"].emplace_object()[kResizer] = driver;
        std::string body = api::json_text(patch);
        CO_TRY_VOID(co_await client_->patch(
            api::resource_of<Claim>(), claim->metadata().namespace_(), claim->metadata().name(),
            api::PatchType::kMerge, std::move(body), std::string("status")));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& claims_;
    api::Informer& volumes_;
};

}  // namespace

std::unique_ptr<api::Controller> make_volume_expansion(base::Loop& loop,
                                                       std::shared_ptr<api::Client> client,
                                                       api::Informers& informers,
                                                       api::EventRecorder& events) {
    return std::make_unique<VolumeExpansion>(loop, std::move(client), informers, events);
}

}  // namespace controllers
