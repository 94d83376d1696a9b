// What writing an object sets, keeps and counts, beside what is refused; and limits that are too
// high for a line of test/data/kinds.

#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/apps_v1.pb.h"
#include "api/proto/batch_v1.pb.h"
#include "api/proto/discovery_v1.pb.h"
#include "api/proto/policy_v1.pb.h"
#include "api/proto/scheduling_v1.pb.h"
#include "api/proto/storage_v1.pb.h"
#include "api/kinds/kind.h"

namespace kinds {
namespace {

template <class T>
T object(const std::string& yaml) {
    T out;
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, &out)) << yaml;
    return out;
}

template <class T>
T made(const std::string& yaml) {
    T out = object<T>(yaml);
    prepare_create(api::resource_of<T>(), &out);
    set_defaults(api::resource_of<T>(), &out);
    return out;
}

template <class T>
T changed(const T& old, const std::string& yaml, std::string_view subresource = "") {
    T now = object<T>(yaml);
    set_defaults(api::resource_of<T>(), &now);
    prepare_update(api::resource_of<T>(), &now, old, subresource);
    return now;
}

template <class T>
std::string fault(const T& object) {
    const auto errors = validate_create(api::resource_of<T>(), object);
    return errors.empty() ? "" : errors[0].to_string();
}

template <class T>
std::string fault_of_status(const T& now, const T& old) {
    const auto errors = validate_update(api::resource_of<T>(), now, old, "status");
    return errors.empty() ? "" : errors[0].to_string();
}

TEST(Written, ADefaultThatTheStoredObjectLacksIsNoChange) {
    using api::batch::Job;
    const auto& jobs = api::resource_of<Job>();
    auto old = made<Job>(
        "{metadata: {name: j, uid: u}, spec: {template: {spec: {serviceAccountName: a, "
        "restartPolicy: Never, containers: [{name: c, image: i}]}}}}");
    Job now = old;
    auto* pod = old.mutable_spec()->mutable_template_()->mutable_spec();
    EXPECT_EQ(pod->serviceaccount(), "a");
    pod->clear_serviceaccount();
    prepare_update(jobs, &now, old, "");
    EXPECT_EQ(now.metadata().generation(), 1);
    EXPECT_EQ(text_of(validate_update(jobs, now, old, "")), "[]");
}

TEST(Written, CountsWhatIsWorkForSomebody) {
    using api::apps::Deployment;
    const auto d = made<Deployment>("metadata: {name: d}");
    EXPECT_EQ(d.metadata().generation(), 1);
    EXPECT_EQ(changed(d, "metadata: {labels: {a: b}}").metadata().generation(), 1);
    EXPECT_EQ(changed(d, "metadata: {annotations: {a: b}}").metadata().generation(), 2);
    EXPECT_EQ(changed(d, "spec: {paused: true}").metadata().generation(), 2);
    EXPECT_EQ(changed(d, "metadata: {annotations: {a: b}}", "status").metadata().generation(), 1);

    using api::discovery::EndpointSlice;
    const auto slice = made<EndpointSlice>("addressType: IPv4");
    EXPECT_EQ(
        changed(slice, "{metadata: {labels: {a: b}}, addressType: IPv4}").metadata().generation(),
        2);

    using api::scheduling::PriorityClass;
    const auto priority = made<PriorityClass>("value: 1");
    EXPECT_EQ(changed(priority, "{value: 1, description: a}").metadata().generation(), 1);

    using api::storage::CSIDriver;
    const auto driver = made<CSIDriver>("spec: {}");
    EXPECT_FALSE(driver.metadata().has_generation());
    EXPECT_EQ(changed(driver, "spec: {requiresRepublish: true}").metadata().generation(), 1);
}

TEST(Written, AStatusLeavesTheRestAlone) {
    using api::storage::VolumeAttachment;
    const auto old = made<VolumeAttachment>("metadata: {labels: {a: b}, finalizers: [a/b]}");
    const auto now =
        changed(old, "{metadata: {labels: {a: c}}, status: {attached: true}}", "status");
    EXPECT_EQ(now.metadata().labels().at("a"), "b");
    EXPECT_EQ(now.metadata().finalizers_size(), 1);
    EXPECT_TRUE(now.status().attached());
}

TEST(Written, HasItsLimits) {
    auto slice = made<api::discovery::EndpointSlice>(
        "{metadata: {name: a, namespace: b}, addressType: IPv4}");
    for (int i = 0; i <= 20'000; ++i)
        slice.add_ports();
    EXPECT_EQ(fault(slice), "ports: Too many: 20001: must have at most 20000 items");

    auto one = made<api::storage::StorageClass>("{metadata: {name: a}, provisioner: a}");
    (*one.mutable_parameters())["a"] = std::string(256 << 10, 'a');
    EXPECT_EQ(fault(one), "parameters: Too long: may not be more than 262144 bytes");

    const api::policy::PodDisruptionBudget without;
    auto budget = without;
    auto* condition = budget.mutable_status()->add_conditions();
    *condition = object<api::meta::Condition>(
        "{type: a, status: 'True', reason: a, lastTransitionTime: '2026-01-01T00:00:00Z'}");
    condition->set_message(std::string((32 << 10) + 1, 'a'));
    EXPECT_EQ(fault_of_status(budget, without),
              "status.conditions[0].message: Too long: may not be more than 32768 bytes");

    const api::storage::VolumeAttachment old;
    auto attachment = old;
    (*attachment.mutable_status()->mutable_attachmentmetadata())["a"] = std::string(256 << 10, 'a');
    EXPECT_EQ(fault_of_status(attachment, old),
              "status.attachmentMetadata: Too long: may not be more than 262144 bytes");
}

}  // namespace
}  // namespace kinds
