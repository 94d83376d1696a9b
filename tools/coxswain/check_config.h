#pragma once
// `coxswain __check-config FILE DATA`, with which coxctl finds out whether `coxswain server`
// would start with a configuration, before it stops a server or adds a member. It runs the server's
// own loaders, so it has no list of files. Blocking; main thread.

#include <string>

#include "api/release.h"
#include "base/result.h"

namespace tools {

// Returns the error with which the server would exit, and logs the warnings that it would log.
// Like the server, it renews the certificates in --host-dir that are due. It changes nothing else.
//
// `data` names the objects that the server must be able to decrypt: none if it is empty, those of
// the running datastore if it is "datastore", and otherwise those of the snapshot at that path.
// A datastore that cannot be read causes only a warning, because a restart may be the remedy.
// With `inspects`, it behaves as inspect_config() describes.
base::Status check_server_config(const std::string& file, const std::string& data, bool inspects);

// `coxswain __validate-objects`, for tools::validation_errors(). It is a process of its own,
// because a process emulates only one release. Blocking; main thread.
// Reads the built-in objects through the API server of the node in `host_directory`. Returns a line
// for each error that `release` would report if the object were created. It skips Pods and Events,
// which are never created again.
base::Result<std::string> validate_objects(const std::string& host_directory, api::Release release);

}  // namespace tools
