// The group coordination: leases.

#include "api/proto/coordination_v1.pb.h"
#include "kinds/cells.h"
#include "kinds/groups.h"

namespace kinds {

namespace {

using api::coordination::Lease;

// Those of a strategy that is not on: who writes them is told nothing.
void drop_strategy(Lease* lease) {
    lease->mutable_spec()->clear_strategy();
    lease->mutable_spec()->clear_preferredholder();
}

void prepare_lease_update(Lease* now, const Lease& old, std::string_view /*subresource*/) {
    if (!old.spec().has_strategy() && !old.spec().has_preferredholder()) drop_strategy(now);
}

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
              .prepare = typed<drop_strategy>,
              .prepare_update = typed<prepare_lease_update>,
              .check = typed<check_lease>,
              .cells = typed<lease_cells>}}};
}

}  // namespace kinds
