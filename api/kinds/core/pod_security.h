#pragma once
// The Pod Security Standards: what pods may ask of the machine they run on, at each level and in
// each version of Kubernetes. Pure.

#include <string>
#include <string_view>
#include <vector>

#include "api/selector.h"
#include "api/v1.h"
#include "base/result.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
}

namespace kinds {

struct SecurityStandard {
    enum class Level { kPrivileged, kBaseline, kRestricted };
    static constexpr int kLatest = 1 << 20;

    Level level = Level::kPrivileged;
    int minor = kLatest;  // the 37 of v1.37

    // "restricted:latest"
    std::string to_string() const;
    bool operator==(const SecurityStandard&) const = default;
};

// "baseline"; "latest", "v1.37". InvalidArgument says what is possible.
base::Result<SecurityStandard::Level> parse_security_level(std::string_view text);
base::Result<int> parse_security_version(std::string_view text);

struct SecurityViolation {
    std::string reason;
    std::string detail;
};
// `annotations`: the pod's, or its template's.
std::vector<SecurityViolation> security_violations(const SecurityStandard& standard,
                                                   const api::Labels& annotations,
                                                   const api::core::PodSpec& pod);
// The reasons, and what stands behind each.
std::string in_words(const std::vector<SecurityViolation>& violations);

}  // namespace kinds
