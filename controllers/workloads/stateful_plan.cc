#include "controllers/workloads/stateful_plan.h"

#include <algorithm>
#include <charconv>
#include <set>

#include "api/quantity.h"
#include "api/release.h"
#include "api/util.h"
#include "base/ascii.h"
#include "controllers/workloads/revisions.h"

namespace controllers {
namespace {

using api::apps::StatefulSet;
using api::core::PersistentVolumeClaim;
using api::core::Pod;

constexpr std::size_t kBurst = 500;
constexpr const char* kPodName = "statefulset.kubernetes.io/pod-name";
constexpr const char* kPodIndex = "apps.kubernetes.io/pod-index";

int first_of(const StatefulSet& set) {
    return set.spec().ordinals().start();
}
int replicas_of(const StatefulSet& set) {
    return set.spec().has_replicas() ? set.spec().replicas() : 1;
}
// One past the last ordinal. Ordinals end where an int does.
int end_of(const StatefulSet& set) {
    return first_of(set) + std::min(replicas_of(set), INT32_MAX - first_of(set));
}
bool is_ordered(const StatefulSet& set) {
    return set.spec().podmanagementpolicy() != "Parallel";
}
std::string name_of(const StatefulSet& set, int ordinal) {
    return set.metadata().name() + "-" + std::to_string(ordinal);
}

bool runs(const Pod& pod) {
    return pod.status().phase() == "Running" && is_ready(pod);
}

class Planner {
  public:
    explicit Planner(const StatefulView& view)
        : view_(view), set_(*view.set), first_(first_of(set_)), count_(end_of(set_) - first_) {
        for (const auto& pod : view.pods)
            if (const auto ordinal = ordinal_of(set_, *pod)) {
                const bool in_range = *ordinal >= first_ && *ordinal < first_ + count_;
                (in_range ? replicas_ : condemned_)[*ordinal] = pod;
            }
    }

    StatefulStep plan() {
        if (api::is_deleting(set_)) return {};
        for (const auto& pod : view_.pods)
            look_again(*pod);
        const bool ordered = is_ordered(set_);
        const bool scaled =
            ordered ? scale_up_in_order() && scale_down_in_order() : scale_at_once();
        if (scaled && set_.spec().updatestrategy().type() != "OnDelete") update(ordered);
        step_.create.resize(std::min(step_.create.size(), kBurst));
        step_.remove.resize(std::min(step_.remove.size(), kBurst));
        return std::move(step_);
    }

  private:
    const Pod* replica(int ordinal) const {
        const auto it = replicas_.find(ordinal);
        return it == replicas_.end() ? nullptr : it->second.get();
    }
    bool works(const Pod& pod) const {
        return !api::is_deleting(pod) && runs(pod) &&
               is_available(pod, std::chrono::seconds(set_.spec().minreadyseconds()), view_.now);
    }
    void remove(const PodPtr& pod) {
        if (!api::is_deleting(*pod)) step_.remove.push_back(pod);
    }
    // When a pod that is ready will have been so for long enough.
    void look_again(const Pod& pod) {
        const auto* ready = pod_condition(pod, "Ready");
        if (api::is_deleting(pod)) return;
        if (!runs(pod) || works(pod) || !ready->has_lasttransitiontime()) return;
        const WallTime at = api::from_time(ready->lasttransitiontime()) +
                            std::chrono::seconds(std::int64_t{set_.spec().minreadyseconds()} + 1);
        step_.again = std::min(step_.again.value_or(at), at);
    }

    // Of what is missing: which revision it is to be of.
    std::string revision_for(int ordinal) const {
        const auto& strategy = set_.spec().updatestrategy();
        const int kept = strategy.has_rollingupdate() ? strategy.rollingupdate().partition()
                                                      : set_.status().currentreplicas();
        const bool rolls = strategy.type() != "OnDelete";
        return rolls && ordinal - first_ < kept ? view_.current : view_.update;
    }

    bool awaits_update(int ordinal, const Pod& pod) const {
        const auto& strategy = set_.spec().updatestrategy();
        return strategy.type() != "OnDelete" &&
               ordinal - first_ >= strategy.rollingupdate().partition() &&
               api::label(pod, kRevisionHash) != view_.update;
    }

    // Each answers whether nothing is left to do or to wait for.
    bool scale_up_in_order() {
        for (int i = first_; i < first_ + count_; ++i) {
            const auto it = replicas_.find(i);
            if (it == replicas_.end()) {
                step_.create.push_back({i, revision_for(i)});
                return false;
            }
            const PodPtr& pod = it->second;
            if (api::is_terminal(*pod)) {
                remove(pod);
                return false;
            }
            if (works(*pod)) continue;
            if (pod->status().phase() == "Pending") step_.waiting.push_back(i);
            if (!runs(*pod) && !api::is_deleting(*pod) && awaits_update(i, *pod))
                step_.blocks_rollout = pod;
            return false;
        }
        return true;
    }

