#pragma once
// The one number that says what a member and its agent can do. A release that adds to what they ask
// of each other raises it. A cluster runs mixed only with the previous one, so code for any
// version below kOldestClusterVersion is to be deleted.

#include <cstdint>

namespace base {

// 1: 56655553.
// 2: An agent reports on its process, and a node reloads its manifests without a restart. A
//    snapshot is sent as files.
inline constexpr std::uint32_t kClusterVersion = 2;
inline constexpr std::uint32_t kVersionOfSnapshotFiles = 2;
inline constexpr std::uint32_t kOldestClusterVersion = kClusterVersion - 1;

// Follows the name of a member of an older version.
inline constexpr const char* kTooOldForCluster =
    "runs a release that is too old for a rolling upgrade; stop all members, install this release "
    "on each, and start them";

}  // namespace base
