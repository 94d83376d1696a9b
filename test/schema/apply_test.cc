// Server-side apply's parts: field sets, types, merges, managers.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "api/schema/apply/apply.h"
#include "api/schema/apply/element.h"
#include "api/schema/apply/fields_text.h"
#include "api/schema/apply/message_types.h"
#include "test/api/all_messages.h"

namespace api::apply {
namespace {

namespace json = boost::json;
using google::protobuf::Message;

json::value yaml(std::string_view text) {
    auto value = parse_yaml(text);
    EXPECT_TRUE(value) << text;
    return value ? *value : json::value();
}

FieldSet set(std::string_view text) {
    auto read = FieldSet::parse(text);
    EXPECT_TRUE(read) << text;
    return read ? *read : FieldSet();
}

const Type& type_of(std::string_view api_version, std::string_view kind) {
    return apply::type_of(find_kind(api_version, kind)->prototype().GetDescriptor());
}

// Members as errors show them, a line each.
std::string paths(const FieldSet& fields) {
    std::string out;
    fields.for_each([&](const Path& path) { out += to_string(path) + "\n"; });
    return out;
}

TEST(FieldSet, IsWrittenAsItWasRead) {
    for (const char* text : {
             R"({})",
             R"({"f:metadata":{"f:labels":{".":{},"f:app":{}}},"f:spec":{"f:replicas":{}}})",
             R"({"f:a":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{".":{},"f:port":{}}}})",
             R"({"f:a":{"v:\"x\"":{},"i:3":{}}})",
         })
        EXPECT_EQ(set(text).to_json(), text);
}

TEST(FieldSet, HasOneOrderWhateverItIsReadIn) {
    // Fields, then keys, values and places; numbers as numbers, and before strings.
    EXPECT_EQ(set(R"({"i:1":{},"v:\"b\"":{},"v:\"a\"":{},"v:10":{},"v:9":{},"f:z":{},"f:a":{}})")
                  .to_json(),
              R"({"f:a":{},"f:z":{},"v:9":{},"v:10":{},"v:\"a\"":{},"v:\"b\"":{},"i:1":{}})");
    // Who is shorter comes first, whatever follows in the other.
    EXPECT_EQ(set(R"({"v:\"a!\"":{},"v:\"a\\\"b\"":{},"v:\"a\"":{},"k:{\"n\":\"x!\"}":{},)"
                  R"("k:{\"n\":\"x\"}":{}})")
                  .to_json(),
              R"({"k:{\"n\":\"x\"}":{},"k:{\"n\":\"x!\"}":{},"v:\"a\"":{},"v:\"a!\"":{},)"
              R"("v:\"a\\\"b\"":{}})");
    EXPECT_EQ(
        set(R"({"k:{\"port\":443}":{},"k:{\"port\":80}":{},"k:{\"p\":1,\"a\":2}":{}})").to_json(),
        R"({"k:{\"a\":2,\"p\":1}":{},"k:{\"port\":80}":{},"k:{\"port\":443}":{}})");
}

