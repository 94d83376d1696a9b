// The attach/detach controller; its keys are node names. It creates and deletes the
// VolumeAttachments that CSI drivers carry out, and lists in node.status.volumesAttached what the
// kubelet may mount.
//
// A volume is detached only if it is identified, no pod on the node may need it, it is no longer in
// volumesAttached, and then the API server's copy of the node does not list it in volumesInUse
// (unless the detach is forced).

#include <fmt/format.h>

#include <algorithm>
#include <boost/json/array.hpp>
#include <boost/json/object.hpp>

#include "api/codec/json.h"
#include "api/status.h"
#include "api/util.h"
#include "api/volume_binding.h"
#include "base/clock.h"
#include "base/planted_cluster.h"
#include "api/client/write_barrier.h"
#include "controllers/storage/attachment_view.h"
#include "controllers/storage/volumes.h"
#include "controllers/uncached.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Pod;
using Clock = std::chrono::steady_clock;

constexpr int kWorkers = 4;
// How long an attacher may take before the waiting pods get an event.
constexpr std::chrono::minutes kAttachWait{2};

std::set<std::string> reported_by(const Node& node) {
    std::set<std::string> out;
    for (const auto& volume : node.status().volumesattached())
        out.insert(volume.name());
    return out;
}

class AttachDetach final : public api::Controller {
  public:
    AttachDetach(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
                 api::EventRecorder& events, bool force_after_timeout)
        : Controller("attachdetach-controller", loop, kWorkers),
          client_(std::move(client)),
          events_(events),
          force_after_timeout_(force_after_timeout),
          nodes_(informers.of<Node>()),
          view_(informers) {
        informers.of<Pod>().on_change([this](const auto& before, const auto& now) {
            for (const auto& pod : {api::as<Pod>(before), api::as<Pod>(now)})
                if (pod != nullptr && !pod->spec().nodename().empty() && may_have_attachable(*pod))
                    queue().add(pod->spec().nodename());
        });
        informers.of<Claim>().on_change([this](const auto& before, const auto& now) {
            wake(view_.nodes_using(api::key_of(now != nullptr ? *now : *before)));
        });
        informers.of<Volume>().on_change([this](const auto& before, const auto& now) {
            wake(view_.nodes_using(api::as<Volume>(now != nullptr ? *now : *before)));
        });
        informers.of<api::storage::CSIDriver>().on_change([this](const auto&, const auto&) {
            for (const auto& [node, volumes] : states_)
                queue().add(node);
        });
        informers.of<Attachment>().on_change([this](const auto& before, const auto& now) {
            queue().add(api::as<Attachment>(now != nullptr ? *now : *before).spec().nodename());
            if (now == nullptr) wake(std::exchange(blocked_, {}));
        });
        nodes_.on_change([this](const auto& before, const auto& now) {
            const auto& node = api::as<Node>(now != nullptr ? *now : *before);
            const bool is_update = before != nullptr && now != nullptr;
            const bool is_same = is_update &&
                                 is_managed(api::as<Node>(*before)) == is_managed(node) &&
                                 reported_by(api::as<Node>(*before)) == reported_by(node);
            if (now == nullptr) remember_mounted(node);
            if (!is_same) wake(std::exchange(blocked_, {}));
            if (!is_same || states_.contains(node.metadata().name()))
                queue().add(node.metadata().name());
        });
    }

  private:
    // Of one volume on one node, while it is wanted or attached there.
    struct State {
        std::optional<Clock::time_point> unneeded_since;
        std::optional<Clock::time_point> attaching_since;
        std::string last_warning;
    };
    using States = std::map<std::string, State>;  // by unique name
    struct Detaching {
        std::string unique_name;
        api::Ptr<Attachment> attachment;
        bool is_forced = false;
    };
    struct Abandoned {
        std::string node;
        Clock::time_point until;
    };
    struct Plan {
        VolumeDemand demand;
        std::set<std::string> report;  // for volumesAttached
        std::vector<Detaching> detach;
        std::vector<std::string> attach;  // unique names of CSI volumes
    };

