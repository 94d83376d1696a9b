// Sections and shared specs against plain messages, on seeded random objects and writes.

#include <boost/json.hpp>

#include "api/codec/envelope.h"
#include "api/codec/wire.h"
#include "api/kinds/kind.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/shared_spec.h"
#include "api/util.h"
#include "apiserver/admission/admission.h"
#include "apiserver/operations/patch.h"
#include "apiserver/registry/deletion.h"
#include "apiserver/registry/field_managers.h"
#include "base/crc32c.h"
#include "base/virtual_time.h"
#include "test/api/random_objects.h"
#include "test/apiserver/registry_fixture.h"

namespace apiserver {
namespace {

using api_test::full_object;
using api_test::random_object;

TEST(Sections, AgreeWithTheWholeMessageOfEveryKind) {
    base::Random random(1);
    const std::size_t sections_before = api::Section::count();
    for (const auto& resource : api::all_resources()) {
        if (resource.storage_prefix.empty()) continue;
        SCOPED_TRACE(resource.kind);
        const auto full = full_object(resource);
        std::vector<std::pair<std::string, api::Sections>> all;
        for (std::uint64_t percent = 30; percent <= 100; percent += 10) {
            const auto object = random_object(*full, random, percent);
            auto* m = api::mutable_meta(object.get());
            for (auto i = random.below(16); i > 0; --i)
                m->add_managedfields()->mutable_time()->set_seconds(static_cast<int>(i) - 3);
            const std::string bytes = api::stable_bytes(*object);
            const auto sections =
                api::Sections::of_message(*object->GetDescriptor(), bytes).value();
            EXPECT_EQ(sections.find(std::array{1, 5}).value_or(""), m->uid());
            m->set_resourceversion("1234");
            EXPECT_EQ(sections.join(1234), api::stable_bytes(*object));
            EXPECT_GE(sections.decoded_bytes(), api::Budget::size_of(*object).bytes);
            EXPECT_EQ(api::stable_bytes(*api::decode_shared(resource.prototype(), bytes)), bytes);
            for (int use = 0; use < 2; ++use) {
                const auto shared = api::decode_shared(resource.prototype(), bytes);
                EXPECT_EQ(api::to_shared_json(shared, {"v1", "K"}),
                          api::to_json(*shared, {"v1", "K"}));
            }
            all.emplace_back(bytes, sections);
            all.emplace_back(api::to_json(*object), api::Sections::of_text(api::to_json(*object)));
        }
        for (const auto& [bytes, sections] : all)
            EXPECT_EQ(sections.join(), bytes);
    }
    EXPECT_EQ(api::Section::count(), sections_before);
}

TEST(Sections, OfAPreviousRevisionAreUsedOnlyWhereTheyFit) {
    base::Random random(3);
    const auto& type = *api::core::Pod::descriptor();
    const auto full = full_object(api::resource_of<api::core::Pod>());
    for (int round = 0; round < 20; ++round) {
        const std::string bytes = api::stable_bytes(*random_object(*full, random, 60));
        const auto previous = api::Sections::of_message(type, bytes).value();
        for (int i = 0; i < 200; ++i) {
            std::string changed = bytes;
            changed[random.below(changed.size())] ^= static_cast<char>(1 << random.below(8));
            const auto alone = api::Sections::of_message(type, changed);
            const auto after = api::Sections::of_message(type, changed, &previous);
            ASSERT_EQ(after.has_value(), alone.has_value());
            if (!after) continue;
            EXPECT_EQ(after->join(7), alone->join(7));
            EXPECT_EQ(after->find(std::array{1, 1}), alone->find(std::array{1, 1}));
            EXPECT_EQ(after->decoded_bytes(), alone->decoded_bytes());
        }
    }
}

TEST(Sections, ReplicasShareAllOfThem) {
    const auto replica = [](char digit) {
        std::string json = R"({"metadata":{"name":"web-#","uid":"#","labels":{"app":"web"},
            "managedFields":[{"time":"2030-01-01T00:00:0#Z",
              "fieldsV1":{"f:podIPs":{"k:{\"ip\":\"10.0.0.#\"}":{}}}}]},
            "spec":{"nodeName":"node-#","volumes":[{"name":"token-#"}],
              "containers":[{"name":"c","volumeMounts":[{"name":"token-#"}]}]},
            "status":{"podIP":"10.0.0.#","containerStatuses":[{"containerID":"#"}]}})";
        std::ranges::replace(json, '#', digit);
        api::core::Pod pod;
        EXPECT_TRUE(api::from_json(json, &pod));
        auto out = api::Sections::of_message(*api::core::Pod::descriptor(), api::stable_bytes(pod));
        EXPECT_EQ(out.value().join(), api::stable_bytes(pod));
        return out.value();
    };
    const auto first = replica('1');
    const std::size_t sections = api::Section::count();
    const auto second = replica('2');
    EXPECT_EQ(api::Section::count(), sections);
    EXPECT_EQ(first.find(std::array{2, 10}), "node-1");
    EXPECT_EQ(second.find(std::array{2, 10}), "node-2");
}