TEST(FieldSet, LeavesOutWhatNobodyKnowsYetAndRefusesWhatIsNone) {
    EXPECT_EQ(set(R"({"x:new":{"f:a":{}},"f:b":{}})").to_json(), R"({"f:b":{}})");
    for (const char* text : {"", "[]", R"({"f":{}})", R"({"k:{":{}})", R"({"v:":{}})",
                             R"({"i:x":{}})", R"({"f:a":1})", R"({"f:a":{}} {})"})
        EXPECT_FALSE(FieldSet::parse(text)) << text;
}

TEST(FieldSet, IsPutTogetherAndTakenApart) {
    struct Row {
        const char* a;
        const char* b;
        const char* both;
        const char* without;
        const char* common;
    };
    for (const Row& row : {
             Row{R"({"f:a":{},"f:b":{}})", R"({"f:b":{},"f:c":{}})",
                 R"({"f:a":{},"f:b":{},"f:c":{}})", R"({"f:a":{}})", R"({"f:b":{}})"},
             // An object is one thing, what is in it another.
             Row{R"({"f:a":{".":{},"f:x":{}}})", R"({"f:a":{}})", R"({"f:a":{".":{},"f:x":{}}})",
                 R"({"f:a":{"f:x":{}}})", R"({"f:a":{}})"},
             Row{R"({"f:a":{"f:x":{},"f:y":{}}})", R"({"f:a":{"f:y":{}}})",
                 R"({"f:a":{"f:x":{},"f:y":{}}})", R"({"f:a":{"f:x":{}}})",
                 R"({"f:a":{"f:y":{}}})"},
             Row{R"({"f:a":{}})", R"({})", R"({"f:a":{}})", R"({"f:a":{}})", R"({})"},
         }) {
        const FieldSet a = set(row.a);
        const FieldSet b = set(row.b);
        EXPECT_EQ(a.union_with(b).to_json(), row.both) << row.a;
        EXPECT_EQ(b.union_with(a), a.union_with(b)) << row.a;
        EXPECT_EQ(a.difference(b).to_json(), row.without) << row.a;
        EXPECT_EQ(a.intersection(b).to_json(), row.common) << row.a;
    }
}

TEST(FieldSet, TellsItsMembersAsErrorsShowThem) {
    const FieldSet fields =
        set(R"({"f:spec":{"f:ports":{"k:{\"port\":80,\"protocol\":\"TCP\"}":{".":{},"f:name":{}}},)"
            R"("f:replicas":{}},"f:l":{"v:\"x\"":{},"i:2":{}}})");
    EXPECT_EQ(paths(fields),
              ".l[=\"x\"]\n.l[2]\n.spec.replicas\n.spec.ports[port=80,protocol=\"TCP\"]\n"
              ".spec.ports[port=80,protocol=\"TCP\"].name\n");
    EXPECT_TRUE(fields.has({field_element("spec"), field_element("replicas")}));
    EXPECT_FALSE(fields.has({field_element("spec")}));
    EXPECT_FALSE(fields.has({field_element("spec"), field_element("ports")}));
}

TEST(FieldsText, TellsWhatItSharesWithASet) {
    const char* text =
        R"({"f:a":{".":{},"f:x":{},"f:y":{"f:z":{}}},"f:b":{"k:{\"name\":\"c\"}":{".":{}}}})";
    struct Row {
        const char* other;
        std::size_t common;
    };
    for (const Row& row : {
             Row{R"({"f:a":{}})", 1},
             Row{R"({"f:a":{"f:x":{},"f:y":{}}})", 1},
             Row{R"({"f:a":{".":{},"f:y":{"f:z":{},"f:w":{}}},"f:c":{}})", 2},
             Row{R"({"f:b":{}})", 0},
             Row{R"({"f:b":{"k:{\"name\":\"c\"}":{}}})", 1},
             Row{R"({})", 0},
         }) {
        EXPECT_EQ(common_members(text, set(row.other)), row.common) << row.other;
        EXPECT_EQ(set(text).intersection(set(row.other)).size(), row.common) << row.other;
    }
}

TEST(Types, SayWhatAConfigurationOwns) {
    EXPECT_EQ(fields_of(yaml(R"(
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}, finalizers: [a.io/x]}
spec:
  selector: {matchLabels: {app: web}}
  template:
    spec:
      containers:
      - {name: c, image: i, resources: {}, ports: [{containerPort: 80}], args: [a, b]}
)"),
                        type_of("apps/v1", "Deployment"))
                  .difference(never_owned())
                  .to_json(),
              R"({"f:metadata":{"f:finalizers":{"v:\"a.io/x\"":{}},"f:labels":{"f:app":{}}},)"
              R"("f:spec":{"f:selector":{},"f:template":{"f:spec":{"f:containers":{)"
              R"("k:{\"name\":\"c\"}":{".":{},"f:args":{},"f:image":{},"f:name":{},"f:ports":{)"
              R"("k:{\"containerPort\":80,\"protocol\":\"TCP\"}":{".":{},"f:containerPort":{}}},)"
              R"("f:resources":{}}}}}}})");
}

TEST(Types, KnowWhatIsOneThing) {
    const auto fields =
        fields_of(yaml("{metadata: {ownerReferences: [{uid: u, name: n}]}, spec: {template: {spec: "
                       "{imagePullSecrets: [{name: s}], affinity: {podAffinity: {}}}}}}"),
                  type_of("apps/v1", "Deployment"));
    EXPECT_EQ(paths(fields),
              ".metadata.ownerReferences[uid=\"u\"]\n"
              ".spec.template.spec.affinity.podAffinity\n"
              ".spec.template.spec.imagePullSecrets[name=\"s\"]\n");
}

