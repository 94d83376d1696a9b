#pragma once

namespace kinds {

// Held by a definition until its objects are gone; the name is upstream's.
inline constexpr const char* kCustomResourceCleanup = "customresourcecleanup.apiextensions.k8s.io";

}  // namespace kinds
