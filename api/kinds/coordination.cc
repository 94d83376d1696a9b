// The group coordination: leases.

#include "api/proto/coordination_v1.pb.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"

namespace kinds {

namespace {

using api::coordination::Lease;

void check_lease(const Lease& lease, const Place& root) {
    const auto& spec = lease.spec();
    const Place at = root / "spec";
    if (spec.has_leasedurationseconds() && spec.leasedurationseconds() <= 0)
        (at / "leaseDurationSeconds")
            .invalid_number(spec.leasedurationseconds(), "must be greater than 0");
    (at / "leaseTransitions").is_not_negative(spec.leasetransitions());
}

Cells lease_cells(const api::coordination::Lease& object, const CellContext& c) {
    return {object.metadata().name(), object.spec().holderidentity(), age_of(object, c)};
}

}  // namespace

Rows coordination_kinds() {
    return {{"leases",
             {.facts = {.create_on_update = true,
                        .unconditional_update = false,
                        .is_heartbeat = true},
              .check = typed<check_lease>,
              .cells = typed<lease_cells>}}};
}

}  // namespace kinds
