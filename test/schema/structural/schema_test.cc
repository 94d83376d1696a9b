#include "api/schema/structural/schema.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/schema/structural/merge_type.h"
#include "test/schema/structural/support.h"

namespace {

using api::json_text;
using api::structural::FieldErrors;
using api::structural::Schema;
using structural_test::object;
using structural_test::schema;
using structural_test::texts;
using testing::ElementsAre;
using testing::IsEmpty;

// A schema whose only field of interest is spec.x.
std::string field_x(std::string_view x) {
    return "type: object\nproperties:\n  spec:\n    type: object\n    properties:\n      x: " +
           std::string(x);
}

struct Pruned {
    const char* schema;
    const char* before;
    const char* after;
    std::vector<std::string> dropped;
};

TEST(Prune, KeepsWhatTheSchemaKnows) {
    const Pruned kCases[] = {
        {"{type: object, properties: {spec: {type: object, properties: {a: {type: string}}}}}",
         "{apiVersion: v, kind: K, metadata: {z: 1}, spec: {a: x, b: 1}, other: {}}",
         R"({"apiVersion":"v","kind":"K","metadata":{"z":1},"spec":{"a":"x"}})",
         {R"(unknown field "other")", R"(unknown field "spec.b")"}},
        // Below what is preserved, what is described is pruned again.
        {"{type: object, x-kubernetes-preserve-unknown-fields: true, properties: {spec: {type: "
         "object, properties: {a: {type: string}}}}}",
         "{spec: {a: x, b: 1}, other: {c: 1}}",
         R"({"spec":{"a":"x"},"other":{"c":1}})",
         {R"(unknown field "spec.b")"}},
        {"{type: object, properties: {m: {type: object, additionalProperties: {type: object, "
         "properties: {a: {type: integer}}}}}}",
         "{m: {k: {a: 1, b: 2}, l: {b: 3}}}",
         R"({"m":{"k":{"a":1},"l":{}}})",
         {R"(unknown field "m.k.b")", R"(unknown field "m.l.b")"}},
        {"{type: object, properties: {l: {type: array, items: {type: object, properties: {a: "
         "{type: "
         "integer}}}}}}",
         "{l: [{a: 1, b: 2}, {b: 3}]}",
         R"({"l":[{"a":1},{}]})",
         {R"(unknown field "l[0].b")", R"(unknown field "l[1].b")"}},
        // A list that preserves does so for its elements.
        {"{type: object, properties: {l: {type: array, x-kubernetes-preserve-unknown-fields: true, "
         "items: {type: object, properties: {a: {type: object}}}}}}",
         "{l: [{a: {c: 1}, b: 2}]}",
         R"({"l":[{"a":{},"b":2}]})",
         {R"(unknown field "l[0].a.c")"}},
        // Embedded resources keep their apiVersion, kind and metadata.
        {"{type: object, properties: {t: {type: object, x-kubernetes-embedded-resource: true, "
         "properties: {spec: {type: object}}}}}",
         "{t: {apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {b: 1}, c: 1}}",
         R"({"t":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{}}})",
         {R"(unknown field "t.c")", R"(unknown field "t.spec.b")"}},
        {"{type: object, properties: {m: {type: object, additionalProperties: true}}}",
         "{m: {a: 1, b: {c: 1}}}",
         R"({"m":{"a":1,"b":{}}})",
         {R"(unknown field "m.b.c")"}},
    };
    for (const auto& c : kCases) {
        auto o = object(c.before);
        std::vector<std::string> dropped;
        schema(c.schema)->prune(&o, &dropped);
        EXPECT_EQ(json_text(o), c.after) << c.schema;
        EXPECT_EQ(dropped, c.dropped) << c.schema;
    }
}

TEST(Prune, WithoutASchemaEverythingStays) {
    auto o = object("{a: {b: 1}}");
    Schema::make(nullptr)->prune(&o);
    EXPECT_EQ(json_text(o), R"({"a":{"b":1}})");
}

TEST(Defaults, FillWhatIsMissingOrUnwantedlyNull) {
    const struct {
        const char* schema;
        const char* before;
        const char* after;
    } kCases[] = {
        {"{type: object, properties: {a: {type: integer, default: 3}, b: {type: string}}}", "{}",
         R"({"a":3})"},
        {"{type: object, properties: {a: {type: integer, default: 3}}}", "{a: 4}", R"({"a":4})"},
        {"{type: object, properties: {a: {type: integer, default: 3}}}", "{a: null}", R"({"a":3})"},
        {"{type: object, properties: {a: {type: integer, default: 3, nullable: true}}}",
         "{a: null}", R"({"a":null})"},
        {"{type: object, properties: {a: {type: integer}, b: {type: string}}}", "{a: null, b: x}",
         R"({"b":"x"})"},
        // Defaults within a default, and within what is there.
        {"{type: object, properties: {a: {type: object, default: {}, properties: {b: {type: "
         "string, "
         "default: x}}}}}",
         "{}", R"({"a":{"b":"x"}})"},
        {"{type: object, properties: {l: {type: array, items: {type: object, properties: {b: "
         "{type: "
         "string, default: x}}}}}}",
         "{l: [{}, {b: 'y'}]}", R"({"l":[{"b":"x"},{"b":"y"}]})"},
        {"{type: object, properties: {m: {type: object, additionalProperties: {type: object, "
         "properties: {b: {type: string, default: x}}}}}}",
         "{m: {k: {}, l: null}}", R"({"m":{"k":{"b":"x"}}})"},
        // Of an embedded resource's metadata, only what that may have.
        {"{type: object, properties: {e: {type: object, x-kubernetes-embedded-resource: true, "
         "properties: {metadata: {type: object, default: {name: me, other: x}, properties: "
         "{namespace: {type: string, default: s}, unknown: {type: string, default: x}}}}}}}",
         "{e: {}}", R"({"e":{"metadata":{"name":"me","namespace":"s"}}})"},
    };
    for (const auto& c : kCases) {
        auto o = object(c.before);
        const auto s = schema(c.schema);
        s->prune(&o);
        s->set_defaults(&o);
        EXPECT_EQ(json_text(o), c.after) << c.schema;
        s->set_defaults(&o);
        EXPECT_EQ(json_text(o), c.after) << "again: " << c.schema;
    }
}

struct Checked {
    const char* x;  // the schema of spec.x
    const char* value;
    std::vector<std::string> errors;
};

TEST(Validate, SaysWhatOpenApiSays) {
    const Checked kCases[] = {
        {"{type: string}", "a", {}},
        {"{type: string}",
         "3",
         {R"(spec.x: Invalid value: "integer": spec.x in body must be of type string: "integer")"}},
        {"{type: integer}", "3.0", {}},
        {"{type: integer}",
         "3.5",
         {R"(spec.x: Invalid value: "number": spec.x in body must be of type integer: "number")",
          R"(<nil>: Invalid value: "": Checked value must be of type integer (default format) in spec.x)"}},
        {"{type: number}", "3", {}},
        {"{type: object}",
         "[]",
         {R"(spec.x: Invalid value: "array": spec.x in body must be of type object: "array")"}},
        {"{type: string}",
         "null",
         {R"(spec.x: Invalid value: "null": spec.x in body must be of type string: "null")"}},
        {"{type: string, nullable: true}", "null", {}},
        {"{x-kubernetes-int-or-string: true}", "80%", {}},
        {"{x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}", "80", {}},
        {"{x-kubernetes-int-or-string: true}",
         "true",
         {R"(spec.x: Invalid value: "boolean": spec.x in body must be of type integer,string: "boolean")"}},
        {"{type: string, maxLength: 2}", "äö", {}},
        {"{type: string, maxLength: 2}", "abc", {"spec.x: Too long: may not be more than 2 bytes"}},
        {"{type: string, minLength: 1}",
         "''",
         {R"(spec.x: Invalid value: "": spec.x in body should be at least 1 chars long)"}},
        {"{type: string, pattern: '^a+$'}",
         "ab",
         {R"(spec.x: Invalid value: "ab": spec.x in body should match '^a+$')"}},
        {"{type: string, enum: [a, b]}",
         "c",
         {R"(spec.x: Unsupported value: "c": supported values: "a", "b")"}},
        {"{type: integer, enum: [1, 2]}",
         "3",
         {R"(spec.x: Unsupported value: 3: supported values: "1", "2")"}},
        {"{type: integer, minimum: 1, maximum: 9}", "9", {}},
        {"{type: integer, minimum: 1}",
         "0",
         {"spec.x: Invalid value: 0: spec.x in body should be greater than or equal to 1"}},
        {"{type: integer, maximum: 9, exclusiveMaximum: true}",
         "9",
         {"spec.x: Invalid value: 9: spec.x in body should be less than 9"}},
        {"{type: number, minimum: 0.5}",
         "0.25",
         {"spec.x: Invalid value: 0.25: spec.x in body should be greater than or equal to 0.5"}},
        {"{type: number, multipleOf: 0.01}", "0.07", {}},
        {"{type: integer, multipleOf: 5}",
         "7",
         {"spec.x: Invalid value: 7: spec.x in body should be a multiple of 5"}},
        {"{type: integer, format: int32}",
         "3000000000",
         {R"(<nil>: Invalid value: "": Checked value must be of type integer with format int32 in spec.x)"}},
        {"{type: integer, format: int64}", "9223372036854775807", {}},
        {"{type: integer, format: int64}",
         "1.5",
         {R"(spec.x: Invalid value: "float64": spec.x in body must be of type int64: "float64")",
          R"(<nil>: Invalid value: "": Checked value must be of type integer with format int64 in spec.x)"}},
        {"{type: string, format: ipv4}",
         "1.2.3",
         {R"(spec.x: Invalid value: "1.2.3": spec.x in body must be of type ipv4: "1.2.3")"}},
        {"{type: string, format: nobody-knows}", "1.2.3", {}},
        {"{type: array, items: {type: string}, maxItems: 1}",
         "[a, b]",
         {"spec.x: Too many: 2: must have at most 1 item"}},
        {"{type: array, items: {type: string}, minItems: 1}",
         "[]",
         {"spec.x: Invalid value: 0: spec.x in body should have at least 1 items"}},
        {"{type: array, items: {type: string}}",
         "[a, 1]",
         {R"(spec.x[1]: Invalid value: "integer": spec.x[1] in body must be of type string: "integer")"}},
        {"{type: object, required: [a], properties: {a: {type: string}}}",
         "{}",
         {"spec.x.a: Required value"}},
        {"{type: object, maxProperties: 1, additionalProperties: {type: string}}",
         "{a: b, c: 1}",
         {"spec.x: Too many: 2: must have at most 1 item",
          R"(spec.x.c: Invalid value: "integer": spec.x.c in body must be of type string: "integer")"}},
        {"{type: object, additionalProperties: false}",
         "{a: 1}",
         {R"(spec.x: Invalid value: "a": spec.x.a in body is a forbidden property)"}},
    };
    for (const auto& c : kCases) {
        FieldErrors errors;
        schema(field_x(c.x))
            ->validate(object("{spec: {x: " + std::string(c.value) + "}}"), nullptr, &errors);
        EXPECT_EQ(texts(errors), c.errors) << c.x << " " << c.value;
    }
}

TEST(Validate, Alternatives) {
    const std::string_view kOneOf =
        "{type: object, properties: {a: {type: string}, b: {type: string}}, oneOf: [{required: "
        "[a]}, {required: [b]}]}";
    const std::string_view kAnyOf =
        "{type: integer, anyOf: [{minimum: 10}, {maximum: 1}], not: {enum: [12]}}";
    const std::string_view kAllOf = "{type: string, allOf: [{minLength: 2}, {pattern: '^a'}]}";
    const struct {
        std::string_view x;
        const char* value;
        std::vector<std::string> errors;
    } kCases[] = {
        {kOneOf, "{a: x}", {}},
        {kOneOf,
         "{}",
         {R"(<nil>: Invalid value: "": "spec.x" must validate one and only one schema (oneOf). Found none valid)",
          "spec.x.a: Required value"}},
        {kOneOf,
         "{a: x, b: 'y'}",
         {R"(<nil>: Invalid value: "": "spec.x" must validate one and only one schema (oneOf). Found 2 valid alternatives)"}},
        {kAnyOf, "0", {}},
        {kAnyOf, "11", {}},
        {kAnyOf,
         "5",
         {R"(<nil>: Invalid value: "": "spec.x" must validate at least one schema (anyOf))",
          "spec.x: Invalid value: 5: spec.x in body should be greater than or equal to 10"}},
        {kAnyOf,
         "12",
         {R"(<nil>: Invalid value: "": "spec.x" must not validate the schema (not))"}},
        {kAllOf,
         "b",
         {R"(spec.x: Invalid value: "b": spec.x in body should be at least 2 chars long)",
          R"(spec.x: Invalid value: "b": spec.x in body should match '^a')",
          R"(<nil>: Invalid value: "": "spec.x" must validate all the schemas (allOf). None validated)"}},
    };
    for (const auto& c : kCases) {
        FieldErrors errors;
        schema(field_x(c.x))
            ->validate(object("{spec: {x: " + std::string(c.value) + "}}"), nullptr, &errors);
        EXPECT_EQ(texts(errors), c.errors) << c.x << " " << c.value;
    }
}

TEST(Validate, SetsAndKeyedListsHaveNoDuplicates) {
    const auto s = schema(
        "{type: object, properties: {s: {type: array, x-kubernetes-list-type: set, items: {type: "
        "string}}, m: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [p, "
        "q], "
        "items: {type: object, required: [p], properties: {p: {type: integer}, q: {type: string, "
        "default: TCP}}}}}}");
    FieldErrors errors;
    s->validate(object("{s: [a, b, a, a], m: [{p: 1, q: TCP}, {p: 1, q: UDP}, {q: TCP, p: 1}]}"),
                nullptr, &errors);
    EXPECT_THAT(texts(errors), ElementsAre(R"(s[2]: Duplicate value: "a")",
                                           R"(m[2]: Duplicate value: {"p":1,"q":"TCP"})"));
}

TEST(Validate, WhatAnUpdateLeavesMayStayWrong) {
    const auto s = schema(
        "{type: object, properties: {a: {type: string, maxLength: 1}, b: {type: string, maxLength: "
        "1}, l: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [k], items: "
        "{type: object, required: [k], properties: {k: {type: string}, v: {type: integer, maximum: "
        "5}}}}, p: {type: array, items: {type: integer, maximum: 5}}}}");
    const auto old = object("{a: long, b: x, l: [{k: a, v: 9}, {k: b, v: 1}], p: [9, 1]}");
    const auto check = [&](const char* now) {
        FieldErrors errors;
        s->validate(object(now), &old, &errors);
        return texts(errors);
    };
    EXPECT_THAT(check("{a: long, b: 'y', l: [{k: b, v: 2}, {k: a, v: 9}], p: [9, 1]}"), IsEmpty());
    EXPECT_THAT(
        check("{a: longer, b: 'y', l: [{k: a, v: 8}]}"),
        ElementsAre("a: Too long: may not be more than 1 byte",
                    "l[0].v: Invalid value: 8: l[0].v in body should be less than or equal to 5"));
    // Elements of an atomic list cannot be told apart: it is as it was, or all of it counts.
    EXPECT_THAT(
        check("{p: [9, 2]}"),
        ElementsAre("p[0]: Invalid value: 9: p[0] in body should be less than or equal to 5"));
}

TEST(Validate, OfAStatusWriteOnlyTheStatusCounts) {
    const auto s = schema(
        "{type: object, properties: {spec: {type: object, properties: {a: {type: integer}}}, "
        "status: "
        "{type: object, properties: {b: {type: integer}}}}}");
    FieldErrors errors;
    s->validate_status(object("{spec: {a: x}, status: {b: x}}"), object("{}"), &errors);
    EXPECT_THAT(
        texts(errors),
        ElementsAre(
            R"(status.b: Invalid value: "string": b in body must be of type integer: "string")"));
}

TEST(Embedded, ResourcesHaveATypeAndMetadata) {
    const auto s = schema(
        "{type: object, properties: {t: {type: object, x-kubernetes-embedded-resource: true, "
        "x-kubernetes-preserve-unknown-fields: true}}}");
    FieldErrors errors;
    s->validate(object("{t: {kind: 'A b', metadata: {name: a/b, labels: {k: '-'}}}}"), nullptr,
                &errors);
    ASSERT_EQ(errors.size(), 4U);
    EXPECT_EQ(errors[0].to_string(), "t.apiVersion: Required value");
    EXPECT_EQ(errors[1].path, "t.kind");
    EXPECT_EQ(errors[2].path, "t.metadata.name");
    EXPECT_EQ(errors[3].path, "t.metadata.labels");

    auto o = object("{t: {apiVersion: v1, kind: Pod, metadata: {name: a, nam: b}, spec: {x: 1}}}");
    std::vector<std::string> dropped;
    ASSERT_TRUE(s->read_embedded(&o, &dropped).has_value());
    EXPECT_EQ(json_text(o),
              R"({"t":{"apiVersion":"v1","kind":"Pod","metadata":{"name":"a"},"spec":{"x":1}}})");
    EXPECT_THAT(dropped, ElementsAre(R"(unknown field "t.metadata.nam")"));
    o = object("{t: {metadata: 3}}");
    EXPECT_FALSE(s->read_embedded(&o).has_value());
}

TEST(MergeType, IsWhatTheSchemaSaysOfMerging) {
    using Kind = api::apply::Type::Kind;
    const auto s = schema(
        "{type: object, properties: {m: {type: array, x-kubernetes-list-type: map, "
        "x-kubernetes-list-map-keys: [p, q], items: {type: object, required: [p], properties: {p: "
        "{type: integer}, q: {type: string, default: TCP}}}}, a: {type: array, items: {type: "
        "string}}, o: {type: object, x-kubernetes-map-type: atomic}, s: {type: array, "
        "x-kubernetes-list-type: set, items: {type: string}}, i: {x-kubernetes-int-or-string: "
        "true}, "
        "u: {x-kubernetes-preserve-unknown-fields: true}}}");
    const api::structural::MergeType type(*s);
    const auto& root = type.root();
    EXPECT_EQ(root.kind, Kind::kMap);
    EXPECT_EQ(root.element, nullptr);
    EXPECT_EQ(root.field("metadata")->field("labels")->element->kind, Kind::kString);
    const auto& m = *root.field("m");
    EXPECT_EQ(m.kind, Kind::kList);
    EXPECT_FALSE(m.atomic);
    ASSERT_EQ(m.keys.size(), 2U);
    EXPECT_EQ(m.keys[0].name + m.keys[0].otherwise, "p");
    EXPECT_EQ(m.keys[1].name + m.keys[1].otherwise, "q\"TCP\"");
    EXPECT_EQ(m.element->field("p")->kind, Kind::kNumber);
    EXPECT_TRUE(root.field("a")->atomic);
    EXPECT_TRUE(root.field("o")->atomic);
    EXPECT_NE(root.field("o")->element, nullptr);
    EXPECT_FALSE(root.field("s")->atomic);
    EXPECT_THAT(root.field("s")->keys, IsEmpty());
    EXPECT_EQ(root.field("i")->kind, Kind::kUntyped);
    EXPECT_EQ(root.field("u")->kind, Kind::kUntyped);
    EXPECT_EQ(root.field("unknown"), nullptr);
}

}  // namespace