TEST(Sections, AForgedChecksumDoesNotEndSharing) {
    const std::string text(20'000, '\0');
    const std::string forged = "\xf1\x76\xec\x05\x01" + text.substr(5);
    ASSERT_EQ(base::crc32c(text), base::crc32c(forged));
    std::string values;
    const auto first = api::Section::of(nullptr, forged, &values);
    const auto second = api::Section::of(nullptr, text, &values);
    auto third = api::Section::of(nullptr, text, &values);
    EXPECT_NE(first, second);
    EXPECT_EQ(second, third);
    EXPECT_EQ(api::Section::bytes_of_large_copies(), text.size());
    third.reset();
    EXPECT_EQ(api::Section::bytes_of_large_copies(), 0U);
}

TEST(SharedSpec, IsNotChangedByAMutatingWebhook) {
    api::core::Pod pod;
    pod.mutable_metadata();
    pod.mutable_spec()->set_hostname(std::string(200, 'h'));
    const auto old = api::decode_shared(api::core::Pod(), api::stable_bytes(pod));
    EXPECT_TRUE(
        api::shares_spec(*old, *api::decode_shared(api::core::Pod(), api::stable_bytes(pod))));
    const AdmittedWrite write{.object = api::with_spec_of(old, api::clone(pod)), .old = old};
    api::core::Pod mutated;
    mutated.mutable_spec()->set_hostname("other");
    write.replace_object(mutated);
    EXPECT_TRUE(api::same(*write.object, mutated));
    EXPECT_TRUE(api::same(*old, pod));
}

TEST(SharedSpecDeathTest, AWriteThroughALoanIsCaught) {
    const auto old = std::make_shared<api::core::Pod>();
    old->mutable_spec();
    const auto write = [&] {
        for (int i = 0; i < 1000; ++i)
            static_cast<api::core::Pod&>(*api::with_spec_of(old, api::clone(*old)))
                .mutable_spec()
                ->set_priority(i);
    };
    EXPECT_DEATH(write(), "a shared spec of a .*Pod was changed");
}

class Updates : public RegistryTest {
  protected:
    void load(const api::ResourceInfo& resource) {
        const auto& kv = store_.keys().at(resource.storage_key("n", "x"));
        caches_.of(resource).load(Cached::make(resource, kv.key(), kv.mod_revision(), kv.value()));
    }

    // As an earlier release may have: not validated, and sometimes without defaults.
    void store_random(const api::ResourceInfo& resource, const api::Message& full) {
        const auto object = random_object(full, random_, 60);
        const auto& type = api::codec::type_info(full);
        type.reflection->ClearField(object.get(), type.slots.at("status").field->field);
        auto* m = api::mutable_meta(object.get());
        ASSERT_TRUE(api::from_json(R"({"name":"x","namespace":"n","uid":"u",
            "creationTimestamp":"2020-01-01T00:00:00Z"})",
                                   m));
        ASSERT_TRUE(api::from_json(api::to_json(*object), object.get()));
        if (random_.chance(2, 3)) kinds::set_defaults(resource, object.get());
        own_created(resource, WriteContext::own(), object.get());
        store_.set(resource.storage_key("n", "x"),
                   kinds::rules_of(resource).encode(resource, *object));
        load(resource);
    }

    std::string random_patch(const api::Message& full) {
        constexpr auto kPatches = std::to_array<const char*>({
            R"({})",
            R"({"status":null})",
            R"({"status":{"conditions":[{"type":"A","status":"True"}]}})",
            R"({"status":{"conditions":[{"type":"B","status":"False"}],"observedGeneration":1}})",
            R"({"status":{"podIP":"10.0.0.1","replicas":3}})",
            R"({"status":{"conditions":7}})",
            R"({"metadata":{"labels":{"a":"b"},"annotations":{"c":"d"}},"unknown":1})",
            R"({"metadata":{"labels":{"a":"-"}}})",
            R"({"metadata":{"labels":null,"finalizers":["example.com/a"]}})",
            R"({"metadata":{"uid":"other"}})",
            R"({"spec":{"hostname":"h","replicas":9}})",
            R"({"sp\u0065c":7})",
        });
        if (random_.chance(2, 3)) return kPatches.at(random_.below(kPatches.size()));
        auto all = api::to_value(*random_object(full, random_, 40)).as_object();
        return R"({"status":)" + api::json_text(all["status"]) + "}";
    }

    // Returns whether the write shared the spec.
    bool expect_same_as_whole(const api::ResourceInfo& resource, const std::string& subresource,
                              const std::string& body) {
        SCOPED_TRACE(body);
        const auto type =
            random_.chance(1, 2) ? api::PatchType::kMerge : api::PatchType::kStrategic;
        const auto patch = patch_with(resource, type, body, nullptr);
        // A spec that differs is not shared, and a status update then copies the stored one.
        const auto whole = [&](const api::Message& current) {
            auto out = patch(current);
            if (out && !subresource.empty())
                current.GetReflection()->ClearField(out->get(),
                                                    api::spec_field(*current.GetDescriptor()));
            return out;
        };
        const CachedPtr before = registry_.get_cached(resource, "n", "x").value();
        const api::ObjectPtr old = before->object();
        WriteContext context{.dry_run = true, .manager = random_.chance(1, 2) ? "a" : "b"};
        const auto expected =
            run(registry_.update(resource, "n", "x", subresource, whole, context));
        context.dry_run = false;
        context.ignores_spec = random_.chance(3, 4) && ignores_spec(type, body);
        const auto got = run(registry_.update(resource, "n", "x", subresource, patch, context));
        EXPECT_EQ(api::stable_bytes(*old), before->message()) << "the shared spec was changed";
        if (!got || !expected) {
            EXPECT_EQ(told(got), told(expected));
            return false;
        }
        EXPECT_FALSE(api::shares_spec(**expected, *old));
        const auto wanted = api::clone(**expected);
        api::mutable_meta(wanted.get())->set_resourceversion(api::meta_of(**got).resourceversion());
        EXPECT_EQ(api::to_shared_json(*got, {}), api::to_json(*wanted));
        api::mutable_meta(wanted.get())->clear_resourceversion();
        EXPECT_EQ(store_.keys().at(before->key()).value(),
                  kinds::rules_of(resource).encode(resource, *wanted));
        load(resource);
        return api::shares_spec(**got, *old);
    }

    base::VirtualTime frozen_{1};
    base::Random random_{2};
};

