#include "api/util.h"
#include "apiserver/registry/registry.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <boost/json/parse.hpp>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/proto/coordination_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/status.h"
#include "apiserver/operations/patch.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

TEST_F(RegistryTest, WhatASecretSaysInPlainTextBecomesItsData) {
    const auto made = create(
        "Secret",
        R"({"metadata":{"name":"s"},"data":{"a":"b2xk","b":"Yg=="},"stringData":{"a":"new"}})");
    EXPECT_HAS(made, R"("data":{"a":"bmV3","b":"Yg=="})");
    EXPECT_LACKS(made, "stringData");
    const auto changed =
        replace("Secret", "s", R"({"data":{"b":"Yg=="},"stringData":{"c":"x"},"type":"Opaque"})");
    EXPECT_HAS(changed, R"("data":{"b":"Yg==","c":"eA=="})");
    EXPECT_LACKS(changed, "stringData");
}

TEST_F(RegistryTest, ARejectedUpdateIsRepeatedOnlyIfTheCacheWasBehind) {
    const auto attempts = [this] {
        int out = 0;
        const auto reject = [&](const auto&) -> base::Result<std::unique_ptr<api::Message>> {
            ++out;
            return api::bad_request("no");
        };
        const auto& maps = *api::find_kind("v1", "ConfigMap");
        EXPECT_FALSE(run(registry_.update(maps, "n", "m", "", reject, {})));
        return out;
    };
    create("ConfigMap", R"({"metadata":{"name":"m"}})");
    sync();
    EXPECT_EQ(attempts(), 1);
    replace("ConfigMap", "m", R"({"data":{"a":"b"}})");
    EXPECT_EQ(attempts(), 2);
}

TEST_F(RegistryTest, AWritesEnvelopeIsWhatAReadReturns) {
    const auto& maps = *api::find_kind("v1", "ConfigMap");
    std::string envelope;
    WriteContext context;
    context.envelope = &envelope;
    const auto expect_stored = [&](const base::Result<api::ObjectPtr>& written) {
        EXPECT_EQ(written.value(), nullptr);
        sync();
        const auto object = registry_.get_cached(maps, "n", "m").value()->object();
        EXPECT_EQ(std::exchange(envelope, {}), api::encode_envelope({"v1", "ConfigMap"}, *object));
    };
    expect_stored(run(registry_.create(
        maps, "n", parse("v1", "ConfigMap", R"({"metadata":{"name":"m"}})"), context)));
    const auto patch = patch_with(maps, api::PatchType::kMerge, R"({"data":{"a":"b"}})", nullptr);
    // The second one changes nothing.
    for (int i = 0; i < 2; ++i)
        expect_stored(run(registry_.update(maps, "n", "m", "", patch, context)));
}

// It may have been stopped for any time, and know nothing of it.
TEST_F(RegistryTest, WhoHoldsTheLeaseNoLongerWritesNothing) {
    const auto& leases = api::resource_of<api::coordination::Lease>();
    const auto& maps = *api::find_kind("v1", "ConfigMap");
    const auto hold = [&](const char* holder, int transitions) {
        auto lease = std::make_shared<api::coordination::Lease>();
        lease->mutable_metadata()->set_name("l");
        lease->mutable_spec()->set_holderidentity(holder);
        lease->mutable_spec()->set_leasetransitions(transitions);
        EXPECT_TRUE(
            run(registry_.update(leases, "n", "l", "",
                                 [lease](const api::Message&) { return api::clone(*lease); }, {})));
    };
    auto lease = std::make_unique<api::coordination::Lease>();
    lease->mutable_metadata()->set_name("l");
    ASSERT_TRUE(run(registry_.create(leases, "n", std::move(lease), {})));
    WriteContext of_a;
    of_a.term = api::LeaseTerm::parse("n/l/1/a");
    ASSERT_TRUE(of_a.term);
    const auto make = [&](const char* name) {
        return told(run(registry_.create(
            maps, "n",
            parse("v1", "ConfigMap", fmt::format(R"({{"metadata":{{"name":"{}"}}}})", name)),
            of_a)));
    };
    const auto remove_as_a = [&](const char* name) {
        auto removed = run(registry_.remove(maps, "n", name, {}, of_a));
        return removed ? std::string() : api::to_status(removed.error()).message();
    };
    EXPECT_HAS(make("early"), "no longer holds the Lease");
    hold("a", 1);
    EXPECT_HAS(make("x"), R"("name":"x")");
    hold("a", 1);  // renewed
    EXPECT_HAS(make("y"), R"("name":"y")");
    EXPECT_HAS(make("y"), "already exists");
    EXPECT_EQ(remove_as_a("y"), "");
    hold("b", 2);
    EXPECT_HAS(make("z"), "no longer holds the Lease");
    EXPECT_HAS(remove_as_a("x"), "no longer holds the Lease");
    EXPECT_TRUE(holds("/registry/configmaps/n/x"));
    EXPECT_FALSE(holds("/registry/configmaps/n/z"));
    hold("a", 3);
    EXPECT_HAS(make("z"), "no longer holds the Lease");
}

