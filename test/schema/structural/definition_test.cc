#include "api/schema/structural/definition.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/file.h"
#include "test/schema/structural/support.h"
#include "test/support/source_root.h"

namespace {

using api::structural::Definition;
using api::structural::FieldErrors;
using structural_test::message;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Definition from_file(const std::string& name) {
    const auto text =
        base::read_file(source_root() + "/test/data/crds/" + name + ".yaml");
    CHECK(text.has_value(), "{}", name);
    return message<Definition>(*text);
}

std::vector<std::string> errors_of(Definition definition, const Definition* old = nullptr) {
    api::structural::set_defaults(&definition);
    if (old != nullptr) *definition.mutable_status() = old->status();
    api::structural::record_stored_version(&definition);
    FieldErrors errors;
    api::structural::validate(definition, old, &errors);
    return structural_test::texts(errors);
}

// A small definition that is right.
Definition widgets() {
    return message<Definition>(R"(
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions:
  - {name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}
)");
}

// The same with another schema.
Definition widgets(std::string_view schema) {
    Definition out = widgets();
    *out.mutable_spec()->mutable_versions(0)->mutable_schema()->mutable_openapiv3schema() =
        message<api::structural::Props>(schema);
    return out;
}

TEST(Definition, RealShapesAreRight) {
    EXPECT_THAT(errors_of(from_file("certificates")), IsEmpty());
    EXPECT_THAT(errors_of(from_file("monitors")), IsEmpty());
    EXPECT_THAT(errors_of(from_file("routes")), IsEmpty());
}

TEST(Definition, NamesFollowFromTheKind) {
    Definition d = widgets();
    api::structural::set_defaults(&d);
    api::structural::record_stored_version(&d);
    EXPECT_EQ(d.spec().names().singular(), "widget");
    EXPECT_EQ(d.spec().names().listkind(), "WidgetList");
    EXPECT_EQ(d.spec().conversion().strategy(), "None");
    EXPECT_THAT(d.status().storedversions(), ElementsAre("v1"));
    api::structural::record_stored_version(&d);
    EXPECT_EQ(d.status().storedversions_size(), 1);
}

TEST(Definition, SpecMustBeComplete) {
    const struct {
        std::function<void(Definition*)> change;
        std::vector<std::string> errors;
    } kCases[] = {
        {[](Definition* d) { d->mutable_metadata()->set_name("a"); },
         {R"(metadata.name: Invalid value: "a": must be spec.names.plural+"."+spec.group)"}},
        {[](Definition* d) { d->mutable_spec()->clear_scope(); }, {"spec.scope: Required value"}},
        {[](Definition* d) { d->mutable_spec()->set_scope("Galaxy"); },
         {R"(spec.scope: Unsupported value: "Galaxy": supported values: "Cluster", "Namespaced")"}},
        {[](Definition* d) { d->mutable_spec()->mutable_names()->set_listkind("Widget"); },
         {R"(spec.names.listKind: Invalid value: "Widget": kind and listKind may not be the same)"}},
        {[](Definition* d) { d->mutable_spec()->mutable_versions(0)->clear_schema(); },
         {"spec.versions[0].schema.openAPIV3Schema: Required value"}},
        {[](Definition* d) {
             auto* column = d->mutable_spec()->mutable_versions(0)->add_additionalprintercolumns();
             column->set_name("X");
             column->set_type("text");
             column->set_jsonpath("spec");
         },
         {R"(spec.additionalPrinterColumns[0].type: Invalid value: "text": must be one of boolean,date,integer,number,string)",
          R"(spec.additionalPrinterColumns[0].JSONPath: Invalid value: "spec": must be a simple json path starting with .)"}},
        {[](Definition* d) {
             auto* scale =
                 d->mutable_spec()->mutable_versions(0)->mutable_subresources()->mutable_scale();
             scale->set_specreplicaspath(".status.replicas");
         },
         {R"(spec.subresources.scale.specReplicasPath: Invalid value: ".status.replicas": should be a json path under .spec)",
          "spec.subresources.scale.statusReplicasPath: Required value"}},
        {[](Definition* d) { d->mutable_spec()->mutable_versions(0)->set_deprecationwarning("x"); },
         {R"(spec.versions[0].deprecationWarning: Invalid value: "x": can only be set for deprecated versions)"}},
        {[](Definition* d) { d->mutable_spec()->set_preserveunknownfields(true); },
         {"spec.preserveUnknownFields: Invalid value: true: cannot set to true, set "
          "x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead"}},
        {[](Definition* d) { d->mutable_spec()->mutable_conversion()->set_strategy("Webhook"); },
         {"spec.conversion.webhookClientConfig: Required value: required when strategy is set to "
          "Webhook",
          "spec.conversion.conversionReviewVersions: Required value"}},
        {[](Definition* d) {
             auto* conversion = d->mutable_spec()->mutable_conversion();
             conversion->set_strategy("Webhook");
             conversion->mutable_webhook()->add_conversionreviewversions("v2");
             conversion->mutable_webhook()->mutable_clientconfig()->set_url("http://a.b/c?d");
         },
         {R"(spec.conversion.webhookClientConfig.url: Invalid value: "http": 'https' is the only allowed URL scheme; desired format: https://host[/path])",
          R"(spec.conversion.webhookClientConfig.url: Invalid value: "d": query parameters are not permitted in the URL)",
          R"(spec.conversion.conversionReviewVersions: Invalid value: ["v2"]: must include at least one of v1, v1beta1)"}},
    };
    for (const auto& c : kCases) {
        Definition d = widgets();
        c.change(&d);
        EXPECT_EQ(errors_of(d), c.errors) << c.errors[0];
    }
}

TEST(Definition, ExactlyOneVersionIsStored) {
    Definition d = widgets();
    *d.mutable_spec()->add_versions() = d.spec().versions(0);
    const auto errors = errors_of(d);
    ASSERT_EQ(errors.size(), 2U);
    EXPECT_THAT(errors[0], HasSubstr("must contain unique version names"));
    EXPECT_THAT(errors[1], HasSubstr("must have exactly one version marked as storage version"));
}

TEST(Definition, SchemasHaveRulesOfTheirOwn) {
    const std::string at = "spec.validation.openAPIV3Schema";
    const struct {
        const char* schema;
        std::vector<std::string> errors;
    } kCases[] = {
        {"{type: object, properties: {a: {type: text}}}",
         {at +
          R"(.properties[a].type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string")"}},
        {"{type: object, properties: {a: {type: array, uniqueItems: true, items: {type: string}}}}",
         {at + ".properties[a].uniqueItems: Forbidden: uniqueItems cannot be set to true since the "
               "runtime complexity becomes quadratic"}},
        {"{type: object, properties: {a: {type: object, properties: {b: {type: string}}, "
         "additionalProperties: {type: string}}}}",
         {at +
          ".properties[a].additionalProperties: Forbidden: additionalProperties and properties are "
          "mutual exclusive"}},
        {"{type: object, properties: {a: {type: integer, default: x}}}",
         {at +
          R"(.properties[a].default: Invalid value: "string":  in body must be of type integer: "string")"}},
        {"{type: object, properties: {a: {type: object, default: {b: 1}}}}",
         {at + R"(.properties[a].default: Invalid value: {"b":1}: must not have unknown fields)"}},
        {"{type: object, properties: {metadata: {type: object, default: {}}}}",
         {at + ".properties[metadata].default: Forbidden: must not be set in top-level metadata"}},
        // What is a part of an embedded resource's type or metadata must make a good one.
        {"{type: object, properties: {a: {type: object, x-kubernetes-embedded-resource: true, "
         "properties: {kind: {type: string, default: 'A b'}, metadata: {type: object, properties: "
         "{name: "
         "{type: string, default: x}}}}}}}",
         {at +
          R"(.properties[a].properties[kind].default: Invalid value: "A b": must result in valid metadata: kind: Invalid value: "A b": may have mixed case, but should otherwise match: a DNS-1035 label must consist of lower case alphanumeric characters or '-', start with an alphabetic character, and end with an alphanumeric character (e.g. 'my-name',  or 'abc-123', regex used for validation is '[a-z]([-a-z0-9]*[a-z0-9])?'))"}},
        {"{type: object, properties: {a: {type: array, x-kubernetes-list-type: map, items: {type: "
         "object}}}}",
         {at + ".properties[a].x-kubernetes-list-map-keys: Required value: must not be empty if "
               "x-kubernetes-list-type is map"}},
        {"{type: object, properties: {a: {type: array, x-kubernetes-list-type: map, "
         "x-kubernetes-list-map-keys: [k, l], items: {type: object, properties: {k: {type: "
         "string}}}}}}",
         {at + ".properties[a].items.properties[k].default: Required value: this property is in "
               "x-kubernetes-list-map-keys, so it must have a default or be a required property",
          at +
              R"(.properties[a].x-kubernetes-list-map-keys: Invalid value: ["k","l"]: entries must all be names of item properties)"}},
        {"{type: object, properties: {a: {type: array, x-kubernetes-list-type: set, items: {type: "
         "object}}}}",
         {at +
          ".properties[a].items.x-kubernetes-map-type: Invalid value: null: must be atomic as item "
          "of a list with x-kubernetes-list-type=set"}},
        {"{type: object, nullable: true}",
         {at + ".nullable: Forbidden: nullable cannot be true at the root"}},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(errors_of(widgets(c.schema)), c.errors) << c.schema;
}

TEST(Definition, WhatIsEstablishedKeepsItsNames) {
    Definition old = widgets();
    api::structural::set_defaults(&old);
    api::structural::record_stored_version(&old);
    Definition d = old;
    d.mutable_spec()->set_scope("Cluster");
    d.mutable_spec()->mutable_names()->set_plural("gadgets");
    EXPECT_THAT(errors_of(d, &old),
                ElementsAre(R"(spec.names.plural: Invalid value: "gadgets": field is immutable)"));
    auto* condition = old.mutable_status()->add_conditions();
    condition->set_type("Established");
    condition->set_status("True");
    EXPECT_THAT(errors_of(d, &old),
                ElementsAre(R"(spec.scope: Invalid value: "Cluster": field is immutable)",
                            R"(spec.names.plural: Invalid value: "gadgets": field is immutable)"));
    // A version that was stored stays.
    d = old;
    d.mutable_spec()->mutable_versions(0)->set_name("v2");
    const auto errors = errors_of(d, &old);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0],
                HasSubstr("status.storedVersions[0]: Invalid value: \"v1\": missing from "
                          "spec.versions"));
}

TEST(Definition, GroupsOfKubernetesNeedAnApproval) {
    Definition d = widgets();
    d.mutable_spec()->set_group("x.k8s.io");
    d.mutable_metadata()->set_name("widgets.x.k8s.io");
    const auto errors = errors_of(d);
    ASSERT_EQ(errors.size(), 1U);
    EXPECT_THAT(errors[0],
                HasSubstr("Required value: protected groups must have approval annotation "
                          "\"api-approved.kubernetes.io\""));
    auto& annotations = *d.mutable_metadata()->mutable_annotations();
    annotations["api-approved.kubernetes.io"] =
        "https://github.com/kubernetes/enhancements/pull/1111";
    EXPECT_THAT(errors_of(d), IsEmpty());
    annotations["api-approved.kubernetes.io"] = "unapproved, experimental";
    EXPECT_THAT(errors_of(d), IsEmpty());
    annotations["api-approved.kubernetes.io"] = "yes";
    EXPECT_EQ(errors_of(d).size(), 1U);
}

TEST(Definition, FormatsThatNobodyChecksAreWarnedOf) {
    const Definition d = widgets(
        "{type: object, properties: {a: {type: string, format: semver}, b: {type: array, "
        "x-kubernetes-list-type: set, items: {type: object, x-kubernetes-map-type: atomic}}}}");
    EXPECT_THAT(api::structural::warnings(d, nullptr),
                ElementsAre(R"(unrecognized format "semver")",
                            HasSubstr("x-kubernetes-list-type: set for items of type \"object\"")));
    EXPECT_THAT(api::structural::warnings(d, &d), IsEmpty());
}

}  // namespace
