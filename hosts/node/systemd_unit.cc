#include "hosts/node/systemd_unit.h"
#include "hosts/settings/settings.h"

#include <fmt/format.h>
#include <algorithm>
#include <filesystem>

#include <boost/algorithm/string/replace.hpp>

namespace tools {
namespace {

// It runs as root, who owns the files of earlier releases, with the two capabilities that read an
// operator's key files and bind port 443. Start-up has no timeout because readiness needs a quorum.
constexpr const char* kUnitTemplate = R"([Unit]
Description=Coxswain Kubernetes control plane
Documentation=man:coxswain(8)
Wants=network-online.target
After=network-online.target
ConditionPathExists={condition}
StartLimitIntervalSec=0

[Service]
Type=notify
ExecStart={program} server --config {config}
Restart=always
RestartPreventExitStatus=78
RestartSec=1
TimeoutStartSec=infinity
TimeoutStopSec=60
KillMode=mixed
OOMPolicy=continue
OOMScoreAdjust=-900
LimitNOFILE=1048576

ProtectSystem=strict
ProtectHome=read-only
ReadWritePaths=-/etc/coxswain -/var/lib/coxswain -/var/log
InaccessiblePaths=-/run/systemd/private -/run/dbus -/run/containerd -/run/crio -/run/docker.sock
CapabilityBoundingSet=CAP_DAC_OVERRIDE CAP_NET_BIND_SERVICE
NoNewPrivileges=yes
DevicePolicy=closed
ProtectClock=yes
ProtectControlGroups=yes
ProtectHostname=yes
ProtectKernelLogs=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
ProtectProc=invisible
LockPersonality=yes
MemoryDenyWriteExecute=yes
RestrictAddressFamilies=AF_INET AF_INET6 AF_UNIX AF_NETLINK
RestrictNamespaces=yes
RestrictRealtime=yes
RestrictSUIDSGID=yes
SystemCallArchitectures=native
SystemCallFilter=@system-service
SystemCallFilter=~@privileged
SystemCallErrorNumber=EPERM
UMask=0077

[Install]
WantedBy=multi-user.target
)";

// The server can write the config.yaml that this service reads, so it needs a sandbox too. Its /run
// is private, except for the resolver's files and the log socket.
constexpr const char* kVipUnitTemplate = R"([Unit]
Description=HAProxy and keepalived for the Coxswain VIP
Documentation=man:coxctl(1)
Wants=network-online.target
After=network-online.target
ConditionPathExists={condition}
StartLimitIntervalSec=0

[Service]
ExecStartPre=+/bin/mkdir -p -m 700 {files_argument}
ExecStart={program} vip --dir {directory} --files {files_argument}
Restart=always
RestartSec=1
KillMode=mixed
OOMScoreAdjust=-900
LimitNOFILE=1048576

ProtectSystem=strict
ProtectHome=read-only
ReadWritePaths={files}
TemporaryFileSystem=/run
BindReadOnlyPaths=-/run/systemd/resolve -/run/NetworkManager -/run/resolvconf -/run/systemd/journal
CapabilityBoundingSet=CAP_NET_ADMIN CAP_NET_RAW CAP_NET_BIND_SERVICE
CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_SYS_CHROOT CAP_KILL CAP_SYS_NICE
NoNewPrivileges=yes
DevicePolicy=closed
ProtectControlGroups=yes
ProtectKernelModules=yes
ProtectKernelTunables=yes
RestrictNamespaces=yes
RestrictSUIDSGID=yes

[Install]
WantedBy=multi-user.target
)";

// The containers' shims are in its cgroup, so systemd must signal only the service itself.
constexpr const char* kWorkerUnitTemplate = R"([Unit]
Description=Coxswain worker: kubelet, container runtime, pod network and DNS
Documentation=man:coxctl(1)
Wants=network-online.target
After=network-online.target
RequiresMountsFor=/var/lib/coxswain-worker/volumes /var/lib/kubelet
ConditionPathExists={}
StartLimitIntervalSec=0

