#pragma once
// The objects in the files of the setting `manifests`, which the control plane keeps applied.
// Blocking; any thread.

#include <optional>

#include "hosts/node/host_api.h"

namespace tools {

// The text of one of the specification's files. InvalidArgument for any other path, because such a
// file could differ between the nodes, or change after it has been checked.
base::Result<std::string> read_spec_file(const Config& config, const std::string& path);

// Whether each object has an apiVersion, a kind and a name, and occurs once. The error names the
// file and the object.
base::Status check_spec_manifests(const Config& config);

// With server-side apply, which overrules other managers. It tries all objects, and returns the
// first error, so an object that precedes its Namespace or its CRD needs another call. It deletes
// nothing.
base::Status apply_spec_manifests(const MasterHost& host);

// The path of the discovery document, such as /apis/apps/v1. Pure.
std::string group_version_path(const std::string& api_version);

struct KindInNamespace {
    std::string kind;
    std::string namespace_name;  // "": default
};
// What follows that path in the path of such objects; nullopt if `discovery` lacks the kind. Pure.
std::optional<std::string> collection_suffix(const boost::json::value& discovery,
                                             const KindInNamespace& wanted);

}  // namespace tools
