// The group authorization: questions about what somebody may do.

#include "api/names.h"
#include "api/proto/authorization_v1.pb.h"
#include "api/util.h"
#include "api/kinds/go_json.h"
#include "api/kinds/groups.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace {

using api::authorization::LocalSubjectAccessReview;
using api::authorization::ResourceAttributes;
using api::authorization::SelfSubjectAccessReview;
using api::authorization::SubjectAccessReview;

// Unknown operators pass: a newer authorizer may know them.
template <class Requirement>
void check_requirement(const Requirement& r, Place::Rule bad_key, const Place& at) {
    if (bad_key != nullptr)
        (at / "key").obeys(r.key(), bad_key);
    else if (r.key().empty())
        (at / "key").required("must be specified");
    for (int i = 0; bad_key != nullptr && i < r.values_size(); ++i)
        (at / "values")[i].obeys(r.values(i), api::bad_label_value);
    const std::string& op = r.operator_();
    if ((op == "In" || op == "NotIn") && r.values().empty())
        (at / "values").required("must be specified when `operator` is 'In' or 'NotIn'");
    if ((op == "Exists" || op == "DoesNotExist") && !r.values().empty())
        (at / "values")
            .forbidden("may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
}

// `bad_key`: null: any text will do.
template <class Selector>
void check_selector_asked(const Selector& selector, Place::Rule bad_key, const std::string& name,
                          const Place& attributes) {
    const Place at = attributes / name;
    const Place list = at / "requirements";
    if (!selector.rawselector().empty() && !selector.requirements().empty())
        (at / "rawSelector")
            .invalid(selector.rawselector(), "may not specified at the same time as requirements");
    if (selector.rawselector().empty() && selector.requirements().empty())
        list.required("when " + attributes.path() + "." + name +
                      " is specified, requirements or rawSelector is required");
    for (int i = 0; i < selector.requirements_size(); ++i)
        check_requirement(selector.requirements(i), bad_key, list[i]);
}

template <class Spec>
void check_attributes(const Spec& spec, const Place& at) {
    if (spec.has_resourceattributes() == spec.has_nonresourceattributes())
        at.invalid_json(
            spec.has_nonresourceattributes() ? go_json(spec.nonresourceattributes()) : "null",
            "exactly one of nonResourceAttributes or resourceAttributes must be "
            "specified");
    const ResourceAttributes& asked = spec.resourceattributes();
    const Place attributes = at / "resourceAttributes";
    if (asked.has_fieldselector())
        check_selector_asked(asked.fieldselector(), nullptr, "fieldSelector", attributes);
    if (asked.has_labelselector())
        check_selector_asked(asked.labelselector(), api::bad_qualified_name, "labelSelector",
                             attributes);
}

void check_subject(const api::authorization::SubjectAccessReviewSpec& spec, const Place& at) {
    check_attributes(spec, at);
    if (spec.user().empty() && spec.groups().empty())
        (at / "user").invalid("", "at least one of user or group must be specified");
}

// It has no metadata, but what clients set of their own accord.
void check_no_meta(api::meta::ObjectMeta m, const char* refusal, const Place& at) {
    const std::string sent = go_json(m);
    m.clear_managedfields();
    if (!api::equivalent(m, api::meta::ObjectMeta())) at.invalid_json(sent, refusal);
}

void check_self(const SelfSubjectAccessReview& review, const Place& at) {
    check_attributes(review.spec(), at / "spec");
    check_no_meta(review.metadata(), "must be empty", at / "metadata");
}

void check_other(const SubjectAccessReview& review, const Place& at) {
    check_subject(review.spec(), at / "spec");
    check_no_meta(review.metadata(), "must be empty", at / "metadata");
}

void check_local(const LocalSubjectAccessReview& review, const Place& at) {
    check_subject(review.spec(), at / "spec");
    api::meta::ObjectMeta m = review.metadata();
    m.clear_namespace_();
    check_no_meta(std::move(m), "must be empty except for namespace", at / "metadata");
    const auto& spec = review.spec();
    if (spec.has_resourceattributes() &&
        spec.resourceattributes().namespace_() != review.metadata().namespace_())
        (at / "spec" / "resourceAttributes" / "namespace")
            .invalid(spec.resourceattributes().namespace_(), "must match metadata.namespace");
    if (spec.has_nonresourceattributes())
        (at / "spec" / "nonResourceAttributes")
            .invalid_json(go_json(spec.nonresourceattributes()),
                          "disallowed on this kind of request");
}

}  // namespace

Rows authorization_kinds() {
    return {{"selfsubjectaccessreviews", {.check_new = typed<check_self>}},
            {"subjectaccessreviews", {.check_new = typed<check_other>}},
            {"localsubjectaccessreviews", {.check_new = typed<check_local>}}};
}

}  // namespace kinds
