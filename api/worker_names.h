#pragma once
// The names by which Coxswain's own workers and the control plane communicate through Nodes.

#include <string_view>

namespace api {

// The label of each such Node.
inline constexpr const char* kWorkerLabel = "coxswain-worker";
// An annotation with what does not work on the host, one problem in each line.
inline constexpr const char* kWorkerProblems = "coxswain-problems";
// An annotation with the ports that programs on the host listen on, such as "TCP/22 UDP/68". A Node
// has it only while LoadBalancer Services get the Nodes' addresses.
inline constexpr const char* kHostPorts = "coxswain-host-ports";

inline constexpr const char* kLocalProvisioner = "coxswain/local";
// On the worker. It has a directory for each PV.
inline constexpr const char* kLocalVolumes = "/var/lib/coxswain-worker/volumes";
// A node may not list PVs, so its Node has this annotation, followed by the name, for some of those
// that wait for it. The controller writes the first two values, and the worker responds with the
// others. Many may patch Nodes, so the worker does only what the PV itself asks for.
inline constexpr std::string_view kVolumeAnnotation = "volumes.coxswain/";
inline constexpr const char* kKeepVolume = "keep";
inline constexpr const char* kDeleteVolume = "delete";
inline constexpr const char* kVolumeCreated = "created";
inline constexpr const char* kVolumeDeleted = "deleted";
// An annotation of a PV whose directory has been created, and must not be created again.
inline constexpr const char* kHasDirectory = "volumes.coxswain/has-directory";

}  // namespace api
