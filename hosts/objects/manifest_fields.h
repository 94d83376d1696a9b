#pragma once
// Which fields of a manifest the control plane applies, so that it never fights a controller. Pure.

#include <boost/json/value.hpp>
#include <string>

namespace tools {

inline constexpr const char* kManifestManager = "coxswain-manifests";
// An annotation of each applied object, by which an edited manifest is told from a repeated one.
inline constexpr const char* kManifestDigest = "coxswain-manifest-digest";
// A label of each applied RoleBinding and ClusterRoleBinding.
inline constexpr const char* kManifestBinding = "coxswain-manifest";

// The body of a forced server-side apply of `manifest`, whose metadata is an object. `live` is the
// object in the cluster, or null. What Kubernetes itself generates is never taken from a manifest.
// A field that any manager but kubectl has changed is left out, until the manifest is edited.
// `secret` keeps a Secret's digest from revealing its data.
boost::json::value fields_to_apply(boost::json::value manifest, const boost::json::value& live,
                                   const std::string& secret);

}  // namespace tools
