#pragma once
// The defaults of the flags that both ApiServerOptions and the table of settings need. They are
// kube-apiserver's.

#include <chrono>

namespace apiserver {

inline constexpr std::chrono::milliseconds kDefaultEventTtl = std::chrono::hours(1);
inline constexpr bool kAllowsAnonymousByDefault = true;
inline constexpr bool kExtendsTokensByDefault = true;

}  // namespace apiserver
