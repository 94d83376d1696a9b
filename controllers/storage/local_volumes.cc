#include "controllers/storage/local_volumes.h"

#include <algorithm>
#include <boost/json/value.hpp>
#include <map>

#include "api/codec/json.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/status.h"
#include "api/storage_class.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "api/worker_names.h"
#include "controllers/storage/volume_reclaim.h"
#include "controllers/storage/volumes.h"

namespace controllers {
namespace {

constexpr std::string_view kByLocalNode = "localNode";
// KEP-2644: the policy Delete also applies to a PV that is deleted before its PVC.
constexpr const char* kReclaimFinalizer = "external-provisioner.volume.kubernetes.io/finalizer";
// Of each of the two values, on one Node.
constexpr std::size_t kMaxVolumeRequests = 32;

// None unless this controller has created the PV.
std::vector<std::string> local_node_of(const api::Message& object) {
    const auto& volume = api::as<Volume>(object);
    if (api::annotation(volume, kProvisionedBy) != api::kLocalProvisioner) return {};
    return {std::string(api::annotation(volume, api::kSelectedNode))};
}

bool awaits_local_volume(const Claim& claim) {
    return api::annotation(claim, kStorageProvisioner) == api::kLocalProvisioner &&
           claim.spec().volumename().empty() && !api::is_deleting(claim);
}

base::Result<std::shared_ptr<Volume>> local_volume_for(const Claim& claim,
                                                       const api::core::Node* node,
                                                       const api::storage::StorageClass* storage) {
    const auto& wanted = claim.spec();
    if (storage == nullptr || node == nullptr || api::label(*node, api::kWorkerLabel).empty())
        return base::invalid_argument(
            "a local volume needs a StorageClass with WaitForFirstConsumer, and a pod on a worker "
            "that coxctl has set up");
    // The PVC's author can write its annotations.
    if (storage->provisioner() != api::kLocalProvisioner)
        return base::invalid_argument("the StorageClass " + storage->metadata().name() +
                                      " has another provisioner than " + api::kLocalProvisioner);
    if (wanted.volumemode() == "Block" || wanted.has_selector() || wanted.has_datasourceref() ||
        std::ranges::any_of(wanted.accessmodes(),
                            [](const std::string& mode) { return mode.ends_with("Many"); }))
        return base::invalid_argument(
            "a local volume is an empty directory on one node: it supports no Block mode, "
            "selector, data source, ReadOnlyMany or ReadWriteMany");
    auto out = std::make_shared<Volume>();
    out->mutable_metadata()->set_name("pvc-" + claim.metadata().uid());
    auto& annotations = *out->mutable_metadata()->mutable_annotations();
    annotations[kProvisionedBy] = api::kLocalProvisioner;
    annotations[api::kSelectedNode] = node->metadata().name();
    if (storage->reclaimpolicy() == "Delete")
        out->mutable_metadata()->add_finalizers(kReclaimFinalizer);
    auto* spec = out->mutable_spec();
    *spec->mutable_capacity() = wanted.resources().requests();
    *spec->mutable_accessmodes() = wanted.accessmodes();
    spec->set_persistentvolumereclaimpolicy(storage->reclaimpolicy());
    spec->set_storageclassname(storage->metadata().name());
    spec->mutable_persistentvolumesource()->mutable_local()->set_path(
        std::string(api::kLocalVolumes) + "/" + out->metadata().name());
    auto* term = spec->mutable_nodeaffinity()->mutable_required()->add_nodeselectorterms();
    auto* host = term->add_matchexpressions();
    host->set_key("kubernetes.io/hostname");
    host->set_operator_("In");
    host->add_values(node->metadata().name());
    auto* reference = spec->mutable_claimref();
    reference->set_kind("PersistentVolumeClaim");
    reference->set_apiversion("v1");
    reference->set_namespace_(claim.metadata().namespace_());
    reference->set_name(claim.metadata().name());
    reference->set_uid(claim.metadata().uid());
    return out;
}

bool awaits_deletion(const Volume& volume) {
    return volume.status().phase() == "Released" &&
           volume.spec().persistentvolumereclaimpolicy() == "Delete";
}

// `response` is the Node's annotation for that PV. Null if the PV needs no change.
std::shared_ptr<Volume> next_local_volume(const Volume& volume, bool has_node,
                                          std::string_view response) {
    // Whoever deletes the PV of a lost Node, or one that no claim releases, leaves the data alone.
    const bool is_let_go =
        api::is_deleting(volume) && (!has_node || volume.status().phase() == "Available" ||
                                     (awaits_deletion(volume) && response == api::kVolumeDeleted));
    const bool is_held = api::has_finalizer(volume, kReclaimFinalizer);
    const bool needs_hold = volume.spec().persistentvolumereclaimpolicy() == "Delete" &&
                            !is_let_go && (is_held || !api::is_deleting(volume));
    const bool is_new = response == api::kVolumeCreated &&
                        !volume.metadata().annotations().contains(api::kHasDirectory);
    if (is_held == needs_hold && !is_new) return nullptr;
    auto out = api::copy(volume);
    api::remove_finalizer(out.get(), kReclaimFinalizer);
    if (needs_hold) out->mutable_metadata()->add_finalizers(kReclaimFinalizer);
    if (is_new) (*out->mutable_metadata()->mutable_annotations())[api::kHasDirectory] = "true";
    return out;
}

// The keys are those of PVCs, and the names of Nodes.
class LocalVolumes final : public api::Controller {
  public:
    LocalVolumes(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 api::EventRecorder& events)
        : Controller("local-volume-provisioner", loop, 1),
          client_(std::move(client)),
          events_(events),
          claims_(informers.of<Claim>()),
          volumes_(informers.of<Volume>()),
          classes_(informers.of<api::storage::StorageClass>()),
          nodes_(informers.of<api::core::Node>()) {
        volumes_.add_index(kByLocalNode, local_node_of);
        claims_.on_change([this](const auto&, const auto& now) {
            if (now && awaits_local_volume(api::as<Claim>(*now))) queue().add(api::key_of(*now));
        });
        volumes_.on_change([this](const auto& before, const auto& now) {
            for (const std::string& node : local_node_of(now ? *now : *before))
                queue().add(node);
        });
        nodes_.on_change([this](const auto& before, const auto& now) {
            const auto& node = now ? *now : *before;
            if (api::meta_of(node).labels().contains(api::kWorkerLabel))
                queue().add(api::key_of(node));
        });
    }

