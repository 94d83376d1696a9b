// The group scheduling: priority classes.

#include "api/kinds/scheduling.h"

#include <fmt/format.h>

#include "api/proto/scheduling_v1.pb.h"
#include "api/kinds/cells.h"
#include "api/kinds/groups.h"

namespace kinds {

namespace {

using api::scheduling::PriorityClass;

// Their generation does not count.
void prepare_class(PriorityClass* made) {
    made->mutable_metadata()->set_generation(1);
}

// "" for one of the two that the server makes itself.
std::string bad_system_class(const PriorityClass& wanted) {
    const std::string& name = wanted.metadata().name();
    for (const auto& known : system_priorities()) {
        if (known.name != name) continue;
        if (wanted.value() != known.value)
            return fmt::format("value of {} PriorityClass must be {}", name, known.value);
        return wanted.globaldefault()
                   ? fmt::format("globalDefault of {} PriorityClass must be false", name)
                   : std::string();
    }
    return name + " is not a known system priority class";
}

void check_class(const PriorityClass& wanted, const Place& at) {
    constexpr std::int32_t kHighestOfUsers = 1'000'000'000;
    if (wanted.metadata().name().starts_with("system-")) {
        if (const auto wrong = bad_system_class(wanted); !wrong.empty())
            (at / "metadata" / "name")
                .forbidden(
                    "priority class names with 'system-' prefix are reserved for system use "
                    "only. error: " +
                    wrong);
    } else if (wanted.value() > kHighestOfUsers) {
        (at / "value")
            .forbidden(fmt::format("maximum allowed value of a user defined priority is {}",
                                   kHighestOfUsers));
    }
    if (wanted.has_preemptionpolicy())
        (at / "preemptionPolicy")
            .needs_one_of(wanted.preemptionpolicy(), {"PreemptLowerPriority", "Never"});
}

void check_class_update(const PriorityClass& now, const PriorityClass& before, const Place& at) {
    if (now.value() != before.value()) (at / "value").forbidden("may not be changed in an update.");
    if (now.preemptionpolicy() != before.preemptionpolicy())
        (at / "preemptionPolicy").invalid(now.preemptionpolicy(), "field is immutable");
}

Cells priority_class_cells(const api::scheduling::PriorityClass& p, const CellContext& c) {
    return {p.metadata().name(), p.value(), p.globaldefault(), age_of(p, c), p.preemptionpolicy()};
}

}  // namespace

const std::vector<SystemPriority>& system_priorities() {
    static const std::vector<SystemPriority> all = {
        {"system-node-critical", 2'000'001'000,
         "For pods without which their node does not work; they must not be moved elsewhere."},
        {"system-cluster-critical", 2'000'000'000,
         "For pods without which the cluster does not work; they may be moved to another node."},
    };
    return all;
}

Rows scheduling_kinds() {
    return {{"priorityclasses",
             {.prepare = typed<prepare_class>,
              .check_new = typed<check_class>,
              .check_update = typed<check_class_update>,
              .defaults = {.constants = {{"scheduling.v1.PriorityClass", "preemptionPolicy",
                                          "PreemptLowerPriority"}}},
              .cells = typed<priority_class_cells>}}};
}

}  // namespace kinds
