#include "api/schema/structural/scale.h"

#include <gtest/gtest.h>

#include "test/schema/structural/support.h"

namespace {

TEST(Scale, ReplicasAreSmallNaturalNumbers) {
    const auto paths = structural_test::message<api::structural::ScalePaths>(
        "{specReplicasPath: .spec.n, statusReplicasPath: .status.n, labelSelectorPath: .status.s}");
    const struct {
        const char* object;
        std::vector<std::string> errors;
    } kCases[] = {
        {"{}", {}},
        {"{spec: {'n': 3}, status: {'n': 0, s: a=b}}", {}},
        {"{spec: {'n': -1}}", {".spec.n: Invalid value: -1: should be a non-negative integer"}},
        {"{spec: {'n': 3000000000}}",
         {".spec.n: Invalid value: 3000000000: should be less than or equal to 2147483647"}},
        {"{spec: {'n': x}, status: {s: 1}}",
         {".spec.n: Invalid value: 0: .spec.n accessor error: x is of the type string, expected "
          "int64",
          R"(.status.s: Invalid value: "": .status.s accessor error: 1 is of the type int64, expected string)"}},
    };
    for (const auto& c : kCases) {
        api::structural::FieldErrors errors;
        api::structural::check_scale(paths, structural_test::object(c.object), false, &errors);
        EXPECT_EQ(structural_test::texts(errors), c.errors) << c.object;
    }
}

}  // namespace