    // A deleted node may still run. No VolumeAttachment holds its iSCSI and Fibre Channel volumes.
    void remember_mounted(const Node& deleted) {
        const auto now = base::steady_now();
        std::erase_if(abandoned_, [&](const auto& entry) { return entry.second.until <= now; });
        for (const auto& unique_name : deleted.status().volumesinuse())
            if (is_san_name(unique_name) && reported_by(deleted).contains(unique_name))
                abandoned_[unique_name] = {deleted.metadata().name(), now + kMaxUnmountWait};
    }

    void wake(const std::set<std::string>& nodes) {
        for (const auto& node : nodes)
            queue().add(node);
    }
    void wake_after(const std::string& node, Clock::duration delay) {
        queue().add_after(node, std::chrono::ceil<base::Millis>(delay));
    }

    // Resolves the node's unconfirmed VolumeAttachments that the cache shows, or that do not exist.
    base::Awaitable<void> confirm_attachments(std::string node) {
        const auto pending = unconfirmed_.extract(node);
        for (const auto& unique_name : pending.mapped()) {
            if (!view_.holders_of(unique_name).contains(node)) {
                const auto live =
                    co_await client_->get<Attachment>("", attachment_name(unique_name, node));
                if (live || !api::is_not_found(live.error())) {
                    note_unconfirmed(node, unique_name);
                    continue;
                }
            }
            drop_reservation(unique_name, node);
        }
    }

    void note_unconfirmed(const std::string& node, const std::string& unique_name) {
        unconfirmed_[node].insert(unique_name);
        recheck_uncached(queue(), node);
    }

    base::Task<void> reconcile(std::string name) override {
        if (unconfirmed_.contains(name)) co_await confirm_attachments(name);
        const auto node = nodes_.get_as<Node>(name);
        const Plan plan = make_plan(name, node.get());
        // One volume that fails must not hold up the others.
        base::Status result;
        for (const auto& unique_name : plan.attach) {
            auto done = co_await attach(name, plan.demand.volumes.at(unique_name));
            if (!done) result = std::move(done);
        }
        if (node != nullptr && is_managed(*node)) CO_TRY_VOID(co_await report(node, &plan));
        for (const auto& one : plan.detach) {
            auto done = co_await detach(name, one);
            if (!done) result = std::move(done);
        }
        co_return result;
    }

    // --- deciding

    Plan make_plan(const std::string& name, const Node* node) {
        Plan plan;
        States states = std::move(states_[name]);
        states_.erase(name);
        AttachedVolumes attached;
        if (node == nullptr || is_managed(*node)) {
            plan.demand = view_.demand_on(name);
            std::set<std::string> remembered;
            for (const auto& [unique_name, state] : states)
                remembered.insert(unique_name);
            attached = view_.attached_to(name, node, std::move(remembered));
        }
        for (auto& [unique_name, state] : states) {
            const bool is_wanted = plan.demand.volumes.contains(unique_name);
            if (is_wanted || attached.contains(unique_name))
                states_[name][unique_name] = std::move(state);
            if ((!is_wanted && !attached.contains(unique_name)) ||
                view_.holders_of(unique_name).contains(name))
                drop_reservation(unique_name, name);
        }
        for (const auto& [unique_name, attachment] : attached)
            plan_attached(name, node, unique_name, attachment, &plan);
        for (const auto& [unique_name, wanted] : plan.demand.volumes) {
            State& state = states_[name][unique_name];
            if (node == nullptr || attached.contains(unique_name) ||
                !view_.needs_attaching(wanted.volume) || !reserve(name, wanted, &state))
                continue;
            if (wanted.volume.driver.empty())
                plan.report.insert(unique_name);
            else
                plan.attach.push_back(unique_name);
        }
        return plan;
    }

