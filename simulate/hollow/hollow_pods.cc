#include "simulate/hollow/hollow_pods.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "api/conditions.h"
#include "api/util.h"
#include "base/duration.h"

namespace tools {
namespace {

using api::core::ContainerStatus;
using api::core::Pod;
using Statuses = google::protobuf::RepeatedPtrField<ContainerStatus>;

void set_condition(Pod* pod, const char* type, const char* status, const char* reason,
                   const std::string& message, WallTime now) {
    auto* all = pod->mutable_status()->mutable_conditions();
    api::set_condition(all, type, status, reason, message, now);
    for (auto& condition : *all)
        if (condition.type() == type && pod->metadata().generation() > 0)
            condition.set_observedgeneration(pod->metadata().generation());
}

void note_generation(Pod* pod) {
    if (pod->metadata().generation() > 0)
        pod->mutable_status()->set_observedgeneration(pod->metadata().generation());
}

void set_addresses(Pod* pod, const std::string& host_ip, WallTime now) {
    auto* status = pod->mutable_status();
    status->set_hostip(host_ip);
    status->clear_hostips();
    status->add_hostips()->set_ip(host_ip);
    if (!status->has_starttime()) *status->mutable_starttime() = api::to_time(now);
}

void end_container(ContainerStatus* status, int exit_code, WallTime now) {
    api::core::ContainerStateTerminated ended;
    ended.set_exitcode(exit_code);
    ended.set_reason(exit_code == 0 ? "Completed" : "Error");
    ended.set_containerid(status->containerid());
    *ended.mutable_startedat() =
        status->state().has_running() ? status->state().running().startedat() : api::to_time(now);
    *ended.mutable_finishedat() = api::to_time(now);
    status->mutable_state()->Clear();
    *status->mutable_state()->mutable_terminated() = std::move(ended);
}

// What ended is remembered, and it runs again.
void restart_container(ContainerStatus* status, int exit_code, WallTime now) {
    end_container(status, exit_code, now);
    *status->mutable_laststate() = status->state();
    status->mutable_state()->Clear();
    *status->mutable_state()->mutable_running()->mutable_startedat() = api::to_time(now);
    status->set_restartcount(status->restartcount() + 1);
}

template <class Container>
void describe(const Pod& pod, const Container& container, ContainerStatus* status) {
    status->set_name(container.name());
    status->set_image(container.image());
    status->set_imageid("hollow://" + container.image());
    status->set_containerid(fmt::format("hollow://{}/{}", pod.metadata().uid(), container.name()));
}

// What is known of a container, taken out of `before`; a new one where nothing is.
ContainerStatus known(Statuses* before, const std::string& name) {
    for (auto& status : *before)
        if (status.name() == name) return std::move(status);
    return {};
}

void report_containers(const Pod& pod,
                       const google::protobuf::RepeatedPtrField<api::core::Container>& containers,
                       Statuses* statuses, bool init, WallTime now) {
    Statuses before;
    before.Swap(statuses);
    for (const auto& container : containers) {
        auto* s = statuses->Add();
        *s = known(&before, container.name());
        const bool done = init && container.restartpolicy() != "Always";
        const bool runs = s->state().has_running();
        const bool changed = runs && s->image() != container.image();
        if (!s->state().has_terminated() || !done) describe(pod, container, s);
        if (changed) {
            restart_container(s, 0, now);
        } else if (done && !s->state().has_terminated()) {
            end_container(s, 0, now);
        } else if (!done && !runs) {
            s->mutable_state()->Clear();
            *s->mutable_state()->mutable_running()->mutable_startedat() = api::to_time(now);
        }
        // Also when it is 0.
        s->set_restartcount(s->restartcount());
        s->set_ready(true);
        s->set_started(!done);
        // Who reports them lets a running pod be resized.
        if (!done) *s->mutable_resources() = container.resources();
    }
}

void report_ephemeral(Pod* pod, WallTime now) {
    auto* statuses = pod->mutable_status()->mutable_ephemeralcontainerstatuses();
    for (int i = statuses->size(); i < pod->spec().ephemeralcontainers_size(); ++i) {
        auto* s = statuses->Add();
        describe(*pod, pod->spec().ephemeralcontainers(i).ephemeralcontainercommon(), s);
        *s->mutable_state()->mutable_running()->mutable_startedat() = api::to_time(now);
        s->set_restartcount(0);
        s->set_ready(false);
    }
}

// Nothing of these begins before the init containers are done.
void wait_for_init(const Pod& pod,
                   const google::protobuf::RepeatedPtrField<api::core::Container>& containers,
                   Statuses* statuses) {
    for (int i = statuses->size(); i < containers.size(); ++i) {
        auto* s = statuses->Add();
        describe(pod, containers[i], s);
        s->clear_containerid();
        s->set_restartcount(0);
        s->set_ready(false);
        s->set_started(false);
        s->mutable_state()->mutable_waiting()->set_reason("PodInitializing");
    }
}

template <class Containers>
std::string names(const Containers& containers) {
    std::string out;
    for (const auto& container : containers)
        out += (out.empty() ? "" : " ") + container.name();
    return out;
}

// The first that has an end; -1 when there is none.
int first_init(const Pod& pod) {
    for (int i = 0; i < pod.spec().initcontainers_size(); ++i)
        if (pod.spec().initcontainers(i).restartpolicy() != "Always") return i;
    return -1;
}

}  // namespace

void set_running(Pod* pod, const std::string& pod_ip, const std::string& host_ip, WallTime now) {
    auto* status = pod->mutable_status();
    status->set_phase("Running");
    note_generation(pod);
    for (const char* type :
         {"PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"})
        set_condition(pod, type, "True", "", "", now);
    set_addresses(pod, host_ip, now);
    if (status->podip().empty()) status->set_podip(pod_ip);
    status->clear_podips();
    status->add_podips()->set_ip(status->podip());
    report_containers(*pod, pod->spec().initcontainers(), status->mutable_initcontainerstatuses(),
                      true, now);
    report_containers(*pod, pod->spec().containers(), status->mutable_containerstatuses(), false,
                      now);
    report_ephemeral(pod, now);
}

void set_unready(Pod* pod, WallTime now) {
    for (auto& status : *pod->mutable_status()->mutable_containerstatuses())
        status.set_ready(false);
    const std::string unready =
        "containers with unready status: [" + names(pod->spec().containers()) + "]";
    for (const char* type : {"Ready", "ContainersReady"})
        set_condition(pod, type, "False", "ContainersNotReady", unready, now);
}

bool is_reported(const Pod& pod) {
    return pod.status().observedgeneration() >= pod.metadata().generation();
}

HollowCourse course_of(const Pod& pod, bool only_jobs_end) {
    HollowCourse out;
    const auto code = api::annotation(pod, kExitCode);
    const auto run_for = api::annotation(pod, kRunFor);
    const auto* owner = api::controller_of(pod);
    const bool of_job = owner != nullptr && owner->kind() == "Job";
    const std::string& policy = pod.spec().restartpolicy();
    if (policy == "Always" || policy.empty()) return out;
    out.ends = of_job || !only_jobs_end || !code.empty() || !run_for.empty();
    out.exit_code = code.empty() ? 0 : std::atoi(std::string(code).c_str());
    out.restarts = policy == "OnFailure" && out.exit_code != 0;
    if (const auto nanos = base::parse_go_duration(run_for); nanos && *nanos > 0)
        out.run_for =
            std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::nanoseconds(*nanos));
    return out;
}

