// A Binding: the wish that a pod runs on a node. What it says of the pod's metadata is merged into
// that.

#include "api/names.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/ungated.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/core.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

void check_binding(const api::core::Binding& binding, const Place& at) {
    const Place target = at / "target";
    const std::string& kind = binding.target().kind();
    if (!kind.empty() && kind != "Node") (target / "kind").not_supported(kind, {"Node", "<empty>"});
    if (!binding.target().name().empty() && !api::has_change("BindingValidation")) return;
    (target / "name").needs(binding.target().name(), api::bad_dns1123_subdomain);
    const Place metadata = at / "metadata";
    check_annotation_keys(binding.metadata().annotations(), metadata / "annotations");
    check_labels(binding.metadata().labels(), metadata / "labels");
}

}  // namespace

BuiltIn binding_rules() {
    return {.check_new = typed<check_binding>};
}

}  // namespace kinds