TEST_F(Updates, GiveTheBytesAndErrorsOfWholeObjects) {
    for (const auto& resource : api::all_resources()) {
        if (!kinds::rules_of(resource).facts().lends_spec) continue;
        SCOPED_TRACE(resource.kind);
        const auto full = full_object(resource);
        for (const std::string subresource : {"status", ""}) {
            int shared = 0;
            for (int round = 0; round < 120 && !HasFailure(); ++round) {
                if (round % 10 == 0) store_random(resource, *full);
                shared += expect_same_as_whole(resource, subresource, random_patch(*full)) ? 1 : 0;
            }
            EXPECT_GT(shared, 20) << subresource;
        }
    }
}

TEST_F(Updates, ADeletionGivesTheBytesOfAWholeObject) {
    for (const auto& resource : api::all_resources()) {
        const auto& rules = kinds::rules_of(resource);
        if (!rules.facts().lends_spec) continue;
        SCOPED_TRACE(resource.kind);
        const auto full = full_object(resource);
        int shared = 0;
        for (int round = 0; round < 80 && !HasFailure(); ++round) {
            store_random(resource, *full);
            // An update finds out that the spec has its defaults.
            if (round % 4 != 0) expect_same_as_whole(resource, "status", "{}");
            const CachedPtr before = registry_.get_cached(resource, "n", "x").value();
            RemoveOptions options;
            options.options.propagation_policy = "Foreground";
            const auto wanted = api::clone(*before->object());
            mark_deleted(resource, *before->object(), options.options, api::wall_now(),
                         wanted.get());
            api::mutable_meta(wanted.get())->clear_resourceversion();
            const auto removed = run(registry_.remove(resource, "n", "x", options, {}));
            ASSERT_TRUE(removed) << removed.error().message;
            EXPECT_EQ(store_.keys().at(before->key()).value(), rules.encode(resource, *wanted));
            EXPECT_EQ(api::to_shared_json(removed->object, {}), api::to_json(*removed->object));
            shared += api::shares_spec(*removed->object, *before->object()) ? 1 : 0;
        }
        EXPECT_GT(shared, 2);
    }
}

// As after DefaultTolerationSeconds has been enabled.
TEST_F(Updates, AnAdmissionPluginChangesACopyOfTheSpec) {
    const auto& pods = api::resource_of<api::core::Pod>();
    ASSERT_TRUE(registry_.admission().choose({}, {"DefaultTolerationSeconds"}));
    create("Pod", R"({"metadata":{"name":"x"},"spec":{"containers":[{"name":"c","image":"i",
        "resources":{"requests":{"cpu":"1"}}}]}})");
    for (const std::string plugin : {"DefaultTolerationSeconds", "PodTolerationRestriction"}) {
        load(pods);
        const CachedPtr before = registry_.get_cached(pods, "n", "x").value();
        const api::ObjectPtr old = before->object();
        const auto update = [&] {
            const auto patch = patch_with(pods, api::PatchType::kMerge, "{}", nullptr);
            return run(registry_.update(pods, "n", "x", "", patch, {.ignores_spec = true}));
        };
        // The first update finds out that the spec has its defaults.
        ASSERT_TRUE(update());
        ASSERT_TRUE(api::shares_spec(*update().value(), *old));
        ASSERT_TRUE(registry_.admission().choose({plugin}, {}));
        const auto got = update();
        ASSERT_TRUE(got) << told(got);
        EXPECT_GT(api::as<api::core::Pod>(**got).spec().tolerations_size(),
                  api::as<api::core::Pod>(*old).spec().tolerations_size());
        EXPECT_EQ(api::stable_bytes(*old), before->message()) << "the shared spec was changed";
    }
}

}  // namespace
}  // namespace apiserver
