#include <algorithm>
#include <cmath>
#include <set>

#include "base/counted.h"
#include "hosts/balancer/vip.h"
#include "hosts/doctor/checks.h"
#include "hosts/settings/convergence.h"
#include "hosts/system/shell.h"

namespace tools {

namespace {

constexpr double kMiB = 1 << 20, kDay = 86'400;
constexpr double kMaxClockOffsetSeconds = 2;

struct HostChecks : Checks {
    void run() {
        for (const MemberFacts& m : facts.members)
            if (m.process)
                check_member(m);
            else
                out.skipped.push_back("the host, the data and the conditions of " + m.name);
        check_vip_holder();
        if (has(facts.records, "the specification")) check_records(*facts.records);
        if (!facts.records || facts.records->rollout.empty()) check_settings();
    }

    void check_records(const Records& records) {
        constexpr const char* kUnfinished = " is still running, or was interrupted";
        if (!records.rollout.empty())
            add(kWarning, Check::kRollout, "", records.rollout + kUnfinished,
                "Run coxctl rollout resume. To abandon it instead, run coxctl rollout undo.");
        for (const std::string& command : records.unfinished)
            add(kWarning, Check::kRollout, command, command + kUnfinished,
                "Run coxctl rollout resume.");
        for (const std::string& issuer : records.issuers)
            add(kWarning, Check::kTokens, issuer,
                fmt::format("Pods may still use tokens of the issuer {}, which are rejected",
                            issuer),
                "Append it to service-account-issuer with coxctl config apply, and keep it for an "
                "hour.");
    }

    void check_member(const MemberFacts& m) {
        const std::string& name = m.name;
        add_conditions(name, *m.process);
        if (m.is_up() && m.process->keyring && std::ranges::any_of(facts.members, [&](auto& other) {
                return other.process && other.process->keyring &&
                       other.process->keyring->serial > m.process->keyring->serial;
            }))
            add(kWarning, Check::kKeys, name, name + " has not applied the latest revocation",
                "That takes a few seconds. If it lasts, run journalctl -u coxswain -g keys there.");
        if (m.report.failed(base::Code::kPermissionDenied))
            add(kError, Check::kKeys, name, name + " has another cluster.key than this node",
                m.is_up() ? "Copy cluster.key from a healthy node, and run coxctl restart."
                          : "Cure the other findings first. It follows coxctl revoke keys once it "
                            "reaches the leader.");
        else if (has(m.report, "the host of " + name))
            check_report(name, *m.report);
        if (m.config_check.failed(base::Code::kFailedPrecondition))
            add(kError, Check::kConfig, name, "A restart would fail on " + m.config_check.error(),
                "Correct that, and run coxctl restart on " + name + ".");
        else
            has_scan(m.config_check, "the configuration and the encryption keys of " + name);
        if (has_scan(m.snapshot, "the newest snapshot of " + name))
            check_backup(m, *m.snapshot);
        else if (has(m.backup, "the snapshots of " + name))
            check_backup(m, *m.backup);
    }

    void check_vip_holder() {
        Groups by_vip;  // a rollout may be changing it
        for (const MemberFacts& m : facts.members)
            if (m.report && m.report->holds_vip) by_vip[m.report->setting("vip")].push_back(m.name);
        for (const auto& [vip, holders] : by_vip)
            if (holders.size() > 1)
                add(kError, Check::kVrrp, "",
                    fmt::format("{} hold the VIP at the same time", fmt::join(holders, ", ")),
                    cure_for_holders());
    }

    std::string cure_for_holders() const {
        int masters = 0;
        for (const MemberFacts& m : facts.members) {
            if (!m.report || !m.report->holds_vip || !m.health) continue;
            const std::string& state = m.health->vrrp_state;
            if (!state.empty() && state != "MASTER")
                return fmt::format(
                    "keepalived on {} is in the state {}, so it has not added the address; remove "
                    "it there with ip address del.",
                    m.name, state);
            masters += int(state == "MASTER");
        }
        if (masters < 2) return "Read /var/lib/coxswain/vip/keepalived/log on each.";
        return "keepalived is MASTER on each, so they miss each other's advertisements. Allow VRRP "
               "(IP protocol 112) between the control-plane nodes. A network without multicast "
               "needs a separate load balancer.";
    }

