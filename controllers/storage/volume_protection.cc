// What is in use stays: claims while a pod uses them, volumes while a claim is bound to them,
// classes of attributes while either names them. Claims say since when nobody does.

#include <map>
#include <set>

#include "api/conditions.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/release.h"
#include "api/status.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "controllers/storage/attachments.h"
#include "controllers/storage/volumes.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::Pod;
using AttributesClass = api::storage::VolumeAttributesClass;

constexpr int kWorkers = 2;
constexpr const char* kOfClaims = "kubernetes.io/pvc-protection";
constexpr const char* kUnused = "Unused";
constexpr const char* kOfVolumes = "kubernetes.io/pv-protection";
constexpr const char* kOfClasses = "kubernetes.io/vac-protection";
constexpr const char* kByClass = "attributes";

// Of a claim or a volume.
std::vector<std::string> classes_of(const api::Message& user) {
    std::set<std::string> out;
    if (user.GetDescriptor() == Volume::descriptor()) {
        out = {api::as<Volume>(user).spec().volumeattributesclassname()};
    } else {
        const auto& claim = api::as<Claim>(user);
        out = {claim.spec().volumeattributesclassname(),
               claim.status().currentvolumeattributesclassname(),
               claim.status().modifyvolumestatus().targetvolumeattributesclassname()};
    }
    out.erase("");
    return {out.begin(), out.end()};
}

bool refers_to(const Pod& pod, const api::core::Volume& volume, const Claim& claim) {
    return api::claim_name_of(pod, volume) == claim.metadata().name() &&
           (!volume.volumesource().has_ephemeral() ||
            api::is_controlled_by(claim, pod.metadata().uid()));
}

// A pod that the kubelet has shut down releases its ephemeral PVCs, or foreground deletion of the
// pod would wait for them for ever.
bool blocks_deletion(const Pod& pod, const Claim& claim) {
    const bool is_shut_down = api::is_deleting(pod) &&
                              pod.metadata().has_deletiongraceperiodseconds() &&
                              pod.metadata().deletiongraceperiodseconds() == 0;
    return !pod.spec().nodename().empty() &&
           std::ranges::any_of(pod.spec().volumes(), [&](const auto& volume) {
               return refers_to(pod, volume, claim) &&
                      !(is_shut_down && volume.volumesource().has_ephemeral());
           });
}

bool awaits_release(const Claim& claim) {
    return api::is_deleting(claim) && api::has_finalizer(claim, kOfClaims);
}

class VolumeProtection final : public api::Controller {
  public:
    VolumeProtection(base::Loop& loop, ProtectionClients clients, api::Informers& informers)
        : Controller("volume-protection", loop, kWorkers),
          clients_(std::move(clients)),
          claims_(informers.of<Claim>()),
          volumes_(informers.of<Volume>()),
          classes_(informers.of<AttributesClass>()),
          pods_(informers.of<Pod>()) {
        index_by_claim(pods_);
        const auto follow = [this](api::Informer& informer, const char* finalizer,
                                   const char* mark) {
            informer.on_change([this, finalizer, mark](const auto&, const auto& now) {
                if (now != nullptr && api::is_deleting(*now) == api::has_finalizer(*now, finalizer))
                    queue().add(mark + api::key_of(*now));
            });
        };
        follow(claims_, kOfClaims, "c|");
        follow(volumes_, kOfVolumes, "v|");
        follow(classes_, kOfClasses, "a|");
        for (auto* users : {&claims_, &volumes_}) {
            users->add_index(kByClass, classes_of);
            users->on_change([this](const auto& before, const auto&) {
                if (before == nullptr) return;
                for (const auto& name : classes_of(*before))
                    queue().add("a|" + name);
            });
        }
        claims_.on_change([this](const auto& before, const auto& now) {
            if (before != nullptr) listed_unused_.erase(api::meta_of(*before).uid());
            if (now != nullptr && !says_its_use(api::as<Claim>(*now)))
                queue().add("c|" + api::key_of(*now));
        });
        pods_.on_change([this](const auto& before, const auto& now) {
            const bool is_same = before != nullptr && now != nullptr &&
                                 api::meta_of(*before).uid() == api::meta_of(*now).uid();
            if (is_same && is_active(api::as<Pod>(*now))) return;
            if (before != nullptr) wake_claims(api::as<Pod>(*before));
            if (now != nullptr) wake_claims(api::as<Pod>(*now));
        });
    }

  private:
    void wake_claims(const Pod& pod) {
        for (const auto& volume : pod.spec().volumes()) {
            const std::string name = api::claim_name_of(pod, volume);
            if (!name.empty()) queue().add("c|" + api::key_of(pod.metadata().namespace_(), name));
        }
    }

