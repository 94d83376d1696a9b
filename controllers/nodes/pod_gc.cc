#include "controllers/nodes/pod_gc.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "api/codec/json.h"
#include "api/conditions.h"
#include "api/proto/core_v1_node.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "controllers/patches.h"
#include "controllers/pod_util.h"

namespace controllers {
namespace {

using api::core::Node;
using api::core::Pod;

class PodGc final : public api::Controller {
  public:
    PodGc(base::Loop& loop, std::shared_ptr<api::Client> client, api::Informers& informers,
          base::Millis quarantine, std::size_t most_finished)
        : Controller("pod-garbage-collector", loop, 4),
          client_(std::move(client)),
          nodes_(informers.of<Node>()),
          pods_(informers.of<Pod>()),
          quarantine_(quarantine),
          most_finished_(most_finished) {
        index_by_node(pods_);
        pods_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            note_finished(before, now);
            if (now == nullptr) return;
            const auto& node = api::as<Pod>(*now).spec().nodename();
            if (node.empty() && api::is_deleting(*now)) queue().add(api::key_of(*now));
            if (!node.empty() && nodes_.get(node) == nullptr) enqueue(*now);
            if (api::is_deleting(*now) && is_out_of_service(nodes_.get_as<Node>(node)))
                queue().add(api::key_of(*now));
        });
        nodes_.on_change([this](const api::ObjectPtr& before, const api::ObjectPtr& now) {
            const bool out_of_service = is_out_of_service(api::as<Node>(now));
            if (now != nullptr && !out_of_service) return;
            const auto& name = api::meta_of(now != nullptr ? *now : *before).name();
            for (const auto& pod : pods_.by_index(kByNode, name))
                if (now == nullptr)
                    enqueue(*pod);
                else if (api::is_deleting(*pod))
                    queue().add(api::key_of(*pod));
        });
    }

  private:
    // Evicted pods are deleted first, then the oldest. The last element is the pod's key.
    using Finished = std::tuple<bool, std::int64_t, std::string>;
    static Finished rank(const api::Message& pod) {
        const auto& status = api::as<Pod>(pod).status();
        const bool evicted = status.phase() == "Failed" && status.reason() == "Evicted";
        return {!evicted, api::meta_of(pod).creationtimestamp().seconds(), api::key_of(pod)};
    }
    void note_finished(const api::ObjectPtr& before, const api::ObjectPtr& now) {
        // The last state of a deleted pod may differ from the one that was ranked.
        if (before != nullptr && !finished_.empty()) {
            const auto [kept, created, key] = rank(*before);
            finished_.erase({kept, created, key});
            finished_.erase({!kept, created, key});
        }
        if (now != nullptr && api::is_terminal(*api::as<Pod>(now)) && !api::is_deleting(*now))
            finished_.insert(rank(*now));
        if (finished_.size() > most_finished_)
            queue().add(std::get<std::string>(*finished_.begin()));
    }
    bool is_surplus(const Pod& pod) const {
        return finished_.size() > most_finished_ && *finished_.begin() == rank(pod);
    }

    // An administrator says so of a machine that is off: nobody there will end its pods.
    static bool is_out_of_service(const api::Ptr<Node>& node) {
        if (node == nullptr) return false;
        const auto& taints = node->spec().taints();
        return !api::is_condition_true(node->status().conditions(), "Ready") &&
               std::any_of(taints.begin(), taints.end(), [](const auto& taint) {
                   return taint.key() == "node.kubernetes.io/out-of-service";
               });
    }

    void enqueue(const api::Message& pod) { queue().add_after(api::key_of(pod), quarantine_); }

    base::Task<void> reconcile(std::string key) override {
        const auto pod = pods_.get_as<Pod>(key);
        if (pod == nullptr) co_return base::Status();
        const std::string node = pod->spec().nodename();
        const bool surplus = is_surplus(*pod);
        if (!surplus && node.empty() && !api::is_deleting(*pod)) co_return base::Status();
        if (api::is_deleting(*pod) && is_out_of_service(nodes_.get_as<Node>(node))) {
            CO_TRY_VOID(co_await mark_failed(*pod, nullptr));
        } else if (!surplus && !node.empty()) {
            if (nodes_.get(node) != nullptr) co_return base::Status();
            const auto asked = co_await client_->get<Node>("", node);
            if (asked) {
                enqueue(*pod);  // the cache may never show this node, nor its deletion
                co_return base::Status();
            }
            if (!api::is_not_found(asked.error())) co_return asked.error();
            CO_TRY_VOID(co_await mark_failed(*pod, "PodGC: node no longer exists"));
        } else if (node.empty()) {
            // No kubelet will finish it, and a Job may wait for a terminal phase.
            CO_TRY_VOID(co_await mark_failed(*pod, nullptr));
        }
        api::DeleteOptions options;
        options.uid = pod->metadata().uid();
        options.grace_period_seconds = 0;
        const auto& m = pod->metadata();
        auto removed = co_await client_->remove<Pod>(m.namespace_(), m.name(), std::move(options));
        if (!removed && !api::is_not_found(removed.error())) co_return removed.error();
        co_return base::Status();
    }

    // So that who counts pods by phase, as a Job does, sees how this one ended.
    base::Task<void> mark_failed(const Pod& pod, const char* why) {
        if (api::is_terminal(pod)) co_return base::Status();
        auto next = api::copy(pod);
        if (why != nullptr)
            set_disruption_target(next.get(), "DeletionByPodGC", why, api::wall_now());
        // The cached status is partial, so the patch has only what changes.
        api::core::PodStatus status;
        status.set_phase("Failed");
        status.set_observedgeneration(pod.metadata().generation());
        *status.mutable_conditions() = next->status().conditions();
        boost::json::object patch;
        patch["status"] = api::to_value(status);
        co_return co_await patch_if_unchanged(client_, pods_.resource(), pod, std::move(patch),
                                              std::string("status"));
    }

    std::shared_ptr<api::Client> client_;
    api::Informer& nodes_;
    api::Informer& pods_;
    base::Millis quarantine_;
    std::size_t most_finished_;
    std::set<Finished> finished_;
};

}  // namespace

std::unique_ptr<api::Controller> make_pod_gc(base::Loop& loop, std::shared_ptr<api::Client> client,
                                             api::Informers& informers, base::Millis quarantine,
                                             std::size_t most_finished) {
    return std::make_unique<PodGc>(loop, std::move(client), informers, quarantine, most_finished);
}

}  // namespace controllers