    void plan_attached(const std::string& name, const Node* node, const std::string& unique_name,
                       const api::Ptr<Attachment>& attachment, Plan* plan) {
        State& state = states_[name][unique_name];
        if (attachment != nullptr && api::is_deleting(*attachment)) return;
        const auto now = base::steady_now();
        if (view_.may_be_needed(plan->demand, unique_name, attachment.get())) {
            state.unneeded_since.reset();
        } else {
            if (!state.unneeded_since) state.unneeded_since = now;
            const auto waited =
                force_after_timeout_ ? now - *state.unneeded_since : Clock::duration::zero();
            const Detach when = when_to_detach(node, unique_name, waited);
            if (when == Detach::kNow || when == Detach::kForce) {
                if (attachment != nullptr)
                    plan->detach.push_back({unique_name, attachment, when == Detach::kForce});
                return;
            }
            if (when == Detach::kAfterTimeout && force_after_timeout_)
                wake_after(name, *state.unneeded_since + kMaxUnmountWait - now);
        }
        const auto wanted = plan->demand.volumes.find(unique_name);
        if (attachment == nullptr || attachment->status().attached()) {
            plan->report.insert(unique_name);
            state.attaching_since.reset();
        } else if (wanted != plan->demand.volumes.end()) {
            watch_attacher(*attachment, wanted->second, &state);
        }
    }

    // Returns false, and tells the pods, if another node has a volume that is not shared.
    bool reserve(const std::string& node, const VolumeDemand::Wanted& wanted, State* state) {
        const std::string& unique_name = wanted.volume.unique_name;
        if (wanted.volume.is_shared) return true;
        auto holders = view_.holders_of(unique_name);
        if (const auto it = reserved_.find(unique_name); it != reserved_.end())
            holders.insert(it->second);
        if (const auto it = abandoned_.find(unique_name);
            it != abandoned_.end() && it->second.until > base::steady_now()) {
            holders.insert(it->second.node);
            wake_after(node, it->second.until - base::steady_now());
        }
        holders.erase(node);
        if (holders.empty()) {
            abandoned_.erase(unique_name);
            if (!PLANTED("attach-not-reserved")) reserved_[unique_name] = node;
            return true;
        }
        blocked_.insert(node);
        if (std::exchange(state->last_warning, "blocked") == "blocked") return false;
        Pods others;
        for (const auto& holder : holders) {
            const Pods pods = view_.demand_on(holder).volumes[unique_name].pods;
            others.insert(others.end(), pods.begin(), pods.end());
        }
        for (const auto& pod : wanted.pods)
            events_.warning(
                *pod, "FailedAttachVolume",
                multi_attach_error(wanted.volume.name, pod->metadata().namespace_(), others));
        return false;
    }

    void drop_reservation(const std::string& unique_name, const std::string& node) {
        const auto it = reserved_.find(unique_name);
        if (it == reserved_.end() || it->second != node) return;
        if (unconfirmed_.contains(node) && unconfirmed_.at(node).contains(unique_name)) return;
        reserved_.erase(it);
        wake(std::exchange(blocked_, {}));
    }

    void watch_attacher(const Attachment& attachment, const VolumeDemand::Wanted& wanted,
                        State* state) {
        const auto now = base::steady_now();
        if (!state->attaching_since) state->attaching_since = now;
        const std::string& error = attachment.status().attacherror().message();
        if (!error.empty() && std::exchange(state->last_warning, error) != error)
            warn_failed(wanted, error);
        if (now - *state->attaching_since >= kAttachWait) {
            state->attaching_since = now;
            warn_failed(wanted, fmt::format("timed out waiting for external-attacher of {} CSI "
                                            "driver to attach volume {}",
                                            wanted.volume.driver, wanted.volume.handle));
        }
        wake_after(attachment.spec().nodename(), *state->attaching_since + kAttachWait - now);
    }

    void warn_failed(const VolumeDemand::Wanted& wanted, const std::string& why) {
        for (const auto& pod : wanted.pods)
            events_.warning(*pod, "FailedAttachVolume",
                            fmt::format("AttachVolume.Attach failed for volume \"{}\" : {}",
                                        wanted.volume.name, why));
    }

