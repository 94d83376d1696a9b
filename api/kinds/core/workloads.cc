#include "api/kinds/core/workloads.h"

#include <fmt/format.h>

#include "api/names.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/kinds/core/pod_spec.h"

namespace kinds {

void check_endless(const api::core::PodTemplateSpec& pod_template, const Place& at,
                   std::string_view kind, const std::set<std::string>& claimed) {
    check_template(pod_template, at, claimed);
    const auto& pod = pod_template.spec();
    (at / "spec" / "restartPolicy").is_one_of(pod.restartpolicy(), {"Always"});
    if (pod.has_activedeadlineseconds())
        (at / "spec" / "activeDeadlineSeconds")
            .forbidden(fmt::format("activeDeadlineSeconds in {} is not Supported", kind));
}

void check_selected_labels(bool matches, const api::Labels& labels, const Place& spec) {
    if (!matches)
        (spec / "template" / "metadata" / "labels")
            .invalid_json(labels.empty() ? "null" : api::labels_text(labels),
                          "`selector` does not match template `labels`");
}

bool is_empty(const api::meta::LabelSelector& selector) {
    return selector.matchlabels().empty() && selector.matchexpressions().empty();
}

Warnings name_warnings(const api::meta::ObjectMeta& meta) {
    const std::string wrong = api::bad_dns1123_label(meta.name());
    if (wrong.empty()) return {};
    return {
        fmt::format("metadata.name: this is used in Pod names and hostnames, which can result "
                    "in surprising behavior; a DNS label is recommended: [{}]",
                    wrong)};
}

}  // namespace kinds
