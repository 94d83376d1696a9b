#include "simulate/stand_ins.h"

#include "api/status.h"
#include "controllers/pod_util.h"

namespace simulate {
namespace {

constexpr std::chrono::seconds kReactionTime{1};
constexpr std::chrono::seconds kRetryPause{30};

// The API server has merged these keys into the selectors, and rejects a key that is in both.
template <class Affinity>
void clear_label_keys(Affinity* affinity) {
    const auto clear = [](api::core::PodAffinityTerm* term) {
        term->clear_matchlabelkeys();
        term->clear_mismatchlabelkeys();
    };
    for (auto& term : *affinity->mutable_requiredduringschedulingignoredduringexecution())
        clear(&term);
    for (auto& term : *affinity->mutable_preferredduringschedulingignoredduringexecution())
        clear(term.mutable_podaffinityterm());
}

std::shared_ptr<Pod> unnamed_copy(const Pod& pod) {
    auto out = std::make_shared<Pod>();
    auto* m = out->mutable_metadata();
    m->set_namespace_(pod.metadata().namespace_());
    *m->mutable_labels() = pod.metadata().labels();
    *m->mutable_annotations() = pod.metadata().annotations();
    auto* spec = out->mutable_spec();
    *spec = pod.spec();
    spec->clear_nodename();
    spec->clear_priority();
    spec->clear_preemptionpolicy();
    spec->clear_ephemeralcontainers();
    for (auto& constraint : *spec->mutable_topologyspreadconstraints())
        constraint.clear_matchlabelkeys();
    if (spec->affinity().has_podaffinity())
        clear_label_keys(spec->mutable_affinity()->mutable_podaffinity());
    if (spec->affinity().has_podantiaffinity())
        clear_label_keys(spec->mutable_affinity()->mutable_podantiaffinity());
    return out;
}

}  // namespace

StandIns::StandIns(World& world) : world_(world) {
    world.mirror().on<Pod>(std::bind_front(&StandIns::on_pod, this));
}

void StandIns::on_pod(const Pod& pod, bool exists) {
    const auto owner = ObjectId::parse(api::annotation(pod, kAbsentOwner));
    const std::string& uid = pod.metadata().uid();
    if (owner.kind.empty() || is_node_agent(pod) || api::controller_of(pod) != nullptr) return;
    if (exists && controllers::is_active(pod)) {
        unreplaced_.insert(uid);
        return;
    }
    const bool keeps_name = !owner.kind.starts_with("Replica") && owner.kind != "Job";
    // The pod garbage collector fails the pods of a node that is gone.
    const bool has_finished = api::is_terminal(pod) && disruption_of(pod).empty();
    if ((exists && keeps_name) || unreplaced_.erase(uid) == 0 || has_finished) return;
    auto copy = unnamed_copy(pod);
    if (keeps_name)
        copy->mutable_metadata()->set_name(pod.metadata().name());
    else
        copy->mutable_metadata()->set_generatename(owner.key + "-");
    world_.tasks().spawn("stand-in", create(std::move(copy)));
}

base::Awaitable<void> StandIns::create(std::shared_ptr<Pod> pod) {
    for (auto pause = kReactionTime;; pause = kRetryPause) {
        if (const auto waited = co_await world_.wait(pause); !waited) co_return;
        if (!world_.pass_webhooks(*pod, "")) continue;
        const auto created = co_await world_.admin().create<Pod>(api::copy(*pod));
        if (created || api::is_not_found(created.error()) ||
            api::is_already_exists(created.error()))
            co_return;
        world_.caveats().note("The API server has rejected copies of the pods of",
                              workload_of(*pod));
    }
}

}  // namespace simulate
