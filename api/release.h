#pragma once
// The Kubernetes releases that Coxswain emulates, and what each one has. The tables are generated
// from api/facts/. A process emulates one release for its whole life, so results may be cached. Any
// thread.

#include <compare>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace api {

struct ResourceInfo;

struct Release {
    int minor = 0;

    // "1.34".
    std::string text() const;
    // "v1.34.0".
    std::string first_version() const;
    auto operator<=>(const Release&) const = default;
};

// Both ends are included. The default is empty.
struct ReleaseRange {
    int since = 0;
    int until = -1;

    bool contains(Release release) const {
        return since <= release.minor && release.minor <= until;
    }
};

// The releases that have something, or in which a feature gate is on.
struct ReleaseFact {
    std::string_view name;
    ReleaseRange releases;
};

// kOldestRelease, kNewestRelease and kFeatureGates.
#include "api/feature_gates.inc"

// For clusters and programs that name no release. It does not follow kNewestRelease, because a new
// binary must not change a cluster's version.
inline constexpr Release kDefaultRelease{37};
static_assert(kOldestRelease <= kDefaultRelease && kDefaultRelease <= kNewestRelease);

// A kubelet may be this many releases older than the control plane.
inline constexpr int kMaxKubeletSkew = 3;

// The value of --emulated-version: "1.34", "v1.34.0" or "kube=1.34", or "" for kDefaultRelease.
// InvalidArgument states the supported range.
base::Result<Release> parse_release(std::string_view text);
// Of a program's version, such as "v1.30.2-eks". It need not be one that Coxswain emulates.
std::optional<Release> release_of_version(std::string_view version);

// Values that replace a release's defaults, by a name in kFeatureGates.
using GateSettings = std::map<std::string, bool, std::less<>>;

// Call it before other threads run. It aborts if another release has already been used.
void emulate(Release release, const GateSettings& gates = {});
Release emulated_release();

// Upstream's name of a feature gate. An unknown name does not compile.
struct FeatureGate {
    const ReleaseFact* fact = kFeatureGates;

    consteval FeatureGate(const char* name) {
        while (fact->name != name)
            ++fact;
    }
};

// The rest describes the emulated release.
bool is_enabled(FeatureGate gate);
// Whether the gate has another value than the release's default.
bool is_switched(FeatureGate gate);
// False only for a built-in resource, subresource or admission plugin of a later release.
bool is_served(const ResourceInfo& resource, std::string_view subresource = "");
bool has_admission_plugin(std::string_view name);

struct StorageVersion {
    std::string_view api_version;
    std::string_view hash;
};
// What writes are labeled with. Upstream stores a new stable resource as beta for a release or two.
StorageVersion storage_version_of(const ResourceInfo& resource);

// The part of all_resources() that clients see. Storage must know the rest too, because another
// member may already emulate a later release.
const std::vector<std::reference_wrapper<const ResourceInfo>>& served_resources();

}  // namespace api
