#pragma once
// Why this host's server has last exited. The server saves its fatal error in the host directory,
// because the disk of its log and its data may be the cause. Blocking.

#include <string>

#include "hosts/node/master_host.h"

namespace tools {

inline constexpr const char* kLastErrorFile = "last-error";

// The fatal error of a node whose member was removed.
inline constexpr const char* kNodeWasRemoved =
    "this node was removed from the cluster; run coxctl leave --force here, and join it again with "
    "the command that coxctl token create prints";

// An empty `error` deletes the saved one. A failure is ignored, because the log has the error too.
void save_fatal_error(const std::string& host_directory, const std::string& error);
// The error with which the last start has failed, or "".
std::string saved_fatal_error(const std::string& host_directory);

// The fatal error or the crash with which the server's log ends, or "". Pure.
std::string fatal_error_in_log(std::string_view log);

// The saved error, or else that of the log, or "".
std::string last_fatal_error(const MasterHost& host);

}  // namespace tools