    base::Task<void> reconcile(std::string key) override {
        if (!(key[0] == 'c'   ? clients_.claims
              : key[0] == 'a' ? clients_.classes
                              : clients_.volumes))
            co_return base::Status();
        const std::string name = key.substr(2);
        if (key[0] == 'c') {
            const auto claim = claims_.get_as<Claim>(name);
            if (claim == nullptr) co_return base::Status();
            if (awaits_release(*claim)) {
                CO_TRY(const bool used, co_await is_used(claim));
                if (used) co_return base::Status();
            }
            if (api::is_deleting(*claim) == api::has_finalizer(*claim, kOfClaims))
                co_return co_await protect(clients_.claims.get(), claim, kOfClaims);
            co_return co_await say_use(claim);
        }
        if (key[0] == 'a') {
            const auto found = classes_.get_as<AttributesClass>(name);
            const auto users =
                claims_.count_by_index(kByClass, name) + volumes_.count_by_index(kByClass, name);
            if (found == nullptr || (api::is_deleting(*found) && users > 0))
                co_return base::Status();
            co_return co_await protect(clients_.classes.get(), found, kOfClasses);
        }
        const auto volume = volumes_.get_as<Volume>(name);
        if (volume == nullptr || (api::is_deleting(*volume) && volume->status().phase() == "Bound"))
            co_return base::Status();
        co_return co_await protect(clients_.volumes.get(), volume, kOfVolumes);
    }

    // Of a pod that may still run, whether it has a node or not.
    bool has_user(const Claim& claim) const {
        const auto pods = pods_.by_index(kByClaim, api::key_of(claim));
        return std::ranges::any_of(api::Informer::all_as<Pod>(pods), [&](const PodPtr& pod) {
            return needs_volumes(*pod) &&
                   std::ranges::any_of(pod->spec().volumes(), [&](const auto& volume) {
                       return refers_to(*pod, volume, claim);
                   });
        });
    }
    bool says_its_use(const Claim& claim) const {
        if (!api::is_enabled("PersistentVolumeClaimUnusedSinceTime")) return true;
        if (claim.status().phase() != "Bound") return true;  // only bound PVCs have the condition
        const char* wanted = has_user(claim) ? "False" : "True";
        const auto& all = claim.status().conditions();
        return std::any_of(all.begin(), all.end(), [&](const auto& condition) {
            return condition.type() == kUnused && condition.status() == wanted;
        });
    }
    base::Task<void> say_use(api::Ptr<Claim> claim) {
        if (api::is_deleting(*claim) || says_its_use(*claim)) co_return base::Status();
        auto next = api::copy(*claim);
        auto* all = next->mutable_status()->mutable_conditions();
        if (has_user(*claim))
            api::set_condition(all, kUnused, "False", "PodUsingPVC",
                               "A pod is currently referencing this PVC", api::wall_now());
        else
            api::set_condition(all, kUnused, "True", "NoPodsUsingPVC",
                               "No pods are currently referencing this PVC", api::wall_now());
        CO_TRY_VOID(co_await clients_.claims->update_status<Claim>(std::move(next)));
        co_return base::Status();
    }

    // By a pod that has a node. The cache may lack one.
    base::Task<bool> is_used(api::Ptr<Claim> claim) {
        const std::string key = api::key_of(*claim);
        const bool is_listed = listed_unused_.erase(claim->metadata().uid()) > 0;
        for (const auto& pod : pods_.by_index(kByClaim, key))
            if (blocks_deletion(api::as<Pod>(*pod), *claim)) co_return true;
        if (is_listed) co_return false;
        recheck_uncached(queue(), "c|" + key);
        // One list decides for all PVCs of the namespace whose deletion began before it.
        const std::string ns = claim->metadata().namespace_();
        std::map<std::string, api::Ptr<Claim>> unused;  // by name
        for (const auto& other : api::Informer::all_as<Claim>(claims_.in_namespace(ns)))
            if (awaits_release(*other)) unused[other->metadata().name()] = other;
        api::ListOptions all;
        CO_TRY(const auto fresh, co_await clients_.claims->list(api::resource_of<Pod>(), ns, all));
        for (const auto& pod : api::Informer::all_as<Pod>(fresh.items))
            for (const auto& volume : pod->spec().volumes())
                if (const auto it = unused.find(api::claim_name_of(*pod, volume));
                    it != unused.end() && blocks_deletion(*pod, *it->second))
                    unused.erase(it);
        for (const auto& [name, other] : unused)
            if (other != claim && claims_.get(api::key_of(*other)) == other) {
                listed_unused_.insert(other->metadata().uid());
                queue().add("c|" + api::key_of(*other));
            }
        co_return !unused.contains(claim->metadata().name());
    }

    // Gives the object its finalizer, or takes it off one that is to go.
    template <class T>
    base::Task<void> protect(api::Client* client, std::shared_ptr<const T> object,
                             std::string finalizer) {
        if (api::is_deleting(*object) != api::has_finalizer(*object, finalizer))
            co_return base::Status();
        auto next = api::copy(*object);
        if (api::is_deleting(*object))
            api::remove_finalizer(next.get(), finalizer);
        else
            next->mutable_metadata()->add_finalizers(finalizer);
        CO_TRY_VOID(co_await client->template update<T>(std::move(next)));
        co_return base::Status();
    }

    ProtectionClients clients_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& classes_;
    api::Informer& pods_;
    // UIDs of queued PVCs that no pod used in a live list. Each entry serves one sync.
    std::set<std::string> listed_unused_;
};

}  // namespace

std::unique_ptr<api::Controller> make_volume_protection(base::Loop& loop, ProtectionClients clients,
                                                        api::Informers& informers) {
    return std::make_unique<VolumeProtection>(loop, std::move(clients), informers);
}

}  // namespace controllers
