#pragma once
// Asks the server whether it would start with a configuration, so that no second parser can
// disagree with it. The server's warnings go to standard error. Blocking; main thread.

#include <set>
#include <string>
#include <vector>

#include "hosts/node/master_host.h"

namespace tools {

// The coxswain and the coxctl beside this program.
std::string server_program();
std::string coxctl_program();
// The path of a program that the system has installed, even if it is not in PATH. NotFound.
base::Result<std::string> system_program(const std::string& name);

// For `data` below: this node's running member, or etcd during a migration.
inline constexpr const char* kRunningDatastore = "datastore";
// Before a snapshot's path: the keys for Secrets are those of this node's running member.
inline constexpr const char* kWithRunningKeys = "running-keys:";
// Before the path of an EncryptionConfiguration, which may be empty: the data is whatever a server
// with that file writes, and that server must be able to read what this one writes.
inline constexpr const char* kBesideEncryption = "beside-encryption:";

// InvalidArgument, with the server's reason, if it rejects `file` or a file that this names. It
// must also be able to decrypt the objects in `data`: kRunningDatastore, a snapshot's path, or
// none.
base::Status check_config(const std::string& file, const std::string& data = "");
// The same beside a running server. It leaves the certificates as they are instead of reissuing
// them for `file`, and fails if it cannot read `data`. Any thread.
base::Status inspect_config(const std::string& file, const std::string& data);

// In a line of validation_errors(), it follows a resource whose objects could not be listed.
inline constexpr const char* kCannotBeChecked = " cannot be checked";

// A line for each error that `release` would report if a stored object were created again. It asks
// this node's API server, and fails if an object is unreadable.
base::Result<std::set<std::string>> validation_errors(const MasterHost& host, api::Release release);

// As check_config(), for a node that would be set up with these options and this keyring. That is
// done in a temporary directory. `own` has further lines of its config.yaml.
base::Status check_planned_config(HostOptions options, const hosts::Keyring& keyring,
                                  const std::string& own = "", const std::string& data = "");

struct AdoptedSettings {
    std::vector<std::string> shared;  // Keyring::settings
    std::string own;                  // lines of this node's config.yaml
};
// The same for a node that would be migrated, with throwaway keys.
base::Status check_adopted_config(HostOptions options, const AdoptedSettings& settings,
                                  const std::string& data);

}  // namespace tools