TEST_F(RegistryTest, AFullStoreIsNotABusyOne) {
    store_.full = true;
    EXPECT_EQ(create("ConfigMap", R"({"metadata":{"name":"c"}})"),
              "Internal error occurred: etcdserver: mvcc: database space exceeded");
}

TEST_F(RegistryTest, APodThatIsHeldBackSaysSo) {
    EXPECT_HAS(create("Pod", R"({"metadata":{"name":"p"},"spec":{"schedulingGates":[{"name":"g"}],)"
                             R"("containers":[{"name":"a","image":"i"}]}})"),
               R"("reason":"SchedulingGated")");
}

TEST_F(RegistryTest, WhatIsImmutableStays) {
    create("ConfigMap", R"({"metadata":{"name":"c"},"immutable":true,"data":{"a":"1"}})");
    const auto changed = replace("ConfigMap", "c", R"({"data":{"a":"2"}})");
    EXPECT_HAS(changed, "immutable: Forbidden: field is immutable when `immutable` is set");
    EXPECT_HAS(changed, "data: Forbidden: field is immutable when `immutable` is set");
    create("Secret", R"({"metadata":{"name":"s"},"type":"x"})");
    EXPECT_HAS(replace("Secret", "s", R"({"type":"y"})"), "type: Invalid value: \"y\": field is");
}

// Clients leave out what has a default.
TEST_F(RegistryTest, AWriteThatChangesNothingIsNone) {
    constexpr const char* kSpec =
        R"({"metadata":{"name":"w"},"spec":{"selector":{"a":"b"},"template":{"metadata":{"labels":{"a":"b"}},)"
        R"("spec":{"containers":[{"name":"c","image":"i","env":[{"name":"X","valueFrom":{"fieldRef":{"fieldPath":"metadata.name"}}}]}]}}}})";
    const auto made = create("ReplicationController", kSpec);
    EXPECT_HAS(made, R"("generation":1)");
    sync();
    const auto version = [](const std::string& json) {
        return json.substr(json.find("\"resourceVersion\""), 24);
    };
    for (int i = 0; i < 2; ++i) {
        const auto again = replace("ReplicationController", "w", kSpec);
        EXPECT_HAS(again, R"("generation":1)");
        EXPECT_EQ(version(again), version(made));
    }
    std::string changed = kSpec;
    changed.replace(changed.find("\"i\""), 3, "\"j\"");
    EXPECT_HAS(replace("ReplicationController", "w", changed), R"("generation":2)");
}

TEST_F(RegistryTest, DependentsStayWhereTheirKindSaysSo) {
    create(
        "ReplicationController",
        R"({"metadata":{"name":"w"},"spec":{"selector":{"a":"b"},"template":{"metadata":{"labels":{"a":"b"}},)"
        R"("spec":{"containers":[{"name":"c","image":"i"}]}}}})");
    EXPECT_EQ(remove("ReplicationController", "w"), "");
    const auto& kind = *api::find_kind("v1", "ReplicationController");
    sync();
    const auto left = caches_.of(kind).find(kind.storage_key("n", "w"));
    ASSERT_TRUE(left) << "it waits until its pods are released";
    EXPECT_HAS(api::to_json(*left->object()), R"("finalizers":["orphan"])");
    // One that says how itself, and one whose kind says nothing.
    create("ConfigMap", R"({"metadata":{"name":"f","finalizers":["foregroundDeletion"]}})");
    create("ConfigMap", R"({"metadata":{"name":"g"}})");
    EXPECT_EQ(remove("ConfigMap", "f") + remove("ConfigMap", "g"), "");
    EXPECT_TRUE(holds("/registry/configmaps/n/f"));
    EXPECT_FALSE(holds("/registry/configmaps/n/g"));
}

