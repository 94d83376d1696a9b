// Volumes of CSI drivers are attached to the nodes whose pods use them, by VolumeAttachments, which
// a driver's own attacher carries out; nodes are told in their status what they may mount.

#include <fmt/format.h>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/status.h"
#include "api/util.h"
#include "controllers/attachments.h"
#include "controllers/own_writes.h"
#include "controllers/volume_match.h"
#include "controllers/volumes.h"
#include "controllers/written.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Pod;

constexpr int kWorkers = 4;
constexpr const char* kByVolume = "volume";
constexpr const char* kByCsiName = "csi";
constexpr const char* kByClaimRef = "claim";
// How long an attacher may take before the pods that wait are told.
constexpr std::chrono::minutes kAttachWait{2};

std::vector<std::string> claim_names(const Pod& pod) {
    std::vector<std::string> out;
    for (const auto& volume : pod.spec().volumes()) {
        const auto& source = volume.volumesource();
        if (source.has_persistentvolumeclaim())
            out.push_back(source.persistentvolumeclaim().claimname());
        if (source.has_ephemeral()) out.push_back(pod.metadata().name() + "-" + volume.name());
    }
    return out;
}

// What is decided here does not hang on anything else of a node.
bool is_same_here(const Node& a, const Node& b) {
    const auto ready = [](const Node& node) {
        for (const auto& c : node.status().conditions())
            if (c.type() == "Ready") return c.status() == "True";
        return false;
    };
    const auto& x = a.status();
    const auto& y = b.status();
    return is_managed(a) == is_managed(b) && ready(a) == ready(b) &&
           std::equal(x.volumesinuse().begin(), x.volumesinuse().end(), y.volumesinuse().begin(),
                      y.volumesinuse().end()) &&
           x.volumesattached_size() == y.volumesattached_size() &&
           a.spec().taints_size() == b.spec().taints_size();
}

