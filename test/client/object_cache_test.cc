#include "api/client/object_cache.h"

#include <gtest/gtest.h>

#include "api/proto/core_v1_config.pb.h"

namespace {

using Strings = std::vector<std::string>;

std::unique_ptr<api::core::Secret> secret_of_type(const std::string& name, const char* type) {
    auto out = std::make_unique<api::core::Secret>();
    out->mutable_metadata()->set_name(name);
    out->set_type(type);
    return out;
}

Strings secret_type(const api::Message& secret) {
    return {api::as<api::core::Secret>(secret).type()};
}

Strings keys_of(const std::vector<api::ObjectPtr>& objects) {
    Strings out;
    for (const auto& object : objects)
        out.push_back(api::key_of(*object));
    return out;
}

TEST(ObjectCacheTest, SerializedObjectsAreFoundIndexedReplacedAndErasedLikeDecodedOnes) {
    api::ObjectCache cache(1);
    for (const char* name : {"c", "a", "b"})
        cache.put(name, secret_of_type(name, "x"));
    cache.add_index("type", secret_type);
    EXPECT_EQ(keys_of(cache.by_index("type", "x")), (Strings{"a", "b", "c"}));
    EXPECT_EQ(cache.decoded(), 1U);
    EXPECT_EQ(secret_type(*cache.put("a", secret_of_type("a", "y"))), Strings{"x"});
    EXPECT_NE(cache.erase("b"), nullptr);
    EXPECT_EQ(cache.erase("b"), nullptr);
    EXPECT_EQ(keys_of(cache.by_index("type", "x")), Strings{"c"});
    EXPECT_EQ(secret_type(*cache.get("a")), Strings{"y"});
    EXPECT_EQ(cache.count_by_index("type", "y"), 1U);
}

TEST(ObjectCacheTest, ACompressedObjectOutlivesTheObjectThatWasItsDictionary) {
    api::ObjectCache cache(1);
    const std::string common(2000, 'x');
    for (const char* name : {"a", "b", "c"}) {
        auto object = std::make_shared<api::core::ConfigMap>();
        (*object->mutable_data())["key"] = common + name;
        cache.put(name, object);
    }
    const auto value_of = [](const api::ObjectPtr& object) {
        return api::as<api::core::ConfigMap>(*object).data().at("key");
    };
    EXPECT_EQ(value_of(cache.erase("a")), common + "a");
    EXPECT_EQ(value_of(cache.get("b")), common + "b");
    EXPECT_EQ(value_of(cache.get("c")), common + "c");
}

TEST(ObjectCacheTest, DecodedObjectsAreBoundedInBytes) {
    api::ObjectCache cache(10);
    const std::string type(api::ObjectCache::kMaxDecodedBytes * 2 / 5, 'x');
    for (const char* name : {"a", "a", "b", "c"})
        cache.put(name, secret_of_type(name, type.c_str()));
    EXPECT_EQ(cache.decoded(), 2U);
    cache.erase("c");
    EXPECT_EQ(api::key_of(*cache.get("a")), "a");
    EXPECT_EQ(cache.decoded(), 2U);
}

TEST(ObjectCacheTest, OnlyObjectsInUseStayDecoded) {
    api::ObjectCache cache(10);
    cache.put("busy", secret_of_type("busy", "x"));
    cache.put("idle", secret_of_type("idle", "x"));
    const std::weak_ptr<const api::Message> busy = cache.get("busy");
    const std::weak_ptr<const api::Message> idle = cache.get("idle");
    cache.pack_idle();
    EXPECT_FALSE(idle.expired());
    cache.get("busy");
    cache.for_each("", [](const auto&) {});
    cache.pack_idle();
    EXPECT_FALSE(busy.expired());
    EXPECT_TRUE(idle.expired());
    EXPECT_EQ(api::key_of(*cache.get("idle")), "idle");
}

}  // namespace
