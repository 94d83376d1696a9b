#include "simulate/scenario.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>

#include "api/codec/json.h"
#include "api/quantity.h"
#include "api/selector.h"
#include "hollow/hollow_nodes.h"
#include "simulate/field.h"

namespace simulate {
namespace {

constexpr std::int64_t kMaxNodes = 100'000;
// The control plane starts during the warm-up.
constexpr std::chrono::seconds kMinWarmUp{30};

std::string read_selector(const Field& field) {
    field.take(api::LabelSelector::parse(field.text()));
    return field.text();
}

// `keys` are the other fields of the action.
Target read_nodes(const Field& field, std::vector<std::string_view> keys, Step* step) {
    keys.insert(keys.end(), {"name", "selector", "count"});
    field.allow(keys);
    Target out{.name = field["name"].text(), .selector = read_selector(field["selector"])};
    if (out.name.empty() == !field["selector"]) field.fail("needs either name or selector");
    if (field["count"]) {
        if (!out.name.empty()) field["count"].fail("cannot be used together with name");
        out.count = field["count"].integer(1, INT32_MAX);
        step->title += fmt::format(" {} of", *out.count);
    }
    const std::string which = out.name + out.selector;
    step->title += " " + (which.empty() ? "all" : which);
    return out;
}

Target read_target(const Field& field, std::vector<std::string_view> keys, Step* step) {
    keys.insert(keys.end(), {"kind", "namespace"});
    step->title += " " + field["kind"].text();
    Target out = read_nodes(field, std::move(keys), step);
    out.kind = field.required("kind").text();
    out.namespace_name = field["namespace"].text("default");
    return out;
}

json::object read_capacity(const Field& field) {
    for (const auto& entry : field.map()) {
        const std::string name = entry.key();
        const Field amount = field[name];
        // A Node accepts any name, so a typo would leave the default in force.
        if (!RE2::FullMatch(
                name, "cpu|memory|pods|ephemeral-storage|hugepages-.+|attachable-volumes-.+|.+/.+"))
            amount.fail(
                "unknown resource; use cpu, memory, pods, ephemeral-storage, hugepages-SIZE or an "
                "extended resource");
        if (!amount.value().is_number() && !api::Quantity::parse(amount.text()))
            amount.fail("must be a quantity, such as 4, 500m or 16Gi");
    }
    return field.map();
}

NodePool read_pool(const Field& field) {
    field.allow({"name", "count", "like", "zones", "labels", "capacity", "taints"});
    NodePool out{.origin = field.origin(), .name = field.required("name").text()};
    out.count = field.required("count").integer(1, kMaxNodes);
    if (field["like"]) out.like = Target{.selector = read_selector(field["like"])};
    for (const Field& zone : field["zones"].items())
        out.zones.push_back(zone.text());
    out.labels = field["labels"].map();
    for (const auto& entry : out.labels)
        if (!entry.value().is_string()) field["labels"][entry.key()].fail("must be a string");
    out.capacity = read_capacity(field["capacity"]);
    for (const Field& taint : field["taints"].items())
        taint.allow({"key", "value", "effect"});
    out.taints = field["taints"].value();
    return out;
}

ApplyAction read_apply(const Field& field, Step* step) {
    ApplyAction out;
    for (const Field& item : field.items()) {
        const bool is_path = item.value().is_string();
        const auto read =
            is_path ? out.input.read(item.path()) : out.input.add(item.value(), "inline object");
        if (!read) item.fail(read.error().message);
        step->title += " " + (is_path ? item.text() : text_at(item.value(), "/metadata/name"));
    }
    // A step cannot restore objects: those of a dump become new ones.
    for (auto& object : out.input.objects)
        object.metadata().erase("uid");
    return out;
}

DrainAction read_drain(const Field& field, Step* step) {
    DrainAction out{read_nodes(field, {"parallel", "timeout", "then"}, step)};
    out.parallel = field["parallel"].integer(1, kMaxNodes, 1);
    out.timeout = field["timeout"].duration();
    out.then = field["then"].text("keep");
    if (out.then != "keep" && out.then != "uncordon" && out.then != "delete")
        field["then"].fail("must be keep, uncordon or delete");
    return out;
}

void read_action(std::string_view verb, const Field& field, Step* step) {
    step->title = verb;
    step->origin = field.origin();
    if (verb == "apply") {
        step->action = read_apply(field, step);
    } else if (verb == "scale") {
        Target target = read_target(field, {"replicas"}, step);
        const auto replicas = field.required("replicas").integer(0, INT32_MAX);
        step->title += fmt::format(" to {}", replicas);
        step->action = PatchAction{std::move(target),
                                   fmt::format(R"({{"spec":{{"replicas":{}}}}})", replicas)};
    } else if (verb == "patch") {
        if (const Field status = field["with"]["status"])
            status.fail("cannot be patched: kubelets and controllers write it");
        step->action = PatchAction{read_target(field, {"with"}, step),
                                   api::json_text(field.required("with").map())};
    } else if (verb == "delete") {
        step->action = DeleteAction{read_target(field, {}, step)};
    } else if (verb == "cordon" || verb == "uncordon") {
        step->action =
            PatchAction{read_nodes(field, {}, step),
                        fmt::format(R"({{"spec":{{"unschedulable":{}}}}})", verb == "cordon")};
    } else if (verb == "fail" || verb == "recover") {
        step->action = PatchAction{read_nodes(field, {}, step),
                                   fmt::format(R"({{"metadata":{{"annotations":{{"{}":"{}"}}}}}})",
                                               tools::kNodeFailed, verb == "fail")};
    } else if (verb == "drain") {
        step->action = read_drain(field, step);
    } else if (verb == "addNodes") {
        const auto& pool = step->action.emplace<NodePool>(read_pool(field));
        step->title = fmt::format("add {} nodes to {}", pool.count, pool.name);
    } else {
        CHECK(verb == "jobs");
        field.allow({"trace", "namespace", "with"});
        const Field trace = field.required("trace");
        step->title += " from " + trace.text();
        step->action = TraceAction{trace.path(), field["namespace"].text("default"),
                                   trace.take(read_trace(trace.path())), field["with"].map()};
    }
}

Step read_step(const Field& field, base::Millis duration) {
    const std::vector<std::string_view> verbs{"apply",   "scale",    "patch", "delete",
                                              "cordon",  "uncordon", "drain", "fail",
                                              "recover", "addNodes", "jobs"};
    auto keys = verbs;
    keys.insert(keys.begin(), {"at", "after"});
    field.allow(keys);
    Step out{.follows = !field["at"]};
    if (field["at"] && field["after"]) field["after"].fail("cannot be used together with at");
    const Field time = field[out.follows ? "after" : "at"];
    out.delay = time.duration();
    if (out.delay >= duration) time.fail("must be less than the scenario's duration");
    for (const auto verb : verbs) {
        const Field action = field[std::string(verb)];
        if (action && !out.title.empty()) action.fail("a step can have only one action");
        if (action) read_action(verb, action, &out);
    }
    if (out.title.empty()) field.fail(fmt::format("needs one of {}", fmt::join(verbs, ", ")));
    return out;
}

}  // namespace

base::Result<Scenario> read_scenario(const std::string& file) {
    TRY(const Field root, Field::read(file));
    root.allow({"name", "duration", "cluster", "nodes", "steps", "expect", "seed", "start",
                "warmUp", "podStartTime", "podStopTime", "schedulerConfig", "stages"});
    Scenario out;
    out.name = root["name"].text(std::filesystem::path(file).stem());
    out.seed = root["seed"].integer(INT64_MIN, INT64_MAX, out.seed);
    if (const Field start = root["start"])
        out.start = start.take(parse_calendar_time(start.text()));
    out.duration = root.required("duration").duration();
    if (out.duration < std::chrono::seconds(1)) root["duration"].fail("must be at least 1s");
    out.warm_up = root["warmUp"].duration(out.warm_up);
    if (out.warm_up < kMinWarmUp) root["warmUp"].fail("must be at least 30s");
    out.pod_start_time = root["podStartTime"].duration(out.pod_start_time);
    out.pod_stop_time = root["podStopTime"].duration(out.pod_stop_time);
    out.scheduler_config = root["schedulerConfig"].path();
    for (const Field& item : root["cluster"].items())
        out.cluster.push_back(item.path());
    for (const Field& item : root["stages"].items())
        out.stages.push_back(item.path());
    for (const Field& item : root["nodes"].items())
        out.nodes.push_back(read_pool(item));
    for (const Field& item : root["steps"].items())
        out.steps.push_back(read_step(item, out.duration));
    for (const Field& item : root["expect"].items())
        out.expectations.push_back(item.take(Expectation::parse(item.text())));
    TRY_VOID(root.status());
    return out;
}

}  // namespace simulate
