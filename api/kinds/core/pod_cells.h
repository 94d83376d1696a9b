#pragma once
// A pod's row in a table.

#include "api/v1.h"
#include "api/kinds/cells.h"

namespace k8s::io::api::core::v1 {
class Pod;
}

namespace kinds {

Cells pod_cells(const api::core::Pod& pod, const CellContext& context);
// The serialized pod without the parts of its spec that pod_cells() does not read.
std::string pod_outline(std::string_view pod);

}  // namespace kinds
