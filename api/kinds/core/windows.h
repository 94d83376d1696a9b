#pragma once
// Rules of pods that run on Windows, and of what only Linux has. Pure.

#include "api/v1.h"
#include "api/kinds/place.h"

namespace k8s::io::api::core::v1 {
class PodSpec;
class WindowsSecurityContextOptions;
}  // namespace k8s::io::api::core::v1

namespace kinds {

void check_windows_options(const api::core::WindowsSecurityContextOptions& options,
                           const Place& at);
// `spec`: the pod's.
void check_host_process(const api::core::PodSpec& pod, const Place& spec);
// What the named system does not have.
void check_os(const api::core::PodSpec& pod, const Place& spec);

}  // namespace kinds