TEST_F(RegistryTest, ADryRunIsRefusedWhereTheWriteWouldBe) {
    create("ConfigMap", R"({"metadata":{"name":"c"}})");
    EXPECT_EQ(create("ConfigMap", R"({"metadata":{"name":"c"}})", true),
              "configmaps \"c\" already exists");
    EXPECT_HAS(create("ConfigMap", R"({"metadata":{"name":"d","resourceVersion":"7"}})", true),
               R"("name":"d")");
}

TEST_F(RegistryTest, AnObjectIsMadeInTheNamespaceOfTheRequest) {
    EXPECT_HAS(create("ConfigMap", R"({"metadata":{"name":"c"}})"), R"("namespace":"n")");
    EXPECT_HAS(create("ConfigMap", R"({"metadata":{"name":"d","namespace":"m"}})"),
               "the namespace of the provided object does not match the namespace sent on the "
               "request");
}

TEST_F(RegistryTest, FinalizersSayWhoseTheyAre) {
    const auto finalizers = [&](const std::string& list) {
        return create("ConfigMap", R"({"metadata":{"name":"c","finalizers":[)" + list + "]}}");
    };
    EXPECT_HAS(finalizers(R"("hold")"),
               "metadata.finalizers[0]: Invalid value: \"hold\": name is neither a standard "
               "finalizer name nor is it fully qualified");
    EXPECT_HAS(finalizers(R"("not a name!")"), "metadata.finalizers: Invalid value");
    EXPECT_HAS(finalizers(R"("orphan","foregroundDeletion")"),
               "finalizer orphan and foregroundDeletion cannot be both set");
    EXPECT_HAS(finalizers(R"("example.com/hold")"), "example.com/hold");
}

// The cache stands where it was when a client puts back what it had.
TEST_F(RegistryTest, AnOldCacheDoesNotLoseAChangeBack) {
    create("ConfigMap", R"({"metadata":{"name":"c"},"data":{"a":"1"}})");
    sync();
    EXPECT_HAS(replace("ConfigMap", "c", R"({"data":{"a":"2"}})"), R"("a":"2")");
    EXPECT_HAS(replace("ConfigMap", "c", R"({"data":{"a":"1"}})"), R"("a":"1")");
    sync();
    const auto& cache = caches_.of(*api::find_kind("v1", "ConfigMap"));
    EXPECT_HAS(api::to_json(*cache.find("/registry/configmaps/n/c")->object()), R"("a":"1")");
}

// It would empty the object.
TEST_F(RegistryTest, APatchThatIsNoObjectIsRefused) {
    create("ConfigMap", R"({"metadata":{"name":"c"},"data":{"a":"1"}})");
    for (const char* body : {"", "null", "[]", "1", "a: b"})
        for (const auto type : {api::PatchType::kMerge, api::PatchType::kStrategic}) {
            auto patched = run(registry_.update(
                *api::find_kind("v1", "ConfigMap"), "n", "c", "",
                patch_with(api::resource_of<api::core::ConfigMap>(), type, body, nullptr), {}));
            EXPECT_FALSE(patched.has_value()) << body;
        }
}

