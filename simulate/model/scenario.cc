#include "simulate/model/scenario.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <filesystem>

#include "api/codec/json.h"
#include "api/quantity.h"
#include "api/selector.h"
#include "base/counted.h"
#include "simulate/hollow/hollow_nodes.h"
#include "simulate/input/sources.h"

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
    Target out{.selector = read_selector(field["selector"])};
    for (const Field& name : field["name"].items())
        out.names.push_back(name.text());
    if (out.names.empty() == !field["selector"]) field.fail("needs either name or selector");
    if (field["count"]) {
        if (!out.names.empty()) field["count"].fail("cannot be used together with name");
        out.count = field["count"].integer(1, INT32_MAX);
        step->title += fmt::format(" {} of", *out.count);
    }
    std::string which = out.names.empty() ? out.selector : out.names.front();
    if (out.names.size() > 1) which += fmt::format(" and {} more", out.names.size() - 1);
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

void read_pool_size(const Field& field, NodePool* pool) {
    pool->adopts = static_cast<bool>(field["selector"]);
    if (pool->adopts && field["like"]) field["like"].fail("cannot be used together with selector");
    if (const Field like = field[pool->adopts ? "selector" : "like"])
        pool->like = read_selector(like);
    const auto min = field["min"].integer(0, kMaxNodes);
    const auto max = field["max"].integer(min, kMaxNodes, kMaxNodes);
    pool->min = min;
    if (field["max"]) pool->max = max;
    for (const char* key : {"min", "bootTime"})
        if (field[key] && !pool->max) field[key].fail("needs max");
    const bool is_fixed = !pool->max && !pool->adopts;
    if (is_fixed || field["count"])
        pool->count = field.required("count").integer(is_fixed ? 1 : min, max);
    pool->boot_time = field["bootTime"].duration(pool->boot_time);
    if (field["price"]) pool->price = field["price"].number();
}

// `keys` are its fields beyond those of addNodes.
NodePool read_pool(const Field& field, std::vector<std::string_view> keys) {
    keys.insert(keys.begin(), {"name", "count", "like", "zones", "labels", "capacity", "taints"});
    field.allow(keys);
    NodePool out{.origin = field.origin(), .name = field.required("name").text()};
    read_pool_size(field, &out);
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
        const auto read = is_path ? read_path(item.path(), &out.input)
                                  : out.input.add(item.value(), "inline object");
        if (!read) item.fail(read.error().message);
        step->title +=
            " " + (is_path ? item.text() : api::string_at(item.value(), "/metadata/name"));
    }
    // A step cannot restore objects: those of a dump become new ones.
    for (auto& object : out.input.objects) {
        object.metadata().erase("uid");
        object.drop_owners_except({});
    }
    return out;
}

DrainAction read_drain(const Field& field, Step* step) {
    DrainAction out{read_nodes(
        field, {"parallel", "timeout", "skipAfter", "downtime", "then", "protect"}, step)};
    out.protect = field["protect"].text();
    out.parallel = field["parallel"].integer(1, kMaxNodes, 1);
    out.timeout = field["timeout"].duration();
    out.skip_after = field["skipAfter"].duration();
    if (field["timeout"] && field["skipAfter"])
        field["skipAfter"].fail("cannot be used together with timeout");
    out.downtime = field["downtime"].duration();
    out.then = field["then"].text("keep");
    if (!RE2::FullMatch(out.then, "keep|uncordon|restore|delete|replace"))
        field["then"].fail("must be keep, uncordon, restore, delete or replace");
    return out;
}

LoadAction read_load(const Field& field, Step* step) {
    LoadAction out{read_target(field, {"cpu", "memory", "factor"}, step)};
    for (const char* resource : {"cpu", "memory"})
        if (const Field total = field[resource]) {
            out.load.totals[resource] =
                total.value().is_string()
                    ? total.take(api::Quantity::parse(total.text())).as_double()
                    : total.number();
            if (out.load.totals[resource] < 0) total.fail("must not be negative");
        }
    if (field["factor"]) out.load.factor = field["factor"].number();
    if (out.load.totals.empty() == !out.load.factor)
        field.fail("needs either factor, or cpu or memory");
    return out;
}

