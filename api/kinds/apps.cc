// The group apps: replica sets, deployments and revisions. Daemon sets and stateful sets have files
// of their own.

#include "api/kinds/apps.h"

#include "api/codec/json.h"
#include "api/proto/apps_v1.pb.h"
#include "api/quantity.h"
#include "api/util.h"
#include "base/ascii.h"
#include "api/kinds/apps_status.h"
#include "api/kinds/cells.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace {

using api::apps::ControllerRevision;
using api::apps::Deployment;
using api::apps::ReplicaSet;
// As messages have it, of both.
constexpr Called kCalled{"ReplicaSet", "deployment", "invalid label selector"};

void check_replica_set(const ReplicaSet& set, const Place& root) {
    const auto& spec = set.spec();
    const Place at = root / "spec";
    (at / "replicas").is_not_negative(spec.replicas());
    (at / "minReadySeconds").is_not_negative(spec.minreadyseconds());
    check_selected(spec, at, kCalled);
}

void check_rolling_update(const api::apps::RollingUpdateDeployment& update, const Place& at) {
    const Place gone = at / "maxUnavailable";
    const bool may_go = check_part(update.maxunavailable(), gone);
    const bool may_come = check_share(update.maxsurge(), at / "maxSurge");
    if (may_go && may_come && is_none(update.maxunavailable()) && is_none(update.maxsurge()))
        gone.invalid_json(shown(update.maxunavailable()), "may not be 0 when `maxSurge` is 0");
}

void check_strategy(const api::apps::DeploymentStrategy& strategy, const Place& at) {
    const Place rolling = at / "rollingUpdate";
    if (strategy.type() != "Recreate" && strategy.type() != "RollingUpdate")
        not_supported(strategy, {"Recreate", "RollingUpdate"}, at);
    else if (strategy.type() == "RollingUpdate")
        check_rolling_update(strategy.rollingupdate(), rolling);
    else if (strategy.has_rollingupdate())
        rolling.forbidden("may not be specified when strategy `type` is 'Recreate'");
}

void check_deployment(const Deployment& deployment, const Place& root) {
    const auto& spec = deployment.spec();
    const Place at = root / "spec";
    (at / "replicas").is_not_negative(spec.replicas());
    check_selected(spec, at, kCalled);
    check_strategy(spec.strategy(), at / "strategy");
    (at / "minReadySeconds").is_not_negative(spec.minreadyseconds());
    (at / "revisionHistoryLimit").is_not_negative(spec.revisionhistorylimit());
    if (!spec.has_progressdeadlineseconds()) return;
    const Place deadline = at / "progressDeadlineSeconds";
    deadline.is_not_negative(spec.progressdeadlineseconds());
    if (spec.progressdeadlineseconds() <= spec.minreadyseconds())
        deadline.invalid_number(spec.progressdeadlineseconds(),
                                "must be greater than minReadySeconds");
}

// A deployment's annotations are copied to its replica set: a change of them is work, too.
void prepare_deployment_update(Deployment* now, const Deployment& old,
                               std::string_view subresource) {
    auto* meta = now->mutable_metadata();
    const auto& before = old.metadata();
    if (subresource.empty() &&
        api::labels_text(meta->annotations()) != api::labels_text(before.annotations()))
        meta->set_generation(before.generation() + 1);
}

void check_revision(const ControllerRevision& revision, const Place& at) {
    (at / "revision").is_not_negative(revision.revision());
    const std::string& data = revision.data().raw();
    if (data.empty() || data == "null")
        (at / "data").required("data is mandatory");
    else if (const auto json = api::compact_json(data); !json)
        (at / "data").invalid("<value omitted>", "error parsing data: " + json.error().message);
    else if (!json->starts_with('{'))
        (at / "data").required("data must be a valid JSON object");
}

void check_revision_update(const ControllerRevision& now, const ControllerRevision& old,
                           const Place& at) {
    if (now.data().raw() != old.data().raw())
        (at / "data").invalid_json(now.data().raw(), "field is immutable");
}

Cells replica_set_cells(const api::apps::ReplicaSet& rs, const CellContext& c) {
    return {rs.metadata().name(),
            rs.spec().replicas(),
            rs.status().replicas(),
            rs.status().readyreplicas(),
            age_of(rs, c),
            container_names(rs.spec().template_().spec()),
            container_images(rs.spec().template_().spec()),
            selector_text(rs.spec().selector())};
}

Cells deployment_cells(const api::apps::Deployment& d, const CellContext& c) {
    return {d.metadata().name(),
            fmt::format("{}/{}", d.status().readyreplicas(), d.spec().replicas()),
            d.status().updatedreplicas(),
            d.status().availablereplicas(),
            age_of(d, c),
            container_names(d.spec().template_().spec()),
            container_images(d.spec().template_().spec()),
            selector_text(d.spec().selector())};
}

Cells controller_revision_cells(const api::apps::ControllerRevision& r, const CellContext& c) {
    const auto* owner = api::controller_of(r);
    std::string name = "<none>";
    if (owner != nullptr) {
        const auto slash = owner->apiversion().find('/');
        const std::string group =
            slash == std::string::npos ? "" : "." + owner->apiversion().substr(0, slash);
        name = base::to_lower(owner->kind()) + group + "/" + owner->name();
    }
    return {r.metadata().name(), name, r.revision(), age_of(r, c)};
}

void complete_deployment(api::apps::DeploymentSpec* object) {
    auto* strategy = object->mutable_strategy();
    if (strategy->type().empty()) strategy->set_type("RollingUpdate");
    if (strategy->type() != "RollingUpdate") return;
    auto* rolling = strategy->mutable_rollingupdate();
    if (!rolling->has_maxunavailable())
        *rolling->mutable_maxunavailable() = api::int_or_string("25%");
    if (!rolling->has_maxsurge()) *rolling->mutable_maxsurge() = api::int_or_string("25%");
}

}  // namespace

Rows apps_kinds() {
    return {
        {"replicasets",
         {.facts = {.generation = true, .lends_spec = true},
          .check = typed<check_replica_set>,
          .check_update = typed<selector_stands<ReplicaSet>>,
          .check_status = typed<check_replica_set_status>,
          .warnings = typed<warn_of_name_and_template<ReplicaSet>>,
          .defaults = {.constants = {{"apps.v1.ReplicaSetSpec", "replicas", "1"}}},
          .cells = typed<replica_set_cells>}},
        {"deployments",
         {.facts = {.generation = true, .lends_spec = true},
          .prepare_update = typed<prepare_deployment_update>,
          .check = typed<check_deployment>,
          .check_update = typed<selector_stands<Deployment>>,
          .check_status = typed<check_deployment_status>,
          .warnings = typed<warn_of_name_and_template<Deployment>>,
          .defaults = {.constants = {{"apps.v1.DeploymentSpec", "replicas", "1"},
                                     {"apps.v1.DeploymentSpec", "revisionHistoryLimit", "10"},
                                     {"apps.v1.DeploymentSpec", "progressDeadlineSeconds", "600"}},
                       .completions = {{"apps.v1.DeploymentSpec", typed<complete_deployment>}}},
          .cells = typed<deployment_cells>}},
        {"daemonsets", daemon_set_rules()},
        {"statefulsets", stateful_set_rules()},
        {"controllerrevisions",
         {.check = typed<check_revision>,
          .check_update = typed<check_revision_update>,
          .cells = typed<controller_revision_cells>}}};
}

}  // namespace kinds
