// What is particular to daemon sets.

#include <charconv>

#include "api/proto/apps_v1.pb.h"
#include "api/quantity.h"
#include "api/util.h"
#include "api/kinds/apps.h"
#include "api/kinds/apps_status.h"
#include "api/kinds/cells.h"
#include "api/kinds/go_json.h"
#include "api/kinds/core/workloads.h"

namespace kinds {

namespace {

using api::apps::DaemonSet;
constexpr const char* kTemplateGeneration = "deprecated.daemonset.template.generation";

// As a default, it belongs to the last manager that omitted it.
void default_template_generation(DaemonSet* set) {
    set->mutable_metadata()->mutable_annotations()->insert({kTemplateGeneration, "0"});
}

void prepare_daemon_set(DaemonSet* set) {
    (*set->mutable_metadata()->mutable_annotations())[kTemplateGeneration] = "1";
}

// Counts the changes of the template, whatever the client says.
void prepare_daemon_set_update(DaemonSet* now, const DaemonSet& old,
                               std::string_view /*subresource*/) {
    const auto text = api::annotation(old, kTemplateGeneration, "1");
    std::int64_t generation = 1;
    std::from_chars(text.data(), text.data() + text.size(), generation);
    if (api::to_json(now->spec().template_()) != api::to_json(old.spec().template_())) ++generation;
    (*now->mutable_metadata()->mutable_annotations())[kTemplateGeneration] =
        std::to_string(generation);
}

void check_rolling_update(const api::apps::RollingUpdateDaemonSet& rolling, const Place& at) {
    const Place unavailable = at / "maxUnavailable";
    const Place surge = at / "maxSurge";
    if (rolling.has_maxunavailable()) check_part(rolling.maxunavailable(), unavailable);
    if (rolling.has_maxsurge()) check_part(rolling.maxsurge(), surge);
    const bool none_surges = is_none(rolling.maxsurge());
    const bool none_goes = is_none(rolling.maxunavailable());
    if (!none_surges && !none_goes)
        surge.invalid_json(shown(rolling.maxsurge()),
                           "may not be set when maxUnavailable is non-zero");
    if (none_surges && none_goes) unavailable.required("cannot be 0 when maxSurge is 0");
}

void check_strategy(const api::apps::DaemonSetUpdateStrategy& strategy, const Place& at) {
    if (strategy.type() == "OnDelete") return;
    if (strategy.type() != "RollingUpdate")
        not_supported(strategy, {"RollingUpdate", "OnDelete"}, at);
    else if (!strategy.has_rollingupdate())
        (at / "rollingUpdate").required();
    else
        check_rolling_update(strategy.rollingupdate(), at / "rollingUpdate");
}

void check_daemon_set(const DaemonSet& set, const Place& root) {
    const auto& spec = set.spec();
    const auto& selector = spec.selector();
    const Place at = root / "spec";
    check_selector(selector, at / "selector");
    const auto& labels = spec.template_().metadata().labels();
    if (const auto parsed = api::LabelSelector::from(selector))
        check_selected_labels(spec.has_selector() && parsed->matches(labels), labels, at);
    if (spec.has_selector() && is_empty(selector))
        (at / "selector")
            .invalid_json(api::to_json(selector), "empty selector is invalid for daemonset");
    check_endless(spec.template_(), at / "template", "DaemonSet");
    check_strategy(spec.updatestrategy(), at / "updateStrategy");
    (at / "minReadySeconds").is_not_negative(spec.minreadyseconds());
    (at / "revisionHistoryLimit").is_not_negative(spec.revisionhistorylimit());
}

void check_daemon_set_update(const DaemonSet& now, const DaemonSet& old, const Place& at) {
    selector_stands(now, old, at);
}

Cells daemon_set_cells(const api::apps::DaemonSet& d, const CellContext& c) {
    const auto& s = d.status();
    return {d.metadata().name(),
            s.desirednumberscheduled(),
            s.currentnumberscheduled(),
            s.numberready(),
            s.updatednumberscheduled(),
            s.numberavailable(),
            selector_text(d.spec().template_().spec().nodeselector()),
            age_of(d, c),
            container_names(d.spec().template_().spec()),
            container_images(d.spec().template_().spec()),
            selector_text(d.spec().selector())};
}

void complete_daemon_set(api::apps::DaemonSetSpec* object) {
    auto* strategy = object->mutable_updatestrategy();
    if (strategy->type().empty()) strategy->set_type("RollingUpdate");
    if (strategy->type() != "RollingUpdate") return;
    auto* rolling = strategy->mutable_rollingupdate();
    if (!rolling->has_maxunavailable()) *rolling->mutable_maxunavailable() = api::int_or_string(1);
    if (!rolling->has_maxsurge()) *rolling->mutable_maxsurge() = api::int_or_string(0);
}

}  // namespace

BuiltIn daemon_set_rules() {
    return {.facts = {.generation = true, .restores_annotations = true},
            .prepare = typed<prepare_daemon_set>,
            .prepare_update = typed<prepare_daemon_set_update>,
            .check = typed<check_daemon_set>,
            .check_update = typed<check_daemon_set_update>,
            .check_status = typed<check_daemon_set_status>,
            .warnings = typed<warn_of_template<DaemonSet>>,
            .defaults = {.constants = {{"apps.v1.DaemonSetSpec", "revisionHistoryLimit", "10"}},
                         .completions = {{"apps.v1.DaemonSet", typed<default_template_generation>},
                                         {"apps.v1.DaemonSetSpec", typed<complete_daemon_set>}}},
            .cells = typed<daemon_set_cells>};
}

}  // namespace kinds
