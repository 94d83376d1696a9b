// Server-side apply as upstream's documentation tells it: who owns what after whom.

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/status.h"
#include "api/schema/apply/apply.h"
#include "api/schema/apply/message_types.h"

namespace api::apply {
namespace {

namespace json = boost::json;

json::value yaml(std::string_view text) {
    auto value = parse_yaml(text);
    EXPECT_TRUE(value) << text;
    return value ? *value : json::value();
}

// One version, "v1", of one type.
class OneVersion final : public Versions {
  public:
    explicit OneVersion(const Type& type) : type_(type) {}
    const Type* type(const std::string& version) const override {
        return version == "v1" ? &type_ : nullptr;
    }
    base::Result<json::value> convert(const json::value&, const std::string&,
                                      const std::string&) const override {
        return base::unimplemented("there is one version");
    }

  private:
    const Type& type_;
};

class ObjectChanges final : public Changes {
  public:
    explicit ObjectChanges(Difference difference) : difference_(std::move(difference)) {}
    const Difference* in(const std::string& version) override {
        return version == "v1" ? &difference_ : nullptr;
    }

  private:
    Difference difference_;
};

// An object that several managers write one after another.
class ApplyTest : public testing::Test {
  protected:
    Author author(std::string manager) {
        Author out{std::move(manager), "v1", "", {}};
        out.time.set_seconds(++clock_);
        return out;
    }
    // The error's text; "" when it was done.
    std::string apply(std::string manager, std::string_view config, bool force = false) {
        Request request{json::object(), live_, yaml(config), nullptr, author(std::move(manager)),
                        force};
        auto applied = apply::apply(std::move(request), managers_, OneVersion(type_));
        if (!applied) return to_status(applied.error()).message();
        live_ = std::move(applied->object);
        managers_ = std::move(applied->managers);
        return "";
    }
    void update(std::string manager, std::string_view object) {
        json::value next = yaml(object);
        const json::value before = live_.is_null() ? json::value(json::object()) : live_;
        ObjectChanges changes(compare(before, next, type_));
        managers_.update(changes, author(std::move(manager)));
        live_ = std::move(next);
    }
    // `manager operation fields` a line each.
    std::string owners() const {
        Managers::Entries entries;
        managers_.write(&entries);
        std::string out;
        for (const auto& e : entries)
            out += e.manager() + " " + e.operation() + " " + e.fieldsv1().raw() + "\n";
        return out;
    }
    void expect_live(std::string_view wanted) const {
        EXPECT_EQ(live_, yaml(wanted)) << json_text(live_);
    }