// A patch that names the kind takes all of the object through JSON, others only their fields.
TEST(Patch, OfSomeFieldsIsWhatItWouldBeOfAll) {
    api::core::Pod pod;
    ASSERT_TRUE(api::from_json(
        R"({"metadata":{"name":"p","labels":{"a":"1"}},"status":{"phase":"Running"},)"
        R"("spec":{"tolerations":[{"key":"a"},{"key":"b"}],"containers":[{"name":"c","image":"i"},{"name":"d","image":"i"}]}})",
        &pod));
    const auto patched = [&](api::PatchType type, const std::string& members) {
        api::JsonProblems problems;
        const auto out = apply_patch(pod, {"v1", "Pod"}, type, "{" + members + "}", &problems);
        return (out ? api::stable_bytes(**out) : out.error().message) +
               api::strict_decoding_error(problems);
    };
    for (const auto type : {api::PatchType::kMerge, api::PatchType::kStrategic})
        for (
            const std::string members : {
                R"("metadata":{"labels":{"a":null,"b":"2"}})",
                R"("status":null)",
                R"("status":{})",
                R"("status":{"phase":null})",
                R"("status":{"$patch":"replace","podIP":"10.0.0.1"})",
                R"("status":{"$retainKeys":["podIP"],"podIP":"10.0.0.1"})",
                R"("status":{"$setElementOrder/podIPs":[{"ip":"a"}],"podIPs":[{"ip":"b"}]})",
                R"("metadata":{"$deleteFromPrimitiveList/finalizers":["a"],"finalizers":["b"]})",
                R"("spec":{"$setElementOrder/containers":[{"name":"d"},{"name":"c"}]})",
                R"("spec":{"securityContext":{"runAsUser":null}},"$setElementOrder/spec":[])",
                R"("spec":{"securityContext":{"runAsUser":null},"odd":1})",
                R"("spec":{"containers":[{"name":"d","image":"j","odd":1}]},"status":{"podIP":"10.0.0.1"})",
                R"("spec":{"containers":[{"image":"j"}]})",
                R"("spec":{"nodeName":3})",
                R"("spec":{"tolerations":[{"key":"c","value":null}]})",
                R"("spec":{"tolerations":{"key":"c"}})",
                R"("spec":{"tolerations":[],"nodeName":3})",
                R"("spec":{"tolerations":[],"$setElementOrder/tolerations":[{"key":"b"}]})",
                R"("spec":{"$setElementOrder/tolerations":[{"key":"b"}],"tolerations":[]})",
                R"("spec":{"$setElementOrder/tolerations":[{"key":"b"},{"key":"a"}]})",
                R"("spec":{"$deleteFromPrimitiveList/tolerations":[{"key":"a"}]})",
                R"("spec":{"nodeName":"a","nodeName":"b"})",
            })
            EXPECT_EQ(patched(type, members), patched(type, members + R"(,"kind":"Pod")"))
                << members;
}

TEST_F(RegistryTest, WhatIsSentBackAsItWasIsNoChange) {
    const auto made = create("PersistentVolume",
                             R"({"metadata":{"name":"v"},"spec":{"accessModes":["ReadWriteOnce"],)"
                             R"("capacity":{"storage":"1Gi"},"hostPath":{"path":"/v"}}})");
    EXPECT_HAS(made, "Pending");
    EXPECT_EQ(replace("PersistentVolume", "v", made), made);
}

constexpr const char* kPod =
    R"({"metadata":{"name":"p"},"spec":{"nodeName":"m","containers":[{"name":"c","image":"i"}]}})";

TEST_F(RegistryTest, APartOfAPodIsWrittenWithoutTheRest) {
    create(
        "Pod",
        R"({"metadata":{"name":"p"},"spec":{"nodeName":"m","containers":[{"name":"c","image":"i","resources":{"requests":{"cpu":"500m"}}}]}})");
    const char* both =
        R"({"metadata":{"labels":{"x":"y"}},"spec":{"nodeName":"other","containers":[{"name":"c","image":"j","resources":{"limits":{"cpu":"1"}}}],"ephemeralContainers":[{"name":"e","image":"k"}]}})";
    const auto debugged = replace("Pod", "p", both, "ephemeralcontainers");
    EXPECT_HAS(debugged, R"("ephemeralContainers":[{"name":"e","image":"k")");
    create("Node", R"({"metadata":{"name":"m"},"status":{"allocatable":{"cpu":"600m"}}})");
    sync();
    EXPECT_HAS(replace("Pod", "p", both, "resize"),
               "didn't have enough allocatable resources: cpu");
    replace("Node", "m", R"({"status":{"allocatable":{"cpu":"1"}}})", "status");
    sync();
    const auto resized = replace("Pod", "p", both, "resize");
    EXPECT_HAS(resized, R"("cpu":"1")");
    for (const auto& pod : {debugged, resized}) {
        EXPECT_HAS(pod, R"("nodeName":"m")");
        EXPECT_HAS(pod, R"("image":"i")");
        EXPECT_LACKS(pod, R"("labels")");
    }
    // What it then is may be sent back.
    EXPECT_LACKS(replace("Pod", "p", resized), "Forbidden");
}

