// diagnose().

#include <fmt/format.h>

#include <boost/json.hpp>
#include <cmath>
#include <set>

#include "hosts/lifecycle/doctor/doctor.h"
#include "hosts/lifecycle/host_api.h"
#include "hosts/lifecycle/member_warning.h"
#include "hosts/lifecycle/quarantine.h"
#include "hosts/lifecycle/shell.h"

namespace tools {

namespace json = boost::json;

namespace {

constexpr bool kError = true, kWarning = false;
constexpr double kMiB = 1 << 20, kDay = 86'400;
constexpr double kMaxLagEntries = 10'000;
constexpr double kMaxClockOffsetSeconds = 2;

// Member names, by a value that should be the same on all.
using Groups = std::map<std::string, std::vector<std::string>>;

std::string groups_text(const Groups& groups) {
    std::vector<std::string> parts;
    for (const auto& [value, names] : groups)
        parts.push_back(fmt::format("{} on {}", value, fmt::join(names, ", ")));
    return fmt::format("{}", fmt::join(parts, "; "));
}

std::string error_of(const json::value& fact) {
    return string_at(fact, "/error");
}

bool is_known(const json::value& fact) {
    return !fact.is_null() && error_of(fact).empty();
}

std::string read_log(const std::string& name, std::string_view word) {
    return fmt::format("Run journalctl -u coxswain -g {} on {}.", word, name);
}

RoleCrash crash_at(const json::value& key) {
    const std::string text = string_at(key, "");
    return {text.substr(0, text.find('/')), text.substr(text.find('/') + 1)};
}

class Diagnosis {
  public:
    explicit Diagnosis(const json::value& facts) : facts_(facts) {}

    std::vector<Finding> run() {
        // All other facts would blame the healthy nodes.
        if (const std::string live = string_at(facts_, "/liveCluster"); !live.empty()) {
            add(kError, "isolated", "",
                "This node is cut off from a cluster that has a quorum, and serves at " + live,
                "Run coxctl doctor on another node, and check the network to it. If this node's "
                "keys were revoked, run coxctl leave --force here, and join it again.");
            return std::move(found_);
        }
        for (const auto& member : array_at(facts_, "/members"))
            check_responds(member);
        check_quorum();
        for (const auto& [name, member] : up_) {
            check_datastore(name, member);
            check_metrics(name, string_at(member, "/metrics"));
            check_report(name, value_at(member, "/report"));
            check_restart(name, value_at(member, "/config-check"));
            // Earlier releases report the status only with the scan.
            const bool is_old = string_at(member, "/backup/code") == "Unimplemented";
            const bool is_scanned =
                has_scan(value_at(member, "/snapshot"), "the newest snapshot of " + name);
            if (is_scanned || !is_old)
                check_backup(name, value_at(member, is_scanned ? "/snapshot" : "/backup"));
        }
        check_agreement();
        check_settings();
        check_endpoint();
        check_canaries();
        check_quarantine();
        check_kubelets();
        check_issuers();
        check_extensions();
        std::ranges::stable_partition(found_, &Finding::is_error);
        return std::move(found_);
    }

    const std::vector<std::string>& unfinished() const { return unfinished_; }

  private:
    void add(bool is_error, const char* check, std::string subject, std::string problem,
             std::string cure) {
        found_.push_back(
            {is_error, check, std::move(subject), std::move(problem) + ".", std::move(cure)});
    }

    // is_known(), with a finding if the fact was sought in vain.
    bool has(const json::value& fact, const std::string& what) {
        if (!error_of(fact).empty())
            add(kWarning, "unchecked", what, "Cannot check " + what + ": " + error_of(fact),
                string_at(fact, "/code") == "DeadlineExceeded"
                    ? "Run coxctl doctor --timeout 60s."
                    : "Remove that cause, and run coxctl doctor again.");
        return is_known(fact);
    }

    // The same for a scan of all data. It is no fault that this takes long.
    bool has_scan(const json::value& fact, const std::string& what) {
        if (string_at(fact, "/code") != "DeadlineExceeded") return has(fact, what);
        unfinished_.push_back(what);
        return false;
    }

