#pragma once
// A new config.yaml is on trial until coxctl confirms it. It gets one start. If that fails, or the
// confirmation does not come, the node returns to the previous file without outside help. The state
// is in the host directory, so it survives a crash. Blocking; one thread at a time.

#include <optional>
#include <string>

#include "base/loop.h"
#include "base/result.h"

namespace tools {

class ConfigTrial {
  public:
    explicit ConfigTrial(const std::string& directory) : prefix_(directory + "/config.") {}

    struct Texts {
        std::string next;
        std::string running;  // the one to return to
    };
    // Replaces config.yaml, with `time` as the patience(). The caller restarts the server. During
    // another trial, the file to return to stays the same.
    base::Status begin(const Texts& config, base::Millis time) const;
    // Call it at each start of the server. Aborted if the trial has already had its start: the
    // server must then exit, after revert().
    base::Status count_start() const;
    // How long after its start the server waits for confirm(). Nullopt: there is no trial.
    std::optional<base::Millis> patience() const;
    base::Status confirm() const;
    // The last configuration that is not on trial.
    base::Result<std::string> confirmed() const;
    // Puts the previous file back, keeps the other as config.rejected, and returns whether there
    // was a trial. The caller restarts the server.
    base::Result<bool> revert(const std::string& reason) const;
    // The reason for which the last trial was reverted, or "".
    std::string failure() const;

  private:
    std::string prefix_;
};

}  // namespace tools