    void check_report(const std::string& name, const NodeReport& report) {
        if (const double offset = report.clock_offset; std::abs(offset) > kMaxClockOffsetSeconds)
            add(std::abs(offset) > 60, Check::kClock, name,
                fmt::format("The clock of {} is {:.0f} s {} this host's", name, std::abs(offset),
                            offset > 0 ? "ahead of" : "behind"),
                "Run timedatectl set-ntp true on both.");
        add_disk_faults(name, report.disk);
        if (report.disk.lacks_data)
            add(kError, Check::kData, name,
                fmt::format("The data in {} was deleted while {} runs", report.disk.path, name),
                has_quorum_without(member_states(facts), name)
                    ? "Run coxctl restart on " + name + ". It then copies the data from the others."
                    : fmt::format("Do not stop it. Run mkdir -p {} && coxctl snapshot save FILE on "
                                  "{}, and restore that snapshot.",
                                  shell_word(report.disk.path), name));
        for (const std::string& file : report.exposed)
            add(kWarning, Check::kPermissions, name,
                fmt::format("Every user of {} can read or write {}", name, file),
                fmt::format("Run chmod o-rwx {} on {}. If a user may have read it, also run coxctl "
                            "revoke keys.",
                            shell_word(file), name));
        if (!report.starts_at_boot)
            add(kWarning, Check::kBoot, name,
                name + " would not start after a reboot, because a unit is disabled",
                "Run coxctl start on " + name + ".");
        for (const auto& certificate : report.certificates)
            check_certificate(name, certificate, report.time);
        if (!report.edited.empty())
            add(kWarning, Check::kEdited, name,
                fmt::format("The configuration on {} has changes that are not in effect: {}", name,
                            fmt::join(report.edited, ", ")),
                "Run coxctl restart on " + name + ".");
        if (report.trial.active)
            add(kWarning, Check::kTrial, name,
                name + " will return to its previous configuration unless coxctl confirms this one",
                "If coxctl config apply or coxctl upgrade was interrupted, run it again.");
        if (!report.restore.staged.empty())
            add(kWarning, Check::kRestore, name,
                name + " has prepared a restore, but has not carried it out",
                cure_for_staged(name, report));
        if (!report.full_audit_disk.empty())
            add(kWarning, Check::kDisk, name,
                fmt::format("{} loses audit events, or soon will: {} is full", name,
                            report.full_audit_disk),
                "Free some space there, and set audit-log-maxsize and audit-log-maxbackup.");
        if (!report.vip.empty() && !report.disk.is_read_only)
            add(kWarning, Check::kVip, name, name + " cannot serve the VIP: " + report.vip,
                report.vip == kVipOffLink
                    ? "Set vip to such an address with coxctl config apply --force."
                : report.vip == kVipStopped
                    ? "Run coxctl start on " + name + "."
                    : "Correct that on " + name + ", unless the service recovers by itself.");
    }

    std::string cure_for_staged(const std::string& name, const NodeReport& report) const {
        // Without a quorum, the record is unknown.
        if (!facts.records || std::ranges::count(facts.records->unfinished, kRestoreCommand) > 0)
            return "Run coxctl rollout resume.";
        return fmt::format("Unless a restore is running, run rm -r {} on {}.",
                           shell_word(report.disk.path + "/restore.staged"), name);
    }

    void check_certificate(const std::string& name, const CertificateReport& certificate,
                           double now) {
        const std::string file = certificate.file + " on " + name;
        if (!certificate.error.empty())
            return add(kWarning, Check::kUnchecked, file,
                       "Cannot check " + file + ": " + certificate.error, "Replace that file.");
        const double left = double(certificate.expires) - now;
        const auto lifetime = double(certificate.expires - certificate.issued);
        const bool is_managed = certificate.managed;
        // The server renews its own after half their lifetime.
        if (left > (is_managed ? std::clamp(lifetime / 4, 0.0, 30 * kDay) : 30 * kDay)) return;
        add(left <= 0, Check::kCertificate, name,
            left <= 0 ? file + " has expired"
                      : file + " expires in " + base::counted((left + 1800) / 3600, "hour"),
            is_managed ? fmt::format("Run coxctl certs renew{} on {}.",
                                     certificate.ca ? " --rotate-ca" : "", name)
                       : "Replace that file.");
    }

