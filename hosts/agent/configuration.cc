// The agent's operations on config.yaml.

#include <sys/stat.h>
#include <unistd.h>

#include <boost/json.hpp>
#include <filesystem>
#include <set>

#include "base/file.h"
#include "base/log.h"
#include "base/metrics.h"
#include "hosts/agent/operations.h"
#include "hosts/balancer/vip.h"
#include "hosts/node/config_check.h"
#include "hosts/settings/trial.h"
#include "hosts/system/temporary_directory.h"

namespace tools {

namespace {

base::Result<Spec> requested_spec(const json::value& request) {
    return spec_from_lines(json::value_to<std::vector<std::string>>(request.at("spec")));
}

// The server cannot widen its own sandbox, and would notice only at the next snapshot.
base::Status check_snapshot_dir(const Config& config) {
    fs::path path = config.store.snapshot_dir;
    if (!path.is_absolute()) return {};
    for (std::error_code ignored; !fs::exists(path, ignored) && path.has_relative_path();)
        path = path.parent_path();
    if (std::error_code ignored; !fs::is_directory(path, ignored))
        return base::invalid_argument("snapshot-dir: " + path.string() + " is not a directory");
    if (::access(path.c_str(), W_OK) == 0) return {};
    return base::invalid_argument("snapshot-dir: the service cannot write to " + path.string() +
                                  "; set it in overrides.yaml and run coxctl restart");
}

// `file` is the new config.yaml.
base::Status check_encryption_change(const RunningNode& node, const std::string& file) {
    const auto& running = node.values.api.encryption;
    if (struct stat info{}; !running.automatic_reload && ::stat(running.file.c_str(), &info) == 0 &&
                            double(info.st_mtime) > base::process_start_time() + 1)
        return base::invalid_argument(running.file +
                                      " has changed since the server started; run coxctl restart");
    // An unconfirmed trial would return to this one.
    TRY(const std::string text, ConfigTrial(node.options.directory).confirmed());
    TRY(const Config confirmed, parse_config(text, "config.yaml"));
    for (const auto& current : std::set{running.file, confirmed.api.encryption.file})
        TRY_VOID(inspect_config(file, kBesideEncryption + current));
    return {};
}

}  // namespace

NodeResult read_node_config(const RunningNode& node, const json::value& /*request*/) {
    TRY(const std::string config, base::read_file(node.host.config_file()));
    TRY(const std::string confirmed, ConfigTrial(node.options.directory).confirmed());
    TRY(const Spec overrides, read_overrides(node.options.directory));
    const std::string file = node.host.files().path(kOverridesFile);
    TRY_VOID(check_settings_text(base::read_file(file).value_or(""), file));
    return json::value_from(NodeConfig{config, confirmed, node.options.directory, node.host.state(),
                                       node.follower->bases(), overrides,
                                       node.follower->reloads_manifests()});
}

NodeResult check_node_config(const RunningNode& node, const json::value& request) {
    if (request.is_null()) {
        TRY_VOID(inspect_config(node.host.config_file(), kRunningDatastore));
        TRY_VOID(node.host.check_listen_address());
        return json::object();
    }
    TRY(const TemporaryDirectory directory, make_temporary_directory(node.host.state()));
    const std::string& scratch = *directory;
    TRY(const Spec spec, requested_spec(request));
    TRY_VOID(install_spec_files(spec, scratch));
    TRY(const std::string config, merge_spec(std::string(request.at("config").as_string()),
                                             {resolve_spec(spec, {node.options.directory, ""}),
                                              resolve_spec(spec, {scratch, ""})}));
    TRY(const Config settings, parse_config(config, "config.yaml"));
    TRY_VOID(check_snapshot_dir(settings));
    if (settings.store.vip != node.values.store.vip) TRY_VOID(check_vip(settings, scratch));
    TRY_VOID(base::write_file_atomic(scratch + "/config.yaml", config, 0600));
    if (request.as_object().contains("changesEncryption"))
        TRY_VOID(check_encryption_change(node, scratch + "/config.yaml"));
    TRY_VOID(inspect_config(scratch + "/config.yaml", kRunningDatastore));
    // The previous release rejects a change of the encryption without it.
    return json::object{{"checksEncryption", true}};
}

NodeResult try_node_config(const RunningNode& node, const json::value& request) {
    TRY(const std::string current, base::read_file(node.host.config_file()));
    if (request.at("replaces").as_string() != current)
        return base::Error(base::Code::kAborted, "config.yaml has changed meanwhile");
    TRY(const Spec spec, requested_spec(request));
    const json::value* rollout = request.as_object().if_contains("rollout");
    TRY_VOID(node.follower->try_config(
        std::string(request.at("config").as_string()), spec,
        rollout != nullptr ? rollout->as_string().c_str() : AppliedSpec::kUnrecorded,
        base::Millis(request.at("patience").as_int64())));
    LOG_INFO("config", "restarting at the request of coxctl");
    return json::object();
}

NodeResult confirm_node_config(const RunningNode& node, const json::value& request) {
    const ConfigTrial trial(node.options.directory);
    if (request.at("process").as_string() != node.process || !trial.patience())
        return base::Error(base::Code::kAborted, "it has returned to its previous configuration");
    TRY_VOID(node.follower->confirm());
    return json::object();
}

NodeResult revert_node_config(const RunningNode& node, const json::value& request) {
    TRY(const bool reverted, node.follower->revert(std::string(request.at("reason").as_string())));
    return json::object{{"reverted", reverted}};
}

}  // namespace tools
