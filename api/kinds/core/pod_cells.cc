// A pod's row: what its containers' states add up to.

#include <fmt/format.h>

#include <map>

#include "api/codec/wire.h"
#include "api/pod.h"
#include "api/proto/core_v1_pod.pb.h"
#include "base/bytes.h"
#include "api/kinds/core/pod_cells.h"

namespace kinds {

namespace core = api::core;

namespace {

using Statuses = google::protobuf::RepeatedPtrField<core::ContainerStatus>;

struct Restarts {
    std::int64_t count = 0;
    api::meta::Time last;
};

struct Summary {
    std::string reason;
    Restarts restarts;  // of the containers that the row tells about
    Restarts sidecars;  // of the initial containers that stay
    int ready = 0;
    int total = 0;
};

void count_restarts(const core::ContainerStatus& c, Restarts* r) {
    r->count += c.restartcount();
    const auto& ended = c.laststate().terminated().finishedat();
    if (c.laststate().has_terminated() && ended.seconds() > r->last.seconds()) r->last = ended;
}

bool stays(const core::Pod& pod, const std::string& init_container) {
    for (const auto& c : pod.spec().initcontainers())
        if (c.name() == init_container) return c.restartpolicy() == "Always";
    return false;
}

bool holds(const core::Pod& pod, std::string_view type) {
    return condition_status(pod.status().conditions(), type) == "True";
}

std::string exit_reason(const core::ContainerStateTerminated& t) {
    if (!t.reason().empty()) return t.reason();
    return t.signal() != 0 ? fmt::format("Signal:{}", t.signal())
                           : fmt::format("ExitCode:{}", t.exitcode());
}

// True while an initial container holds the pod back; the reason says which and why.
bool initializing(const core::Pod& pod, Summary* s) {
    for (int i = 0; i < pod.status().initcontainerstatuses_size(); ++i) {
        const auto& c = pod.status().initcontainerstatuses(i);
        count_restarts(c, &s->restarts);
        const bool sidecar = stays(pod, c.name());
        if (sidecar) count_restarts(c, &s->sidecars);
        if (c.state().has_terminated() && c.state().terminated().exitcode() == 0) continue;
        if (sidecar && c.started()) {
            s->ready += c.ready() ? 1 : 0;
            continue;
        }
        if (c.state().has_terminated())
            s->reason = "Init:" + exit_reason(c.state().terminated());
        else if (c.state().has_waiting() && !c.state().waiting().reason().empty() &&
                 c.state().waiting().reason() != "PodInitializing")
            s->reason = "Init:" + c.state().waiting().reason();
        else
            s->reason = fmt::format("Init:{}/{}", i, pod.spec().initcontainers_size());
        return true;
    }
    return false;
}

void look_at_containers(const core::Pod& pod, Summary* s) {
    s->restarts = s->sidecars;
    bool running = false;
    const auto& all = pod.status().containerstatuses();
    for (int i = all.size() - 1; i >= 0; --i) {
        const auto& c = all[i];
        count_restarts(c, &s->restarts);
        if (c.state().has_waiting() && !c.state().waiting().reason().empty())
            s->reason = c.state().waiting().reason();
        else if (c.state().has_terminated())
            s->reason = exit_reason(c.state().terminated());
        else if (c.ready() && c.state().has_running()) {
            running = true;
            ++s->ready;
        }
    }
    // One has completed, and another still runs.
    if (s->reason != "Completed" || !running) return;
    s->reason = holds(pod, "Ready") ? "Running" : "NotReady";
}

std::string spec_outline(std::string_view spec) {
    std::string out;
    for (api::wire::Field field; api::wire::take_field(&spec, &field);) {
        switch (field.number) {
            case core::PodSpec::kContainersFieldNumber:
                base::append_field(&out, field.number, "");
                break;
            case core::PodSpec::kInitContainersFieldNumber: {
                std::string container;
                for (api::wire::Field part; api::wire::take_field(&field.bytes, &part);)
                    if (part.number == core::Container::kNameFieldNumber ||
                        part.number == core::Container::kRestartPolicyFieldNumber)
                        base::append_field(&container, part.number, part.bytes);
                base::append_field(&out, field.number, container);
                break;
            }
            case core::PodSpec::kNodeNameFieldNumber:
            case core::PodSpec::kReadinessGatesFieldNumber:
                base::append_field(&out, field.number, field.bytes);
        }
    }
    return out;
}

}  // namespace

std::string pod_outline(std::string_view pod) {
    std::string out;
    for (api::wire::Field field; api::wire::take_field(&pod, &field);)
        if (field.number == core::Pod::kSpecFieldNumber)
            base::append_field(&out, field.number, spec_outline(field.bytes));
        else
            base::append_field(&out, field.number, field.bytes);
    return out;
}

Cells pod_cells(const core::Pod& pod, const CellContext& context) {
    Summary s;
    s.reason = pod.status().reason().empty() ? pod.status().phase() : pod.status().reason();
    for (const auto& condition : pod.status().conditions())
        if (condition.type() == "PodScheduled" && condition.reason() == "SchedulingGated")
            s.reason = "SchedulingGated";
    s.total = pod.spec().containers_size();
    for (const auto& c : pod.spec().initcontainers())
        s.total += c.restartpolicy() == "Always" ? 1 : 0;
    const bool held = initializing(pod, &s);
    if (!held || holds(pod, "Initialized")) look_at_containers(pod, &s);
    const bool ended = api::is_terminal(pod);
    if (api::is_deleting(pod) && pod.status().reason() == "NodeLost")
        s.reason = "Unknown";
    else if (api::is_deleting(pod) && !ended)
        s.reason = "Terminating";
    std::string restarts = std::to_string(s.restarts.count);
    if (s.restarts.count != 0 && s.restarts.last.seconds() != 0)
        restarts += " (" + context.age(s.restarts.last) + " ago)";
    const std::string gates = [&] {
        if (pod.spec().readinessgates().empty()) return std::string("<none>");
        std::map<std::string_view, std::int64_t> true_conditions;
        for (const auto& condition : pod.status().conditions())
            if (condition.status() == "True") ++true_conditions[condition.type()];
        std::int64_t passed = 0;
        for (const auto& gate : pod.spec().readinessgates())
            passed += true_conditions[gate.conditiontype()];
        return fmt::format("{}/{}", passed, pod.spec().readinessgates_size());
    }();
    return {pod.metadata().name(),
            fmt::format("{}/{}", s.ready, s.total),
            s.reason,
            restarts,
            age_of(pod, context),
            or_none(pod.status().podip()),
            or_none(pod.spec().nodename()),
            or_none(pod.status().nominatednodename()),
            gates};
}

}  // namespace kinds
