// The agent's operations for `coxctl doctor`.

#include <fmt/chrono.h>
#include <sys/stat.h>

#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>
#include <filesystem>
#include <future>
#include <set>

#include "base/bytes.h"
#include "base/file.h"
#include "base/guarded.h"
#include "base/metrics.h"
#include "base/sha256.h"
#include "hosts/lifecycle/agent/operations.h"
#include "hosts/lifecycle/agent/server_probe.h"
#include "hosts/lifecycle/backup/staged_restore.h"
#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/own_address.h"
#include "hosts/lifecycle/recovery.h"
#include "hosts/lifecycle/spec/trial.h"
#include "hosts/lifecycle/vip.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/backup/snapshot_series.h"

namespace tools {

namespace json = boost::json;

namespace {

// Their files must have the same content on all nodes.
constexpr std::string_view kPolicyFileKeys[] = {"admission-control-config-file",
                                                "audit-policy-file",
                                                "authentication-config",
                                                "authorization-config",
                                                "encryption-provider-config",
                                                "oidc-ca-file",
                                                "scheduler-config",
                                                "token-auth-file"};

// In a form that is equal on nodes that behave the same.
base::Result<json::object> comparable_settings(const RunningNode& node) {
    TRY(const std::string cluster_key, node.host.files().cluster_key());
    const auto portable = [&](std::string text) {
        boost::replace_all(text, node.host.state() + "/", "STATE-DIR/");
        boost::replace_all(text, node.options.directory + "/", "HOST-DIR/");
        return text;
    };
    json::object out;
    for (const auto& [key, values] : node.settings) {
        if (may_differ(key)) continue;
        out[key] = portable(show_setting(node.settings, key));
        if (std::ranges::count(kPolicyFileKeys, key) == 0) continue;
        const auto content = base::read_file(setting_of(node.settings, key));
        // Keyed, so that a support bundle does not help to guess a token.
        const std::string digest = base::sha256(portable(content.value_or("")) + cluster_key);
        out[key] = content ? "a file with digest " + base::hex_encode(digest).substr(0, 8)
                           : "an unreadable file";
    }
    const auto api = net::Endpoint::parse(setting_of(node.settings, "listen-api"));
    out["listen-api"] = api && is_everywhere(api->host) ? "all addresses" : "one address";
    return out;
}

// The first certificate of each file: the leaf, or the CA that signs.
json::array certificate_facts(const RunningNode& node) {
    const hosts::HostFiles& files = node.host.files();
    std::set<std::string> paths{files.master(), files.kubelet_client(), files.authority(),
                                files.users_authority()};
    for (const char* key :
         {"cert-file", "peer-cert-file", "tls-cert-file", "proxy-client-cert-file",
          "kubelet-client-certificate", "requestheader-client-ca-file", "cluster-signing-cert-file",
          "root-ca-file"})
        paths.insert(setting_of(node.settings, key));
    paths.erase("");
    json::array out;
    for (const auto& path : paths) {
        const auto pem = base::read_file(path);
        const auto info = pem ? net::parse_certificate(*pem) : pem.error();
        if (!info) {
            out.push_back(json::object{{"file", path}, {"error", info.error().message}});
            continue;
        }
        out.push_back(json::object{
            {"file", path},
            {"ca", info->is_ca},
            {"managed", std::filesystem::path(path).parent_path() == files.directory()},
            {"issued", hosts::Clock::to_time_t(info->not_before + net::kBackdating)},
            {"expires", hosts::Clock::to_time_t(info->not_after)}});
    }
    return out;
}

// An unchanged file is read once in an hour.
base::Result<std::string> keyring_of_verified(const std::string& snapshot) {
    static base::Guarded<std::pair<std::string, std::string>> last;  // a stamp, and the keyring
    struct stat info {};
    if (::stat(snapshot.c_str(), &info) != 0) return base::errno_error(errno, snapshot);
    const std::string stamp = fmt::format("{} {}.{} {}", snapshot, info.st_ctim.tv_sec,
                                          info.st_ctim.tv_nsec, std::time(nullptr) / 3600);
    if (const auto known = *last.lock(); known.first == stamp) return known.second;
    TRY_VOID(verify_snapshot(snapshot));
    TRY(std::string sealed, keyring_in(snapshot));
    *last.lock() = {stamp, sealed};
    return sealed;
}

base::Status check_restorable(const MasterHost& host, const std::string& snapshot) {
    TRY(const std::string sealed, keyring_of_verified(snapshot));
    TRY(const std::string key, host.files().cluster_key());
    if (hosts::open_keyring(sealed, key)) return {};
    return base::invalid_argument("it needs an earlier cluster.key");
}

}  // namespace

NodeResult report_node(const RunningNode& node, const json::value& /*request*/) {
    TRY(json::object settings, comparable_settings(node));
    const base::DiskSpace disk = base::disk_space(node.host.data_dir());
    const ConfigTrial trial(node.options.directory);
    const RestoreState restore = restore_state(node.host.data_dir());
    const auto on_disk = node.host.settings();
    return json::object{
        {"process", node.process},
        {"api", node.host.api_url()},
        {"time", std::chrono::duration<double>(hosts::Clock::now().time_since_epoch()).count()},
        {"disk", {{"path", node.host.data_dir()}, {"free", disk.free}, {"total", disk.total}}},
        {"certificates", certificate_facts(node)},
        {"settings", std::move(settings)},
        {"edited", json::value_from(on_disk ? differing_keys(node.settings, *on_disk)
                                            : std::vector<std::string>{"a syntax error"})},
        {"trial", {{"active", trial.patience().has_value()}, {"failure", trial.failure()}}},
        {"vip", node.host.is_standby() || setting_of(node.settings, "vip").empty()
                    ? ""
                    : vip_problem(node.host)},
        {"restore", {{"staged", restore.staged}, {"committed", restore.committed}}}};
}

NodeResult report_backup(const RunningNode& node, const json::value& /*request*/) {
    using hosts::Clock;
    json::object out{{"uploadError", node.options.upload_error()}};
    auto last = static_cast<std::time_t>(base::process_start_time());
    const auto files =
        kvstore::SnapshotSeries({node.options.snapshot_dir, node.host.name()}).files();
    if (struct stat info{}; !files.empty() && ::stat(files.back().c_str(), &info) == 0) {
        last = info.st_mtime;
        out["file"] = files.back();
        out["next"] = fmt::format("{}/{}-{:%Y%m%dT%H%M%SZ}.db", node.options.snapshot_dir,
                                  node.host.name(), fmt::gmtime(std::time(nullptr)));
    }
    out["age"] = Clock::to_time_t(Clock::now()) - last;
    // A restart may have skipped one snapshot.
    auto due = node.options.next_snapshot(Clock::from_time_t(last));
    out["scheduled"] = due.has_value();
    if (due) due = node.options.next_snapshot(*due);
    out["overdue"] = due && Clock::now() > *due + std::chrono::minutes(1);
    return out;
}

NodeResult inspect_backup(const RunningNode& node, const json::value& request) {
    TRY(json::value out, report_backup(node, request));
    if (const std::string file = string_at(out, "/file"); !file.empty())
        if (const auto valid = check_restorable(node.host, file); !valid)
            out.as_object()["damage"] = valid.error().message;
    return out;
}

NodeResult probe_servers(const RunningNode& node, const json::value& request) {
    const base::Millis timeout(request.at("timeout").as_int64());
    TRY(std::vector<ServerProbe> probes, issuer_probes(node.settings));
    // Behind an egress proxy, a direct connection proves nothing.
    if (!node.settings.contains("egress-selector-config-file"))
        for (const auto& webhook : request.at("webhooks").as_array())
            probes.push_back({string_at(webhook, "/url"), string_at(webhook, "/ca"),
                              string_at(webhook, "/serverName")});
    constexpr std::size_t kMaxProbes = 128;
    if (probes.size() > kMaxProbes)
        return base::unavailable(fmt::format("there are more than {} servers", kMaxProbes));
    std::vector<std::future<base::Status>> results;
    results.reserve(probes.size());
    for (const ServerProbe& probe : probes)
        results.push_back(
            std::async(std::launch::async, probe_server, probe, std::cref(node.settings), timeout));
    json::array webhooks;
    json::object issuers;
    for (std::size_t i = 0; i < probes.size(); ++i) {
        const base::Status result = results[i].get();
        (probes[i].issuer.empty() ? webhooks.emplace_back(nullptr) : issuers[probes[i].issuer]) =
            result ? "" : result.error().message;
    }
    return json::object{{"webhooks", std::move(webhooks)}, {"issuers", std::move(issuers)}};
}

}  // namespace tools