    const Type& type_ = apply::type_of(find_kind("v1", "Service")->prototype().GetDescriptor());
    json::value live_;
    Managers managers_;
    int clock_ = 0;
};

TEST_F(ApplyTest, WhoAppliesOwnsWhatHeSays) {
    EXPECT_EQ(apply("a", "{metadata: {name: s, labels: {x: '1'}}, spec: {type: NodePort}}"), "");
    EXPECT_EQ(owners(), R"(a Apply {"f:metadata":{"f:labels":{"f:x":{}}},"f:spec":{"f:type":{}}})"
                        "\n");
}

TEST_F(ApplyTest, WhatAManagerGivesUpGoes) {
    apply("a", "{metadata: {labels: {x: '1', y: '2'}}, spec: {type: NodePort, selector: {a: b}}}");
    apply("a", "{metadata: {labels: {y: '2'}}, spec: {type: NodePort}}");
    expect_live("{metadata: {labels: {y: '2'}}, spec: {type: NodePort}}");
}

TEST_F(ApplyTest, WithTheLastLabelGoesNothingElse) {
    for (const char* left : {"{name: s}", "{}"}) {
        live_ = yaml("{metadata: {name: s, uid: u}}");
        managers_ = {};
        apply("a", "{metadata: {name: s, labels: {x: '1'}, annotations: {y: '1'}}}");
        EXPECT_EQ(apply("a", std::string("{metadata: ") + left + ", spec: {type: NodePort}}"), "");
        expect_live("{metadata: {name: s, uid: u}, spec: {type: NodePort}}");
    }
}

TEST_F(ApplyTest, WhatTwoSayStaysUntilBothGiveItUp) {
    apply("a", "{metadata: {labels: {x: '1'}}, spec: {type: NodePort}}");
    EXPECT_EQ(apply("b", "{metadata: {labels: {x: '1'}}}"), "");
    apply("a", "{spec: {type: NodePort}}");
    expect_live("{metadata: {labels: {x: '1'}}, spec: {type: NodePort}}");
    apply("b", "{metadata: {labels: {z: '1'}}}");
    expect_live("{metadata: {labels: {z: '1'}}, spec: {type: NodePort}}");
}

TEST_F(ApplyTest, AnotherValueIsAConflictUnlessItIsForced) {
    apply("a", "{spec: {type: NodePort, sessionAffinity: None}}");
    EXPECT_EQ(apply("b", "{spec: {type: ClusterIP}}"),
              "Apply failed with 1 conflict: conflict with \"a\": .spec.type");
    EXPECT_EQ(apply("b", "{spec: {type: ClusterIP, sessionAffinity: ClientIP}}"),
              "Apply failed with 2 conflicts: conflicts with \"a\":\n- .spec.sessionAffinity\n"
              "- .spec.type");
    expect_live("{spec: {type: NodePort, sessionAffinity: None}}");
    EXPECT_EQ(apply("b", "{spec: {type: ClusterIP}}", true), "");
    expect_live("{spec: {type: ClusterIP, sessionAffinity: None}}");
    EXPECT_EQ(owners(), R"(a Apply {"f:spec":{"f:sessionAffinity":{}}})"
                        "\n"
                        R"(b Apply {"f:spec":{"f:type":{}}})"
                        "\n");
}

TEST_F(ApplyTest, AnUpdateTakesWhatItChangesAndIsThenInTheWay) {
    apply("a", "{spec: {type: NodePort, sessionAffinity: None}}");
    update("u", "{spec: {type: ClusterIP, sessionAffinity: None, externalName: x}}");
    EXPECT_EQ(owners(), R"(a Apply {"f:spec":{"f:sessionAffinity":{}}})"
                        "\n"
                        R"(u Update {"f:spec":{"f:externalName":{},"f:type":{}}})"
                        "\n");
    EXPECT_EQ(apply("a", "{spec: {type: NodePort}}"),
              "Apply failed with 1 conflict: conflict with \"u\" using v1: .spec.type");
    // The same value is no conflict: both own it.
    EXPECT_EQ(apply("a", "{spec: {type: ClusterIP}}"), "");
    update("u", "{spec: {externalName: x}}");
    EXPECT_EQ(owners(), R"(u Update {"f:spec":{"f:externalName":{}}})"
                        "\n");
}

TEST_F(ApplyTest, ElementsOfAListHaveOwnersOfTheirOwn) {
    apply("a", "{spec: {ports: [{port: 80, name: http}]}}");
    EXPECT_EQ(apply("b", "{spec: {ports: [{port: 443, name: https}]}}"), "");
    expect_live("{spec: {ports: [{port: 80, name: http}, {port: 443, name: https}]}}");
    // The protocol is TCP when none is said: it is the same port.
    EXPECT_EQ(apply("b", "{spec: {ports: [{port: 80, protocol: TCP, name: web}]}}"),
              "Apply failed with 1 conflict: conflict with \"a\": "
              ".spec.ports[port=80,protocol=\"TCP\"].name");
    apply("a", "{spec: {type: NodePort}}");
    expect_live("{spec: {type: NodePort, ports: [{port: 443, name: https}]}}");
}

TEST_F(ApplyTest, ElementsOfASetHaveOwnersOfTheirOwn) {
    apply("a", "{metadata: {finalizers: [x/a, x/b]}}");
    apply("b", "{metadata: {finalizers: [x/b, x/c]}}");
    apply("a", "{metadata: {labels: {a: b}}}");
    expect_live("{metadata: {labels: {a: b}, finalizers: [x/b, x/c]}}");
}

TEST_F(ApplyTest, WhatIsAtomicHasOneOwner) {
    apply("a", "{spec: {externalIPs: [1.1.1.1], selector: {a: b}}}");
    EXPECT_EQ(apply("b", "{spec: {selector: {c: d}}}"),
              "Apply failed with 1 conflict: conflict with \"a\": .spec.selector");
    EXPECT_EQ(apply("b", "{spec: {selector: {c: d}}}", true), "");
    expect_live("{spec: {externalIPs: [1.1.1.1], selector: {c: d}}}");
}

// Who only wrote into it does not hold it.
TEST_F(ApplyTest, AnElementGoesWithWhatOthersPutIntoIt) {
    apply("a", "{spec: {ports: [{port: 80, name: http}]}}");
    update("u", "{spec: {ports: [{port: 80, name: http, nodePort: 30000}]}}");
    apply("a", "{spec: {type: NodePort}}");
    expect_live("{spec: {type: NodePort, ports: null}}");
    EXPECT_EQ(owners(), R"(a Apply {"f:spec":{"f:type":{}}})"
                        "\n");
}

TEST_F(ApplyTest, WhoeverWasThereBeforeTheFirstApplyOwnsAllOfIt) {
    live_ = yaml("{metadata: {name: s, labels: {x: '1'}}, spec: {type: NodePort}}");
    EXPECT_EQ(apply("a", "{spec: {type: ClusterIP}}"),
              "Apply failed with 1 conflict: conflict with \"before-first-apply\" using v1: "
              ".spec.type");
    EXPECT_EQ(apply("a", "{spec: {type: NodePort}}"), "");
    EXPECT_NE(owners().find("before-first-apply Update"), std::string::npos) << owners();
}

TEST_F(ApplyTest, TheTimeIsThatOfTheLastChange) {
    apply("a", "{spec: {type: NodePort}}");
    apply("a", "{spec: {type: NodePort}}");
    EXPECT_EQ(managers_.entries()[0].head.time().seconds(), 1);
    apply("a", "{spec: {type: ClusterIP}}");
    EXPECT_EQ(managers_.entries()[0].head.time().seconds(), 3);
}

TEST_F(ApplyTest, KubectlTakesOverWhatItAppliedAsAClient) {
    update("kubectl-client-side-apply", R"({"spec": {"type": "NodePort", "sessionAffinity": "None"},
      "metadata": {"annotations": {"kubectl.kubernetes.io/last-applied-configuration":
        "{\"apiVersion\":\"v1\",\"spec\":{\"type\":\"NodePort\"}}\n"}}})");
    EXPECT_EQ(apply("other", "{apiVersion: v1, spec: {type: ClusterIP}}"),
              "Apply failed with 1 conflict: conflict with \"kubectl-client-side-apply\" using v1: "
              ".spec.type");
    EXPECT_EQ(apply("kubectl", "{apiVersion: v1, spec: {type: ClusterIP, sessionAffinity: X}}"),
              "Apply failed with 1 conflict: conflict with \"kubectl-client-side-apply\" using v1: "
              ".spec.sessionAffinity");
    EXPECT_EQ(apply("kubectl", "{apiVersion: v1, spec: {type: ClusterIP}}"), "");
    // Client-side apply may go on from there.
    EXPECT_EQ(live_.at("metadata")
                  .at("annotations")
                  .at("kubectl.kubernetes.io/last-applied-configuration"),
              json::value("{\"apiVersion\":\"v1\",\"spec\":{\"type\":\"ClusterIP\"}}\n"));
}

TEST_F(ApplyTest, AConfigurationThatDoesNotFitIsRefused) {
    EXPECT_EQ(apply("a", "{kind: Service, metadata: {name: s, namespace: 'n'}, spec: {foo: 1}}"),
              "failed to create typed patch object (n/s; /v1, Kind=Service): .spec.foo: field not "
              "declared in schema");
}

TEST_F(ApplyTest, OldUpdatersArePutTogether) {
    std::string object = "{metadata: {labels: {";
    for (int i = 0; i < 13; ++i) {
        object += "l" + std::to_string(i) + ": x, ";
        update("u" + std::to_string(i), object + "}}}");
    }
    EXPECT_EQ(managers_.entries().size(), 10U);
    EXPECT_NE(
        owners().find("ancient-changes Update "
                      R"({"f:metadata":{".":{},"f:labels":{".":{},"f:l0":{},"f:l1":{},"f:l2":{},)"
                      R"("f:l3":{}}}})"),
        std::string::npos)
        << owners();
}

TEST(Managers, RefuseEntriesThatAreNone) {
    const auto parsed = [](std::string_view text) {
        meta::ObjectMeta m;
        EXPECT_TRUE(from_json(text, &m));
        return Managers::parse(m.managedfields()).has_value();
    };
    EXPECT_TRUE(parsed(R"({"managedFields":[{"manager":"a","operation":"Update","apiVersion":"v1",)"
                       R"("fieldsType":"FieldsV1","fieldsV1":{"f:a":{}}}]})"));
    EXPECT_FALSE(parsed(R"({"managedFields":[{"operation":"Other","apiVersion":"v1",)"
                        R"("fieldsType":"FieldsV1"}]})"));
    EXPECT_FALSE(parsed(R"({"managedFields":[{"operation":"Update","fieldsType":"FieldsV1"}]})"));
    EXPECT_FALSE(parsed(R"({"managedFields":[{"operation":"Update","apiVersion":"v1",)"
                        R"("fieldsType":"FieldsV1","fieldsV1":{"a":{}}}]})"));
}

}  // namespace
}  // namespace api::apply
