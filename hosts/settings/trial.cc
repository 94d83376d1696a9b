#include "hosts/settings/trial.h"

#include <unistd.h>

#include <cstdio>
#include <filesystem>

#include "base/file.h"
#include "base/log.h"

// A trial lasts while config.previous exists. config.trial holds its patience in milliseconds, and
// then a mark for its start. Once it is reverted, config.trial holds the reason.

namespace tools {
namespace {

constexpr std::string_view kStartedMark = " started";
constexpr std::string_view kRevertedMark = "reverted: ";

}  // namespace

base::Status ConfigTrial::begin(const Texts& config, base::Millis time) const {
    TRY_VOID(base::write_file_atomic(prefix_ + "trial", std::to_string(time.count()), 0600));
    if (!patience()) TRY_VOID(base::write_file_atomic(prefix_ + "previous", config.running, 0600));
    return base::write_file_atomic(prefix_ + "yaml", config.next, 0600);
}

base::Status ConfigTrial::count_start() const {
    if (!patience()) return {};
    TRY(const std::string state, base::read_file(prefix_ + "trial"));
    if (state.ends_with(kStartedMark))
        return base::Error(base::Code::kAborted,
                           "the server ended before the new configuration was confirmed");
    return base::write_file_atomic(prefix_ + "trial", state + std::string(kStartedMark), 0600);
}

std::optional<base::Millis> ConfigTrial::patience() const {
    const auto state = base::read_file(prefix_ + "trial");
    if (!state || ::access((prefix_ + "previous").c_str(), F_OK) != 0) return std::nullopt;
    return base::Millis(std::strtoll(state->c_str(), nullptr, 10));
}

base::Status ConfigTrial::confirm() const {
    for (const std::string& file : {prefix_ + "previous", prefix_ + "trial"})
        if (::unlink(file.c_str()) != 0 && errno != ENOENT) return base::errno_error(errno, file);
    return base::sync_directory(std::filesystem::path(prefix_).parent_path());
}

base::Result<std::string> ConfigTrial::confirmed() const {
    return base::read_file(prefix_ + (patience() ? "previous" : "yaml"));
}

base::Result<bool> ConfigTrial::revert(const std::string& reason) const {
    if (!patience()) return false;
    LOG_ERROR("config", "returning to the previous config.yaml: {}", reason);
    if (const auto text = base::read_file(prefix_ + "yaml"))
        (void)base::write_file_atomic(prefix_ + "rejected", *text, 0600);
    // A rename works on a full disk.
    if (std::rename((prefix_ + "previous").c_str(), (prefix_ + "yaml").c_str()) != 0)
        return base::errno_error(errno, "rename " + prefix_ + "previous");
    (void)base::write_file_atomic(prefix_ + "trial", std::string(kRevertedMark) + reason, 0600);
    return true;
}

std::string ConfigTrial::failure() const {
    const std::string state = base::read_file(prefix_ + "trial").value_or("");
    return state.starts_with(kRevertedMark) ? state.substr(kRevertedMark.size()) : "";
}

}  // namespace tools