    void check_responds(const json::value& member) {
        const std::string name = string_at(member, "/name");
        if (value_at(member, "/started") == false)
            add(kError, "member", name,
                fmt::format("The member at {} was added, but has never started",
                            string_at(member, "/peer")),
                fmt::format("Run coxctl start there, or coxctl member remove {} here.", name));
        else if (!is_known(value_at(member, "/metrics")))
            add(value_at(member, "/learner") != true, "member", name,
                name + " does not respond: " + string_at(member, "/metrics/error"),
                fmt::format("Run coxctl start on {0}. If it is lost, run coxctl token create "
                            "--replace {0}.",
                            name));
        else
            up_[name] = member;
    }

    void check_quorum() {
        has_quorum_ = std::ranges::any_of(
            up_, [](const auto& m) { return is_known(value_at(m.second, "/quorum")); });
        const std::string error = string_at(facts_, "/members/error");
        if (!has_quorum_)
            add(kError, "quorum", "",
                error.empty() ? "The datastore has no quorum" : "No member responds: " + error,
                "Run coxctl start on the stopped nodes. If they are lost, run coxctl recover.");
    }

    void check_datastore(const std::string& name, const json::value& member) {
        const json::value& status = value_at(member, "/status");
        if (const auto repair = member_repair(string_at(member, "/metrics")); !repair.empty())
            add(kError, "repair", name, fmt::format("{} {}", name, repair),
                "Run coxctl start on any stopped node, and wait. " + read_log(name, "replica"));
        else if (has_quorum_ && (!string_at(member, "/quorum/error").empty() ||
                                 string_at(status, "/leader") == "0"))
            add(kError, "isolated", name, name + " runs, but is not in contact with the leader",
                "Check the network to " + string_at(member, "/peer") + ". " +
                    read_log(name, "peer"));
        else if (const auto error = string_at(member, "/ready/error");
                 has_quorum_ && !error.empty())
            add(kError, "apiserver", name,
                fmt::format("The API server of {} is not ready: {}", name, error),
                read_log(name, "apiserver"));
        if (!has(status, "the datastore of " + name)) return;
        double lag = 0;
        for (const auto& [other_name, other] : up_)
            lag =
                std::max(lag, number_at(other, "/status/applied") - number_at(status, "/applied"));
        if (lag > kMaxLagEntries)
            add(kWarning, "lag", name, fmt::format("{} is {} log entries behind", name, lag),
                "Check its disk and CPU with coxctl top.");
        if (const double quota = number_at(status, "/quota");
            quota > 0 && number_at(status, "/size") > 0.8 * quota)
            add(kWarning, "quota", name,
                fmt::format("The database of {} fills {:.0f}% of its quota", name,
                            100 * number_at(status, "/size") / quota),
                "Delete objects, or raise quota-backend-bytes with coxctl config apply.");
        // Each member reports the alarms of all.
        for (const auto& item : array_at(status, "/alarms")) {
            const std::string text = string_at(item, "");
            const auto at = text.find(" alarm:");
            if (at == text.npos || !alarms_.insert(text).second) continue;
            std::string owner = text.substr(0, at);
            for (const auto& m : array_at(facts_, "/members"))
                if (owner == "memberID:" + string_at(m, "/id")) owner = string_at(m, "/name");
            const std::string alarm = text.substr(at + 7, text.find(' ', at + 1) - at - 7);
            add(kError, "alarm", owner, fmt::format("{} has raised the alarm {}", owner, alarm),
                alarm == "NOSPACE" ? "Follow coxctl runbook full-disk."
                                   : read_log(owner, "store") + " Then run coxctl alarm disarm.");
        }
    }

    void check_metrics(const std::string& name, const std::string& metrics) {
        if (metrics.find("\ncoxswain_memory_stored_pressure 1\n") != metrics.npos)
            add(kWarning, "memory", name, "The stored objects approach the memory limit of " + name,
                "Delete objects, or raise memory-limit with coxctl config apply.");
        constexpr std::string_view kReload = "\ncoxswain_config_last_reload_successful{flag=\"";
        for (auto at = metrics.find(kReload); at != metrics.npos; at = metrics.find(kReload, at)) {
            at += kReload.size();
            const std::string rest = metrics.substr(at, metrics.find('\n', at) - at);
            if (rest.ends_with(" 0"))
                add(kWarning, "reload", name,
                    fmt::format("{} has rejected a change to the file of {}", name,
                                rest.substr(0, rest.find('"'))),
                    read_log(name, "reload"));
        }
    }