TEST(Types, FindWhatAConfigurationMustNotSay) {
    struct Row {
        const char* config;
        const char* fault;
    };
    for (const Row& row : {
             Row{"{spec: {foo: 1}}", ".spec.foo: field not declared in schema"},
             Row{"{spec: {replicas: many}}",
                 ".spec.replicas: expected numeric (int or float), got \"many\""},
             Row{"{spec: {template: {spec: {containers: [{name: a}, {name: a}]}}}}",
                 ".spec.template.spec.containers: duplicate entries for key [name=\"a\"]"},
             Row{"{spec: {template: {spec: {containers: {name: a}}}}}",
                 ".spec.template.spec.containers: expected list, got {\"name\":\"a\"}"},
             Row{"{spec: {template: {spec: {containers: [null]}}}}",
                 ".spec.template.spec.containers: element 0: associative list with keys may not "
                 "have a null element"},
             Row{"{metadata: {finalizers: [[a]]}}",
                 ".metadata.finalizers: element 0: not supported: associative list with lists as "
                 "elements"},
             Row{"{spec: {strategy: {rollingUpdate: {maxSurge: 25%}}}}", ""},
         })
        EXPECT_EQ(fmt::format(
                      "{}", fmt::join(faults_of(yaml(row.config), type_of("apps/v1", "Deployment")),
                                      "\n")),
                  row.fault);
}

// A list whose elements are known by `name`, one of scalars, one that is one thing, a map.
const Type& small_type() {
    static const auto* types = [] {
        auto* all = new std::array<Type, 6>();
        auto& [root, text, item, items, words, whole] = *all;
        text.kind = Type::Kind::kString;
        item.kind = Type::Kind::kMap;
        item.fields = {{"name", &text}, {"value", &text}};
        items.kind = words.kind = whole.kind = Type::Kind::kList;
        items.element = &item;
        items.keys = {{"name", ""}};
        words.element = &text;
        whole.element = &text;
        whole.atomic = true;
        root.kind = Type::Kind::kMap;
        root.fields = {
            {"items", &items}, {"words", &words}, {"whole", &whole}, {"any", &untyped()}};
        for (Type& t : *all)
            t.sort_fields();
        return all;
    }();
    return (*types)[0];
}

TEST(Merge, PutsAConfigurationIntoWhatIsThere) {
    struct Row {
        const char* live;
        const char* config;
        const char* merged;
    };
    for (const Row& row : {
             Row{"{items: [{name: a, value: x}]}", "{items: [{name: a, value: y}, {name: b}]}",
                 "{items: [{name: a, value: y}, {name: b}]}"},
             Row{"{items: [{name: a, value: x}]}", "{items: [{name: a}]}",
                 "{items: [{name: a, value: x}]}"},
             Row{"{words: [a, b]}", "{words: [c, a]}", "{words: [c, a, b]}"},
             Row{"{words: [a, x, b, y]}", "{words: [b, a]}", "{words: [x, b, y, a]}"},
             Row{"{words: [x, a, y]}", "{words: [n, a, m]}", "{words: [x, n, a, y, m]}"},
             Row{"{whole: [a, b]}", "{whole: [c]}", "{whole: [c]}"},
             Row{"{any: {a: 1, l: [1]}}", "{any: {b: 2, l: [2]}}", "{any: {a: 1, b: 2, l: [2]}}"},
             Row{"{any: {a: 1}}", "{any: 5}", "{any: 5}"},
             Row{"{items: [{name: a}], words: [a]}", "{items: null, words: []}",
                 "{items: [{name: a}], words: [a]}"},
             // Which of two is meant, nobody knows.
             Row{"{items: [{name: a, value: x}, {name: b}, {name: a}]}", "{items: [{name: a}]}",
                 "{items: [{name: a}, {name: b}]}"},
         }) {
        const auto merged = merge(yaml(row.live), yaml(row.config), small_type());
        ASSERT_TRUE(merged);
        EXPECT_EQ(*merged, yaml(row.merged)) << json_text(*merged);
    }
}