    bool scale_down_in_order() {
        if (condemned_.empty()) return true;
        // The first that does not work, the highest of them, may go; others wait for it.
        const auto sick = std::find_if(condemned_.begin(), condemned_.end(),
                                       [this](const auto& e) { return !works(*e.second); });
        const PodPtr& last = condemned_.rbegin()->second;
        if (api::is_deleting(*last)) return false;
        if (!works(*last) && sick->second != last) return false;
        remove(last);
        return false;
    }

    bool scale_at_once() {
        // The work depends on the pods that exist, not on spec.replicas, which may be billions.
        for (int i = first_; i < first_ + count_ && step_.create.size() < kBurst; ++i)
            if (!replicas_.contains(i)) step_.create.push_back({i, revision_for(i)});
        for (const auto& [ordinal, pod] : replicas_) {
            if (api::is_terminal(*pod))
                remove(pod);
            else if (pod->status().phase() == "Pending")
                step_.waiting.push_back(ordinal);
        }
        for (auto it = condemned_.rbegin(); it != condemned_.rend(); ++it)
            remove(it->second);
        return step_.create.empty() && step_.remove.empty();
    }

    void update(bool ordered) {
        const auto& rolling = set_.spec().updatestrategy().rollingupdate();
        int budget = 1;
        if (rolling.has_maxunavailable() && api::is_enabled("MaxUnavailableStatefulSet"))
            budget = api::scaled_value(rolling.maxunavailable(), count_, false).value_or(1);
        budget = std::max(budget, 1);
        for (int i = first_; i < first_ + count_; ++i) {
            const Pod* pod = replica(i);
            if (pod != nullptr && works(*pod)) continue;
            --budget;
        }
        for (int i = first_ + count_ - 1; i - first_ >= rolling.partition(); --i) {
            const auto it = replicas_.find(i);
            if (it == replicas_.end() || api::is_deleting(*it->second) ||
                api::label(*it->second, kRevisionHash) == view_.update)
                continue;
            // What does not work anyhow costs nothing.
            const bool free = !ordered && !works(*it->second);
            if (!free && budget <= 0) continue;
            if (!free) --budget;
            remove(it->second);
        }
    }