    void check_report(const std::string& name, const json::value& report) {
        if (string_at(report, "/code") == "PermissionDenied")
            return add(kError, "keys", name, name + " has another cluster.key than this node",
                       "Copy cluster.key from a healthy node, and run coxctl restart.");
        if (string_at(report, "/code") == "Unimplemented")
            return add(kWarning, "unchecked", name,
                       name + " runs a release that cannot report on its host",
                       "Upgrade it with coxctl upgrade.");
        if (!has(report, "the host of " + name)) return;
        if (const double offset = number_at(report, "/clockOffset");
            std::abs(offset) > kMaxClockOffsetSeconds)
            add(std::abs(offset) > 60, "clock", name,
                fmt::format("The clock of {} is {:.0f} s {} this host's", name, std::abs(offset),
                            offset > 0 ? "ahead of" : "behind"),
                "Run timedatectl set-ntp true on both.");
        const double free = number_at(report, "/disk/free");
        if (free < std::clamp(number_at(report, "/disk/total") / 10, 256 * kMiB, 2048 * kMiB))
            add(free < 128 * kMiB, "disk", name,
                fmt::format("{} has only {:.0f} MiB free in {}", name, free / kMiB,
                            string_at(report, "/disk/path")),
                "Free some space, or follow coxctl runbook full-disk.");
        for (const auto& certificate : array_at(report, "/certificates"))
            check_certificate(name, certificate, number_at(report, "/time"));
        if (const auto edited = array_at(report, "/edited"); !edited.empty())
            add(kWarning, "edited", name,
                fmt::format(
                    "config.yaml on {} has changes that are not in effect: {}", name,
                    fmt::join(json::value_to<std::vector<std::string>>(json::value(edited)), ", ")),
                "Run coxctl restart on " + name + ".");
        if (value_at(report, "/trial/active") == true)
            add(kWarning, "trial", name,
                name + " will return to its previous configuration unless coxctl confirms this one",
                "If coxctl config apply or coxctl upgrade was interrupted, run it again.");
        if (!string_at(report, "/restore/staged").empty())
            add(kWarning, "restore", name,
                name + " has prepared a restore, but has not carried it out",
                "Run coxctl restore --in-place again. If no member has restored, you can instead "
                "delete " +
                    string_at(report, "/disk/path") + "/restore.staged.");
        if (const auto problem = string_at(report, "/vip"); !problem.empty())
            add(kWarning, "vip", name, name + " cannot serve the VIP: " + problem,
                "Run coxctl start on " + name + ".");
    }

    void check_certificate(const std::string& name, const json::value& certificate, double now) {
        const std::string file = string_at(certificate, "/file") + " on " + name;
        if (!has(certificate, file)) return;
        const double left = number_at(certificate, "/expires") - now;
        const double lifetime =
            number_at(certificate, "/expires") - number_at(certificate, "/issued");
        const bool is_managed = value_at(certificate, "/managed") == true;
        // The server renews its own after half their lifetime.
        if (left > (is_managed ? std::clamp(lifetime / 4, 0.0, 30 * kDay) : 30 * kDay)) return;
        add(left <= 0, "certificate", name,
            left <= 0 ? file + " has expired"
                      : fmt::format("{} expires in {:.0f} hours", file, left / 3600),
            is_managed
                ? fmt::format("Run coxctl certs renew{} on {}.",
                              value_at(certificate, "/ca") == true ? " --authority" : "", name)
                : "Replace that file.");
    }

    void check_restart(const std::string& name, const json::value& check) {
        if (string_at(check, "/code") == "FailedPrecondition")
            add(kError, "config", name, "A restart would fail on " + error_of(check),
                "Correct that, and run coxctl restart on " + name + ".");
        else
            has_scan(check, "the configuration and the encryption keys of " + name);
    }

    void check_backup(const std::string& name, const json::value& backup) {
        if (!has(backup, "the snapshots of " + name)) return;
        if (value_at(backup, "/scheduled") == false)
            return add(kWarning, "backup", name, name + " takes no snapshots",
                       "Set snapshot-schedule with coxctl config apply.");
        if (value_at(backup, "/overdue") == true)
            add(kWarning, "backup", name,
                fmt::format("{} has saved no snapshot for {:.1f} hours", name,
                            number_at(backup, "/age") / 3600),
                read_log(name, "snapshot"));
        if (const auto damage = string_at(backup, "/damage"); !damage.empty())
            add(kWarning, "backup", name,
                fmt::format("The newest snapshot of {} would not restore: {}", name, damage),
                fmt::format("Run coxctl snapshot save {} on {}.",
                            shell_word(string_at(backup, "/next")), name));
        if (const auto error = string_at(backup, "/uploadError"); !error.empty())
            add(kError, "upload", name, name + " cannot upload snapshots: " + error,
                "Correct the bucket or the snapshot-s3 settings, and test them with coxctl "
                "snapshot list.");
    }

