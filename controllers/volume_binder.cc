#include <fmt/format.h>

#include "api/conditions.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/status.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "controllers/volume_match.h"
#include "controllers/volumes.h"
#include "kinds/default_class.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::storage::StorageClass;
using ClaimPtr = api::Ptr<Claim>;

constexpr int kWorkers = 4;
constexpr const char* kProvisioner = "volume.kubernetes.io/storage-provisioner";
constexpr const char* kOldProvisioner = "volume.beta.kubernetes.io/storage-provisioner";
constexpr std::string_view kInTree = "kubernetes.io/";
// What a volume waits for may be told by nobody.
constexpr base::Millis kLookAgain{15'000};

template <class T>
bool is_annotated(const T& object, const char* key) {
    return object.metadata().annotations().contains(key);
}

class VolumeBinder final : public api::Controller {
  public:
    VolumeBinder(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 api::EventRecorder& events)
        : Controller("persistentvolume-binder", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          claims_(informers.of<Claim>()),
          volumes_(informers.of<Volume>()),
          classes_(informers.of<StorageClass>()),
          pods_(informers.of<Pod>()) {
        index_by_claim(pods_);
        claims_.on_change([this](const auto& before, const auto& now) {
            const auto& claim = api::as<Claim>(now != nullptr ? *now : *before);
            queue().add(kClaim + api::key_of(claim));
            if (!claim.spec().volumename().empty())
                queue().add(kVolume + claim.spec().volumename());
        });
        volumes_.on_change([this](const auto& before, const auto& now) {
            const auto& volume = api::as<Volume>(now != nullptr ? *now : *before);
            queue().add(kVolume + volume.metadata().name());
            const auto& ref = volume.spec().claimref();
            if (volume.spec().has_claimref())
                queue().add(kClaim + api::key_of(ref.namespace_(), ref.name()));
            else if (now != nullptr)
                wake_waiting();
        });
        classes_.on_change([this](const auto&, const auto&) { wake_waiting(); });
    }

  private:
    inline static const std::string kClaim = "c|";
    inline static const std::string kVolume = "v|";

    // Any of those that have no volume may want one that is free now.
    void wake_waiting() {
        claims_.for_each([this](const api::ObjectPtr& object) {
            if (!is_annotated(api::as<Claim>(*object), kBindCompleted))
                queue().add(kClaim + api::key_of(*object));
        });
    }

    base::Task<void> reconcile(std::string key) override {
        const std::string name = key.substr(kClaim.size());
        if (key.starts_with(kClaim)) {
            const auto claim = claims_.get_as<Claim>(name);
            if (claim == nullptr || api::is_deleting(*claim)) co_return base::Status();
            if (is_annotated(*claim, kBindCompleted)) co_return co_await check_bound(claim);
            if (!claim->spec().volumename().empty()) co_return co_await bind_to_named(claim);
            co_return co_await find_volume(claim);
        }
        const auto volume = volumes_.get_as<Volume>(name);
        if (volume == nullptr) co_return base::Status();
        co_return co_await look_at(volume);
    }

    // --- claims

    std::vector<VolumePtr> all_volumes() const {
        return api::Informer::all_as<Volume>(volumes_.list());
    }

    base::Task<void> find_volume(ClaimPtr claim) {
        const std::string name = api::storage_class_of(*claim);
        const auto of_class = classes_.get_as<StorageClass>(name);
        const bool waits = of_class != nullptr &&
                           of_class->volumebindingmode() == "WaitForFirstConsumer" &&
                           !is_annotated(*claim, kSelectedNode);
        if (const auto volume = best_volume(*claim, all_volumes(), waits))
            co_return co_await bind(volume, claim);
        CO_TRY_VOID(co_await set_phase(claim, "Pending"));
        if (waits) co_return tell_of_wait(*claim);
        if (const std::string other = default_class();
            !claim->spec().has_storageclassname() &&
            !claim->metadata().annotations().contains(api::kStorageClassKey) && !other.empty()) {
            auto next = api::copy(*claim);
            next->mutable_spec()->set_storageclassname(other);
            CO_TRY_VOID(co_await client_->update<Claim>(std::move(next)));
            co_return base::Status();
        }
        if (name.empty()) {
            events_.normal(*claim, "FailedBinding",
                           "no persistent volumes available for this claim and no storage class is "
                           "set");
            co_return base::Status();
        }
        if (of_class == nullptr) {
            events_.warning(*claim, "ProvisioningFailed",
                            fmt::format("storageclass.storage.k8s.io \"{}\" not found", name));
            co_return base::Status();
        }
        co_return co_await ask_provisioner(claim, of_class->provisioner());
    }

    // That there is now; when the claim was made there may have been none.
    std::string default_class() const {
        kinds::DefaultClass<StorageClass> out(kinds::kDefaultStorageClass);
        classes_.for_each(
            [&](const api::ObjectPtr& object) { out.look_at(api::as<StorageClass>(object)); });
        return out.name();
    }

    base::Status tell_of_wait(const Claim& claim) {
        std::string pods;
        for (const auto& pod : pods_.by_index(kByClaim, api::key_of(claim)))
            if (api::as<Pod>(*pod).spec().nodename().empty())
                pods += (pods.empty() ? "" : ",") + api::meta_of(*pod).name();
        if (pods.empty())
            events_.normal(claim, "WaitForFirstConsumer",
                           "waiting for first consumer to be created before binding");
        else
            events_.normal(claim, "WaitForPodScheduled",
                           fmt::format("waiting for pod{} {} to be scheduled",
                                       pods.find(',') == pods.npos ? "" : "s", pods));
        return {};
    }

    // Who makes volumes of this class looks for the annotation.
    base::Task<void> ask_provisioner(ClaimPtr claim, std::string provisioner) {
        if (provisioner.starts_with(kInTree)) {
            events_.warning(*claim, "ProvisioningFailed",
                            "no volume plugin matched name: " + provisioner);
            co_return base::Status();
        }
        events_.normal(*claim, "ExternalProvisioning",
                       fmt::format("Waiting for a volume to be created either by the external "
                                   "provisioner '{}' or manually by the system administrator. If "
                                   "volume creation is delayed, please verify that the provisioner "
                                   "is running and correctly registered.",
                                   provisioner));
        if (is_annotated(*claim, kProvisioner)) co_return base::Status();
        auto next = api::copy(*claim);
        for (const char* key : {kProvisioner, kOldProvisioner})
            (*next->mutable_metadata()->mutable_annotations())[key] = provisioner;
        CO_TRY_VOID(co_await client_->update<Claim>(std::move(next)));
        co_return base::Status();
    }

    base::Task<void> bind_to_named(ClaimPtr claim) {
        const auto volume = volumes_.get_as<Volume>(claim->spec().volumename());
        if (volume == nullptr) co_return co_await set_phase(claim, "Pending");
        if (is_reserved_for(*volume, *claim)) co_return co_await bind(volume, claim);
        if (volume->spec().has_claimref()) {
            events_.warning(*claim, "FailedBinding",
                            fmt::format("volume \"{}\" already bound to a different claim.",
                                        volume->metadata().name()));
            co_return co_await set_phase(claim, "Pending");
        }
        if (const std::string why = misfit(*volume, *claim); !why.empty()) {
            events_.warning(*claim, "VolumeMismatch",
                            fmt::format("Cannot bind to requested volume \"{}\": {}",
                                        volume->metadata().name(), why));
            co_return co_await set_phase(claim, "Pending");
        }
        co_return co_await bind(volume, claim);
    }

    // Four writes, each left out where it was done: whoever goes on after a crash begins here.
    base::Task<void> bind(VolumePtr volume, ClaimPtr claim) {
        if (volume->spec().claimref().uid().empty()) {
            auto next = api::copy(*volume);
            if (!volume->spec().has_claimref())
                (*next->mutable_metadata()->mutable_annotations())[kBoundByController] = "yes";
            auto* ref = next->mutable_spec()->mutable_claimref();
            ref->set_kind("PersistentVolumeClaim");
            ref->set_apiversion("v1");
            ref->set_namespace_(claim->metadata().namespace_());
            ref->set_name(claim->metadata().name());
            ref->set_uid(claim->metadata().uid());
            ref->set_resourceversion(claim->metadata().resourceversion());
            CO_TRY(volume, co_await client_->update<Volume>(std::move(next)));
        }
        CO_TRY_VOID(co_await set_phase(volume, "Bound"));
        if (claim->spec().volumename().empty() || !is_annotated(*claim, kBindCompleted)) {
            auto next = api::copy(*claim);
            auto& annotations = *next->mutable_metadata()->mutable_annotations();
            if (claim->spec().volumename().empty()) annotations[kBoundByController] = "yes";
            annotations[kBindCompleted] = "yes";
            next->mutable_spec()->set_volumename(volume->metadata().name());
            CO_TRY(claim, co_await client_->update<Claim>(std::move(next)));
        }
        if (claim->status().phase() == "Bound") co_return base::Status();
        auto next = api::copy(*claim);
        auto* status = next->mutable_status();
        status->set_phase("Bound");
        *status->mutable_accessmodes() = volume->spec().accessmodes();
        *status->mutable_capacity() = volume->spec().capacity();
        if (volume->spec().has_volumeattributesclassname())
            status->set_currentvolumeattributesclassname(
                volume->spec().volumeattributesclassname());
        CO_TRY_VOID(co_await client_->update_status<Claim>(std::move(next)));
        co_return base::Status();
    }

    base::Task<void> check_bound(ClaimPtr claim) {
        const auto volume = volumes_.get_as<Volume>(claim->spec().volumename());
        if (claim->status().phase() == "Lost") co_return base::Status();
        if (volume == nullptr) {
            events_.warning(
                *claim, "ClaimLost",
                claim->spec().volumename().empty()
                    ? "Bound claim has lost reference to PersistentVolume. Data on the "
                      "volume is lost!"
                    : "Bound claim has lost its PersistentVolume. Data on the volume is "
                      "lost!");
            co_return co_await set_phase(claim, "Lost");
        }
        if (volume->spec().has_claimref() && !is_reserved_for(*volume, *claim)) {
            events_.warning(*claim, "ClaimMisbound",
                            "Two claims are bound to the same volume, this one is bound "
                            "incorrectly");
            co_return co_await set_phase(claim, "Lost");
        }
        co_return co_await bind(volume, claim);
    }

    // --- volumes

    base::Task<void> look_at(VolumePtr volume) {
        const auto& ref = volume->spec().claimref();
        if (ref.uid().empty()) co_return co_await set_phase(volume, "Available");
        auto found = co_await client_->get<Claim>(ref.namespace_(), ref.name());
        if (!found && !api::is_not_found(found.error())) co_return found.error();
        if (!found || (*found)->metadata().uid() != ref.uid())
            co_return co_await set_phase(volume, "Released");
        const std::string& named = (*found)->spec().volumename();
        if (named == volume->metadata().name()) co_return co_await set_phase(volume, "Bound");
        if (named.empty()) {
            // The claim is about to say so, too.
            queue().add_after(kVolume + volume->metadata().name(), kLookAgain);
            co_return base::Status();
        }
        co_return co_await give_back(volume);
    }

    // The claim took another one meanwhile.
    base::Task<void> give_back(VolumePtr volume) {
        auto next = api::copy(*volume);
        if (is_annotated(*volume, kBoundByController)) {
            next->mutable_metadata()->mutable_annotations()->erase(kBoundByController);
            next->mutable_spec()->clear_claimref();
        } else {
            next->mutable_spec()->mutable_claimref()->clear_uid();
            next->mutable_spec()->mutable_claimref()->clear_resourceversion();
        }
        CO_TRY_VOID(co_await client_->update<Volume>(std::move(next)));
        co_return base::Status();
    }

    template <class T>
    base::Task<void> set_phase(std::shared_ptr<const T> object, std::string phase) {
        if (object->status().phase() == phase) co_return base::Status();
        auto next = api::copy(*object);
        next->mutable_status()->set_phase(std::move(phase));
        CO_TRY_VOID(co_await client_->update_status<T>(std::move(next)));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& classes_;
    api::Informer& pods_;
};

}  // namespace

void index_by_claim(api::Informer& pods) {
    pods.add_index(kByClaim, [](const api::Message& object) {
        const auto& pod = api::as<Pod>(object);
        std::vector<std::string> out;
        for (const auto& volume : pod.spec().volumes()) {
            const auto& source = volume.volumesource();
            const std::string& ns = pod.metadata().namespace_();
            if (source.has_persistentvolumeclaim())
                out.push_back(api::key_of(ns, source.persistentvolumeclaim().claimname()));
            if (source.has_ephemeral())
                out.push_back(api::key_of(ns, pod.metadata().name() + "-" + volume.name()));
        }
        return out;
    });
}

std::unique_ptr<api::Controller> make_volume_binder(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events) {
    return std::make_unique<VolumeBinder>(loop, std::move(client), informers, events);
}

}  // namespace controllers