    // --- writing

    base::Task<void> attach(std::string node, VolumeDemand::Wanted wanted) {
        auto attachment = attachment_of(wanted.volume, node);
        note_unconfirmed(node, wanted.volume.unique_name);
        const auto made = co_await client_->create<Attachment>(std::move(attachment));
        if (made || api::is_already_exists(made.error())) co_return base::Status();
        warn_failed(wanted, made.error().message);
        co_return made.error();
    }

    // Conditional on the node that the plan was made from: the kubelet may have begun to mount a
    // volume since. Entries of other volume plugins stay. `plan` outlives the call.
    base::Task<void> report(api::Ptr<Node> node, const Plan* plan) {
        std::set<std::string> added = plan->report;
        boost::json::array list;
        for (const auto& volume : node->status().volumesattached())
            if (added.erase(volume.name()) > 0 ||
                (!is_csi_name(volume.name()) && !is_san_name(volume.name())))
                list.push_back(boost::json::object{{"name", volume.name()},
                                                   {"devicePath", volume.devicepath()}});
        if (added.empty() && std::ssize(list) == node->status().volumesattached_size())
            co_return base::Status();
        for (const auto& name : added)
            list.push_back(boost::json::object{{"name", name}, {"devicePath", ""}});
        boost::json::object patch;
        patch["metadata"].emplace_object()["resourceVersion"] = node->metadata().resourceversion();
        patch["status"].emplace_object()["volumesAttached"] = std::move(list);
        std::string body = api::json_text(patch);
        CO_TRY(auto written, co_await client_->patch(
                                 api::resource_of<Node>(), "", node->metadata().name(),
                                 api::PatchType::kMerge, std::move(body), std::string("status")));
        nodes_.barrier().wrote(queue(), api::key_of(*written), *written);
        for (const auto& [unique_name, wanted] : plan->demand.volumes)
            if (added.contains(unique_name))
                for (const auto& pod : wanted.pods)
                    events_.normal(*pod, "SuccessfulAttachVolume",
                                   fmt::format("AttachVolume.Attach succeeded for volume \"{}\" ",
                                               wanted.volume.name));
        co_return base::Status();
    }

    // Whatever makes it return early also queues the node again.
    base::Task<void> detach(std::string node_name, Detaching volume) {
        if (!volume.is_forced) {
            CO_TRY(const auto node, co_await client_->get<Node>("", node_name));
            if (when_to_detach(node.get(), volume.unique_name, {}) != Detach::kNow)
                co_return base::Status();
        }
        if (view_.may_be_needed(view_.demand_on(node_name), volume.unique_name,
                                volume.attachment.get()))
            co_return base::Status();
        const auto gone = co_await client_->remove_exactly(*volume.attachment);
        if (!gone && !api::is_not_found(gone.error())) co_return gone.error();
        co_return base::Status();
    }

    std::shared_ptr<api::Client> client_;
    api::EventRecorder& events_;
    const bool force_after_timeout_;
    api::Informer& nodes_;
    AttachmentView view_;
    std::map<std::string, States> states_;  // by node; none is empty
    // The node that gets an unshared volume, until the caches show that or no pod wants it there.
    std::map<std::string, std::string> reserved_;
    // By node: the volumes whose VolumeAttachment may exist without being in the cache. They stay
    // reserved, even if no pod wants them.
    std::map<std::string, std::set<std::string>> unconfirmed_;
    std::map<std::string, Abandoned> abandoned_;  // by unique name
    std::set<std::string> blocked_;               // nodes that wait for another node's volume
};

}  // namespace

std::unique_ptr<api::Controller> make_attach_detach(base::Loop& loop,
                                                    std::shared_ptr<api::Client> client,
                                                    api::Informers& informers,
                                                    api::EventRecorder& events,
                                                    bool force_after_timeout) {
    return std::make_unique<AttachDetach>(loop, std::move(client), informers, events,
                                          force_after_timeout);
}

}  // namespace controllers