// To look at each for each would outlast the test's limit.
TEST(Merge, TakesLongListsSoon) {
    json::array words;
    for (int i = 0; i < 20'000; ++i)
        words.push_back(json::value("w" + std::to_string(i * 7919 % 20'000)));
    const json::value live(json::object{{"words", json::array{"x"}}});
    const json::value config(json::object{{"words", words}});
    const auto merged = merge(live, config, small_type());
    ASSERT_TRUE(merged);
    EXPECT_EQ(merged->at("words").as_array().size(), words.size() + 1);
    EXPECT_EQ(compare(live, *merged, small_type()).added.size(), words.size());
}

TEST(Compare, TellsWhatIsNewOtherAndGone) {
    struct Row {
        const char* before;
        const char* after;
        const char* added;
        const char* modified;
        const char* removed;
    };
    for (const Row& row : {
             Row{"{words: [a, b]}", "{words: [b, c]}", ".words[=\"c\"]\n", "", ".words[=\"a\"]\n"},
             Row{"{items: [{name: a, value: x}]}", "{items: [{name: a, value: y}]}", "",
                 ".items[name=\"a\"].value\n", ""},
             Row{"{items: []}", "{items: [{name: a}]}",
                 ".items[name=\"a\"]\n.items[name=\"a\"].name\n", "", ""},
             Row{"{}", "{items: [{name: a}]}",
                 ".items\n.items[name=\"a\"]\n.items[name=\"a\"].name\n", "", ""},
             Row{"{whole: [a]}", "{whole: [b]}", "", ".whole\n", ""},
             Row{"{any: {a: {b: 1}}}", "{any: {a: {c: 1}}}", ".any.a.c\n", "", ".any.a.b\n"},
             Row{"{any: 1}", "{any: {a: 1}}", ".any.a\n", ".any\n", ""},
             Row{"{words: [a]}", "{words: [a]}", "", "", ""},
             // What cannot be told apart is one thing.
             Row{"{words: [a, a]}", "{words: [a]}", ".words[=\"a\"]\n", "", ".words[=\"a\"]\n"},
             Row{"{items: [{name: a, value: x}, {name: a}]}", "{items: [{name: a}, {name: a}]}", "",
                 ".items[name=\"a\"]\n", ""},
         }) {
        const Difference found = compare(yaml(row.before), yaml(row.after), small_type());
        EXPECT_EQ(paths(found.added), row.added) << row.after;
        EXPECT_EQ(paths(found.modified), row.modified) << row.after;
        EXPECT_EQ(paths(found.removed), row.removed) << row.after;
    }
}

// Messages are compared without making JSON of them: the same must come out.
TEST(Compare, SaysTheSameOfMessagesAsOfTheirJson) {
    const auto expect_same = [](const Message& before, const Message& after) {
        const Difference found = compare(before, after);
        const Difference whole = compare(before, after, apply::type_of(before.GetDescriptor()));
        const std::string name(before.GetDescriptor()->full_name());
        EXPECT_EQ(found.added.to_json(), whole.added.to_json()) << name;
        EXPECT_EQ(found.modified.to_json(), whole.modified.to_json()) << name;
        EXPECT_EQ(found.removed.difference(never_owned()).to_json(),
                  whole.removed.difference(never_owned()).to_json())
            << name;
    };
    for (const auto& resource : all_resources()) {
        if (resource.storage_prefix.empty()) continue;
        const std::unique_ptr<Message> empty(resource.prototype().New());
        const std::unique_ptr<Message> some(resource.prototype().New());
        const std::unique_ptr<Message> full(resource.prototype().New());
        api_test::fill(some.get(), 3);
        api_test::fill(full.get());
        for (const auto* object : {empty.get(), some.get(), full.get()})
            EXPECT_EQ(fields_of_new(*object), compare(*empty, *object).changed().to_json())
                << resource.plural;
        expect_same(*empty, *full);
        expect_same(*full, *empty);
        expect_same(*some, *full);
        EXPECT_TRUE(compare(*full, *full).empty()) << resource.plural;
    }
}

}  // namespace
}  // namespace api::apply