    void check_agreement() {
        Groups clusters, versions, hashes;
        std::set<double> compactions;
        for (const auto& [name, member] : up_) {
            versions[member_version(string_at(member, "/metrics"))].push_back(name);
            if (is_known(value_at(member, "/status")))
                clusters[string_at(member, "/status/cluster")].push_back(name);
            if (!has_scan(value_at(member, "/hash"), "the data of " + name)) continue;
            hashes[json::serialize(value_at(member, "/hash/hash"))].push_back(name);
            compactions.insert(number_at(member, "/hash/compacted"));
        }
        if (clusters.size() > 1)
            add(kError, "cluster", "",
                "The members belong to different clusters: " + groups_text(clusters),
                "Run coxctl leave --force on each node of the old cluster.");
        else if (compactions.size() > 1)
            unfinished_.emplace_back("the members' data, which is being compacted");
        else if (hashes.size() > 1)
            add(kError, "hash", "",
                "The members' data has different hashes: " + groups_text(hashes),
                "On the node that differs, run coxctl snapshot save FILE and coxctl leave, and "
                "join it again.");
        if (versions.size() > 1)
            add(kWarning, "version", "",
                "The members run different releases: " + groups_text(versions),
                "Finish the upgrade with coxctl upgrade.");
    }

    void check_settings() {
        std::map<std::string, json::object> settings;
        std::set<std::string> keys;
        for (const auto& [name, member] : up_)
            if (is_known(value_at(member, "/report")))
                for (const auto& entry : settings[name] = object_at(member, "/report/settings"))
                    keys.insert(entry.key());
        for (const auto& key : keys) {
            Groups values;
            for (const auto& [name, own] : settings)
                values[own.contains(key) ? string_at(own.at(key), "") : "unset"].push_back(name);
            if (values.size() <= 1) continue;
            std::string cure =
                "Run coxctl config diff, and then coxctl config apply --reset-overrides.";
            if (key == kReleaseKey) {
                const std::string& newest = values.rbegin()->first;
                cure = fmt::format("Finish the upgrade with coxctl upgrade --kubernetes {}.",
                                   newest == "unset" ? api::kDefaultRelease.text() : newest);
            }
            if (is_per_host(key)) cure = "Edit config.yaml, and run coxctl restart.";
            if (values.begin()->first.starts_with("a file") && !values.contains("unset"))
                cure = "Copy the right file to all nodes, and run coxctl restart --all.";
            add(kWarning, "settings", key,
                fmt::format("The setting {} differs: {}", key, groups_text(values)), cure);
        }
    }

    void check_endpoint() {
        const char* cure =
            "Check the load balancer, and update it with coxctl haproxy-config --from haproxy.cfg.";
        if (!up_.empty() && !string_at(up_.begin()->second, "/report/settings/vip").empty())
            cure = "Run coxctl start on each node, and read the logs in /var/lib/coxswain/vip.";
        const json::value& endpoint = value_at(facts_, "/endpoint");
        if (!error_of(endpoint).empty())
            add(kError, "endpoint", "", "admin.kubeconfig does not work: " + error_of(endpoint),
                cure);
        for (const auto& name : array_at(endpoint, "/unused"))
            add(kWarning, "backend", string_at(name, ""),
                fmt::format("{} sends no connections to {}", string_at(endpoint, "/url"),
                            string_at(name, "")),
                cure);
    }

    void check_canaries() {
        for (const char* role : {"controllers", "scheduler"}) {
            const json::value& canary = value_at(facts_, std::string("/") + role);
            if (!has(canary, std::string("the ") + role) || value_at(canary, "/acted") == true)
                continue;
            std::string problem = fmt::format("The {} did not act on a new object in time", role);
            std::string cure = read_log("each node", "supervisor");
            const json::array skipped = array_at(facts_, "/quarantine");
            for (const auto& key : array_at(facts_, "/crashes"))
                if (crash_at(key).role == role && std::ranges::count(skipped, key) == 0) {
                    problem += fmt::format(", after a crash during {:?}", crash_at(key).activity);
                    cure = "Correct or delete that object. " + cure;
                    break;
                }
            add(kError, role, "", problem, cure);
        }
    }

