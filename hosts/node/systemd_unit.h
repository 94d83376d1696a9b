#pragma once
// The systemd unit of a control-plane node. Paths are absolute and may contain anything but control
// characters. Pure.

#include <string>
#include <vector>
#include "base/result.h"

namespace tools {

// The unit that runs `program server --config config_file`. It restarts without limit, is active
// once the API server is ready, and sees the file system read-only except for the default
// directories.
std::string systemd_unit(const std::string& program, const std::string& config_file);
// The unit that runs `coxctl vip --dir directory`, which may write only to `files`.
std::string vip_unit(const std::string& coxctl, const std::string& directory,
                     const std::string& files);
// The unit that runs `coxctl worker`. Pods outlive it.
std::string worker_unit(const std::string& coxctl);
// Whether `unit`, of any release, runs `program`.
bool unit_runs(const std::string& unit, const std::string& program);
// Whether the text of drop-ins has a line that makes exactly `path` writable.
bool is_granted(const std::string& path, const std::string& granted);
// The service can write config.yaml, and must not widen its sandbox that way. InvalidArgument if
// the canonical `path` has a control character, or is a system directory that the existing
// drop-ins, whose text is `granted`, do not make writable.
base::Status check_writable_grant(const std::string& path, const std::string& granted);
// A drop-in that waits for the mount of `data_dir`, and makes the directories `writable` too,
// except for `read_only`.
std::string paths_drop_in(const std::string& data_dir, const std::vector<std::string>& writable,
                          const std::string& read_only);

}  // namespace tools