WallTime running_since(const Pod& pod) {
    WallTime out = api::from_time(pod.status().starttime());
    for (const auto& s : pod.status().containerstatuses())
        if (s.state().has_running())
            out = std::max(out, api::from_time(s.state().running().startedat()));
    return out;
}

std::optional<WallTime> deadline_of(const Pod& pod) {
    if (!pod.spec().has_activedeadlineseconds() || !pod.status().has_starttime()) return {};
    return api::from_time(pod.status().starttime()) +
           std::chrono::seconds(pod.spec().activedeadlineseconds());
}

void set_ended(Pod* pod, int exit_code, WallTime now) {
    auto* status = pod->mutable_status();
    status->set_phase(exit_code == 0 ? "Succeeded" : "Failed");
    note_generation(pod);
    for (auto& s : *status->mutable_containerstatuses()) {
        if (s.state().has_terminated()) continue;
        end_container(&s, exit_code, now);
        s.set_ready(false);
        s.set_started(false);
    }
    // Its sidecars are told to stop then.
    for (auto* others :
         {status->mutable_initcontainerstatuses(), status->mutable_ephemeralcontainerstatuses()})
        for (auto& s : *others)
            if (s.state().has_running()) end_container(&s, 0, now);
    for (const char* type : {"Ready", "ContainersReady"})
        set_condition(pod, type, "False", exit_code == 0 ? "PodCompleted" : "PodFailed", "", now);
}

