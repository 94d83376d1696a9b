#include "apiserver/operations/selection.h"

#include <gtest/gtest.h>

#include "api/codec/envelope.h"
#include "api/proto/core_v1_pod.pb.h"

namespace apiserver {
namespace {

const api::ResourceInfo& kPods = api::resource_of<api::core::Pod>();

CachedPtr pod(const std::string& name, const std::string& node, const std::string& phase) {
    api::core::Pod out;
    out.mutable_metadata()->set_name(name);
    out.mutable_metadata()->set_namespace_("n");
    if (!node.empty()) out.mutable_spec()->set_nodename(node);
    out.mutable_status()->set_phase(phase);
    return Cached::make(kPods, kPods.storage_key("n", name), 2,
                        api::encode_envelope({"v1", "Pod"}, out));
}

TEST(Selection, TakesPodsByNameNodeAndOtherFields) {
    const std::vector<CachedPtr> pods = {pod("a", "n1", "Running"), pod("b", "n1", "Failed"),
                                         pod("aa", "n2", "Running"), pod("c", "", "Pending")};
    auto selected = [&](const std::string& name, const char* fields) {
        const auto selection = Selection::parse(kPods, "n", name, "", fields).value();
        std::string out;
        for (const auto& p : pods)
            if (selection.matches(p) && selection.matches(p->at(3)))
                out += api::meta_of(*p->object()).name() + " ";
        return out;
    };
    EXPECT_EQ(selected("", ""), "a b aa c ");
    EXPECT_EQ(selected("a", ""), "a ");
    EXPECT_EQ(selected("", "metadata.name=a"), "a ");
    EXPECT_EQ(selected("", "metadata.name!=a"), "b aa c ");
    EXPECT_EQ(selected("", "metadata.name=n/a"), "");
    EXPECT_EQ(selected("b", "metadata.name=a"), "");
    EXPECT_EQ(selected("", "spec.nodeName=n1"), "a b ");
    EXPECT_EQ(selected("", "spec.nodeName=n1,status.phase!=Failed"), "a ");
    EXPECT_EQ(selected("", "spec.nodeName="), "c ");
    EXPECT_EQ(selected("", "spec.nodeName!=n1"), "aa c ");
    EXPECT_EQ(selected("b", "spec.nodeName=n2"), "");
}

}  // namespace
}  // namespace apiserver
