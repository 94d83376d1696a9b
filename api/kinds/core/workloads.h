#pragma once
// What the kinds that keep pods running have in common. Pure.

#include <set>
#include <string>
#include <string_view>

#include "api/codec/json.h"
#include "api/selector.h"
#include "api/util.h"
#include "api/v1.h"
#include "api/kinds/core/pod_warnings.h"
#include "api/kinds/kind_rules.h"
#include "api/kinds/place.h"
#include "api/kinds/shared.h"

namespace k8s::io::api::core::v1 {
class PodTemplateSpec;
}

namespace kinds {

// How messages call a kind, and a selector of it that cannot be read.
struct Called {
    std::string_view kind;             // "ReplicaSet"
    std::string_view selector;         // "deployment"
    std::string_view broken_selector;  // "invalid label selector"
};

// A template of pods that run for good. `kind`: as messages call it. `claimed`: volumes that each
// pod gets beside its own.
void check_endless(const api::core::PodTemplateSpec& pod_template, const Place& at,
                   std::string_view kind, const std::set<std::string>& claimed = {});
// Whether a workload at `spec` selects what it makes.
void check_selected_labels(bool matches, const api::Labels& labels, const Place& spec);
bool is_empty(const api::meta::LabelSelector& selector);

// The selector of a workload at `at`, and the template that it selects: that is not looked at
// where the selector cannot be read.
template <class Spec>
void check_selected(const Spec& spec, const Place& at, const Called& called,
                    const std::set<std::string>& claimed = {}) {
    const Place place = at / "selector";
    const auto& selector = spec.selector();
    if (!spec.has_selector()) {
        place.required();
    } else {
        check_selector(selector, place);
        if (is_empty(selector))
            place.invalid_json(api::to_json(selector),
                               "empty selector is invalid for " + std::string(called.selector));
    }
    const auto parsed = api::LabelSelector::from(selector);
    if (!parsed)
        return place.invalid_json(api::to_json(selector), std::string(called.broken_selector));
    // One that is not there selects nothing.
    const auto& labels = spec.template_().metadata().labels();
    check_selected_labels(spec.has_selector() && parsed->matches(labels), labels, at);
    check_endless(spec.template_(), at / "template", called.kind, claimed);
}

// At the object: it keeps the pods that it has.
template <class T>
void selector_stands(const T& now, const T& old, const Place& at) {
    const auto& selector = now.spec().selector();
    if (!api::same(selector, old.spec().selector()))
        (at / "spec" / "selector").invalid_json(api::to_json(selector), "field is immutable");
}

// Of a new workload whose pods are named after it.
Warnings name_warnings(const api::meta::ObjectMeta& meta);
// Of its template, where that is new or may have changed.
template <class T>
Warnings warn_of_template(const T& object, const T* old) {
    if (old != nullptr && object.metadata().generation() == old->metadata().generation()) return {};
    return template_warnings(object.spec().template_(), "spec.template");
}
template <class T>
Warnings warn_of_name_and_template(const T& object, const T* old) {
    Warnings out = old == nullptr ? name_warnings(object.metadata()) : Warnings();
    for (auto& text : warn_of_template(object, old))
        out.push_back(std::move(text));
    return out;
}

}  // namespace kinds
