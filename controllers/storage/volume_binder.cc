// The PV controller: binds PVCs to PVs, hands PVCs to external provisioners, and keeps the phases
// of both. It never marks a PVC Lost or a PV Released on the evidence of a cache alone.

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "api/node_affinity.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/status.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "base/planted_cluster.h"
#include "api/client/write_barrier.h"
#include "controllers/pod_util.h"
#include "controllers/storage/volume_reclaim.h"
#include "controllers/storage/volumes.h"
#include "controllers/uncached.h"
#include "api/kinds/default_class.h"

namespace controllers {
namespace {

using api::core::Pod;
using api::storage::StorageClass;
using ClaimPtr = api::Ptr<Claim>;

constexpr int kWorkers = 4;
constexpr std::chrono::seconds kRecycleRetry(30);
constexpr const char* kByVolumeName = "volumeName";
constexpr const char* kPreResizeCapacity = "volume.alpha.kubernetes.io/pre-resize-capacity";

template <class T>
bool is_annotated(const T& object, const char* key) {
    return object.metadata().annotations().contains(key);
}

void set_bound_status(const Volume& volume, api::core::PersistentVolumeClaimStatus* status) {
    *status->mutable_accessmodes() = volume.spec().accessmodes();
    // From then on the capacity and the attributes class belong to the resizer.
    if (status->phase() == "Bound") return;
    *status->mutable_capacity() = volume.spec().capacity();
    // The file system still has this size, until the kubelet expands it.
    if (const auto size = api::Quantity::parse(api::annotation(volume, kPreResizeCapacity)))
        (*status->mutable_capacity())["storage"] = size->to_message();
    if (status->phase() == "Pending" && volume.spec().has_volumeattributesclassname())
        status->set_currentvolumeattributesclassname(volume.spec().volumeattributesclassname());
    status->set_phase("Bound");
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
        index_by_claim_ref(volumes_);
        claims_.add_index(kByVolumeName, [](const api::Message& claim) {
            return std::vector<std::string>{api::as<Claim>(claim).spec().volumename()};
        });
        claims_.on_change([this](const auto& before, const auto& now) {
            const auto& claim = api::as<Claim>(now != nullptr ? *now : *before);
            queue().add(kClaim + api::key_of(claim));
            if (!claim.spec().volumename().empty())
                queue().add(kVolume + claim.spec().volumename());
            for (const auto& volume : volumes_.by_index(kByClaimRef, api::key_of(claim)))
                queue().add(kVolume + api::meta_of(*volume).name());
        });
        volumes_.on_change([this](const auto& before, const auto& now) {
            const auto& volume = api::as<Volume>(now != nullptr ? *now : *before);
            queue().add(kVolume + volume.metadata().name());
            for (const auto& claim : claims_.by_index(kByVolumeName, volume.metadata().name()))
                queue().add(kClaim + api::key_of(*claim));
            const auto& ref = volume.spec().claimref();
            if (volume.spec().has_claimref())
                queue().add(kClaim + api::key_of(ref.namespace_(), ref.name()));
            else if (now != nullptr)
                wake_waiting(&volume);
        });
        pods_.on_change([this](const auto& before, const auto& now) {
            const auto& pod = api::meta_of(now != nullptr ? *now : *before);
            if (pod.name().starts_with(kRecyclerPrefix) && pod.namespace_() == kRecyclerNamespace)
                queue().add(kVolume + pod.name().substr(kRecyclerPrefix.size()));
        });
        classes_.on_change([this](const auto&, const auto&) { wake_waiting(nullptr); });
    }

  private:
    inline static const std::string kClaim = "c|";
    inline static const std::string kVolume = "v|";

    // Enqueues the unbound PVCs: with `volume`, which has become free, only those that it fits.
    void wake_waiting(const Volume* volume) {
        claims_.for_each([&](const api::ObjectPtr& object) {
            const auto& claim = api::as<Claim>(*object);
            if (!is_annotated(claim, api::kBindCompleted) &&
                (volume == nullptr || api::check_volume_fits(*volume, claim).empty()))
                queue().add(kClaim + api::key_of(claim));
        });
    }

    base::Task<void> reconcile(std::string key) override {
        const std::string name = key.substr(kClaim.size());
        if (key.starts_with(kClaim)) {
            const auto claim = claims_.get_as<Claim>(name);
            if (claim != nullptr) co_return co_await sync_claim(claim);
        } else {
            const auto volume = volumes_.get_as<Volume>(name);
            if (volume == nullptr || !needs_recycling(*volume))
                CO_TRY_VOID(co_await stop_recycler(name, volume != nullptr));
            if (volume != nullptr) co_return co_await sync_volume(volume);
        }
        co_return base::Status();
    }

