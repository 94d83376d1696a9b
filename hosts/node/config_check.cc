#include "hosts/node/config_check.h"

#include <unistd.h>

#include <filesystem>

#include "base/program.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/system/temporary_directory.h"
#include "hosts/upstream_flags/table.h"

namespace tools {

std::string server_program() {
    std::error_code ignored;
    return std::filesystem::read_symlink("/proc/self/exe", ignored).parent_path() / "coxswain";
}

std::string coxctl_program() {
    return std::filesystem::path(server_program()).replace_filename("coxctl");
}

base::Result<std::string> system_program(const std::string& name) {
    for (const char* directory : {"/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/"})
        if (::access((directory + name).c_str(), X_OK) == 0) return directory + name;
    return base::not_found("install " + name + " on this host");
}

namespace {

// The output, which is the message of InvalidArgument if the server exits with an error.
base::Result<std::string> ask_server(const char* kind, const std::string& file,
                                     const std::string& data) {
    const auto run =
        base::run_program({.command = {server_program(), kind, file, data}, .input = ""});
    if (run && run->exit.is_success()) return run->output;
    if (!run || run->output.empty())
        return base::unavailable(server_program() +
                                 " has crashed, or does not run; reinstall it if it is damaged");
    return base::invalid_argument(run->output);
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