    void check_quarantine() {
        if (!has(value_at(facts_, "/quarantine"), "the quarantine")) return;
        for (const auto& key : array_at(facts_, "/quarantine")) {
            const RoleCrash crash = crash_at(key);
            add(kError, "quarantine", crash.activity,
                fmt::format("The control plane skips {:?}, which has crashed the {} twice",
                            crash.activity, crash.role),
                "Correct or delete that object, and run coxctl del " +
                    shell_word(kQuarantinePrefix + string_at(key, "")) + ".");
        }
    }

    void check_kubelets() {
        if (!has(value_at(facts_, "/kubelets"), "the kubelets")) return;
        const auto release = api::parse_release(string_at(facts_, "/kubernetes"));
        if (!release) return;  // the check of config.yaml reports it
        const int ours = release->minor;
        for (const auto& [version, nodes] : object_at(facts_, "/kubelets"))
            if (const int minor = api::release_of_version(version).value_or(api::Release()).minor;
                minor > 0 && (minor > ours || minor < ours - api::kMaxKubeletSkew))
                add(kWarning, "kubelet", version,
                    fmt::format("The unsupported kubelet {:?} runs on {} of the Nodes, such as {}",
                                std::string(version), array_at(nodes, "").size(),
                                string_at(nodes, "/0")),
                    fmt::format("Install a kubelet from 1.{} to 1.{}; kubectl get nodes shows the "
                                "versions.",
                                ours - api::kMaxKubeletSkew, ours));
    }

    void check_issuers() {
        for (const auto& [name, member] : up_) {
            has(value_at(member, "/probe"), "the webhooks and issuers from " + name);
            for (const auto& [issuer, error] : object_at(member, "/probe/issuers"))
                if (error != "")
                    add(kError, "issuer", name + " " + std::string(issuer),
                        fmt::format("{} cannot use the OIDC issuer {}: {}", name,
                                    std::string(issuer), string_at(error, "")),
                        "Check the issuer and the route to it, or correct its URL or CA with "
                        "coxctl config apply.");
        }
    }

    void check_extensions() {
        has(value_at(facts_, "/webhooks"), "the webhooks");
        for (const auto& hook : array_at(facts_, "/webhooks/hooks")) {
            const json::array servers = array_at(hook, "/servers");
            Groups errors;
            for (const auto& [name, member] : up_)
                for (const auto& index : servers)
                    if (auto error = string_at(member, "/probe/webhooks/" + json::serialize(index));
                        !error.empty())
                        errors[error].push_back(name);
            if (!servers.empty() && errors.empty()) continue;
            const std::string cause =
                servers.empty()
                    ? "the Service " + string_at(hook, "/service") + " has no ready endpoint"
                    : groups_text(errors);
            add(value_at(hook, "/required") == true, "webhook", string_at(hook, "/name"),
                fmt::format("The webhook {} is unreachable: {}", string_at(hook, "/name"), cause),
                "Repair its server or the route to it. If it is obsolete, run kubectl delete " +
                    shell_word(string_at(hook, "/object")) + ".");
        }
        if (!has(value_at(facts_, "/apiservices"), "the APIServices")) return;
        for (const auto& [name, reason] : object_at(facts_, "/apiservices"))
            add(kWarning, "apiservice", name,
                fmt::format("The APIService {} is unavailable: {}", std::string(name),
                            string_at(reason, "")),
                "Repair its server. If it is obsolete, run kubectl delete apiservice " +
                    shell_word(name) + ".");
    }

    const json::value& facts_;
    std::map<std::string, json::value> up_;  // the members that respond, by name
    bool has_quorum_ = false;
    std::set<std::string> alarms_;
    std::vector<std::string> unfinished_;
    std::vector<Finding> found_;
};

}  // namespace

std::vector<Finding> diagnose(const json::value& facts) {
    if (value_at(facts, "/onEtcd") == true)
        return {{kWarning, "unchecked", "the cluster", "This node still serves from etcd.",
                 "Run coxctl migrate, or coxctl migrate rollback."}};
    if (const auto error = string_at(facts, "/host/error"); !error.empty())
        return {{kError, "host", "", error + ".",
                 "Correct that, or run coxctl doctor on another control-plane node."}};
    return Diagnosis(facts).run();
}

std::vector<std::string> unfinished_scans(const json::value& facts) {
    Diagnosis diagnosis(facts);
    diagnosis.run();
    return diagnosis.unfinished();
}

}  // namespace tools
