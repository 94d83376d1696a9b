#include "hosts/node/config_check.h"

#include <fmt/format.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/system/shell.h"
#include "hosts/system/temporary_directory.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

std::string server_program() {
    std::error_code ignored;
    return std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path() / "coxswain";
}

namespace {

// The output, which is the message of InvalidArgument if the server exits with an error.
base::Result<std::string> ask_server(const char* kind, const std::string& file,
                                     const std::string& data) {
    const std::string command = fmt::format("exec {} {} {} {}", shell_word(server_program()), kind,
                                            shell_word(file), shell_word(data));
    // NOLINTNEXTLINE(bugprone-command-processor): every word is quoted.
    std::FILE* output = ::popen(command.c_str(), "r");
    if (output == nullptr) return base::errno_error(errno, command);
    std::string reason;
    std::array<char, 4096> buffer{};
    while (const std::size_t size = std::fread(buffer.data(), 1, buffer.size(), output))
        reason.append(buffer.data(), size);
    if (::pclose(output) == 0) return reason;
    if (reason.empty())
        return base::unavailable(server_program() +
                                 " has crashed, or does not run; reinstall it if it is damaged");
    return base::invalid_argument(reason);
}

base::Status run_check(const char* kind, const std::string& file, const std::string& data) {
    const auto output = ask_server(kind, file, data);
    if (output) return {};
    if (output.error().code != base::Code::kInvalidArgument) return output.error();
    return output.error().with_context("coxswain rejects the configuration");
}

}  // namespace

base::Status check_config(const std::string& file, const std::string& data) {
    return run_check("__check-config", file, data);
}

base::Status inspect_config(const std::string& file, const std::string& data) {
    return run_check("__inspect-config", file, data);
}

base::Result<std::set<std::string>> validation_errors(const MasterHost& host,
                                                      api::Release release) {
    const auto output = ask_server("__validate-objects", host.files().directory(), release.text());
    if (!output) return output.error().with_context("cannot check the stored objects");
    const auto lines = hosts::upstream_flags::split_fields(*output, '\n');
    return std::set<std::string>(lines.begin(), lines.end());
}

base::Status check_planned_config(HostOptions options, const hosts::Keyring& keyring,
                                  const std::string& own, const std::string& data) {
    TRY(const TemporaryDirectory directory, make_temporary_directory());
    options.directory = *directory;
    options.state.clear();
    TRY(const MasterHost host, MasterHost::plan(std::move(options), keyring.settings, ""));
    TRY_VOID(host.write(keyring, base::random_bytes(base::kSealKeyBytes), own));
    return check_config(host.config_file(), data);
}

base::Status check_adopted_config(HostOptions options, const AdoptedSettings& settings,
                                  const std::string& data) {
    TRY(hosts::Keyring keyring, hosts::make_keyring({}));
    TRY(const hosts::Keyring another, hosts::make_keyring({}));
    keyring.is_adopted = true;
    keyring.front_proxy = another.users;
    keyring.front_proxy_user = "front-proxy-client";
    keyring.account_public_keys = keyring.accounts;
    keyring.settings = settings.shared;
    return check_planned_config(std::move(options), keyring, settings.own, data);
}

}  // namespace tools
