#pragma once
// The objects in the files of the setting `manifests`, which the control plane keeps applied.
// Blocking; any thread.

#include "hosts/node/host_api.h"

namespace tools {

// The text of one of the specification's files. InvalidArgument for any other path, because such a
// file could differ between the nodes, or change after it has been checked.
base::Result<std::string> read_spec_file(const Config& config, const std::string& path);

// Whether each object has an apiVersion, a kind and a name, and occurs once. The error names the
// file and the object.
base::Status check_spec_manifests(const Config& config);

// What the API server would reject of the objects that `change` adds or edits, a sentence for each.
// It leaves out what the other objects may cure, such as a missing Namespace or CRD. The two
// specifications are not resolved.
base::Result<std::vector<std::string>> rejected_manifests(const MasterHost& host,
                                                          const SpecChange& change);

// With server-side apply, by the rules of manifest_fields.h. It tries all objects, and returns the
// first error with the number of failures, so an object that precedes its Namespace or its CRD
// needs another call. Of the objects that have left the manifests, it deletes only the bindings.
base::Status apply_spec_manifests(const MasterHost& host);

// The path of the collection for `object`, by default in the namespace default. Empty if the API
// lacks its kind. `discovery` caches the discovery documents by their paths.
base::Result<std::string> find_collection(const ApiEndpoint& api, const boost::json::value& object,
                                          std::map<std::string, boost::json::value>* discovery);

}  // namespace tools
