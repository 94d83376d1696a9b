// PodTolerationRestriction: the default and the allowed tolerations of a namespace or the cluster.

#include <algorithm>

#include "api/codec/bounded.h"
#include "api/kinds/core/qos_class.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "api/util.h"
#include "apiserver/admission/config.h"
#include "apiserver/admission/plugin.h"
#include "apiserver/config/files.pb.h"

namespace apiserver {
namespace {

using api::core::Toleration;
using TolerationList = google::protobuf::RepeatedPtrField<Toleration>;

// Lists are compared pairwise.
base::Status check_length(const Admitting& write, const TolerationList& list) {
    if (list.size() <= 500) return {};
    return write.refuse("PodTolerationRestriction allows at most 500 tolerations");
}

// Whether `wide` makes `narrow` redundant.
bool subsumes(const Toleration& wide, const Toleration& narrow) {
    const bool any_value = wide.operator_() == "Exists";
    const bool same_operator = wide.operator_() == narrow.operator_() ||
                               (wide.operator_().empty() && narrow.operator_() == "Equal");
    const bool lasts =
        !wide.has_tolerationseconds() ||
        (narrow.has_tolerationseconds() && narrow.tolerationseconds() <= wide.tolerationseconds());
    return lasts && (wide.key() == narrow.key() || (any_value && wide.key().empty())) &&
           (wide.effect().empty() || wide.effect() == narrow.effect()) &&
           (any_value || (same_operator && wide.value() == narrow.value()));
}

bool any_subsumes(const TolerationList& list, const Toleration& narrow) {
    return std::ranges::any_of(list, [&](const auto& one) { return subsumes(one, narrow); });
}

const files::TolerationConfiguration& cluster_tolerations(const Admitting& write) {
    const auto& file = write.config().tolerations;
    return file ? *file : files::TolerationConfiguration::default_instance();
}

// The list in an annotation of the pod's namespace, or else `fallback`.
base::Result<TolerationList> namespace_tolerations(const Admitting& write, const std::string& name,
                                                   const TolerationList& fallback) {
    TRY(const auto found, write.registry.get_cached(api::resource_of<api::core::Namespace>(), "",
                                                    write.write.namespace_name));
    const std::string key = "scheduler.alpha.kubernetes.io/" + name;
    const auto object = found->pinned_object();
    if (!api::meta_of(*object).annotations().contains(key)) return fallback;
    const std::string text(api::annotation(*object, key));
    api::core::PodSpec parsed;
    if (!text.empty() && !api::from_json(R"({"tolerations":)" + text + "}", &parsed, api::Budget()))
        return api::internal("the namespace's annotation " + key + " is not a list of tolerations");
    TRY_VOID(check_length(write, parsed.tolerations()));
    return parsed.tolerations();
}

}  // namespace

base::Status add_namespace_tolerations(const Admitting& write) {
    auto* spec = write.object_as<api::core::Pod>()->mutable_spec();
    TolerationList added;
    if (!write.write.old) {
        TRY(added, namespace_tolerations(write, "defaultTolerations",
                                         cluster_tolerations(write).default_()));
    }
    if (kinds::qos_class(*spec) != "BestEffort") {
        Toleration* pressure = added.Add();
        pressure->set_key("node.kubernetes.io/memory-pressure");
        pressure->set_operator_("Exists");
        pressure->set_effect("NoSchedule");
    }
    if (added.empty()) return {};
    TolerationList* kept = spec->mutable_tolerations();
    TRY_VOID(check_length(write, *kept));
    // An update may not remove a toleration, even a redundant one.
    TolerationList all = write.write.old ? TolerationList() : std::exchange(*kept, {});
    all.MergeFrom(added);
    for (const Toleration& one : all) {
        const auto is_wider = [&](const auto& other) {
            return subsumes(other, one) && !subsumes(one, other);
        };
        if (!any_subsumes(*kept, one) && std::ranges::none_of(all, is_wider)) *kept->Add() = one;
    }
    return {};
}

base::Status check_allowed_tolerations(const Admitting& write) {
    const auto& own = write.object_as<api::core::Pod>()->spec().tolerations();
    if (own.empty()) return {};
    TRY(const auto allowed, namespace_tolerations(write, "tolerationsWhitelist",
                                                  cluster_tolerations(write).whitelist()));
    if (allowed.empty()) return {};
    TRY_VOID(check_length(write, own));
    for (const Toleration& one : own)
        if (!any_subsumes(allowed, one))
            return api::unclassified("the toleration " + api::to_json(one) +
                                     " is not in the whitelist of the namespace or cluster");
    return {};
}

}  // namespace apiserver
