#pragma once
// A member with a full disk rejects writes that need space. But Kubernetes needs updates to delete
// a pod or a volume: deletion timestamps, finalizers, statuses and the controllers' Leases.
// Deleting the key below makes each member accept such updates for a while, from space that it has
// allocated for that. Nothing stores the key, so the request changes no data, here or on etcd.

#include <cstdint>
#include <string_view>

namespace kvstore {

inline constexpr std::string_view kReserveKey = "/coxswain/reserve";

// Each such deletion allows updates until either limit is reached.
inline constexpr std::int64_t kReserveOpenMs = 300'000;
inline constexpr std::int64_t kReserveOpenBytes = 1 << 20;

}  // namespace kvstore
