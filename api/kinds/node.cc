// The group node: runtime classes.

#include <array>
#include <boost/algorithm/string/replace.hpp>
#include <set>

#include "api/names.h"
#include "api/proto/core_v1_reference.pb.h"
#include "api/proto/node_v1.pb.h"
#include "api/util.h"
#include "api/kinds/cells.h"
#include "api/kinds/core/pod_spec.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/core/warnings.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::node::RuntimeClass;

void check_scheduling(const api::node::Scheduling& scheduling, const Place& at) {
    const auto& all = scheduling.tolerations();
    const Place list = at / "tolerations";
    check_labels(scheduling.nodeselector(), at / "nodeSelector");
    check_tolerations(all, list);
    std::set<std::array<std::string_view, 4>> seen;
    for (int i = 0; i < all.size(); ++i)
        if (!seen.insert({all[i].key(), all[i].operator_(), all[i].value(), all[i].effect()}).second)
            list[i].duplicate_json(go_json(all[i]));
}

std::string bad_handler(std::string_view name) {
    return boost::replace_first_copy(api::bad_dns1123_label(name), "63 characters", "63 bytes");
}

void check_class(const RuntimeClass& one, const Place& at) {
    (at / "handler").needs(one.handler(), bad_handler);
    const Place limits = at / "overhead" / "limits";
    for (const auto& [resource, amount] : one.overhead().podfixed())
        check_container_resource(resource, amount, limits.key(resource));
    if (one.has_scheduling()) check_scheduling(one.scheduling(), at / "scheduling");
}

void check_class_update(const RuntimeClass& now, const RuntimeClass& old, const Place& at) {
    if (now.handler() != old.handler()) (at / "handler").changed();
}

Warnings runtime_class_warnings(const RuntimeClass& one, const RuntimeClass* /*old*/) {
    Warnings out;
    for (const auto key : names_of(one.scheduling().nodeselector()))
        if (const auto text = old_label(key); !text.empty())
            out.push_back(fmt::format("scheduling.nodeSelector: {}", text));
    return out;
}

Cells runtime_class_cells(const api::node::RuntimeClass& object, const CellContext& c) {
    return {object.metadata().name(), object.handler(), age_of(object, c)};
}

}  // namespace

Rows node_kinds() {
    return {{"runtimeclasses",
             {.facts = {.create_on_update = true, .unconditional_update = false},
              .check = typed<check_class>,
              .check_update = typed<check_class_update>,
              .warnings = typed<runtime_class_warnings>,
              .cells = typed<runtime_class_cells>}}};
}

}  // namespace kinds
