// x-kubernetes-validations: of definitions, and on objects.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/file.h"
#include "base/virtual_time.h"
#include "api/schema/cel/deadline.h"
#include "api/schema/structural/field_path.h"
#include "test/schema/structural/support.h"
#include "test/support/source_root.h"

namespace {

using api::structural::Definition;
using api::structural::FieldErrors;
using api::structural::Schema;
using structural_test::object;
using structural_test::schema;
using structural_test::texts;
using testing::ElementsAre;
using testing::IsEmpty;

std::shared_ptr<const Schema> routes() {
    const auto text = base::read_file(source_root() + "/test/data/crds/routes.yaml");
    CHECK(text.has_value());
    const auto definition = structural_test::message<Definition>(*text);
    return Schema::make(&definition.spec().versions(0).schema().openapiv3schema());
}

std::vector<std::string> check(const Schema& s, const std::string& now,
                               const char* before = nullptr) {
    auto o = object(now);
    s.set_defaults(&o);
    FieldErrors errors;
    if (before == nullptr) {
        s.validate(o, nullptr, &errors);
    } else {
        const auto old = object(before);
        s.validate(o, &old, &errors);
    }
    return texts(errors);
}

TEST(Rules, HoldForObjects) {
    const auto s = routes();
    const struct {
        const char* rules;
        std::vector<std::string> errors;
    } kCases[] = {
        {"[{name: a, path: {value: /x}}, {name: b}, {}]", {}},
        {"[{name: a}, {name: a}]", {"spec.rules: Invalid value: names of rules must be unique"}},
        {"[{path: {value: x}}]",
         {"spec.rules[0].path.value: Invalid value: value must be an absolute path and start with "
          "'/' "
          "when type is 'Exact' or 'PathPrefix'"}},
        {"[{path: {type: RegularExpression, value: x}}]", {}},
        {"[{path: {type: Exact, value: /a//b}}]",
         {"spec.rules[0].path: Forbidden: must not contain // in /a//b"}},
        {"[{backendRefs: [{name: a, port: 1}], filters: [{type: RequestRedirect}]}]",
         {"spec.rules[0]: Invalid value: RequestRedirect filter must not be used together with "
          "backendRefs"}},
        // What is wrong otherwise comes first.
        {"[{path: {type: Other, value: x}}]",
         {R"(spec.rules[0].path.type: Unsupported value: "Other": supported values: "Exact", "PathPrefix", "RegularExpression")",
          "<nil>: Invalid value: null: some validation rules were not checked because the object "
          "was "
          "invalid; correct the existing errors to complete validation"}},
    };
    for (const auto& c : kCases)
        EXPECT_EQ(check(*s, "{spec: {rules: " + std::string(c.rules) + "}}"), c.errors) << c.rules;
}

TEST(Rules, CompareWithWhatWasThere) {
    const auto s = routes();
    EXPECT_THAT(check(*s, "{spec: {class: a}}"), IsEmpty());
    EXPECT_THAT(check(*s, "{spec: {class: a}}", "{spec: {class: a}}"), IsEmpty());
    EXPECT_THAT(check(*s, "{spec: {class: b}}", "{spec: {class: a}}"),
                ElementsAre("spec: Invalid value: class is immutable"));
    // A rule that is younger than the object lets pass what stays as it is.
    EXPECT_THAT(check(*s, "{spec: {class: a, rules: [{path: {value: x, type: Exact}}]}}",
                      "{spec: {class: a, rules: [{path: {value: x, type: Exact}}]}}"),
                IsEmpty());
}

TEST(Rules, OldValuesMayBeOptional) {
    const auto s = schema(
        "{type: object, properties: {'n': {type: integer, x-kubernetes-validations: [{rule: "
        "'!oldSelf.hasValue() || self >= oldSelf.value()', optionalOldSelf: true, message: must "
        "not "
        "shrink}, {rule: 'oldSelf.hasValue() || self == 0', optionalOldSelf: true, message: begins "
        "with 0}]}}}");
    EXPECT_THAT(check(*s, "{'n': 0}"), IsEmpty());
    EXPECT_THAT(check(*s, "{'n': 1}"), ElementsAre("n: Invalid value: 1: begins with 0"));
    EXPECT_THAT(check(*s, "{'n': 2}", "{'n': 3}"),
                ElementsAre("n: Invalid value: 2: must not shrink"));
}

TEST(Rules, SeeWhatTheSchemaSays) {
    const auto s = schema(R"(
type: object
x-kubernetes-validations:
- rule: "self.metadata.name.startsWith('x') && self.kind == 'K'"
- rule: "self.at > timestamp('2024-01-01T00:00:00Z') && self.__for__.getHours() == 2"
- rule: "self.data == b'hi'"
- rule: "self.ratio > 1.5 && type(self.ratio) == double"
- rule: "type(self.port) == string ? self.port == 'http' : self.port == 80"
- rule: "self.set == ['b', 'a'] && self.a__dash__b.k == 1 && self.set + ['a'] == ['a', 'b']"
properties:
  at: {type: string, format: date-time}
  for: {type: string, format: duration}
  data: {type: string, format: byte}
  ratio: {type: number}
  port: {x-kubernetes-int-or-string: true}
  set: {type: array, x-kubernetes-list-type: set, items: {type: string}}
  a-b: {type: object, additionalProperties: {type: integer}}
)");
    EXPECT_THAT(
        check(*s,
              "{kind: K, metadata: {name: xy}, at: '2024-05-01T00:00:00Z', for: 2h, ratio: 2, "
              "data: aGk=, port: 80, set: [a, b], a-b: {k: 1}}"),
        IsEmpty());
}

TEST(Rules, FieldPathsMayQuoteNames) {
    const auto s = schema(R"(
type: object
x-kubernetes-validations:
- {rule: "false", message: bad, fieldPath: ".m['a.b']"}
- {rule: "false", message: bad, fieldPath: "['x.y']"}
- {rule: "false", message: bad, fieldPath: "['q\\'']"}
- {rule: "false", message: bad, fieldPath: .m.k}
properties:
  m: {type: object, additionalProperties: {type: string}}
  x.y: {type: string}
  q': {type: string}
)");
    EXPECT_THAT(check(*s, "{}"),
                ElementsAre("m[a.b]: Invalid value: bad", "x.y: Invalid value: bad",
                            "q': Invalid value: bad", "m[k]: Invalid value: bad"));
    for (const char* path : {".m[0]", ".m['a", ".m['a'x]", ".m['\\z']", "['nope']", ".m['a']b"})
        EXPECT_FALSE(api::structural::find_field(path, s->root())) << path;
}

TEST(Rules, ThatFailThemselvesAreTold) {
    const auto s = schema(
        "{type: object, properties: {l: {type: array, items: {type: integer}, "
        "x-kubernetes-validations: "
        "[{rule: 'self[5] == 1'}, {rule: 'self.all(a, self.all(b, self.all(c, a + b + c >= 0)))', "
        "message: too much}]}}}");
    std::string list = "0";
    for (int i = 0; i < 200; ++i)
        list += ", 1";
    EXPECT_THAT(
        check(*s, "{l: [1]}"),
        ElementsAre(
            R"(l: Invalid value: "array": index out of bounds: 5 evaluating rule: self[5] == 1)"));
    EXPECT_THAT(
        check(*s, "{l: [" + list + "]}"),
        ElementsAre(
            R"(l: Invalid value: "array": 'operation cancelled: actual cost limit exceeded': )"
            "no further validation rules will be run due to call cost exceeds limit for "
            "rule: too much"));
}

TEST(Rules, ThatRunOutOfTimeDoNotFreezeAnObject) {
    const base::VirtualTime time(1);
    const auto s = schema(
        "{type: object, properties: {"
        "spec: {type: integer, x-kubernetes-validations: [{rule: 'lists.range(self).all(x, true)', "
        "message: slow}]}, "
        "status: {type: integer, x-kubernetes-validations: [{rule: self > 0}]}}}");
    const auto update = [&](const char* now) {
        api::cel::Deadline deadline(std::chrono::milliseconds(1));
        const api::cel::Deadline::Scope scope(deadline);
        return check(*s, now, "{metadata: {finalizers: [a]}, spec: 5000, status: 1}");
    };
    EXPECT_THAT(update("{metadata: {}, spec: 5001, status: 1}"),
                ElementsAre(R"(spec: Invalid value: "integer": 'operation interrupted: it needs )"
                            "more than 0.001s of CPU time': no further validation rules will be "
                            "run after rule: slow"));
    EXPECT_THAT(update("{metadata: {}, spec: 5000, status: 1}"), IsEmpty());
    EXPECT_THAT(update("{metadata: {}, spec: 5000, status: 2}"), IsEmpty());
    EXPECT_THAT(update("{metadata: {}, spec: 5000, status: 0}"),
                ElementsAre("status: Invalid value: 0: failed rule: self > 0"));
}

TEST(Rules, OfDefinitionsMustCompile) {
    const std::string at = "spec.validation.openAPIV3Schema.properties[a].";
    const auto told = [](const std::string& rule, const std::string& message = "") {
        return R"({"Rule":")" + rule + R"(","Message":"","MessageExpression":")" + message +
               R"(","Reason":null,"FieldPath":"","OptionalOldSelf":null})";
    };
    const struct {
        const char* a;  // the schema of the field
        std::vector<std::string> errors;
    } kCases[] = {
        {"{type: integer, x-kubernetes-validations: [{rule: self > 0}]}", {}},
        {"{type: integer, x-kubernetes-validations: [{rule: self.b}]}",
         {at + "x-kubernetes-validations[0].rule: Invalid value: " + told("self.b") +
          ": compilation failed: ERROR: <input>:1:5: type 'int' does not support field selection\n "
          "| "
          "self.b\n | ....^"}},
        {"{type: integer, x-kubernetes-validations: [{rule: self + 1}]}",
         {at + "x-kubernetes-validations[0].rule: Invalid value: " + told("self + 1") +
          ": cel expression must evaluate to a bool"}},
        {"{type: integer, x-kubernetes-validations: [{rule: self > 0, messageExpression: '1'}]}",
         {at + "x-kubernetes-validations[0].messageExpression: Invalid value: " +
          told("self > 0", "1") + ": messageExpression must evaluate to a string"}},
        {"{type: integer, x-kubernetes-validations: [{rule: ' ', reason: Bad}]}",
         {at + "x-kubernetes-validations[0].rule: Required value: rule is not specified",
          at +
              R"(x-kubernetes-validations[0].reason: Unsupported value: "Bad": supported values: "FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired")"}},
        {"{type: array, items: {type: integer, x-kubernetes-validations: [{rule: self >= "
         "oldSelf}]}}",
         {at + "items.x-kubernetes-validations[0].rule: Invalid value: \"self >= oldSelf\": "
               "oldSelf cannot "
               "be used on the uncorrelatable portion of the schema within "
               "spec.validation.openAPIV3Schema.properties[a]"}},
        {"{type: object, properties: {b: {type: string}}, x-kubernetes-validations: [{rule: "
         "'true', "
         "fieldPath: .c}]}",
         {at +
          R"(x-kubernetes-validations[0].fieldPath: Invalid value: ".c": must be a valid path)"}},
        // What may take too long on the largest object that the schema allows.
        {"{type: array, items: {type: string}, x-kubernetes-validations: [{rule: 'self.all(x, "
         "self.exists(y, x == y))'}]}",
         {at +
              "x-kubernetes-validations[0].rule: Forbidden: estimated rule cost exceeds budget by "
              "factor "
              "of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and "
              "maxLength where arrays, maps, and strings are declared)",
          at + "x-kubernetes-validations[0].rule: Forbidden: contributed to estimated rule cost "
               "total "
               "exceeding cost limit for entire OpenAPIv3 schema",
          "spec.validation.openAPIV3Schema: Forbidden: x-kubernetes-validations estimated rule "
          "cost total "
          "for entire OpenAPIv3 schema exceeds budget by factor of more than 100x (try simplifying "
          "the "
          "rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings "
          "are "
          "declared)"}},
        {"{type: array, maxItems: 10, items: {type: string, maxLength: 20}, "
         "x-kubernetes-validations: "
         "[{rule: 'self.all(x, self.exists(y, x == y))'}]}",
         {}},
        {"{type: integer, default: 0, x-kubernetes-validations: [{rule: self > 0, message: more}]}",
         {at + "default: Invalid value: 0: more"}},
    };
    for (const auto& c : kCases) {
        auto definition = structural_test::message<Definition>(
            "{metadata: {name: as.b.c}, spec: {group: b.c, scope: Cluster, names: {plural: as, "
            "kind: A}, "
            "versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: "
            "object, "
            "properties: {a: " +
            std::string(c.a) + "}}}}]}}");
        api::structural::set_defaults(&definition);
        api::structural::record_stored_version(&definition);
        FieldErrors errors;
        api::structural::validate(definition, nullptr, &errors);
        EXPECT_EQ(texts(errors), c.errors) << c.a;
    }
}

}  // namespace
