// How many datastore calls a request takes, and that a stale cache changes only that number.

#include <fmt/format.h>

#include "apiserver/registry/node_ports.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

class RoundTrips : public RegistryTest {
  protected:
    // Since the last call of this or of settle().
    int calls() { return std::exchange(store_.calls, 0); }
    void settle() {
        sync();
        calls();
    }
    std::string create_service(std::string_view name, std::string_view spec = "", int port = 0) {
        return create("Service", fmt::format(R"({{"metadata":{{"name":"{}"}},"spec":{{{}
            "ports":[{{"port":80,"nodePort":{}}}]}}}})",
                                             name, spec, port));
    }
    std::string create_pod(std::string_view name) {
        return create("Pod", fmt::format(R"({{"metadata":{{"name":"{}"}},
            "spec":{{"containers":[{{"name":"c","image":"i"}}]}}}})",
                                         name));
    }
    void set_quota(const std::string& resource, int used) {
        create("ResourceQuota", R"({"metadata":{"name":"q"}})");
        replace("ResourceQuota", "q",
                fmt::format(R"({{"status":{{"hard":{{"{0}":"2"}},"used":{{"{0}":"{1}"}}}}}})",
                            resource, used),
                "status");
    }
    std::string stored(std::string_view kind, std::string_view name) {
        sync();
        const auto found = registry_.get_cached(*api::find_kind("v1", kind), "n", name);
        return found ? api::to_json(*(*found)->object()) : "";
    }
    static constexpr const char* kMap = R"({"metadata":{"name":"m"}})";
    static constexpr const char* kHeld = R"({"metadata":{"name":"m","finalizers":["a.test/f"]}})";
    static constexpr const char* kNodePort = R"("type":"NodePort",)";
    static constexpr const char* kFixedIp = R"("clusterIP":"10.96.0.7",)";
};

TEST_F(RoundTrips, ADeleteTakesOne) {
    for (const char* object : {kMap, kHeld}) {
        create("ConfigMap", object);
        settle();
        EXPECT_EQ(remove("ConfigMap", "m"), "");
        EXPECT_EQ(calls(), 1);
    }
}

TEST_F(RoundTrips, ADeleteSeesAFinalizerThatTheCacheLacks) {
    create("ConfigMap", kMap);
    settle();
    replace("ConfigMap", "m", kHeld);
    EXPECT_EQ(remove("ConfigMap", "m"), "");
    EXPECT_HAS(stored("ConfigMap", "m"), "deletionTimestamp");
    // On the cached object, these would change nothing.
    replace("ConfigMap", "m", kMap);
    EXPECT_HAS(remove("ConfigMap", "m"), "not found");
    create("ConfigMap", kMap);
    EXPECT_EQ(remove("ConfigMap", "m"), "");
    EXPECT_EQ(stored("ConfigMap", "m"), "");
}

TEST_F(RoundTrips, PreconditionsAndDryRunsApplyToTheStoredObject) {
    const auto removes_at = [&](std::int64_t revision, bool dry_run) {
        RemoveOptions options{.dry_run = dry_run};
        options.options.resource_version = std::to_string(revision);
        return run(registry_.remove(*api::find_kind("v1", "ConfigMap"), "n", "m", options, {}))
            .has_value();
    };
    create("ConfigMap", kMap);
    settle();
    replace("ConfigMap", "m", R"({"data":{"a":"b"}})");
    for (const bool dry_run : {true, false}) {
        EXPECT_FALSE(removes_at(store_.revision() - 1, dry_run));
        EXPECT_TRUE(removes_at(store_.revision(), dry_run));
    }
}

TEST_F(RoundTrips, AServiceTakesOneToCreateAndOneToDelete) {
    for (const char* spec : {"", kFixedIp, kNodePort}) {
        const std::size_t keys = store_.keys().size();
        settle();
        EXPECT_HAS(create_service("a", spec), R"("clusterIP":"10.)");
        EXPECT_EQ(calls(), 1);
        EXPECT_EQ(store_.keys().size(), keys + (spec == kNodePort ? 3 : 2));
        settle();
        EXPECT_EQ(remove("Service", "a"), "");
        EXPECT_EQ(calls(), 1);
        EXPECT_EQ(store_.keys().size(), keys);
    }
}

TEST_F(RoundTrips, AStaleCacheAllocatesNothingTwice) {
    create_service("a", std::string(kFixedIp) + kNodePort, 30007);
    const std::size_t keys = store_.keys().size();
    EXPECT_HAS(create_service("b", kFixedIp), "provided IP is already allocated");
    EXPECT_HAS(create_service("b", kNodePort, 30007), "provided port is already allocated");
    EXPECT_HAS(create_service("a", kNodePort), "already exists");
    EXPECT_EQ(store_.keys().size(), keys);
}

TEST_F(RoundTrips, OnKineAnAddressIsReservedFirst) {
    store_.member_id = 0;
    settle();
    create_service("a");
    EXPECT_EQ(calls(), 2);
}

TEST_F(RoundTrips, ANodePortIsFreedAfterKubeApiserverHasWrittenItsBitmap) {
    const std::size_t keys = store_.keys().size();
    create_service("a", kNodePort);
    store_.set(kBitmapKey, "");
    EXPECT_EQ(remove("Service", "a"), "");
    EXPECT_EQ(store_.keys().size(), keys + 1);
}

TEST_F(RoundTrips, AServiceWithATakenAddressIsNotCharged) {
    set_quota("services", 0);
    settle();
    create_service("a", kFixedIp);
    EXPECT_HAS(create_service("b", kFixedIp), "already allocated");
    EXPECT_HAS(stored("ResourceQuota", "q"), R"("used":{"services":"1"})");
}

TEST_F(RoundTrips, APodUnderAQuotaTakesTwo) {
    set_quota("pods", 0);
    settle();
    EXPECT_HAS(create_pod("a"), R"("name":"a")");
    EXPECT_EQ(calls(), 2);
    // The cache has neither the pods nor their charges.
    EXPECT_EQ(create_pod("a"), R"(pods "a" already exists)");
    EXPECT_HAS(create_pod("b"), R"("name":"b")");
    EXPECT_HAS(create_pod("c"), "exceeded quota");
    EXPECT_HAS(create_pod("a"), "already exists");
    EXPECT_HAS(stored("ResourceQuota", "q"), R"("used":{"pods":"2"})");
    set_quota("pods", 1);
    EXPECT_HAS(create_pod("c"), R"("name":"c")");
}

}  // namespace
}  // namespace apiserver
