#include "api/client/field_filter.h"

#include <gtest/gtest.h>

#include "api/proto/core_v1_pod.pb.h"
#include "api/util.h"

namespace {

api::core::Pod pod_with_args(bool with_args) {
    api::core::Pod out;
    out.mutable_metadata()->set_name("p");
    out.mutable_metadata()->set_generation(300);
    for (const char* name : {"a", "b"}) {
        auto* container = out.mutable_spec()->add_containers();
        container->set_name(name);
        if (with_args) container->add_args(std::string(200, 'x'));
        container->set_workingdir(std::string(20'000, 'y'));
    }
    out.mutable_status()->set_phase("Running");
    if (with_args) out.mutable_metadata()->add_managedfields()->set_manager("kubectl");
    return out;
}

TEST(FieldFilterTest, RemovesTheNamedFieldsFromObjectsAndListsAndMarksThemPartial) {
    const api::FieldFilter filter(api::core::Pod::descriptor(), {"spec.containers.args"});
    auto expected = pod_with_args(false);
    expected.mutable_metadata()->set_selflink("partial");
    const auto filtered = filter.filter_decoded(pod_with_args(true));
    EXPECT_TRUE(api::same(*filtered, expected));
    EXPECT_FALSE(api::check_complete(*filtered));

    api::core::PodList list;
    list.mutable_metadata()->set_continue_("token");
    *list.add_items() = pod_with_args(true);
    *list.add_items() = pod_with_args(true);
    ASSERT_TRUE(list.ParseFromString(filter.filter_list(list.SerializeAsString()).value()));
    EXPECT_EQ(list.metadata().continue_(), "token");
    ASSERT_EQ(list.items_size(), 2);
    EXPECT_TRUE(api::same(list.items(1), expected));
}

TEST(FieldFilterTest, AnObjectThatLacksOnlyManagedFieldsIsComplete) {
    const api::FieldFilter filter(api::core::Pod::descriptor(), {});
    auto pod = pod_with_args(true);
    const auto filtered = filter.filter_decoded(pod);
    pod.mutable_metadata()->clear_managedfields();
    EXPECT_TRUE(api::same(*filtered, pod));
    EXPECT_TRUE(api::check_complete(*filtered));
}

TEST(FieldFilterTest, AConditionAppliesToEachItemOfAList) {
    using api::core::Pod;
    const api::FieldFilter filter(
        Pod::descriptor(), {"spec.containers.args"},
        {Pod::kSpecFieldNumber, api::core::PodSpec::kHostnameFieldNumber});
    api::core::PodList list;
    *list.add_items() = pod_with_args(true);
    *list.add_items() = pod_with_args(true);
    list.mutable_items(1)->mutable_spec()->set_hostname("a");
    ASSERT_TRUE(list.ParseFromString(filter.filter_list(list.SerializeAsString()).value()));
    EXPECT_TRUE(api::same(list.items(0), pod_with_args(true)));
    EXPECT_TRUE(list.items(1).spec().containers(0).args().empty());
    EXPECT_FALSE(api::check_complete(list.items(1)));
}

TEST(FieldFilterTest, RejectsMalformedBytes) {
    const api::FieldFilter filter(api::core::Pod::descriptor(), {"spec.containers.args"});
    const std::string whole = pod_with_args(true).SerializeAsString();
    for (const std::size_t size : {std::size_t{1}, std::size_t{5}, whole.size() - 1})
        EXPECT_FALSE(filter.filter_object(std::string_view(whole).substr(0, size))) << size;
    // The spec as a varint, and a container that is longer than the spec.
    EXPECT_FALSE(filter.filter_object("\x10\x01"));
    EXPECT_FALSE(filter.filter_object("\x12\x02\x12\x05"));
}

}  // namespace
