#include "simulate/model/pod_model.h"

#include <fmt/ranges.h>
#include <re2/re2.h>

#include <algorithm>

#include "api/util.h"
#include "controllers/pod_util.h"
#include "controllers/workloads/revisions.h"
#include "simulate/hollow/hollow_pods.h"

namespace simulate {
namespace {

using api::core::Container;
using api::core::PodSpec;
using Containers = google::protobuf::RepeatedPtrField<Container>;
using Seconds = std::chrono::seconds;

// A pod that took longer has lost its readiness in between, or will not get it.
constexpr std::chrono::minutes kLongestStart{15};
constexpr std::chrono::minutes kUnknownHookTime{5};
// On a pod that runs the same program as a revision in the dump: that revision.
constexpr const char* kRunsAs = "simulate.coxswain.io/runs-as";

// Nullopt if the hook does something else than sleep.
std::optional<Seconds> duration_of(const api::core::LifecycleHandler& hook) {
    if (!hook.has_exec() && !hook.has_httpget()) return Seconds(hook.sleep().seconds());
    static const RE2 kSleep(R"(\bsleep +(\d{1,6})(?:\.\d+)?(m?))");
    static const RE2 kLoop(R"(\b(while|until)\b)");
    const auto command = fmt::format("{}", fmt::join(hook.exec().command(), " "));
    int amount = 0;
    std::string minutes;
    if (RE2::PartialMatch(command, kLoop) || !RE2::PartialMatch(command, kSleep, &amount, &minutes))
        return std::nullopt;
    return Seconds(minutes.empty() ? amount : 60 * amount);
}

Seconds declared_start(const PodSpec& pod) {
    const auto delay = [](const Container& c) {
        return std::max({Seconds(c.readinessprobe().initialdelayseconds()),
                         Seconds(c.startupprobe().initialdelayseconds()),
                         duration_of(c.lifecycle().poststart()).value_or(Seconds(0))});
    };
    Seconds began{0};
    Seconds out{0};
    for (const Container& sidecar : pod.initcontainers()) {
        out = std::max(out, began + delay(sidecar));
        began += Seconds(sidecar.startupprobe().initialdelayseconds());
    }
    for (const Container& container : pod.containers())
        out = std::max(out, began + delay(container));
    return out;
}

Seconds declared_stop(const PodSpec& pod) {
    Seconds out{0};
    for (const Containers* containers : {&pod.initcontainers(), &pod.containers()})
        for (const Container& container : *containers)
            out = std::max(out,
                           duration_of(container.lifecycle().prestop()).value_or(kUnknownHookTime));
    return std::min<Seconds>(out, std::chrono::years(1));
}

template <class Predicate>
bool any_container(const Pod& pod, Predicate predicate) {
    return std::ranges::any_of(pod.status().initcontainerstatuses(), predicate) ||
           std::ranges::any_of(pod.status().containerstatuses(), predicate);
}

bool has_restarted(const Pod& pod) {
    return any_container(pod, [](const auto& status) { return status.restartcount() > 0; });
}

std::optional<Seconds> observed_start(const Pod& pod) {
    const auto* bound = find_condition(pod, "PodScheduled");
    const auto* ready = find_condition(pod, "Ready");
    if (bound == nullptr || ready == nullptr || has_restarted(pod)) return std::nullopt;
    const Seconds out(ready->lasttransitiontime().seconds() -
                      bound->lasttransitiontime().seconds());
    return out > Seconds(0) && out < kLongestStart ? std::optional(out) : std::nullopt;
}

// Not ready, and not just starting.
bool is_failing(const Pod& pod, const Dump& dump) {
    if (!find_condition(pod, "Ready", "False") && !find_condition(pod, "ContainersReady", "False"))
        return false;
    const auto has_error = [](const api::core::ContainerStatus& status) {
        const std::string& reason = status.state().waiting().reason();
        return !reason.empty() && reason != "ContainerCreating" && reason != "PodInitializing";
    };
    const auto due = api::from_time(pod.status().starttime()) + declared_start(pod.spec());
    return has_restarted(pod) || any_container(pod, has_error) || !dump.rest.taken_at ||
           due + std::chrono::minutes(2) < *dump.rest.taken_at;
}

// Equal for the pods of one template.
std::string revision_of(const Pod& pod) {
    return fmt::format("{} {}{} ", workload_of(pod), api::label(pod, kTemplateHash),
                       api::label(pod, controllers::kRevisionHash));
}

Seconds median(std::vector<Seconds> times) {
    std::ranges::sort(times);
    return times[times.size() / 2];
}

template <class Items>
auto find_named(Items& items, const std::string& name) -> decltype(&*items.begin()) {
    for (auto& item : items)
        if (item.name() == name) return &item;
    return nullptr;
}

// Controllers add volumes of their own, so `pod` may have more.
bool runs_same_program(const PodSpec& source, const PodSpec& pod) {
    const auto same = [](const api::Message& a, const api::Message& b) { return api::same(a, b); };
    const auto is_kept = [&](const api::core::Volume& volume) {
        const auto* own = find_named(pod.volumes(), volume.name());
        return own != nullptr && same(volume, *own);
    };
    return std::ranges::equal(source.initcontainers(), pod.initcontainers(), same) &&
           std::ranges::equal(source.containers(), pod.containers(), same) &&
           std::ranges::all_of(source.volumes(), is_kept);
}

// Each of these gives `out` what `real` has, if `out` still has what `source` has.

void inherit(const api::Message& source, const api::Message& real, api::Message* out,
             std::initializer_list<const char*> fields) {
    const auto* reflection = out->GetReflection();
    for (const char* name : fields) {
        const auto* field = out->GetDescriptor()->FindFieldByName(name);
        if (!reflection->HasField(real, field)) continue;
        if (field->message_type() == nullptr) {
            if (reflection->GetString(source, field) == reflection->GetString(*out, field))
                reflection->SetString(out, field, reflection->GetString(real, field));
        } else if (api::same(reflection->GetMessage(source, field),
                             reflection->GetMessage(*out, field))) {
            reflection->MutableMessage(out, field)->CopyFrom(reflection->GetMessage(real, field));
        }
    }
}

void inherit_containers(const Containers& source, const Containers& real, Containers* out) {
    for (const Container& container : real) {
        const Container* declared = find_named(source, container.name());
        Container* own = find_named(*out, container.name());
        if (declared == nullptr && own == nullptr) {
            own = out->Add();
            *own = container;
            own->clear_volumemounts();
            own->clear_volumedevices();
        } else if (declared != nullptr && own != nullptr) {
            inherit(*declared, container, own, {"resources", "securityContext", "lifecycle"});
        }
    }
}

void inherit_placement(const PodSpec& source, const PodSpec& real, PodSpec* out) {
    for (const auto& entry : real.nodeselector())
        if (!source.nodeselector().contains(entry.first))
            out->mutable_nodeselector()->insert(entry);
    for (const auto& toleration : real.tolerations()) {
        const auto is_it = [&](const auto& other) { return api::same(other, toleration); };
        const auto replaces_it = [&](const auto& other) {
            return other.key() == toleration.key() && other.effect() == toleration.effect();
        };
        if (std::ranges::none_of(source.tolerations(), is_it) &&
            std::ranges::none_of(out->tolerations(), replaces_it))
            *out->add_tolerations() = toleration;
    }
    // The template's own terms differ from the pod's, which has its matchLabelKeys merged in.
    if (source.topologyspreadconstraints().empty() && out->topologyspreadconstraints().empty())
        for (auto constraint : real.topologyspreadconstraints()) {
            constraint.clear_matchlabelkeys();
            *out->add_topologyspreadconstraints() = std::move(constraint);
        }
    if (!real.has_affinity()) return;
    const auto& declared = source.affinity();
    inherit(declared, real.affinity(), out->mutable_affinity(), {"nodeAffinity"});
    if (!declared.has_podaffinity() && !declared.has_podantiaffinity())
        inherit(declared, real.affinity(), out->mutable_affinity(),
                {"podAffinity", "podAntiAffinity"});
}

}  // namespace

PodModel::PodModel(const Dump& dump, PodSettings settings, Caveats* caveats) : settings_(settings) {
    std::map<std::string, std::vector<PodPtr>> workloads;
    for (const PodPtr& pod : dump.objects.all<Pod>())
        if (controllers::is_active(*pod)) workloads[workload_of(*pod)].push_back(pod);
    std::vector<Seconds> undeclared;
    for (const auto& [workload, pods] : workloads) {
        learn_admission(workload, pods, dump);
        learn_failures(pods, dump, caveats);
        std::vector<Seconds> times;
        for (const PodPtr& pod : pods)
            if (const auto time = observed_start(*pod)) times.push_back(*time);
        if (times.empty()) continue;
        start_times_[workload] = median(times);
        undeclared.push_back(std::max(median(times) - declared_start(pods[0]->spec()), Seconds(1)));
    }
    if (!undeclared.empty()) usual_start_ = median(undeclared);
}

void PodModel::learn_admission(const std::string& workload, const std::vector<PodPtr>& pods,
                               const Dump& dump) {
    const PodPtr newest = std::ranges::max(
        pods, {}, [](const PodPtr& pod) { return pod->metadata().creationtimestamp().seconds(); });
    Example example{dump.template_of(*newest), newest};
    if (example.source == nullptr) return;
    // An outdated pod differs from the template for another reason than admission.
    if (const auto set = dump.objects.get<api::apps::StatefulSet>(ObjectId::parse(workload).key);
        set != nullptr && id_of(*set) == workload && !set->status().updaterevision().empty() &&
        set->status().updaterevision() != api::label(*newest, controllers::kRevisionHash))
        return;
    for (const auto& label : newest->metadata().labels()) {
        const auto has_it = [&](const PodPtr& pod) {
            return api::label(*pod, label.first) == label.second;
        };
        if (!example.source->metadata().labels().contains(label.first) &&
            std::ranges::all_of(pods, has_it))
            example.labels.insert(label);
    }
    examples_[workload] = std::move(example);
}

void PodModel::learn_failures(const std::vector<PodPtr>& pods, const Dump& dump, Caveats* caveats) {
    std::set<std::string> healthy;
    for (const PodPtr& pod : pods)
        if (controllers::is_ready(*pod)) healthy.insert(revision_of(*pod));
    for (const PodPtr& pod : pods) {
        const NodePtr node = dump.objects.get<Node>(pod->spec().nodename());
        if (!is_failing(*pod, dump) || (node != nullptr && !is_up(node))) continue;
        caveats->note(settings_.heal ? "healPods makes these failing pods ready"
                                     : "These pods are failing, and stay so",
                      api::key_of(*pod));
        if (settings_.heal) continue;
        const Start start = pod->status().phase() == "Running" ? Start::kUnready : Start::kNever;
        failing_[revision_of(*pod) + pod->metadata().name()] = start;
        if (!healthy.contains(revision_of(*pod)))
            failing_[revision_of(*pod)] = start;
        else if (workload_of(*pod).starts_with("Deployment "))
            caveats->doubt(Doubt::kUnhealthy, workload_of(*pod), workload_of(*pod));
    }
}

void PodModel::admit(Pod* pod) const {
    PodSpec* out = pod->mutable_spec();
    if (out->serviceaccountname().empty()) out->set_serviceaccountname("default");
    const auto it = examples_.find(workload_of(*pod));
    if (it == examples_.end()) return;
    const PodSpec& source = it->second.source->spec();
    const PodSpec& real = it->second.pod->spec();
    auto* m = pod->mutable_metadata();
    m->mutable_labels()->insert(it->second.labels.begin(), it->second.labels.end());
    if (const auto run_for = api::annotation(*it->second.pod, tools::kRunFor); !run_for.empty())
        m->mutable_annotations()->insert({tools::kRunFor, std::string(run_for)});
    // Another placement does not repair a failing pod.
    if (const auto revision = revision_of(*it->second.pod);
        revision != revision_of(*pod) && runs_same_program(source, *out))
        m->mutable_annotations()->insert({kRunsAs, revision});
    inherit_containers(source.initcontainers(), real.initcontainers(),
                       out->mutable_initcontainers());
    inherit_containers(source.containers(), real.containers(), out->mutable_containers());
    inherit(
        source, real, out,
        {"schedulerName", "priorityClassName", "runtimeClassName", "securityContext", "resources"});
    if (!is_node_agent(*pod)) inherit_placement(source, real, out);
}

tools::PodBehavior PodModel::behavior_of(const Pod& pod) const {
    const base::Millis declared = declared_start(pod.spec());
    tools::PodBehavior out{.start_delay = declared + settings_.start_time.value_or(usual_start_),
                           .max_grace = declared_stop(pod.spec()) + settings_.stop_time};
    if (const auto it = start_times_.find(workload_of(pod));
        it != start_times_.end() && !settings_.start_time)
        out.start_delay = std::max(declared, it->second);
    for (const auto& revision : {std::string(api::annotation(pod, kRunsAs)), revision_of(pod)})
        for (const std::string& key : {revision, revision + pod.metadata().name()})
            if (const auto it = failing_.find(key); it != failing_.end()) out.start = it->second;
    return out;
}

}  // namespace simulate