TEST_F(RegistryTest, LabelsMayComeWithAStatus) {
    create("Node", R"({"metadata":{"name":"m"}})");
    EXPECT_HAS(replace("Node", "m", R"({"metadata":{"labels":{"x":"y"}}})", "status"), "labels");
}

TEST_F(RegistryTest, TheGenerationCountsChangesOfKindsWithoutASpec) {
    const auto& slices = *api::find_kind("discovery.k8s.io/v1", "EndpointSlice");
    const auto slice = [](const char* text) {
        return parse("discovery.k8s.io/v1", "EndpointSlice", text);
    };
    const char* made = R"({"metadata":{"name":"e"},"addressType":"IPv4"})";
    EXPECT_HAS(told(run(registry_.create(slices, "n", slice(made), {}))), R"("generation":1)");
    const auto annotated = [&](const api::Message&) {
        return slice(R"({"metadata":{"annotations":{"a":"b"}},"addressType":"IPv4"})");
    };
    EXPECT_HAS(told(run(registry_.update(slices, "n", "e", "", annotated, {}))),
               R"("generation":1)");
    const auto filled = [&](const api::Message&) {
        return slice(R"({"addressType":"IPv4","endpoints":[{"addresses":["10.0.0.1"]}]})");
    };
    EXPECT_HAS(told(run(registry_.update(slices, "n", "e", "", filled, {}))), R"("generation":2)");
}

TEST_F(RegistryTest, AJobSelectsItsOwnPods) {
    const auto job = run(registry_.create(
        *api::find_kind("batch/v1", "Job"), "n",
        parse("batch/v1", "Job",
              R"({"metadata":{"name":"j"},"spec":{"template":{"metadata":{"labels":{"a":"b"}},)"
              R"("spec":{"restartPolicy":"Never","containers":[{"name":"c","image":"i"}]}}}})"),
        {}));
    const std::string uid = api::meta_of(*job.value()).uid();
    const auto text = told(job);
    EXPECT_HAS(text, R"("selector":{"matchLabels":{"batch.kubernetes.io/controller-uid":")" + uid);
    EXPECT_HAS(text, R"({"a":"b","batch.kubernetes.io/controller-uid":")" + uid);
    EXPECT_HAS(text, R"("job-name":"j")");
}

constexpr const char* kSigningRequest =
    "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlIU01Ib0NBUUF3R0RFS01BZ0dB"
    "MVVFQ2d3QmJ6RUtNQWdHQTFVRUF3d0JiakJaTUJNR0J5cUdTTTQ5QWdFRwpDQ3FHU000OUF3RUhB"
    "MElBQk8zenR5UkI1b2N5TVJmSTNYdnovUjNaUk5jZWVFdnJXQmVDWGEwZjZDcnVxb1VLCjQ4Z29J"
    "cWtYMDF5SW9EcnBoV1ppUDJ2TkJ5ZEdqTnVsb2pYTWttNmdBREFLQmdncWhrak9QUVFEQWdOSUFE"
    "QkYKQWlFQTZUdlQzOXBMRXZGTnNvMXliMXoxVkplMU52elhYUDI3K3NXcnFoSWdqTkVDSUZ1WnJB"
    "RjAzenJFZUw3cApPSlJBU3NJekdQRmk0WGtFV3pCaGZvWnZMWEV1Ci0tLS0tRU5EIENFUlRJRklD"
    "QVRFIFJFUVVFU1QtLS0tLQo=";

