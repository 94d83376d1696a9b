#include "apiserver/encryption/stored_object.h"

#include <gtest/gtest.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/proto/apiextensions_v1.pb.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/autoscaling_v1.pb.h"
#include "api/proto/autoscaling_v2.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/util.h"
#include "apiserver/cache/cached.h"
#include "api/kinds/defaults.h"
#include "api/schema/custom_resource.h"

namespace apiserver {
namespace {

using api::apiextensions::CustomResourceDefinition;

template <class T>
std::string read(std::string_view bytes) {
    const auto found = decode_stored(api::resource_of<T>(), bytes);
    return found ? api::to_json(*found) : "none";
}

TEST(StoredObject, IsReadFromProtobufAndFromJson) {
    api::core::ConfigMap map;
    map.mutable_metadata()->set_name("a");
    const std::string text = R"({"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":"a"}})";
    EXPECT_EQ(read<api::core::ConfigMap>(api::encode_envelope({"v1", "ConfigMap"}, map)),
              read<api::core::ConfigMap>(text));
    EXPECT_EQ(read<api::core::ConfigMap>("garbage"), "none");
    EXPECT_EQ(read<api::core::ConfigMap>(R"({"a":1})"), "none");
    EXPECT_EQ(read<api::core::ConfigMap>(R"({"kind":"Secret","apiVersion":"v1"})"), "none");
}

TEST(StoredObject, ThatGoEncodedEqualsOurs) {
    api::apps::Deployment ours;
    ours.mutable_metadata()->set_name("a");
    ours.mutable_spec()->set_replicas(0);  // a pointer in Go: its zero counts
    auto* pod = ours.mutable_spec()->mutable_template_()->mutable_spec();
    pod->add_containers()->set_name("main");
    kinds::set_defaults(&ours);
    api::apps::Deployment go = ours;
    go.mutable_metadata()->set_selflink("");
    go.mutable_metadata()->set_generatename("");
    go.mutable_spec()->set_paused(false);
    pod = go.mutable_spec()->mutable_template_()->mutable_spec();
    pod->set_hostnetwork(false);
    pod->mutable_containers(0)->set_workingdir("");
    pod->mutable_containers(0)->mutable_resources();
    const api::TypeMeta type{"apps/v1", "Deployment"};
    const auto cached = Cached::make(api::resource_of<api::apps::Deployment>(), "key", 7,
                                     api::encode_envelope(type, go));
    EXPECT_EQ(cached->bytes(), api::encode_envelope(type, ours));
    ours.mutable_metadata()->set_resourceversion("7");
    EXPECT_TRUE(api::same(*cached->object(), ours));
}

TEST(StoredObject, OfAnotherVersionIsConverted) {
    api::autoscaling::HorizontalPodAutoscaler old;
    old.mutable_metadata()->set_name("a");
    old.mutable_spec()->set_maxreplicas(7);
    const auto bytes = api::encode_envelope({"autoscaling/v1", "HorizontalPodAutoscaler"}, old);
    const auto found =
        decode_stored(api::resource_of<api::autoscalingv2::HorizontalPodAutoscaler>(), bytes);
    ASSERT_NE(found, nullptr);
    EXPECT_EQ(api::as<api::autoscalingv2::HorizontalPodAutoscaler>(*found).spec().maxreplicas(), 7);
}

TEST(StoredObject, ADefinitionOfV1beta1SaysTheSameOfEachVersion) {
    const auto found = decode_stored(api::resource_of<CustomResourceDefinition>(), R"({
        "kind": "CustomResourceDefinition", "apiVersion": "apiextensions.k8s.io/v1beta1",
        "metadata": {"name": "widgets.example.com"},
        "spec": {"group": "example.com", "version": "v1", "names": {"plural": "widgets", "kind": "Widget"},
                 "validation": {"openAPIV3Schema": {"type": "object"}}, "subresources": {"status": {}},
                 "additionalPrinterColumns": [{"name": "Size", "type": "string", "JSONPath": ".spec.size"}],
                 "selectableFields": [{"jsonPath": ".spec.size"}],
                 "conversion": {"strategy": "Webhook", "webhookClientConfig": {"url": "https://a"},
                                "conversionReviewVersions": ["v1beta1"]}}})");
    ASSERT_NE(found, nullptr);
    const auto& spec = api::as<CustomResourceDefinition>(*found).spec();
    EXPECT_EQ(spec.scope(), "Namespaced");
    EXPECT_EQ(spec.names().singular(), "widget");
    EXPECT_EQ(spec.names().listkind(), "WidgetList");
    EXPECT_TRUE(spec.preserveunknownfields());
    EXPECT_EQ(spec.conversion().webhook().clientconfig().url(), "https://a");
    EXPECT_EQ(spec.conversion().webhook().conversionreviewversions(0), "v1beta1");
    ASSERT_EQ(spec.versions_size(), 1);
    const auto& version = spec.versions(0);
    EXPECT_TRUE(version.name() == "v1" && version.served() && version.storage());
    EXPECT_TRUE(version.schema().has_openapiv3schema() && version.subresources().has_status());
    EXPECT_EQ(version.additionalprintercolumns(0).jsonpath(), ".spec.size");
    ASSERT_EQ(version.selectablefields_size(), 1);
}

}  // namespace
}  // namespace apiserver
