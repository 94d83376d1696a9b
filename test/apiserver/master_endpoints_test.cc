// The endpoints of the `kubernetes` Service, when several API servers write them.

#include "apiserver/registry/master_endpoints.h"

#include "api/proto/discovery_v1.pb.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

class MasterEndpointsTest : public RegistryTest {
  protected:
    MasterEndpointsTest() {
        create("Namespace", R"({"metadata":{"name":"default"}})");
        sync();
    }

    static std::string lease(const std::string& address) {
        return "/registry/masterleases/" + address + ":6443";
    }
    void publish() {
        const auto published = run(endpoints_.publish());
        EXPECT_TRUE(published) << published.error().message;
        sync();
    }
    // "IPv4 192.0.2.1 192.0.2.2"
    std::string slice() {
        using api::discovery::EndpointSlice;
        const auto& resource = api::resource_of<EndpointSlice>();
        const auto cached =
            caches_.of(resource).find(resource.storage_key("default", "kubernetes"));
        if (!cached) return "";
        const auto object = api::as<EndpointSlice>(cached->object());
        std::string out = object->addresstype();
        for (const auto& endpoint : object->endpoints())
            out += " " + endpoint.addresses(0);
        return out;
    }

    // It has no address, and so no lease of its own.
    MasterEndpoints endpoints_{registry_, "", 6443};
};

TEST_F(MasterEndpointsTest, ASlowServerDoesNotBringBackAWithdrawnAddress) {
    store_.set(lease("192.0.2.1"), "");
    store_.set(lease("192.0.2.2"), "");
    publish();
    const auto before = store_.keys();
    store_.erase(lease("192.0.2.2"));
    publish();
    const auto after = store_.keys();
    for (const auto& [key, kv] : before)
        store_.set(key, kv.value());
    sync();

    // The second server withdraws just after this one has read the leases.
    store_.after_next_range = [&] {
        store_.erase(lease("192.0.2.2"));
        for (const auto& [key, kv] : after)
            store_.set(key, kv.value());
        sync();
    };
    publish();
    EXPECT_EQ(slice(), "IPv4 192.0.2.1");
}

TEST_F(MasterEndpointsTest, TheSliceFollowsAChangeOfAddressFamily) {
    store_.set(lease("192.0.2.1"), "");
    publish();
    store_.set(lease("2001:db8::1"), "");
    store_.set(lease("192.0.2.2"), "");
    publish();
    EXPECT_EQ(slice(), "IPv4 192.0.2.1 192.0.2.2");
    store_.erase(lease("192.0.2.1"));
    store_.erase(lease("192.0.2.2"));
    publish();
    EXPECT_EQ(slice(), "IPv6 2001:db8::1");
}

}  // namespace
}  // namespace apiserver
