#include "hosts/setup/init_host.h"

#include <filesystem>
#include <set>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/balancer/vip.h"
#include "hosts/engine/host_change.h"
#include "hosts/keys/api_names.h"
#include "hosts/migration/migrate.h"
#include "hosts/node/config_check.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/operations/recovery.h"
#include "hosts/setup/announce.h"
#include "hosts/system/own_address.h"
#include "hosts/system/retry.h"
#include "kvstore/admin/find_identity.h"

namespace tools {

namespace {

constexpr base::Millis kReadyTimeout{60'000};
constexpr std::chrono::seconds kTokenLife = std::chrono::hours(1);

base::Status check_settings(const std::vector<std::string>& settings) {
    std::set<std::string> seen;
    for (const auto& line : settings) {
        if (line.find(": ") == std::string::npos || line.find_first_of("\r\n") != std::string::npos)
            return base::invalid_argument("--set \"" + line + "\": expected \"flag: value\"");
        const std::string key = line.substr(0, line.find(':'));
        if (is_per_host(key))
            return base::invalid_argument(
                "--set cannot change " + key +
                ", which coxctl sets for each host; see coxctl init --help");
        if (!seen.insert(key).second)
            return base::invalid_argument("--set specifies " + key + " twice");
    }
    TRY_VOID(check_settings_text(fmt::to_string(fmt::join(settings, "\n")), "--set"));
    TRY(const Spec spec, spec_from_lines(settings));
    return check_spec_files(spec);
}

base::Result<hosts::Keyring> first_keyring(const InitOptions& options, const MasterHost& host) {
    TRY(hosts::Keyring keyring, options.pki.empty() && options.snapshot.empty()
                                    ? hosts::make_keyring(host.lifetimes())
                                    : adopt_offline(options.snapshot, options.pki, host));
    keyring.names.insert(keyring.names.begin(), options.api_names.begin(), options.api_names.end());
    for (const auto& line : options.settings) {
        const std::string key = line.substr(0, line.find(':') + 1);
        std::erase_if(keyring.settings, [&](const auto& old) { return old.starts_with(key); });
        keyring.settings.push_back(line);
    }
    keyring.admin_group = hosts::kAdminGroup;
    if (keyring.is_adopted)
        TRY_VOID(check_adopted_config(options.host, {keyring.settings, ""},
                                      std::filesystem::absolute(options.snapshot)));
    else
        keyring.secrets.add_key();
    return keyring;
}

base::Status write_first_host(const InitOptions& options, const MasterHost& host,
                              const hosts::Keyring& keyring) {
    const std::string token = base::hex_encode(base::random_bytes(8));
    TRY_VOID(host.write(keyring, base::random_bytes(base::kSealKeyBytes),
                        fmt::format("cluster-token: \"{}\"\n", token)));
    if (keyring.is_adopted) return restore_data(host, options.snapshot);
    return found_cluster({.name = host.name(),
                          .data_dir = host.data_dir(),
                          .cluster_token = token,
                          .advertise_peer = host.peer_url()});
}

// Makes the VIP, if there is one, the endpoint in kubeconfigs.
base::Status plan_vip(InitOptions& options, const MasterHost& host) {
    TRY(Config config, config_of_lines(options.settings));
    const net::Endpoint vip{config.store.vip, options.host.api_port};
    if (vip.host.empty()) return {};
    config.api.listen_api = net::Endpoint{listen_address(host.address()), vip.port}.to_string();
    TRY_VOID(check_vip(config));
    TRY_VOID(check_vip_is_free(vip.host));
    options.api_names.push_back(vip.to_string());
    return {};
}

base::Status start_first_host(const InitOptions& options, const MasterHost& host) {
    TRY_VOID(host.start());
    TRY_VOID(host.wait_ready(kReadyTimeout));
    TRY(const Config config, config_of_lines(options.settings));
    if (config.store.vip.empty()) return {};
    say("waiting for the VIP");
    const net::Endpoint vip{config.store.vip, options.host.api_port};
    const auto ready = retry_for(kReadyTimeout / 2, [&] {
        return http_get("https://" + vip.to_string() + "/readyz", host.api_tls(),
                        base::Millis(1000));
    });
    if (ready) return {};
    for (const char* log : {"/haproxy/log", "/keepalived/log"})
        say("{}", base::read_file(host.vip_directory() + log).value_or("").substr(0, 2000));
    return ready.error().with_context("--vip");
}

base::Status check_dry_run(const InitOptions& options, const MasterHost& host,
                           hosts::Keyring keyring) {
    // A setting may name a file that init has yet to write.
    std::erase_if(keyring.settings, [&](const std::string& line) {
        return line.find(host.files().path("")) != line.npos;
    });
    return check_planned_config(options.host, keyring);
}

base::Status print_join_lines(const InitOptions& options, const MasterHost& host,
                              bool has_workers) {
    // Its token yields all keys, and init --worker is often meant for a single host.
    if (options.worker && !options.has_members) {
        say("to add a control-plane node, run coxctl token create");
    } else if (options.members > 1) {
        TRY(const std::string line, make_join_line(host, options.members - 1, kTokenLife));
        say("within one hour, run this command on {}:",
            options.members == 2
                ? "the other control-plane node"
                : fmt::format("each of the {} other control-plane nodes", options.members - 1));
        fmt::print("{}{}\n", line, options.worker ? " --worker" : "");
    }
    if (!has_workers) {
        say("to add workers, see coxctl token create --help");
        return {};
    }
    TRY(const std::string line, make_worker_join_line(host, kTokenLife));
    say("to add a worker, run this command on it within one hour:");
    fmt::print("{}\n", line);
    return {};
}

base::Status complete_settings(InitOptions& options) {
    if (!options.vip.empty())
        options.settings.push_back(spec_lines({{"vip", {options.vip}}}).front());
    if (!options.spec.empty()) {
        TRY(const Spec spec, read_spec(options.spec));
        std::ranges::copy(spec_lines(spec), std::back_inserter(options.settings));
    }
    TRY_VOID(check_settings(options.settings));
    TRY(const Spec given, spec_from_lines(options.settings));
    Spec spec = given;
    if (!options.vip.empty()) spec.insert({"proxy-protocol-port", {"6446"}});
    if (options.worker) spec.insert({kPodNetworkKey, {kFlannel}});
    add_pod_network_defaults({}, !options.snapshot.empty(), &spec);
    std::erase_if(spec, [&](const auto& setting) { return given.contains(setting.first); });
    std::ranges::copy(spec_lines(spec), std::back_inserter(options.settings));
    return {};
}

base::Result<MasterHost> plan_first_host(InitOptions& options, hosts::Keyring* keyring) {
    TRY(const MasterHost host, MasterHost::plan(options.host, options.settings, ""));
    TRY_VOID(plan_vip(options, host));
    TRY(*keyring, first_keyring(options, host));
    TRY(const Spec spec, spec_from_lines(keyring->settings));
    TRY(const Config config, config_of(resolve_spec(spec, {})));
    if (options.worker) TRY_VOID(options.worker->plan(host, config, nullptr));
    say("initializing the first control-plane node, {}, at {}", host.name(), host.address());
    if (!options.dry_run) return host;
    if (!keyring->is_adopted) TRY_VOID(check_dry_run(options, host, *keyring));
    fmt::print(
        "generate CAs, certificates and keys in {}\n"
        "write {}\n"
        "store data in {}\n"
        "{}\n",
        host.files().directory(), host.config_file(), host.data_dir(), host.describe_start());
    if (options.worker) fmt::print("write {}, and start the worker\n", kWorkerConfig);
    return host;
}

}  // namespace

base::Status init_host(InitOptions options) {
    TRY_VOID(complete_settings(options));
    for (const auto& name : options.api_names)
        TRY_VOID(in_context(hosts::parse_api_name(name), "--api-address"));
    hosts::Keyring keyring;
    HostChange change{kInitCommand,
                      fmt::format("{} {} {}", options.snapshot, fmt::join(options.api_names, ","),
                                  fmt::join(options.settings, "\n")),
                      options.worker.has_value()};
    change.plan = [&] { return plan_first_host(options, &keyring); };
    change.prepare = [&](const MasterHost& host) {
        return write_first_host(options, host, keyring);
    };
    change.finish = [&](const MasterHost& host, bool resumes) -> base::Status {
        base::Status ready = start_first_host(options, host);
        if (ready && options.worker) {
            bind_administrators(host);  // first, because the worker may fail
            return options.worker->add(host);
        }
        if (ready || resumes) return ready;
        (void)host.remove();
        return ready.error().with_context("init failed and was rolled back");
    };
    TRY(const auto host, run_host_change(options.host, change, options.dry_run));
    if (!host) return {};
    announce_new_node(*host);
    say("back up {} to another host: restoring a snapshot and its Secrets requires it. Do so again "
        "after coxctl revoke keys or revoke node",
        host->files().path("cluster.key"));
    TRY(keyring, host->files().open_keyring());
    TRY(const Spec spec, spec_from_lines(keyring.settings));
    return print_join_lines(options, *host, spec.contains(kPodNetworkKey));
}

}  // namespace tools