  private:
    struct Writes {
        std::shared_ptr<Volume> created;
        std::vector<std::shared_ptr<Volume>> updated;
        std::string deleted;  // a PV; its event brings the next one
        std::string node_patch;
    };

    base::Result<Writes> plan_claim(const std::string& key) {
        const auto claim = claims_.get_as<Claim>(key);
        if (claim == nullptr || !awaits_local_volume(*claim)) return Writes();
        const std::string node(api::annotation(*claim, api::kSelectedNode));
        const auto volume = local_volume_for(
            *claim, nodes_.get_as<api::core::Node>(node).get(),
            classes_.get_as<api::storage::StorageClass>(api::storage_class_of(*claim)).get());
        if (volume) return Writes{.created = *volume};
        events_.warning(*claim, "ProvisioningFailed", volume.error().message);
        return volume.error();
    }

    // Without the Node, its PVs stay, because the host may return with their data.
    Writes plan_node(const std::string& name) {
        Writes out;
        const auto node = nodes_.get_as<api::core::Node>(name);
        boost::json::object changes;
        if (node != nullptr)
            for (const auto& [key, value] : node->metadata().annotations())
                if (key.starts_with(api::kVolumeAnnotation)) changes[key] = nullptr;
        std::map<std::string_view, std::size_t> requests;
        for (const auto& object : volumes_.by_index(kByLocalNode, name)) {
            const auto& volume = api::as<Volume>(*object);
            const std::string key = std::string(api::kVolumeAnnotation) + volume.metadata().name();
            const std::string_view state = node ? api::annotation(*node, key) : std::string_view();
            if (auto next = next_local_volume(volume, node != nullptr, state))
                out.updated.push_back(std::move(next));
            const bool is_due = awaits_deletion(volume);
            if (!node || (!is_due && volume.metadata().annotations().contains(api::kHasDirectory)))
                continue;
            const char* wanted = is_due ? api::kDeleteVolume : api::kKeepVolume;
            const bool is_done = state == (is_due ? api::kVolumeDeleted : api::kVolumeCreated);
            if (!is_done && ++requests[wanted] > kMaxVolumeRequests) continue;
            changes[key] = wanted;
            if (is_done || state == wanted) changes.erase(key);
            if (is_done && is_due && !api::is_deleting(volume))
                out.deleted = volume.metadata().name();
        }
        if (!changes.empty())
            out.node_patch = R"({"metadata":{"annotations":)" + api::json_text(changes) + "}}";
        return out;
    }

    base::Task<void> reconcile(std::string key) override {
        CO_TRY(const Writes writes, key.find('/') == key.npos ? plan_node(key) : plan_claim(key));
        if (writes.created) {
            const auto made = co_await client_->create<Volume>(writes.created);
            if (!made && !api::is_already_exists(made.error())) co_return made.error();
        }
        // First, so that no PV whose update fails holds up the others' directories.
        if (!writes.node_patch.empty())
            CO_TRY_VOID(co_await client_->patch(api::resource_of<api::core::Node>(), "", key,
                                                api::PatchType::kMerge, writes.node_patch, ""));
        for (const auto& volume : writes.updated)
            CO_TRY_VOID(co_await client_->update<Volume>(volume));
        if (!writes.deleted.empty())
            CO_TRY_VOID(co_await client_->remove<Volume>("", writes.deleted));
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& classes_;
    api::Informer& nodes_;
};

}  // namespace

std::unique_ptr<api::Controller> make_local_volumes(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events) {
    return std::make_unique<LocalVolumes>(loop, std::move(client), informers, events);
}

}  // namespace controllers
