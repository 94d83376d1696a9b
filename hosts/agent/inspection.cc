// The agent's operations for `coxctl doctor`.

#include <sys/stat.h>

#include <sys/statvfs.h>
#include <unistd.h>
#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>
#include <filesystem>
#include <fstream>
#include <future>
#include <set>

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/guarded.h"
#include "base/metrics.h"
#include "base/sha256.h"
#include "hosts/agent/operations.h"
#include "hosts/agent/process_report.h"
#include "hosts/agent/server_probe.h"
#include "hosts/agent/staged_restore.h"
#include "hosts/backup/snapshot_contents.h"
#include "hosts/backup/snapshot_objects.h"
#include "hosts/balancer/vip.h"
#include "hosts/keys/api_names.h"
#include "hosts/node/host_api.h"
#include "hosts/settings/trial.h"
#include "hosts/system/log_evidence.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/own_address.h"
#include "hosts/system/process_probes.h"
#include "hosts/system/systemd_notify.h"
#include "hosts/worker/host_network.h"
#include "kvstore/backup/snapshot_file.h"
#include "kvstore/backup/snapshot_series.h"

namespace tools {

namespace {

constexpr std::size_t kMaxProbes = 128;  // each has a thread

// In a form that is equal on nodes that behave the same.
base::Result<TextByName> comparable_settings(const RunningNode& node) {
    TRY(const std::string cluster_key, node.host.files().cluster_key());
    const auto portable = [&](std::string text) {
        boost::replace_all(text, node.host.state() + "/", "STATE-DIR/");
        boost::replace_all(text, node.options.directory + "/", "HOST-DIR/");
        return text;
    };
    TextByName out;
    const Spec settings = node.settings();
    for (const auto& [key, values] : settings) {
        if (may_differ(key)) continue;
        out[key] = portable(show_setting(settings, key));
        if (content_of(key) != Content::kPolicy && content_of(key) != Content::kPublicPolicy)
            continue;
        const auto content = base::read_file(comma_separated(values));
        // Keyed, so that a support bundle does not help to guess a token.
        const std::string digest = base::sha256(portable(content.value_or("")) + cluster_key);
        out[key] = content ? kFileWithDigest + base::hex_encode(digest).substr(0, 8)
                           : "an unreadable file";
    }
    const auto api = net::Endpoint::parse(node.values.api.listen_api);
    out["listen-api"] = api && is_everywhere(api->host) ? "all addresses" : kOnOneAddress;
    return out;
}

// The first certificate of each file: the leaf, or the CA that signs.
std::vector<CertificateReport> certificate_facts(const RunningNode& node) {
    const hosts::HostFiles& files = node.host.files();
    std::set<std::string> paths{files.master(), files.kubelet_client(), files.authority(),
                                files.users_authority()};
    for (const auto& [key, values] : node.settings())
        if (content_of(key) == Content::kCertificate) paths.insert(values.begin(), values.end());
    paths.erase("");
    std::vector<CertificateReport> out;
    for (const auto& path : paths) {
        const auto pem = base::read_file(path);
        const auto info = pem ? net::parse_certificate(*pem) : pem.error();
        if (!info) {
            out.push_back({path, info.error().message});
            continue;
        }
        out.push_back({.file = path,
                       .ca = info->is_ca,
                       .managed = std::filesystem::path(path).parent_path() == files.directory(),
                       .issued = hosts::Clock::to_time_t(info->not_before + net::kBackdating),
                       .expires = hosts::Clock::to_time_t(info->not_after)});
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

std::vector<std::string> exposed_files(const hosts::HostFiles& files) {
    const auto allows = [](const std::string& path, unsigned bits) {
        struct stat info {};
        return ::stat(path.c_str(), &info) == 0 && (info.st_mode & bits) != 0;
    };
    std::vector<std::string> out;
    for (const std::string& file :
         {files.path("cluster.key"), files.path("node.key"), files.master(), files.kubelet_client(),
          files.accounts(), files.kubeconfig()})
        if (allows(files.directory(), S_IXOTH) && allows(file, S_IROTH | S_IWOTH))
            out.push_back(file);
    return out;
}

// Whether `directory` has no intact file whose name ends in `suffix`. A file that was truncated is
// empty, or begins with zeros once the member has written to it again.
bool lacks_file(const std::string& directory, std::string_view suffix) {
    const auto has_start = [](const std::string& path) {
        std::ifstream file(path);
        return !file.is_open() || file.get() > 0;
    };
    std::error_code ec;
    for (std::filesystem::recursive_directory_iterator it(directory, ec), end; it != end;
         it.increment(ec))
        if (it->path().string().ends_with(suffix) && has_start(it->path())) return false;
    return !ec || ::access(directory.c_str(), F_OK) != 0;
}

std::string full_audit_disk(const Config& config) {
    const std::string directory = std::filesystem::path(config.api.audit.path).parent_path();
    const base::DiskSpace space = base::disk_space(directory);
    const bool is_full = space.free < std::min<std::uint64_t>(space.total / 10, 16 << 20);
    return is_full ? directory : "";
}

// From lines such as "(coxswain) Entering MASTER STATE".
std::string vrrp_state_in(const std::string& log) {
    constexpr std::string_view kMark = "Entering ";
    const std::size_t at = log.rfind(kMark);
    std::string out;
    if (at != log.npos) std::istringstream(log.substr(at + kMark.size())) >> out;
    return out;
}

BackupReport backup_report(const RunningNode& node) {
    using hosts::Clock;
    const auto upload_error = node.options.upload_error();
    BackupReport out{.upload_error = upload_error.value_or(""),
                     .is_bucket_unchecked = !upload_error};
    for (const base::Condition& condition : base::standing_conditions())
        if (condition.is(base::ConditionType::kSnapshot)) out.save_error = condition.error;
    auto last = static_cast<std::time_t>(base::process_start_time());
    auto files = kvstore::SnapshotSeries({node.options.snapshot_dir, node.host.name()}).files();
    const auto path_at = [&](std::time_t time) {
        return snapshot_path(node.options.snapshot_dir, node.host.name(), time);
    };
    // One that a wrong clock has dated in the future would hide all later ones.
    while (files.size() > 1 &&
           std::filesystem::path(files.back()).filename() >
               std::filesystem::path(path_at(std::time(nullptr) + 1)).filename())
        files.pop_back();
    if (struct stat info{}; !files.empty() && ::stat(files.back().c_str(), &info) == 0) {
        if (info.st_mtime <= std::time(nullptr)) last = info.st_mtime;
        out.file = files.back();
        out.next = path_at(std::time(nullptr));
    }
    out.age = Clock::to_time_t(Clock::now()) - last;
    // A restart may have skipped one snapshot.
    auto due = node.options.next_snapshot(Clock::from_time_t(last));
    out.scheduled = due.has_value();
    if (due) due = node.options.next_snapshot(*due);
    out.overdue = due && Clock::now() > *due + std::chrono::minutes(1);
    return out;
}

}  // namespace

DiskReport disk_report(const std::string& path) {
    constexpr unsigned kMinFreeInodes = 100;
    const base::DiskSpace space = base::disk_space(path);
    struct statvfs info {};
    // Some file systems have no fixed number of inodes.
    const bool counts_inodes = ::statvfs(path.c_str(), &info) == 0 && info.f_files > 0;
    return {.path = path,
            .free = double(space.free),
            .total = double(space.total),
            .lacks_inodes = counts_inodes && info.f_favail < kMinFreeInodes,
            .lacks_data = lacks_file(path + "/log", ".wal") || lacks_file(path + "/db", "/CURRENT"),
            .is_read_only = (info.f_flag & ST_RDONLY) != 0};
}

NodeResult report_process(const RunningNode& node, const json::value& /*request*/) {
    return json::value_from(ProcessReport{
        .trouble = process_trouble(::getpid()),
        .listening = listening_ports(node.host.address()),
        .vrrp_state = vrrp_state_in(read_tail(node.host.vip_directory() + "/keepalived/log"))});
}

NodeResult report_node(const RunningNode& node, const json::value& /*request*/) {
    const ConfigTrial trial(node.options.directory);
    const auto on_disk = node.host.settings();
    const std::string vip = node.host.serves_api() ? node.values.store.vip : "";
    NodeReport out{
        .cluster_version = base::kClusterVersion,
        .process = node.process,
        .api = node.host.api_url(),
        .time = std::chrono::duration<double>(hosts::Clock::now().time_since_epoch()).count(),
        .disk = disk_report(node.host.data_dir()),
        .certificates = certificate_facts(node),
        .edited = on_disk ? differing_keys(node.settings(), *on_disk)
                          : std::vector<std::string>{"a syntax error"},
        .behind = node.follower->problem(),
        .trial = {trial.patience().has_value(), trial.failure()},
        .restore = restore_state(node.host.data_dir()),
        .vip = vip.empty() ? "" : vip_problem(node.host),
        .holds_vip = !vip.empty() && may_be_own(hosts::canonical_ip(vip)),
        .starts_at_boot = !has_service_manager() || node.host.starts_at_boot(!vip.empty()),
        .full_audit_disk = full_audit_disk(node.values),
        .exposed = exposed_files(node.host.files())};
    TRY(out.settings, comparable_settings(node));
    for (const auto& [key, values] : node.overrides)
        out.overrides.push_back(key);
    return json::value_from(out);
}

NodeResult report_backup(const RunningNode& node, const json::value& /*request*/) {
    return json::value_from(backup_report(node));
}

NodeResult inspect_backup(const RunningNode& node, const json::value& /*request*/) {
    BackupReport out = backup_report(node);
    if (!out.file.empty())
        if (const auto valid = check_restorable(node.host, out.file); !valid)
            out.damage = valid.error().message;
    return json::value_from(out);
}

NodeResult probe_links(const RunningNode& /*node*/, const json::value& request) {
    const auto addresses = json::value_to<std::vector<std::string>>(request.at("addresses"));
    if (addresses.size() > kMaxProbes)
        return base::unavailable(fmt::format("there are more than {} ports", kMaxProbes));
    const auto full_size =
        json::value_to<std::vector<std::string>>(json::value(array_at(request, "/fullSize")));
    return json::value_from(
        probe_ports(addresses, base::Millis(request.at("timeout").as_int64()), full_size));
}

NodeResult probe_servers(const RunningNode& node, const json::value& request) {
    const base::Millis timeout(request.at("timeout").as_int64());
    TRY(std::vector<ServerProbe> probes, issuer_probes(node.values));
    // Behind an egress proxy, a direct connection proves nothing.
    if (node.values.api.egress_file.empty())
        for (const auto& webhook : request.at("webhooks").as_array())
            probes.push_back(json::value_to<ServerProbe>(webhook));

    if (probes.size() > kMaxProbes)
        return base::unavailable(fmt::format("there are more than {} servers", kMaxProbes));
    std::vector<std::future<base::Status>> results;
    results.reserve(probes.size());
    for (const ServerProbe& probe : probes)
        results.push_back(
            std::async(std::launch::async, probe_server, probe, std::cref(node.values), timeout));
    ProbeReport out;
    for (std::size_t i = 0; i < probes.size(); ++i) {
        const base::Status result = results[i].get();
        (probes[i].issuer.empty() ? out.webhooks.emplace_back() : out.issuers[probes[i].issuer]) =
            result ? "" : result.error().message;
    }
    return json::value_from(out);
}

}  // namespace tools