    // From the API server; null if it does not exist.
    template <class T>
    base::Task<api::Ptr<T>> get_live(std::string namespace_name, std::string name) {
        auto found = co_await client_->get<T>(std::move(namespace_name), std::move(name));
        if (!found && api::is_not_found(found.error())) co_return api::Ptr<T>();
        co_return found;
    }

    // --- claims

    base::Task<void> sync_claim(ClaimPtr claim) {
        if (auto next = with_migration_metadata(*claim)) {
            CO_TRY(claim, co_await client_->update<Claim>(std::move(next)));
        }
        if (is_annotated(*claim, api::kBindCompleted)) co_return co_await check_bound(claim);
        if (api::is_deleting(*claim)) co_return base::Status();
        if (!claim->spec().volumename().empty()) co_return co_await bind_to_named(claim);
        co_return co_await find_volume(claim);
    }

    // With delayed binding only the scheduler chooses among unreserved PVs, because it knows the
    // node.
    std::vector<VolumePtr> candidates(const Claim& claim, const StorageClass* delayed) const {
        return api::Informer::all_as<Volume>(
            delayed == nullptr ? volumes_.list()
                               : volumes_.by_index(kByClaimRef, api::key_of(claim)));
    }

    // Prefers the fewest access modes, then the smallest size.
    VolumePtr best_volume(const Claim& claim, const StorageClass* delayed) const {
        const auto matches = api::matching_volumes(claim, candidates(claim, delayed));
        const auto best = std::ranges::min_element(
            matches, {}, [](const VolumePtr& volume) { return volume->spec().accessmodes_size(); });
        return best == matches.end() ? nullptr : *best;
    }

    base::Task<void> find_volume(ClaimPtr claim) {
        const std::string name = api::storage_class_of(*claim);
        const auto of_class = classes_.get_as<StorageClass>(name);
        const bool is_delayed =
            of_class != nullptr && of_class->volumebindingmode() == "WaitForFirstConsumer";
        if (const auto volume = best_volume(*claim, is_delayed ? of_class.get() : nullptr))
            co_return co_await bind(volume, claim);
        if (const std::string other = default_class();
            !claim->spec().has_storageclassname() && !is_annotated(*claim, api::kStorageClassKey) &&
            !other.empty()) {
            auto next = api::copy(*claim);
            next->mutable_spec()->set_storageclassname(other);
            CO_TRY_VOID(co_await client_->update<Claim>(std::move(next)));
            co_return base::Status();
        }
        if (is_delayed && !is_annotated(*claim, api::kSelectedNode))
            tell_of_wait(*claim);
        else if (name.empty())
            events_.normal(*claim, "FailedBinding",
                           "no persistent volumes available for this claim and no storage class is "
                           "set");
        else if (of_class == nullptr)
            events_.warning(*claim, "ProvisioningFailed",
                            fmt::format("storageclass.storage.k8s.io \"{}\" not found", name));
        else
            co_return co_await ask_provisioner(claim, of_class->provisioner());
        co_return co_await set_unbound(claim, "Pending");
    }

    // That there is now; when the claim was made there may have been none.
    std::string default_class() const {
        kinds::DefaultClass<StorageClass> out(kinds::kDefaultStorageClass);
        classes_.for_each(
            [&](const api::ObjectPtr& object) { out.look_at(api::as<StorageClass>(object)); });
        return out.name();
    }

    void tell_of_wait(const Claim& claim) {
        std::string pods;
        for (const auto& pod : pods_.by_index(kByClaim, api::key_of(claim)))
            if (api::as<Pod>(*pod).spec().nodename().empty() && is_active(api::as<Pod>(*pod)))
                pods += (pods.empty() ? "" : ",") + api::meta_of(*pod).name();
        if (pods.empty())
            events_.normal(claim, "WaitForFirstConsumer",
                           "waiting for first consumer to be created before binding");
        else
            events_.normal(claim, "WaitForPodScheduled",
                           fmt::format("waiting for pod{} {} to be scheduled",
                                       pods.find(',') == pods.npos ? "" : "s", pods));
    }