    const StatefulView& view_;
    const StatefulSet& set_;
    const int first_;
    const int count_;
    std::map<int, PodPtr> replicas_;
    std::map<int, PodPtr> condemned_;
    StatefulStep step_;
};

}  // namespace

std::optional<int> ordinal_of(const StatefulSet& set, const Pod& pod) {
    std::string_view name = pod.metadata().name();
    const std::string prefix = set.metadata().name() + "-";
    if (!name.starts_with(prefix)) return std::nullopt;
    name.remove_prefix(prefix.size());
    const int out = base::parse_number<int>(name).value_or(-1);
    if (out < 0 || std::to_string(out) != name) return std::nullopt;
    return out;
}

StatefulStep next_step(const StatefulView& view) {
    return Planner(view).plan();
}

void set_stateful_counts(const StatefulView& view, api::apps::StatefulSetStatus* status) {
    int replicas = 0, ready = 0, available = 0, current = 0, updated = 0;
    const auto min_ready = std::chrono::seconds(view.set->spec().minreadyseconds());
    for (const auto& pod : view.pods) {
        if (!ordinal_of(*view.set, *pod)) continue;
        ++replicas;
        if (runs(*pod)) {
            ++ready;
            if (is_available(*pod, min_ready, view.now)) ++available;
        }
        if (api::is_deleting(*pod)) continue;
        const auto revision = api::label(*pod, kRevisionHash);
        current += revision == view.current ? 1 : 0;
        updated += revision == view.update ? 1 : 0;
    }
    status->set_replicas(replicas);
    status->set_readyreplicas(ready);
    status->set_availablereplicas(available);
    status->set_currentreplicas(current);
    status->set_updatedreplicas(updated);
}

void complete_update(const StatefulView& view, api::apps::StatefulSetStatus* status) {
    const int wanted = replicas_of(*view.set);
    if (status->updatedreplicas() != wanted || status->readyreplicas() != wanted ||
        status->replicas() != wanted)
        return;
    status->set_currentrevision(status->updaterevision());
    status->set_currentreplicas(status->updatedreplicas());
}

std::shared_ptr<Pod> stateful_pod(const StatefulSet& set, int ordinal,
                                  const api::core::PodTemplateSpec& pod_template,
                                  const std::string& revision) {
    auto pod = pod_from_template(pod_template, set);
    auto* m = pod->mutable_metadata();
    m->set_name(name_of(set, ordinal));
    auto& labels = *m->mutable_labels();
    labels[kPodName] = m->name();
    labels[kPodIndex] = std::to_string(ordinal);
    labels[kRevisionHash] = revision;
    auto* spec = pod->mutable_spec();
    spec->set_hostname(m->name());
    spec->set_subdomain(set.spec().servicename());
    // As upstream, the PVCs come first, and replace the volumes of their names.
    auto others = std::exchange(*spec->mutable_volumes(), {});
    std::set<std::string_view> claims;
    for (const auto& claim : set.spec().volumeclaimtemplates()) {
        if (!claims.insert(claim.metadata().name()).second) continue;
        auto* volume = spec->add_volumes();
        volume->set_name(claim.metadata().name());
        volume->mutable_volumesource()->mutable_persistentvolumeclaim()->set_claimname(
            claim_name(set, claim, ordinal));
    }
    for (auto& volume : others)
        if (!claims.contains(volume.name())) *spec->add_volumes() = std::move(volume);
    return pod;
}

std::shared_ptr<Pod> with_identity(const Pod& pod, int ordinal) {
    const std::string& name = pod.metadata().name();
    const std::string number = std::to_string(ordinal);
    if (api::label(pod, kPodName) == name && api::label(pod, kPodIndex) == number) return nullptr;
    auto out = api::copy(pod);
    (*out->mutable_metadata()->mutable_labels())[kPodName] = name;
    (*out->mutable_metadata()->mutable_labels())[kPodIndex] = number;
    return out;
}

std::string claim_name(const StatefulSet& set, const PersistentVolumeClaim& from, int ordinal) {
    return from.metadata().name() + "-" + name_of(set, ordinal);
}

std::shared_ptr<PersistentVolumeClaim> claim_of(const StatefulSet& set,
                                                const PersistentVolumeClaim& from, int ordinal) {
    auto claim = api::copy(from);
    auto* m = claim->mutable_metadata();
    m->set_namespace_(set.metadata().namespace_());
    m->set_name(claim_name(set, from, ordinal));
    for (const auto& [key, value] : set.spec().selector().matchlabels())
        (*m->mutable_labels())[key] = value;
    claim->clear_status();
    return claim;
}

std::shared_ptr<PersistentVolumeClaim> with_owner(const StatefulSet& set,
                                                  const PersistentVolumeClaim& claim, int ordinal,
                                                  const Pod* pod) {
    const auto& policy = set.spec().persistentvolumeclaimretentionpolicy();
    if (claim.metadata().ownerreferences().empty() && policy.whendeleted() != "Delete" &&
        policy.whenscaled() != "Delete")
        return nullptr;
    const bool in_range = ordinal >= first_of(set) && ordinal < end_of(set);
    const bool by_pod = !in_range && policy.whenscaled() == "Delete";
    const bool by_set = !by_pod && policy.whendeleted() == "Delete";
    const std::string pod_name = name_of(set, ordinal);
    auto next = api::copy(claim);
    auto* owners = next->mutable_metadata()->mutable_ownerreferences();
    for (int i = owners->size() - 1; i >= 0; --i) {
        const auto& owner = owners->Get(i);
        const bool is_set = owner.kind() == "StatefulSet" && owner.name() == set.metadata().name();
        const bool is_pod = owner.kind() == "Pod" && owner.name() == pod_name;
        if (!is_set && !is_pod) continue;
        // It is on its way out with one that had the same name.
        if (is_set ? owner.uid() != set.metadata().uid()
                   : pod == nullptr || owner.uid() != pod->metadata().uid())
            return nullptr;
        owners->DeleteSubrange(i, 1);
    }
    if (api::controller_of(*next) == nullptr) {
        if (by_set) *owners->Add() = api::controller_ref(set);
        if (by_pod && pod != nullptr) *owners->Add() = api::controller_ref(*pod);
    }
    return api::same(*next, claim) ? nullptr : next;
}

std::shared_ptr<PersistentVolumeClaim> retained(const StatefulView& view,
                                                const PersistentVolumeClaim& claim) {
    const StatefulSet& set = *view.set;
    if (set.spec().persistentvolumeclaimretentionpolicy().whendeleted() == "Delete") return nullptr;
    const std::string& name = claim.metadata().name();
    int ordinal = 0;
    std::from_chars(&name[name.rfind('-') + 1], name.data() + name.size(), ordinal);
    const auto has_name = [&](const auto& one) { return claim_name(set, one, ordinal) == name; };
    const auto has_ordinal = [&](const PodPtr& pod) { return ordinal_of(set, *pod) == ordinal; };
    if (std::ranges::none_of(set.spec().volumeclaimtemplates(), has_name) ||
        std::ranges::any_of(view.pods, has_ordinal))
        return nullptr;
    auto next = api::copy(claim);
    auto* owners = next->mutable_metadata()->mutable_ownerreferences();
    const auto is_set = [&](const auto& owner) { return owner.uid() == set.metadata().uid(); };
    owners->erase(std::remove_if(owners->begin(), owners->end(), is_set), owners->end());
    return next;
}

bool goes_with_another(const PersistentVolumeClaim& claim, const std::string& pod) {
    const auto& owners = claim.metadata().ownerreferences();
    return std::any_of(owners.begin(), owners.end(), [&](const auto& owner) {
        return owner.kind() == "Pod" && owner.name() == pod;
    });
}

}  // namespace controllers