void set_past_deadline(Pod* pod, WallTime now) {
    set_ended(pod, kKilled, now);
    pod->mutable_status()->set_reason("DeadlineExceeded");
    pod->mutable_status()->set_message(
        "Pod was active on the node longer than the specified deadline");
}

void set_restarted(Pod* pod, int exit_code, WallTime now) {
    for (auto& s : *pod->mutable_status()->mutable_containerstatuses())
        restart_container(&s, exit_code, now);
}

int init_exit_code(const Pod& pod) {
    if (first_init(pod) < 0) return 0;
    return std::atoi(std::string(api::annotation(pod, kInitExitCode)).c_str());
}

std::optional<WallTime> init_failed_at(const Pod& pod) {
    const int first = first_init(pod);
    if (first < 0 || first >= pod.status().initcontainerstatuses_size()) return {};
    const auto& last = pod.status().initcontainerstatuses(first).laststate();
    if (!last.has_terminated()) return {};
    return api::from_time(last.terminated().finishedat());
}

void set_init_failed(Pod* pod, const std::string& host_ip, WallTime now) {
    auto* status = pod->mutable_status();
    const bool for_good = pod->spec().restartpolicy() == "Never";
    const int first = first_init(*pod);
    const auto before = init_failed_at(*pod);
    status->set_phase(for_good ? "Failed" : "Pending");
    note_generation(pod);
    set_addresses(pod, host_ip, now);
    wait_for_init(*pod, pod->spec().initcontainers(), status->mutable_initcontainerstatuses());
    wait_for_init(*pod, pod->spec().containers(), status->mutable_containerstatuses());
    auto* s = status->mutable_initcontainerstatuses(first);
    describe(*pod, pod->spec().initcontainers(first), s);
    end_container(s, init_exit_code(*pod), now);
    if (!for_good) {
        *s->mutable_laststate() = s->state();
        s->mutable_state()->Clear();
        s->mutable_state()->mutable_waiting()->set_reason("CrashLoopBackOff");
        if (before) s->set_restartcount(s->restartcount() + 1);
    }
    const std::string incomplete =
        "containers with incomplete status: [" + names(pod->spec().initcontainers()) + "]";
    set_condition(pod, "Initialized", "False", "ContainersNotInitialized", incomplete, now);
    set_unready(pod, now);
}

void set_ports_taken(Pod* pod, WallTime now) {
    auto* status = pod->mutable_status();
    status->set_phase("Failed");
    note_generation(pod);
    status->set_reason("NodePorts");
    status->set_message(
        "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the "
        "requested pod ports");
    if (!status->has_starttime()) *status->mutable_starttime() = api::to_time(now);
}

}  // namespace tools
