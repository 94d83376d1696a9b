#include "simulate/hollow/hollow_volumes.h"

#include <algorithm>

#include "api/proto/core_v1_node.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/quantity.h"
#include "api/status.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/volume_binding.h"

namespace tools {

using api::core::PersistentVolume;
using api::core::PersistentVolumeClaim;
using api::storage::StorageClass;
using api::storage::VolumeAttachment;

namespace {

constexpr const char* kClass = "hollow";
constexpr const char* kDriver = "hollow";
constexpr const char* kProvisioner = "hollow/volumes";
constexpr std::string_view kVolume = "volume ";
constexpr std::string_view kAttachment = "attachment ";
constexpr const char* kAsked = "volume.kubernetes.io/storage-provisioner";
constexpr const char* kMadeBy = "pv.kubernetes.io/provisioned-by";
constexpr const char* kDefault = "storageclass.kubernetes.io/is-default-class";

template <class T>
bool says(const T& object, const char* annotation, std::string_view value) {
    const auto& all = object.metadata().annotations();
    const auto it = all.find(annotation);
    return it != all.end() && it->second == value;
}

std::shared_ptr<PersistentVolume> volume_for(const PersistentVolumeClaim& claim) {
    auto out = std::make_shared<PersistentVolume>();
    out->mutable_metadata()->set_name("pvc-" + claim.metadata().uid());
    (*out->mutable_metadata()->mutable_annotations())[kMadeBy] = kProvisioner;
    auto* spec = out->mutable_spec();
    *spec->mutable_capacity() = claim.spec().resources().requests();
    *spec->mutable_accessmodes() = claim.spec().accessmodes();
    spec->set_persistentvolumereclaimpolicy("Delete");
    spec->set_storageclassname(api::storage_class_of(claim));
    if (claim.spec().has_volumemode()) spec->set_volumemode(claim.spec().volumemode());
    if (!claim.spec().volumeattributesclassname().empty())
        spec->set_volumeattributesclassname(claim.spec().volumeattributesclassname());
    auto* csi = spec->mutable_persistentvolumesource()->mutable_csi();
    csi->set_driver(kDriver);
    csi->set_volumehandle(claim.metadata().uid());
    auto* ref = spec->mutable_claimref();
    ref->set_kind("PersistentVolumeClaim");
    ref->set_apiversion("v1");
    ref->set_namespace_(claim.metadata().namespace_());
    ref->set_name(claim.metadata().name());
    ref->set_uid(claim.metadata().uid());
    return out;
}

void restrict_to_zone_of(const api::core::Node& node, PersistentVolume* volume) {
    const std::string key = "topology.kubernetes.io/zone";
    if (api::label(node, key).empty()) return;
    auto* required = volume->mutable_spec()->mutable_nodeaffinity()->mutable_required();
    auto* zone = required->add_nodeselectorterms()->add_matchexpressions();
    zone->set_key(key);
    zone->set_operator_("In");
    zone->add_values(std::string(api::label(node, key)));
}

}  // namespace

base::Task<void> remove_hollow_class(std::shared_ptr<api::Client> client) {
    const auto found = co_await client->get<StorageClass>("", kClass);
    if (!found && !api::is_not_found(found.error())) co_return found.error();
    if (!found || (*found)->provisioner() != kProvisioner) co_return base::Status();
    co_return co_await client->remove<StorageClass>("", kClass);
}

HollowVolumes::HollowVolumes(base::Loop& loop, std::shared_ptr<api::Client> client, Classes classes)
    : Controller("hollow-volumes", loop, 4),
      client_(std::move(client)),
      classes_(classes),
      informers_(loop, client_),
      claims_(informers_.of<PersistentVolumeClaim>()),
      volumes_(informers_.of<PersistentVolume>()),
      attachments_(informers_.of<VolumeAttachment>()) {
    watch_own(claims_);
    volumes_.on_change([this](const auto&, const auto& now) {
        if (now != nullptr && says(api::as<PersistentVolume>(*now), kMadeBy, kProvisioner))
            queue().add(std::string(kVolume) + api::meta_of(*now).name());
    });
    attachments_.on_change([this](const auto&, const auto& now) {
        if (now != nullptr && api::as<VolumeAttachment>(*now).spec().attacher() == kDriver)
            queue().add(std::string(kAttachment) + api::meta_of(*now).name());
    });
}

void HollowVolumes::start() {
    informers_.start();
    tasks_.spawn("hollow volumes", begin());
}

base::Awaitable<void> HollowVolumes::begin() {
    while (!tasks_.stopping()) {
        if (const auto made = co_await make_class(); made) break;
        if (const auto slept = co_await base::sleep_for(base::Millis(500)); !slept) co_return;
    }
    if (const auto synced = co_await informers_.wait_synced(); synced) Controller::start();
}

base::Awaitable<void> HollowVolumes::stop() {
    co_await Controller::stop();
    co_await informers_.stop();
}

base::Task<void> HollowVolumes::make_class() {
    api::ListOptions all;
    CO_TRY(const auto classes, co_await client_->list(api::resource_of<StorageClass>(), "", all));
    auto own = std::make_shared<StorageClass>();
    own->mutable_metadata()->set_name(kClass);
    if (classes.items.empty()) (*own->mutable_metadata()->mutable_annotations())[kDefault] = "true";
    own->set_provisioner(kProvisioner);
    own->set_reclaimpolicy("Delete");
    own->set_allowvolumeexpansion(true);
    const auto made = co_await client_->create<StorageClass>(std::move(own));
    if (!made && !api::is_already_exists(made.error())) co_return made.error();
    co_return base::Status();
}

base::Task<void> HollowVolumes::reconcile(std::string key) {
    if (key.starts_with(kVolume)) co_return co_await end_volume(key.substr(kVolume.size()));
    if (key.starts_with(kAttachment)) co_return co_await attach(key.substr(kAttachment.size()));
    const auto claim = claims_.get_as<PersistentVolumeClaim>(key);
    if (claim == nullptr || api::is_deleting(*claim)) co_return base::Status();
    const auto provisioner = api::annotation(*claim, kAsked);
    if (provisioner.empty() || (provisioner != kProvisioner && classes_ == Classes::kOwn))
        co_return base::Status();
    if (!claim->spec().volumename().empty()) co_return co_await resize(claim);
    auto volume = volume_for(*claim);
    // Its CSIDriver tells whether it attaches. A name with a slash is not a CSI driver's.
    if (provisioner.find('/') == provisioner.npos)
        volume->mutable_spec()->mutable_persistentvolumesource()->mutable_csi()->set_driver(
            std::string(provisioner));
    const std::string selected(api::annotation(*claim, "volume.kubernetes.io/selected-node"));
    const bool is_shared = std::ranges::count(claim->spec().accessmodes(), "ReadWriteMany") > 0;
    if (provisioner != kProvisioner && !selected.empty() && !is_shared) {
        CO_TRY(const auto node, co_await client_->get<api::core::Node>("", selected));
        restrict_to_zone_of(*node, volume.get());
    }
    const auto made = co_await client_->create<PersistentVolume>(std::move(volume));
    if (!made && !api::is_already_exists(made.error())) co_return made.error();
    co_return base::Status();
}

// Deletes what nobody has any more.
base::Task<void> HollowVolumes::end_volume(std::string name) {
    const auto volume = volumes_.get_as<PersistentVolume>(name);
    if (volume == nullptr || volume->status().phase() != "Released" ||
        volume->spec().persistentvolumereclaimpolicy() != "Delete" || api::is_deleting(*volume))
        co_return base::Status();
    co_return co_await client_->remove<PersistentVolume>("", name);
}

base::Task<void> HollowVolumes::attach(std::string name) {
    const auto attachment = attachments_.get_as<VolumeAttachment>(name);
    if (attachment == nullptr || attachment->status().attached() || api::is_deleting(*attachment))
        co_return base::Status();
    auto next = api::copy(*attachment);
    next->mutable_status()->set_attached(true);
    CO_TRY_VOID(co_await client_->update_status<VolumeAttachment>(std::move(next)));
    co_return base::Status();
}

// First the volume, so that who dies in between begins again.
base::Task<void> HollowVolumes::resize(api::Ptr<PersistentVolumeClaim> claim) {
    const auto wanted = api::requested_storage(*claim);
    const auto volume = volumes_.get_as<PersistentVolume>(claim->spec().volumename());
    if (volume == nullptr || claim->status().phase() != "Bound" ||
        wanted <= api::storage_in(claim->status().capacity()))
        co_return base::Status();
    if (api::storage_in(volume->spec().capacity()) < wanted) {
        auto grown = api::copy(*volume);
        (*grown->mutable_spec()->mutable_capacity())["storage"] = wanted.to_message();
        CO_TRY_VOID(co_await client_->update<PersistentVolume>(std::move(grown)));
    }
    auto next = api::copy(*claim);
    (*next->mutable_status()->mutable_capacity())["storage"] = wanted.to_message();
    CO_TRY_VOID(co_await client_->update_status<PersistentVolumeClaim>(std::move(next)));
    co_return base::Status();
}

}  // namespace tools