    // Who makes volumes of this class looks for the annotation.
    base::Task<void> ask_provisioner(ClaimPtr claim, std::string of_class) {
        const std::string provisioner = external_provisioner(of_class);
        if (provisioner.empty()) {
            events_.warning(*claim, "ProvisioningFailed",
                            "no volume plugin matched name: " + of_class);
            co_return base::Status();
        }
        events_.normal(*claim, "ExternalProvisioning",
                       fmt::format("Waiting for a volume to be created either by the external "
                                   "provisioner '{}' or manually by the system administrator. If "
                                   "volume creation is delayed, please verify that the provisioner "
                                   "is running and correctly registered.",
                                   provisioner));
        if (api::annotation(*claim, kStorageProvisioner) == provisioner) co_return base::Status();
        auto next = api::copy(*claim);
        for (const char* key : {kStorageProvisioner, kBetaStorageProvisioner})
            (*next->mutable_metadata()->mutable_annotations())[key] = provisioner;
        CO_TRY_VOID(co_await client_->update<Claim>(std::move(next)));
        co_return base::Status();
    }

    base::Task<void> bind_to_named(ClaimPtr claim) {
        const auto volume = volumes_.get_as<Volume>(claim->spec().volumename());
        if (volume == nullptr) co_return co_await set_unbound(claim, "Pending");
        if (api::is_reserved_for(*volume, *claim)) co_return co_await bind(volume, claim);
        if (volume->spec().has_claimref()) {
            events_.warning(*claim, "FailedBinding",
                            fmt::format("volume \"{}\" already bound to a different claim.",
                                        volume->metadata().name()));
            co_return co_await set_unbound(claim, "Pending");
        }
        if (const std::string why = api::check_volume_fits(*volume, *claim); !why.empty()) {
            events_.warning(*claim, "VolumeMismatch",
                            fmt::format("Cannot bind to requested volume \"{}\": {}",
                                        volume->metadata().name(), why));
            co_return co_await set_unbound(claim, "Pending");
        }
        co_return co_await bind(volume, claim);
    }

    // Four writes, each left out where it was done: whoever goes on after a crash begins here.
    base::Task<void> bind(VolumePtr volume, ClaimPtr claim) {
        if (auto next = api::with_claim_ref(*volume, *claim)) {
            CO_TRY(volume, co_await client_->update<Volume>(std::move(next)));
        }
        CO_TRY_VOID(co_await set_phase(volume, "Bound", ""));
        if (!api::is_fully_bound(*claim)) {
            auto next = api::copy(*claim);
            auto& annotations = *next->mutable_metadata()->mutable_annotations();
            if (claim->spec().volumename().empty()) annotations[api::kBoundByController] = "yes";
            annotations[api::kBindCompleted] = "yes";
            next->mutable_spec()->set_volumename(volume->metadata().name());
            CO_TRY(claim, co_await client_->update<Claim>(std::move(next)));
            // It must not get a second PV.
            claims_.barrier().wrote(queue(), kClaim + api::key_of(*claim), *claim);
        }
        auto next = api::copy(*claim);
        set_bound_status(*volume, next->mutable_status());
        if (!api::same(next->status(), claim->status()))
            CO_TRY_VOID(co_await client_->update_status<Claim>(std::move(next)));
        co_return base::Status();
    }

    // Also binds a Lost PVC again, when its PV is back.
    base::Task<void> check_bound(ClaimPtr claim) {
        const auto can_bind = [&claim](const VolumePtr& volume) {
            return volume != nullptr &&
                   (!volume->spec().has_claimref() || api::is_reserved_for(*volume, *claim));
        };
        const std::string name = claim->spec().volumename();
        const bool is_lost = claim->status().phase() == "Lost";
        if (PLANTED("lost-claim-stays") && is_lost) co_return base::Status();
        auto volume = volumes_.get_as<Volume>(name);
        if (!can_bind(volume) && !is_lost && !name.empty()) {
            recheck_uncached(queue(), kClaim + api::key_of(*claim));
            CO_TRY(volume, co_await get_live<Volume>("", name));
        }
        if (can_bind(volume)) co_return co_await bind(volume, claim);
        if (is_lost) co_return base::Status();
        CO_TRY_VOID(co_await set_unbound(claim, "Lost"));
        if (volume != nullptr)
            events_.warning(*claim, "ClaimMisbound",
                            "Two claims are bound to the same volume, this one is bound "
                            "incorrectly");
        else
            events_.warning(*claim, "ClaimLost",
                            fmt::format("Bound claim has lost {} PersistentVolume. Data on the "
                                        "volume is lost!",
                                        name.empty() ? "reference to" : "its"));
        co_return base::Status();
    }

