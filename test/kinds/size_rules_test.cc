// Rules of how much an object may hold: it would fill the files of test/data/kinds.

#include <gtest/gtest.h>

#include "api/proto/admissionregistration_v1.pb.h"
#include "api/proto/core_v1_config.pb.h"
#include "api/kinds/kind.h"

namespace kinds {
namespace {

constexpr std::size_t kMost = 1 << 20;

template <class T>
std::string answer(const T& object) {
    std::string out;
    for (const auto& error : validate_create(api::resource_of<T>(), object))
        out += error.to_string() + "\n";
    return out;
}

TEST(SizeRules, SecretsHoldAMebibyte) {
    api::core::Secret secret;
    secret.mutable_metadata()->set_name("s");
    (*secret.mutable_data())["key"] = std::string(kMost, 'x');
    EXPECT_EQ(answer(secret), "");
    (*secret.mutable_data())["more"] = "x";
    EXPECT_EQ(answer(secret), "data: Too long: may not be more than 1048576 bytes\n");
}

TEST(SizeRules, ConfigMapsHoldAMebibyteInBothForms) {
    api::core::ConfigMap map;
    map.mutable_metadata()->set_name("c");
    (*map.mutable_data())["key"] = std::string(kMost, 'x');
    EXPECT_EQ(answer(map), "");
    (*map.mutable_binarydata())["more"] = "x";
    EXPECT_EQ(answer(map), "[]: Too long: may not be more than 1048576 bytes\n");
}

TEST(SizeRules, AnnotationsHoldAQuarterOfAMebibyte) {
    api::core::ConfigMap map;
    map.mutable_metadata()->set_name("c");
    (*map.mutable_metadata()->mutable_annotations())["a"] = std::string((256 << 10) - 1, 'x');
    EXPECT_EQ(answer(map), "");
    (*map.mutable_metadata()->mutable_annotations())["a"] += "x";
    EXPECT_EQ(answer(map), "metadata.annotations: Too long: may not be more than 262144 bytes\n");
}

TEST(SizeRules, ConditionsExplainThemselvesShortly) {
    api::admissionregistration::ValidatingAdmissionPolicy policy;
    auto* condition = policy.mutable_status()->add_conditions();
    condition->set_type("A");
    condition->set_status("True");
    condition->set_reason("R");
    condition->mutable_lasttransitiontime()->set_seconds(1);
    condition->set_message(std::string(32769, 'x'));
    const auto& resource =
        api::resource_of<api::admissionregistration::ValidatingAdmissionPolicy>();
    const auto errors = validate_update(resource, policy, policy, "status");
    ASSERT_EQ(errors.size(), 1u);
    EXPECT_EQ(errors[0].to_string(),
              "status.conditions[0].message: Too long: may not be more than 32768 bytes");
}

}  // namespace
}  // namespace kinds
