#pragma once
// Converts what earlier releases have stored on a host, so that other code sees only today's form.
// Each migration recognizes the old form, and does nothing to today's. No version is recorded,
// because the previous release may write the old form again after a rollback. Blocking; any thread.
//
//   1. The specification repeats a key, of which the first counts.
//   2. The specification, and its copy in config.yaml, has a switch that is empty, `+`, `-`,
//      `enable`, `disable` or any number, or has an empty number.
//   3. A node's config.yaml repeats a key.
//   4. A node has no config.applied, and has missed a change of the specification's files.
//   5. The record of a restore in place is a file of one node, instead of a part of the keyring.
//   6. The config.yaml of a local cluster's member repeats a key.
//   7. A local cluster has not recorded its directory.
//
// Only 3 and 6 rewrite a file. The others apply at each read.

#include <string>
#include <vector>

#include "hosts/keys/host_files.h"
#include "hosts/settings/convergence.h"
#include "hosts/settings/settings.h"

namespace tools {

// 1 and 2 are part of spec_from_lines(), which spec.h declares.

// 2: `entry` as it was meant in a stored file.
void migrate_setting(Setting* entry);
// 2: only those entries of a node's config.yaml that it has from the specification. In an
// operator's own lines, the old forms are errors.
void migrate_copied_settings(const hosts::HostFiles& host, Settings* config);

// 3: comments out what the operator has not added since the last start, and reports each line on
// standard error. Call it before the server starts.
base::Status migrate_config_file(const hosts::HostFiles& host, const std::string& file);

// 4: `applied` has only today's specification, and `running` is the text of config.yaml.
void migrate_applied_spec(const std::string& directory, const std::string& running,
                          AppliedSpec* applied);

// 5: the file in a node's `state` directory. Delete it once the restore has ended.
std::string old_restore_record(const std::string& state);
// 5: fills an empty `record` of kRestoreCommand from that file.
void migrate_restore_record(const std::string& state, const std::string& node,
                            std::vector<std::string>* record);

// 6: `files` are the members' config.yaml. Call it before the first of them starts.
base::Status migrate_local_config_files(const std::string& kubelet_client_key,
                                        const std::vector<std::string>& files);

// 7: where the cluster that is now in `directory` was created.
std::string migrate_cluster_origin(const std::string& directory);

}  // namespace tools
