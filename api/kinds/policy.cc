// The group policy: disruption budgets.

#include "api/names.h"
#include "api/proto/intstr.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/quantity.h"
#include "api/kinds/cells.h"
#include "api/kinds/conditions.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::policy::PodDisruptionBudget;

void check_budget(const PodDisruptionBudget& budget, const Place& root) {
    const auto& spec = budget.spec();
    const Place at = root / "spec";
    if (spec.has_minavailable() && spec.has_maxunavailable())
        at.invalid_json(go_json(spec), "minAvailable and maxUnavailable cannot be both set");
    if (spec.has_minavailable()) check_part(spec.minavailable(), at / "minAvailable");
    if (spec.has_maxunavailable()) check_part(spec.maxunavailable(), at / "maxUnavailable");
    check_selector(spec.selector(), at / "selector");
    if (spec.has_unhealthypodevictionpolicy())
        (at / "unhealthyPodEvictionPolicy")
            .is_one_of(spec.unhealthypodevictionpolicy(), {"AlwaysAllow", "IfHealthyBudget"});
}

void check_budget_status(const PodDisruptionBudget& now, const PodDisruptionBudget& /*old*/,
                         const Place& root) {
    const auto& s = now.status();
    const Place at = root / "status";
    check_conditions(s.conditions(), at / "conditions");
    check_counts({{"disruptionsAllowed", s.disruptionsallowed()},
                  {"currentHealthy", s.currenthealthy()},
                  {"desiredHealthy", s.desiredhealthy()},
                  {"expectedPods", s.expectedpods()}},
                 at);
}

Cells budget_cells(const api::policy::PodDisruptionBudget& p, const CellContext& c) {
    return {p.metadata().name(),
            p.spec().has_minavailable() ? api::to_string(p.spec().minavailable()) : "N/A",
            p.spec().has_maxunavailable() ? api::to_string(p.spec().maxunavailable()) : "N/A",
            p.status().disruptionsallowed(), age_of(p, c)};
}

}  // namespace

Rows policy_kinds() {
    return {{"poddisruptionbudgets",
             {.facts = {.generation = true,
                        .unconditional_update = false,
                        .bad_name = api::bad_path_segment},
              .check = typed<check_budget>,
              .check_status = typed<check_budget_status>,
              .cells = typed<budget_cells>}}};
}

}  // namespace kinds