TraceColumns read_columns(const Field& field) {
    TraceColumns out;
    for (const auto& entry : field.map()) {
        const Field column = field[entry.key()];
        const bool is_heading = column.value().is_string();
        if (!is_heading) column.allow({"column", "unit"});
        out[entry.key()] = {(is_heading ? column : column.required("column")).text(),
                            column["unit"].text()};
        if (const auto valid = check_trace_column(entry.key(), column["unit"].text()); !valid)
            column.fail(valid.error().message);
    }
    return out;
}

void read_action(std::string_view verb, const Field& field, Step* step) {
    step->title = verb;
    step->origin = field.origin();
    step->is_physical = verb == "fail" || verb == "recover" || verb == "load";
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
    } else if (verb == "load") {
        step->action = read_load(field, step);
    } else if (verb == "addNodes") {
        const auto& pool = step->action.emplace<NodePool>(read_pool(field, {}));
        step->title =
            fmt::format("add {} to {}", base::counted(pool.count.value_or(0), "node"), pool.name);
    } else {
        CHECK(verb == "jobs");
        field.allow({"trace", "columns", "namespace", "with"});
        const Field trace = field.required("trace");
        step->title += " from " + trace.text();
        step->action =
            TraceAction{trace.path(), field["namespace"].text("default"),
                        trace.take(read_trace(trace.path(), read_columns(field["columns"]))),
                        field["with"].map()};
    }
}

Step read_step(const Field& field, base::Millis duration) {
    const std::vector<std::string_view> verbs{"apply",   "scale",    "patch", "delete",
                                              "cordon",  "uncordon", "drain", "fail",
                                              "recover", "addNodes", "jobs",  "load"};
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

base::Result<Scenario> read_scenario(const std::string& file, ScenarioUse use) {
    TRY(const Field root, Field::read(file));
    TRY(Scenario out, read_scenario(root, use));
    if (!root["name"]) out.name = std::filesystem::path(file).stem();
    return out;
}

base::Result<Scenario> read_scenario(const Field& root, ScenarioUse use) {
    root.allow({"name", "duration", "cluster", "nodes", "steps", "expect", "seed", "start",
                "warmUp", "podStartTime", "podStopTime", "schedulerConfig", "stages", "healPods",
                "assume", "objectives", "placement"});
    Scenario out;
    out.name = root["name"].text();
    out.seed = root["seed"].integer(INT64_MIN, INT64_MAX, out.seed);
    if (const Field start = root["start"])
        out.start = start.take(parse_calendar_time(start.text()));
    if (use == ScenarioUse::kRun) root.required("duration");
    out.duration = root["duration"].duration(std::chrono::years(1));
    if (out.duration < std::chrono::seconds(1)) root["duration"].fail("must be at least 1s");
    out.warm_up = root["warmUp"].duration(out.warm_up);
    if (out.warm_up < kMinWarmUp) root["warmUp"].fail("must be at least 30s");
    if (root["podStartTime"]) out.pods.start_time = root["podStartTime"].duration();
    out.pods.stop_time = root["podStopTime"].duration(out.pods.stop_time);
    out.pods.heal = root["healPods"].boolean();
    out.placement = root["placement"].text();
    if (root["placement"] && out.placement != "worst" && out.placement != "scheduler")
        root["placement"].fail("must be worst or scheduler");
    for (const Field& item : root["assume"].items())
        out.assumed.insert(item.take(parse_doubt(item.text())));
    for (const Field& item : root["objectives"].items())
        out.objectives.add(item);
    out.scheduler_config = root["schedulerConfig"].path();
    for (const Field& item : root["cluster"].items())
        out.cluster.push_back(item.path());
    for (const Field& item : root["stages"].items())
        out.stages.push_back(item.path());
    for (const Field& item : root["nodes"].items()) {
        NodePool pool = read_pool(item, {"selector", "min", "max", "bootTime", "price"});
        const auto is_counted = [](const NodePool& p) { return p.max || p.price || p.adopts; };
        for (const NodePool& other : out.nodes)
            if (other.name == pool.name && (is_counted(pool) || is_counted(other)))
                item["name"].fail("is the name of another pool");
        out.nodes.push_back(std::move(pool));
    }
    for (const Field& item : root["steps"].items())
        out.steps.push_back(read_step(item, out.duration));
    for (const Field& item : root["expect"].items())
        out.expectations.push_back(item.take(Expectation::parse(item.text())));
    TRY_VOID(root.status());
    return out;
}

}  // namespace simulate