class AttachDetach final : public api::Controller {
  public:
    AttachDetach(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 api::EventRecorder& events)
        : Controller("attachdetach-controller", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          pods_(informers.of<Pod>()),
          nodes_(informers.of<Node>()),
          claims_(informers.of<Claim>()),
          volumes_(informers.of<Volume>()),
          drivers_(informers.of<api::storage::CSIDriver>()),
          attachments_(informers.of<Attachment>()),
          own_writes_(attachments_) {
        index_by_claim(pods_);
        index_by_node(pods_);
        add_indexes();
        pods_.on_change([this](const auto& before, const auto& now) {
            const auto& pod = api::as<Pod>(now != nullptr ? *now : *before);
            if (!pod.spec().nodename().empty()) wake_volumes(pod);
        });
        claims_.on_change([this](const auto& before, const auto& now) {
            const auto& name = api::as<Claim>(now != nullptr ? *now : *before).spec().volumename();
            if (!name.empty()) queue().add(kVolume + name);
        });
        volumes_.on_change([this](const auto& before, const auto& now) {
            queue().add(kVolume + api::meta_of(now != nullptr ? *now : *before).name());
        });
        nodes_.on_change([this](const auto& before, const auto& now) { on_node(before, now); });
        attachments_.on_change(
            [this](const auto& before, const auto& now) { on_attachment(before, now); });
    }

  private:
    inline static const std::string kVolume = "v|";
    inline static const std::string kNode = "n|";
    // By the node's name.
    using Users = std::map<std::string, std::vector<PodPtr>>;

    void add_indexes() {
        volumes_.add_index(kByCsiName, [](const api::Message& volume) {
            return std::vector<std::string>{csi_name(api::as<Volume>(volume))};
        });
        volumes_.add_index(kByClaimRef, [](const api::Message& volume) {
            const auto& ref = api::as<Volume>(volume).spec().claimref();
            return std::vector<std::string>{api::key_of(ref.namespace_(), ref.name())};
        });
        attachments_.add_index(kByVolume, [](const api::Message& a) {
            return std::vector<std::string>{
                api::as<Attachment>(a).spec().source().persistentvolumename()};
        });
        attachments_.add_index(kByNode, [](const api::Message& a) {
            return std::vector<std::string>{api::as<Attachment>(a).spec().nodename()};
        });
    }

    void wake_volumes(const Pod& pod) {
        for (const auto& claim : claim_names(pod))
            for (const auto& volume :
                 volumes_.by_index(kByClaimRef, api::key_of(pod.metadata().namespace_(), claim)))
                queue().add(kVolume + api::meta_of(*volume).name());
    }

    void on_node(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        if (before != nullptr && now != nullptr &&
            is_same_here(api::as<Node>(*before), api::as<Node>(*now)))
            return;
        const std::string& name = api::meta_of(now != nullptr ? *now : *before).name();
        queue().add(kNode + name);
        for (const auto& a : attachments_.by_index(kByNode, name))
            queue().add(kVolume + api::as<Attachment>(*a).spec().source().persistentvolumename());
        for (const auto& pod : pods_.by_index(kByNode, name))
            wake_volumes(api::as<Pod>(*pod));
    }

    void on_attachment(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        const auto& a = api::as<Attachment>(now != nullptr ? *now : *before);
        queue().add(kVolume + a.spec().source().persistentvolumename());
        queue().add(kNode + a.spec().nodename());
        const std::string& why = a.status().attacherror().message();
        const bool is_told =
            before != nullptr && api::same(api::as<Attachment>(*before).status(), a.status());
        if (now != nullptr && !why.empty() && !is_told) tell_users(a, why);
        if (now != nullptr) return;
        unneeded_.erase(a.metadata().name());
        leaving_.erase(a.metadata().name());
        late_.erase(a.metadata().name());
    }

    base::Task<void> reconcile(std::string key) override {
        const std::string name = key.substr(kVolume.size());
        return key.starts_with(kVolume) ? look_at_volume(name) : look_at_node(name);
    }

    // --- volumes: which node is to have one

    // The pods that need the volume, whatever it is called here.
    Users users_of(const std::string& csi) const {
        Users out;
        for (const auto& object : volumes_.by_index(kByCsiName, csi)) {
            const auto& volume = api::as<Volume>(*object);
            const auto& ref = volume.spec().claimref();
            const std::string key = api::key_of(ref.namespace_(), ref.name());
            const auto claim = claims_.get_as<Claim>(key);
            if (claim == nullptr || claim->metadata().uid() != ref.uid() ||
                claim->spec().volumename() != volume.metadata().name())
                continue;
            for (const auto& user : pods_.by_index(kByClaim, key)) {
                auto pod = api::as<Pod>(user);
                const auto node = nodes_.get_as<Node>(pod->spec().nodename());
                if (node != nullptr && is_managed(*node) && needs_volumes(*pod, *node))
                    out[node->metadata().name()].push_back(std::move(pod));
            }
        }
        return out;
    }

    std::vector<api::Ptr<Attachment>> attachments_of(const std::string& csi) const {
        std::vector<api::Ptr<Attachment>> out;
        for (const auto& volume : volumes_.by_index(kByCsiName, csi))
            for (const auto& a : attachments_.by_index(kByVolume, api::meta_of(*volume).name()))
                out.push_back(api::as<Attachment>(a));
        return out;
    }

    base::Task<void> look_at_volume(std::string name) {
        const auto volume = volumes_.get_as<Volume>(name);
        const std::string csi = volume == nullptr ? "" : csi_name(*volume);
        const Users users = csi.empty() ? Users() : users_of(csi);
        for (const auto& a : attachments_.by_index(kByVolume, name))
            free_unneeded(api::as<Attachment>(*a), volume.get(), users);
        if (const auto told = refused_.find(csi); told != refused_.end()) {
            std::erase_if(told->second, [&](const auto& node) { return !users.contains(node); });
            if (told->second.empty()) refused_.erase(told);
        }
        if (users.empty() || !is_attachable(*volume)) co_return base::Status();
        if (own_writes_.are_unseen(csi)) {
            queue().add_after(kVolume + name, OwnWrites::kPatience);
            co_return base::Status();
        }
        for (const auto& [node, pods] : users)
            CO_TRY_VOID(co_await attach(volume, node, users));
        co_return base::Status();
    }

    bool is_attachable(const Volume& volume) const {
        const auto driver = drivers_.get_as<api::storage::CSIDriver>(
            volume.spec().persistentvolumesource().csi().driver());
        return driver == nullptr || !driver->spec().has_attachrequired() ||
               driver->spec().attachrequired();
    }

    // Marks what may leave its node; that is done where the node is told.
    void free_unneeded(const Attachment& a, const Volume* volume, const Users& users) {
        const std::string& name = a.metadata().name();
        const std::string& node_name = a.spec().nodename();
        if (users.contains(node_name)) {
            unneeded_.erase(name);
            if (leaving_.erase(name) > 0) queue().add(kNode + node_name);
            return;
        }
        if (api::is_deleting(a)) return;
        const auto now = api::wall_now();
        const auto since = unneeded_.try_emplace(name, now).first->second;
        const auto node = nodes_.get_as<Node>(node_name);
        const Leave leave = may_leave(node.get(), csi_name_of(a, volume, node.get()), since, now);
        if (leave.again)
            queue().add_after(kVolume + a.spec().source().persistentvolumename(),
                              std::chrono::ceil<base::Millis>(*leave.again - now));
        if (!leave.now) return;
        leaving_[name] = leave.forced;
        queue().add(kNode + node_name);
    }

    base::Task<void> attach(VolumePtr volume, std::string node, Users users) {
        auto wanted = attachment_of(*volume, node);
        const std::string name = wanted->metadata().name();
        if (const auto there = attachments_.get_as<Attachment>(name); there != nullptr) {
            wait_for_attacher(*there, *volume);
            co_return base::Status();
        }
        const std::string csi = csi_name(*volume);
        const auto others = attachments_of(csi);
        if (!is_shared(*volume) && !others.empty()) {
            const bool moves = std::all_of(others.begin(), others.end(), [&](const auto& other) {
                return api::is_deleting(*other) || leaving_.contains(other->metadata().name());
            });
            if (!moves && refused_[csi].insert(node).second)
                tell_refused(*volume, users.at(node), users, node);
            co_return base::Status();
        }
        const auto made = co_await client_->create<Attachment>(std::move(wanted));
        if (!made && !api::is_already_exists(made.error())) co_return made.error();
        if (made) own_writes_.note(csi, **made);
        co_return base::Status();
    }

    void wait_for_attacher(const Attachment& a, const Volume& volume) {
        if (a.status().attached() || api::is_deleting(a)) return;
        const auto now = api::wall_now();
        const auto begun = api::from_time(a.metadata().creationtimestamp());
        const auto last = late_.try_emplace(a.metadata().name(), begun).first;
        if (last->second + kAttachWait <= now) {
            last->second = now;
            const auto& csi = volume.spec().persistentvolumesource().csi();
            tell_users(a, fmt::format("timed out waiting for external-attacher of {} CSI driver to "
                                      "attach volume {}",
                                      csi.driver(), csi.volumehandle()));
        }
        queue().add_after(kVolume + volume.metadata().name(),
                          std::chrono::ceil<base::Millis>(last->second + kAttachWait - now));
    }

    // --- nodes: what one may mount

    base::Task<void> look_at_node(std::string name) {
        auto node = api::as<Node>(reported_.newest(nodes_.get(name)));
        std::vector<api::Ptr<Attachment>> leaving;
        std::map<std::string, api::Ptr<Attachment>> attached;
        for (const auto& object : attachments_.by_index(kByNode, name)) {
            auto a = api::as<Attachment>(object);
            if (leaving_.contains(a->metadata().name()) && !api::is_deleting(*a))
                leaving.push_back(a);
            else if (a->status().attached() && !api::is_deleting(*a))
                attached[reported_name(csi_name_of(*a, volume_of(*a).get(), node.get()))] = a;
        }
        if (node != nullptr && is_managed(*node)) {
            CO_TRY(node, co_await report(node, std::move(attached)));
        }
        for (const auto& a : leaving)
            CO_TRY_VOID(co_await detach(a, node));
        co_return base::Status();
    }

    VolumePtr volume_of(const Attachment& a) const {
        return volumes_.get_as<Volume>(a.spec().source().persistentvolumename());
    }

    // Answers the node as it is now.
    base::Task<api::Ptr<Node>> report(api::Ptr<Node> node,
                                      std::map<std::string, api::Ptr<Attachment>> attached) {
        std::set<std::string> known;
        for (const auto& volume : node->status().volumesattached())
            known.insert(volume.name());
        boost::json::array list;
        for (const auto& [name, a] : attached)
            list.push_back(boost::json::object{{"name", name}, {"devicePath", ""}});
        const bool same = known.size() == attached.size() &&
                          std::all_of(known.begin(), known.end(),
                                      [&](const auto& name) { return attached.contains(name); });
        if (same) co_return node;
        const boost::json::value body{{"status", {{"volumesAttached", list}}}};
        CO_TRY(auto written,
               co_await client_->patch(api::resource_of<Node>(), "", node->metadata().name(),
                                       api::PatchType::kMerge, api::json_text(body),
                                       std::string("status")));
        reported_.note(written);
        for (const auto& [name, a] : attached)
            if (!known.contains(name)) tell_users(*a, "");
        co_return api::as<Node>(written);
    }

    // `node`: after it was told that the volume goes. It may have begun to mount it just before.
    base::Task<void> detach(api::Ptr<Attachment> a, api::Ptr<Node> node) {
        const std::string name = a->metadata().name();
        const auto leaves = leaving_.find(name);
        // What has another name than attachment_name() gives is somebody else's.
        if (leaves == leaving_.end() || !name.starts_with("csi-")) co_return base::Status();
        const std::string csi = csi_name_of(*a, volume_of(*a).get(), node.get());
        if (!leaves->second && !may_leave(node.get(), csi, api::wall_now(), api::wall_now()).now) {
            leaving_.erase(leaves);
            queue().add(kNode + a->spec().nodename());
            co_return base::Status();
        }
        api::DeleteOptions options;
        options.uid = a->metadata().uid();
        const auto gone = co_await client_->remove<Attachment>("", name, std::move(options));
        if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        co_return base::Status();
    }

    // --- events

    // To the pods that wait for it on that node. `why`: it failed; "" when it did not.
    void tell_users(const Attachment& a, const std::string& why) {
        const auto volume = volume_of(a);
        if (volume == nullptr) return;
        const Users users = users_of(csi_name(*volume));
        const auto here = users.find(a.spec().nodename());
        if (here == users.end()) return;
        const std::string& name = volume->metadata().name();
        for (const auto& pod : here->second) {
            if (why.empty())
                events_.normal(
                    *pod, "SuccessfulAttachVolume",
                    fmt::format("AttachVolume.Attach succeeded for volume \"{}\" ", name));
            else
                events_.warning(
                    *pod, "FailedAttachVolume",
                    fmt::format("AttachVolume.Attach failed for volume \"{}\" : {}", name, why));
        }
    }

    void tell_refused(const Volume& volume, const std::vector<PodPtr>& pods, const Users& users,
                      const std::string& node) {
        std::vector<PodPtr> others;
        for (const auto& [where, all] : users)
            if (where != node) others.insert(others.end(), all.begin(), all.end());
        for (const auto& pod : pods)
            events_.warning(
                *pod, "FailedAttachVolume",
                multi_attach_error(volume.metadata().name(), pod->metadata().namespace_(), others));
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    api::Informer& pods_;
    api::Informer& nodes_;
    api::Informer& claims_;
    api::Informer& volumes_;
    api::Informer& drivers_;
    api::Informer& attachments_;
    OwnWrites own_writes_;
    Written reported_;
    // By the names of attachments: since when no pod needs one; which are on their way out, and
    // whether the node is not asked; when pods were last told that one is late.
    std::map<std::string, WallTime> unneeded_;
    std::map<std::string, bool> leaving_;
    std::map<std::string, WallTime> late_;
    // By volume, the nodes that cannot have it since another one does, and whose pods know.
    std::map<std::string, std::set<std::string>> refused_;
};

}  // namespace

std::unique_ptr<api::Controller> make_attach_detach(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events) {
    return std::make_unique<AttachDetach>(loop, std::move(client), informers, events);
}

}  // namespace controllers