    void check_backup(const MemberFacts& m, const BackupReport& backup) {
        const std::string& name = m.name;
        // A failure may be newer than the status.
        const auto add_failure = [&](base::ConditionType type, const std::string& error) {
            if (std::ranges::any_of(m.process->conditions, [&](auto& c) { return c.is(type); }))
                return;
            base::Condition condition = base::Condition::of(type);
            condition.error = error;
            add_conditions(name, {.conditions = {condition}});
        };
        if (!backup.scheduled)
            return add(kWarning, Check::kBackup, name, name + " takes no snapshots",
                       "Set snapshot-schedule with coxctl config apply.");
        if (!backup.save_error.empty())
            add_failure(base::ConditionType::kSnapshot, backup.save_error);
        else if (backup.overdue)
            add(kWarning, Check::kBackup, name,
                fmt::format("{} has saved no snapshot for {:.1f} hours", name,
                            double(backup.age) / 3600),
                read_log(name, "snapshot"));
        if (const auto& damage = backup.damage; !damage.empty())
            add(kWarning, Check::kBackup, name,
                fmt::format("The newest snapshot of {} would not restore: {}", name, damage),
                fmt::format("Run coxctl snapshot save {} on {}.", shell_word(backup.next), name));
        if (backup.is_bucket_unchecked) out.unfinished.push_back("the S3 bucket of " + name);
        if (!backup.upload_error.empty())
            add_failure(base::ConditionType::kUpload, backup.upload_error);
    }

    void check_settings() {
        std::set<std::string> keys;
        for (const MemberFacts& m : facts.members)
            if (m.report)
                for (const auto& [key, value] : m.report->settings)
                    keys.insert(key);
        for (const auto& key : keys) {
            Groups values;
            for (const MemberFacts& m : facts.members)
                if (m.report && m.is_up() && m.report->behind.empty() &&
                    std::ranges::count(m.report->overrides, key) == 0)
                    values[m.report->settings.contains(key) ? m.report->setting(key) : "unset"]
                        .push_back(m.name);
            if (values.size() <= 1) continue;
            std::string cure =
                "Run coxctl config apply --reset-overrides. To keep a manual edit instead, move it "
                "to overrides.yaml.";
            if (is_per_host(key)) cure = "Edit config.yaml, and run coxctl restart.";
            if (values.begin()->first.starts_with(kFileWithDigest) && !values.contains("unset"))
                cure = "Copy the right file to all nodes, and run coxctl restart --all.";
            add(kWarning, Check::kSettings, key,
                fmt::format("The setting {} differs: {}", key, groups_text(values)), cure);
        }
    }
};

}  // namespace

void Checks::add_disk_faults(const std::string& name, const DiskReport& disk) const {
    const double free = disk.free;
    if (free < std::clamp(disk.total / 10, 256 * kMiB, 2048 * kMiB))
        add(free < 128 * kMiB, Check::kDisk, name,
            fmt::format("{} has only {:.0f} MiB free in {}", name, free / kMiB, disk.path),
            "Free some space, or follow coxctl runbook full-disk.");
    if (disk.is_read_only)
        add(kError, Check::kDisk, name, name + " has a read-only file system at " + disk.path,
            "Look for disk errors with dmesg. Then repair the file system, and remount it.");
    if (disk.lacks_inodes)
        add(kError, Check::kDisk, name, name + " has almost no free inodes in " + disk.path,
            "Delete other files on that file system; du --inodes finds them.");
}

void Checks::add_conditions(const std::string& name, const base::ProcessStatus& process) const {
    // These have checks of their own in `-o json`.
    constexpr std::pair<base::ConditionType, Check> kNamed[] = {
        {base::ConditionType::kMemory, Check::kMemory},
        {base::ConditionType::kReload, Check::kReload},
        {base::ConditionType::kSnapshot, Check::kBackup},
        {base::ConditionType::kUpload, Check::kUpload}};
    for (const base::Condition& c : process.conditions) {
        add(c.is_error, Check::kCondition,
            name + " " + c.type + (c.subject.empty() ? "" : " " + c.subject), name + " " + c.text(),
            c.cure);
        for (const auto& [type, check] : kNamed) {
            if (!c.is(type)) continue;
            out.findings.back().check = check;
            out.findings.back().subject = name;
        }
    }
}

void diagnose_hosts(const Checks& checks) {
    HostChecks{checks}.run();
}

}  // namespace tools
