#pragma once
// `coxctl doctor` for a local cluster, whose members have no node agent, service or journal. Its
// cures are `coxctl cluster` commands. Blocking; main thread.

#include <string>

#include "hosts/doctor/doctor.h"

namespace tools {

// Needs no running member, and takes about `timeout` at most. NotFound if `directory` does not
// contain a cluster. Like the diagnosis of hosts, it creates and deletes two canary objects.
base::Result<Diagnosis> diagnose_local_cluster(const std::string& directory, base::Millis timeout);

// Writes a gzipped tar archive with the findings and the end of each member's log.
base::Status write_local_support_bundle(const std::string& directory, const Diagnosis& diagnosis,
                                        const std::string& path);

}  // namespace tools