TEST_F(RegistryTest, ASigningRequestIsApprovedOrNotAndStaysAsItWas) {
    const auto& requests = *api::find_kind("certificates.k8s.io/v1", "CertificateSigningRequest");
    const auto request = [](const std::string& text) {
        return parse("certificates.k8s.io/v1", "CertificateSigningRequest", text);
    };
    WriteContext context;
    context.user.name = "me";
    const auto asked =
        request(R"({"metadata":{"name":"r"},"spec":{"username":"root","usages":["client auth"],)"
                R"("signerName":"example.com/signer","request":")" +
                std::string(kSigningRequest) + R"("}})");
    EXPECT_HAS(told(run(registry_.create(requests, "", api::clone(*asked), context))),
               R"("username":"me")");
    const auto approve = [&](const api::Message&) {
        return request(R"({"spec":{"username":"root"},"status":{"certificate":"eA==",)"
                       R"("conditions":[{"type":"Approved","status":"True"}]}})");
    };
    const auto approved =
        told(run(registry_.update(requests, "", "r", "approval", approve, WriteContext::own())));
    EXPECT_HAS(approved, "Approved");
    EXPECT_HAS(approved, R"("username":"me")");
    EXPECT_LACKS(approved, R"("certificate")");
}

TEST_F(RegistryTest, AStatusHasDefaultsToo) {
    create("Service",
           R"({"metadata":{"name":"a"},"spec":{"type":"LoadBalancer","ports":[{"port":1}]}})");
    EXPECT_HAS(
        replace("Service", "a", R"({"status":{"loadBalancer":{"ingress":[{"ip":"203.0.113.1"}]}}})",
                "status"),
        R"("ipMode":"VIP")");
}

TEST_F(RegistryTest, WhatCouldNotBeReadBackIsNotStored) {
    const auto define = [&](int depth) {
        std::string schema = R"({"type":"string"})";
        for (int i = 0; i < depth; ++i)
            schema = R"({"type":"object","properties":{"p":)" + schema + "}}";
        constexpr const char* kVersion = "apiextensions.k8s.io/v1";
        constexpr const char* kKind = "CustomResourceDefinition";
        return told(run(registry_.create(
            *api::find_kind(kVersion, kKind), "",
            parse(kVersion, kKind,
                  R"({"metadata":{"name":"as.b.c"},"spec":{"group":"b.c","scope":"Cluster",)"
                  R"("names":{"plural":"as","kind":"A"},"versions":[{"name":"v1","served":true,)"
                  R"("storage":true,"schema":{"openAPIV3Schema":)" +
                      schema + "}}]}}"),
            {})));
    };
    EXPECT_HAS(define(100), "nested so deeply");
    EXPECT_HAS(define(40), R"("uid")");
}

// Comparing each with each would outlast the test's limit.
TEST_F(RegistryTest, LongListsAreComparedSoon) {
    std::string tolerations;
    std::string finalizers;
    for (int i = 0; i < 30'000; ++i) {
        // About as many as a pod's spec can hold.
        if (i < 12'000) tolerations += (i > 0 ? "," : "") + fmt::format(R"({{"key":"k{}"}})", i);
        finalizers += (i > 0 ? "," : "") + fmt::format(R"("example.com/f{}")", i);
    }
    const auto pod = create("Pod", R"({"metadata":{"name":"p","finalizers":[)" + finalizers +
                                       R"(]},"spec":{"tolerations":[)" + tolerations +
                                       R"(],"containers":[{"name":"c","image":"i"}]}})");
    EXPECT_EQ(remove("Pod", "p"), "");
    EXPECT_LACKS(replace("Pod", "p", pod), "Invalid");
}

TEST_F(RegistryTest, GraceIsATimeThatCanBeWritten) {
    create("Pod", kPod);
    RemoveOptions options;
    const auto seconds = [&](std::int64_t grace) {
        options.options.grace_period_seconds = grace;
        const auto removed =
            run(registry_.remove(*api::find_kind("v1", "Pod"), "n", "p", options, {}));
        const auto& m = api::meta_of(*removed.value().object);
        EXPECT_GE(m.deletiontimestamp().seconds(), m.creationtimestamp().seconds());
        return m.deletiontimestamp().seconds() - m.deletiongraceperiodseconds();
    };
    // Whoever shortens it, it began with the first.
    EXPECT_EQ(seconds(std::numeric_limits<std::int64_t>::max()), seconds(5));
}

TEST_F(RegistryTest, ANameIsNotChanged) {
    create("ConfigMap", R"({"metadata":{"name":"c"}})");
    EXPECT_HAS(replace("ConfigMap", "c", R"({"metadata":{"name":"d"}})"), "field is immutable");
}

}  // namespace
}  // namespace apiserver