    base::Task<void> set_unbound(ClaimPtr claim, std::string phase) {
        if (claim->status().phase() == phase) co_return base::Status();
        auto next = api::copy(*claim);
        auto* status = next->mutable_status();
        status->set_phase(std::move(phase));
        status->clear_accessmodes();
        status->clear_capacity();
        status->clear_currentvolumeattributesclassname();
        CO_TRY_VOID(co_await client_->update_status<Claim>(std::move(next)));
        co_return base::Status();
    }

    // --- volumes

    base::Task<void> sync_volume(VolumePtr volume) {
        if (auto next = with_migration_metadata(*volume)) {
            CO_TRY(volume, co_await client_->update<Volume>(std::move(next)));
        }
        const std::string name = volume->metadata().name();
        const auto ref = volume->spec().claimref();
        if (ref.uid().empty()) {
            // A PVC that lost this PV is about to bind again. No other PVC may match it meanwhile.
            for (const auto& claim : claims_.by_index(kByVolumeName, name))
                if (!volume->spec().has_claimref() && api::is_fully_bound(api::as<Claim>(*claim)))
                    co_return base::Status();
            co_return co_await set_phase(volume, "Available", "");
        }
        auto claim = claims_.get_as<Claim>(api::key_of(ref.namespace_(), ref.name()));
        if (PLANTED("release-from-cache") && claim == nullptr) co_return co_await release(volume);
        if ((claim == nullptr || claim->metadata().uid() != ref.uid()) && !is_released(*volume)) {
            recheck_uncached(queue(), kVolume + name);
            CO_TRY(claim, co_await get_live<Claim>(ref.namespace_(), ref.name()));
        }
        if (claim == nullptr || claim->metadata().uid() != ref.uid())
            co_return co_await release(volume);
        if (claim->spec().volumename() == name) co_return co_await set_phase(volume, "Bound", "");
        if (claim->spec().volumename().empty()) {
            // Otherwise sync_claim() completes the binding.
            if (!api::has_volume_mode_of(*volume, *claim)) report_mode_mismatch(*volume, *claim);
            co_return base::Status();
        }
        // The PVC is bound to another PV. One that was provisioned for it is of no use any more.
        if (is_annotated(*volume, kProvisionedBy) &&
            volume->spec().persistentvolumereclaimpolicy() == "Delete")
            co_return co_await release(volume);
        co_return co_await give_back(volume);
    }

    void report_mode_mismatch(const Volume& volume, const Claim& claim) {
        events_.warning(volume, "VolumeMismatch",
                        fmt::format("Cannot bind PersistentVolume to requested "
                                    "PersistentVolumeClaim \"{}\" due to incompatible volumeMode.",
                                    claim.metadata().name()));
        events_.warning(claim, "VolumeMismatch",
                        fmt::format("Cannot bind PersistentVolume \"{}\" to requested "
                                    "PersistentVolumeClaim due to incompatible volumeMode.",
                                    volume.metadata().name()));
    }

    static bool is_released(const Volume& volume) {
        return volume.status().phase() == "Released" || volume.status().phase() == "Failed";
    }

    // External provisioners delete the PVs that are Released.
    base::Task<void> release(VolumePtr volume) {
        if (!is_released(*volume)) co_return co_await set_phase(volume, "Released", "");
        if (needs_recycling(*volume)) co_return co_await recycle(volume);
        const auto failure = reclaim_failure(*volume);
        if (!failure || volume->status().phase() == "Failed") co_return base::Status();
        CO_TRY_VOID(co_await set_phase(volume, "Failed", failure->message));
        events_.warning(*volume, failure->reason, failure->message);
        co_return base::Status();
    }

    // Only the success of a pod that this process created proves that the data is gone: anyone who
    // may create pods can use the name. Any other pod is replaced.
    base::Task<void> recycle(VolumePtr volume) {
        const std::string name = volume->metadata().name();
        recheck_uncached(queue(), kVolume + name);
        CO_TRY(const auto pod,
               co_await get_live<Pod>(kRecyclerNamespace, std::string(kRecyclerPrefix) + name));
        if (pod == nullptr) co_return co_await start_recycler(volume);
        const Recycler found{pod->metadata().uid(), volume->spec().claimref().uid()};
        if (const auto own = recyclers_.find(name); own == recyclers_.end() || own->second != found)
            co_return co_await delete_recycler(name, found.pod_uid);
        if (pod->status().phase() == "Succeeded") {
            CO_TRY_VOID(co_await give_back(volume));
            events_.normal(*volume, "VolumeRecycled", "Volume recycled");
        } else if (pod->status().phase() == "Failed") {
            // The pod stays for a while, which delays the retry and keeps its log.
            if (api::wall_now() - api::from_time(pod->metadata().creationtimestamp()) >
                kRecycleRetry)
                CO_TRY_VOID(co_await stop_recycler(name, true));
            co_return co_await fail_recycling(
                volume,
                fmt::format("pod {} failed. {}", api::key_of(*pod), pod->status().message()));
        }
        co_return base::Status();
    }