[Service]
ExecStart={} worker
Restart=always
RestartSec=1
KillMode=process
Delegate=yes
OOMPolicy=continue
OOMScoreAdjust=-999
LimitNOFILE=1048576
TasksMax=infinity

[Install]
WantedBy=multi-user.target
)";

std::string without_specifiers(const std::string& text) {
    return boost::replace_all_copy(text, "%", "%%");
}

// One item of a list or command line, by systemd.syntax(7).
std::string unit_word(const std::string& text) {
    std::string out = without_specifiers(text);
    if (out.find_first_of(" \"'\\") == out.npos) return out;
    boost::replace_all(out, "\\", "\\\\");
    boost::replace_all(out, "\"", "\\\"");
    return '"' + out + '"';
}

}  // namespace

std::string systemd_unit(const std::string& program, const std::string& config_file) {
    return fmt::format(
        kUnitTemplate, fmt::arg("condition", without_specifiers(config_file)),
        fmt::arg("program", unit_word(program)),
        fmt::arg("config", boost::replace_all_copy(unit_word(config_file), "$", "$$")));
}

std::string vip_unit(const std::string& coxctl, const std::string& directory,
                     const std::string& files) {
    return fmt::format(
        kVipUnitTemplate, fmt::arg("condition", without_specifiers(coxctl)),
        fmt::arg("program", unit_word(coxctl)), fmt::arg("files", unit_word("-" + files)),
        fmt::arg("files_argument", boost::replace_all_copy(unit_word(files), "$", "$$")),
        fmt::arg("directory", boost::replace_all_copy(unit_word(directory), "$", "$$")));
}

std::string worker_unit(const std::string& coxctl) {
    return fmt::format(kWorkerUnitTemplate, without_specifiers(coxctl), unit_word(coxctl));
}

bool unit_runs(const std::string& unit, const std::string& program) {
    return unit.find("ExecStart=" + unit_word(program) + " ") != unit.npos;
}

bool is_granted(const std::string& path, const std::string& granted) {
    const auto has = [&](const std::string& word) {
        return granted.find("\nReadWritePaths=" + unit_word(word) + "\n") != granted.npos;
    };
    return path.find('\n') == path.npos && (has(path) || has("-" + path));
}

base::Status check_writable_grant(const std::string& path, const std::string& granted) {
    TRY_VOID(check_storable_path(fmt::format("{:?}", path), path));
    const auto is_below = [&](const char* root) { return (path + "/").starts_with(root); };
    constexpr const char* kForData[] = {"/etc/coxswain/", "/var/lib/coxswain/", "/var/log/",
                                        "/var/backups/"};
    constexpr const char* kOfOthers[] = {"//",     "/bin/", "/boot/", "/dev/",  "/etc/", "/home/",
                                         "/lib",   "/opt/", "/proc/", "/root/", "/run/", "/sbin/",
                                         "/snap/", "/sys/", "/usr/",  "/var/"};
    if (std::ranges::any_of(kForData, is_below) || std::ranges::none_of(kOfOthers, is_below))
        return {};
    for (std::filesystem::path dir = path; dir.has_relative_path(); dir = dir.parent_path())
        if (is_granted(dir, granted)) return {};
    return base::invalid_argument(
        fmt::format("{} is a system directory. If the service should write there, allow it with "
                    "systemctl edit and the line ReadWritePaths={}",
                    path, unit_word(path)));
}

std::string paths_drop_in(const std::string& data_dir, const std::vector<std::string>& writable,
                          const std::string& read_only) {
    std::string out = fmt::format(
        "# Written by coxctl from config.yaml at each start and restart.\n"
        "[Unit]\nRequiresMountsFor={}\n[Service]\n",
        unit_word(data_dir));
    for (const auto& directory : writable)
        out += "ReadWritePaths=" + unit_word("-" + directory) + "\n";
    return out + "ReadOnlyPaths=" + unit_word("-" + read_only) + "\n";
}

}  // namespace tools
