#pragma once
// What writes of an object that is there have in common.

namespace apiserver {

// A write that names no version is repeated until it hits: others may write the same object at
// once.
inline constexpr int kMaxAttempts = 1000;

}  // namespace apiserver