    base::Task<void> start_recycler(VolumePtr volume) {
        const std::string name = volume->metadata().name();
        const auto ref = volume->spec().claimref();
        // Data is never erased on the evidence of a cache.
        CO_TRY(const auto claim, co_await get_live<Claim>(ref.namespace_(), ref.name()));
        CO_TRY(const auto live, co_await get_live<Volume>("", name));
        if (live == nullptr || api::version_of(*live) != api::version_of(*volume) ||
            (claim != nullptr && claim->metadata().uid() == ref.uid()))
            co_return base::Status();
        // With a new PVC of the same name, the pods are that one's.
        for (const auto& user :
             pods_.by_index(kByClaim, api::key_of(ref.namespace_(), ref.name()))) {
            const auto& phase = api::as<Pod>(*user).status().phase();
            if (claim != nullptr || phase == "Succeeded" || phase == "Failed") continue;
            events_.normal(*volume, "VolumeFailedRecycle",
                           "Volume is used by pods: " + api::key_of(*user));
            co_return base::Status();
        }
        const auto pod = co_await client_->create<Pod>(recycler_pod(*volume));
        if (!pod) co_return co_await fail_recycling(volume, pod.error().message);
        recyclers_[name] = {(*pod)->metadata().uid(), ref.uid()};
        co_return base::Status();
    }

    base::Task<void> fail_recycling(VolumePtr volume, std::string why) {
        events_.warning(*volume, "VolumeFailedRecycle", kRecycleFailed + why);
        return set_phase(std::move(volume), "Failed", kRecycleFailed + why);
    }

    // If the PV exists, this also deletes a pod that a previous leader has left.
    base::Task<void> stop_recycler(std::string volume, bool exists) {
        const auto cached = pods_.get_as<Pod>(
            api::key_of(kRecyclerNamespace, std::string(kRecyclerPrefix) + volume));
        std::string uid = exists && cached != nullptr ? cached->metadata().uid() : "";
        if (const auto own = recyclers_.find(volume); own != recyclers_.end())
            uid = own->second.pod_uid;
        if (!uid.empty()) CO_TRY_VOID(co_await delete_recycler(volume, uid));
        recyclers_.erase(volume);
        co_return base::Status();
    }

    base::Task<void> delete_recycler(std::string volume, std::string uid) {
        const api::DeleteOptions options{.uid = std::move(uid)};
        auto done = co_await client_->remove(api::resource_of<Pod>(), kRecyclerNamespace,
                                             std::string(kRecyclerPrefix) + volume, options);
        if (!done && !api::is_not_found(done.error()) && !api::is_conflict(done.error()))
            co_return done;
        co_return base::Status();
    }

    // Unbinds a PV that was recycled, or whose PVC took another one.
    base::Task<void> give_back(VolumePtr volume) {
        auto next = api::copy(*volume);
        if (next->mutable_metadata()->mutable_annotations()->erase(api::kBoundByController) > 0) {
            next->mutable_spec()->clear_claimref();
        } else {
            next->mutable_spec()->mutable_claimref()->clear_uid();
            next->mutable_spec()->mutable_claimref()->clear_resourceversion();
        }
        CO_TRY_VOID(co_await client_->update<Volume>(std::move(next)));
        co_return base::Status();
    }

    base::Task<void> set_phase(VolumePtr volume, std::string phase, std::string message) {
        if (volume->status().phase() == phase) co_return base::Status();
        auto next = api::copy(*volume);
        next->mutable_status()->set_phase(std::move(phase));
        next->mutable_status()->clear_message();
        if (!message.empty()) next->mutable_status()->set_message(std::move(message));
        CO_TRY_VOID(co_await client_->update_status<Volume>(std::move(next)));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& classes_;
    api::Informer& pods_;

    struct Recycler {
        std::string pod_uid;
        std::string claim_uid;
        bool operator==(const Recycler&) const = default;
    };
    std::map<std::string, Recycler> recyclers_;  // by the name of the PV
};

}  // namespace

std::unique_ptr<api::Controller> make_volume_binder(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events) {
    return std::make_unique<VolumeBinder>(loop, std::move(client), informers, events);
}

}  // namespace controllers
