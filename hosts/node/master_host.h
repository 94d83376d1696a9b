#pragma once
// MasterHost: a master that is this host's: its directory (hosts/keys/host_files.h and config.yaml), its
// data and its process, under systemd where that runs. What `coxctl init`, `join` and `leave` do
// with files and processes. Blocking; main thread.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/loop.h"
#include "hosts/keys/host_files.h"
#include "hosts/system/aliases.h"
#include "hosts/system/daemon.h"
#include "hosts/settings/config_reader.h"
#include "hosts/system/errors.h"
#include "hosts/system/text.h"
#include "net/tls_files.h"

namespace tools {

inline constexpr const char* kHostDirectory = "/etc/coxswain";

enum class NodeRole : std::uint8_t {
    kServer,
    kStandby,  // replicates as a learner, and serves no API
    kArbiter,  // votes, and serves no API
};

struct HostOptions {
    std::string directory = kHostDirectory;
    std::string state;    // data, log; default: /var/lib/coxswain, or below another --dir
    std::string name;     // default: the host's
    std::string address;  // by which others reach it: IP address or name; default: found out
    std::uint16_t api_port = 6443;
    std::uint16_t client_port = 2379;
    std::uint16_t peer_port = 2380;
    hosts::Lifetimes lifetimes;
    bool replaces_api_server = false;  // so that api_port may still be in use
    std::string api_wildcard;          // if set, the API listens on it instead of `address`
    NodeRole role = NodeRole::kServer;
    std::vector<std::string> joined_at;  // the client URLs of the voters when it joined
};

// In the host's directory: with what it last asked to join. Whoever asks again with the same has
// not used the token twice.
inline constexpr const char* kJoining = "joining.pem";
// There too (worker/pod_tunnel.h).
inline constexpr const char* kPodTunnelSocket = "pods.sock";
// There too, if `coxctl separate` has written the directory.
inline constexpr const char* kRoleFile = "separate-role";

// The command of `coxswain` for which `directory` was written, or "" for any other directory.
std::string separate_role(const std::string& directory);

bool has_systemd();
// Without the domain.
std::string short_host_name();

class MasterHost {
  public:
    // Of a host that has no master yet. Completes the options and checks them: InvalidArgument for
    // a name or an address that cannot be, FailedPrecondition when there is a master, data, or
    // somebody else on a port. Changes nothing. `settings`: "flag: value" for config.yaml.
    // `towards`: who will talk to it ("": anybody).
    static base::Result<MasterHost> plan(HostOptions options,
                                         const std::vector<std::string>& settings,
                                         const std::string& towards);
    // Of one that has. NotFound when there is none.
    static base::Result<MasterHost> open(const std::string& directory);

    const std::string& name() const { return options_.name; }
    const std::string& address() const { return options_.address; }
    const hosts::HostFiles& files() const { return files_; }
    const hosts::Lifetimes& lifetimes() const { return options_.lifetimes; }
    std::string api_url() const { return url(options_.api_port); }
    std::string client_url() const { return url(options_.client_port); }
    std::string peer_url() const { return url(options_.peer_port); }
    // Where the store answers: here, and for a standby, which answers little, at the masters'.
    std::vector<std::string> stores() const;
    // The client URLs of the other voters, as far as this host knows without its member.
    std::vector<std::string> known_voters() const;
    bool is_standby() const { return options_.role == NodeRole::kStandby; }
    bool is_arbiter() const { return options_.role == NodeRole::kArbiter; }
    bool serves_api() const { return options_.role == NodeRole::kServer; }
    base::Status check_serves_api() const;
    const std::string& state() const { return options_.state; }
    std::string data_dir() const { return options_.state + "/data"; }
    // For the files and logs of `coxctl vip`.
    std::string vip_directory() const { return options_.state + "/vip"; }
    std::string config_file() const { return files_.path("config.yaml"); }
    // What that file and kOverridesFile say now.
    base::Result<Spec> settings() const;
    // What that means to the server.
    base::Result<Config> config() const;
    // For this host's store, and for its API, as this master.
    net::TlsFiles tls() const;
    net::ClientTls api_tls() const;
    hosts::HostIdentity identity(const hosts::Keyring& keyring) const;

    // Makes the directory and all files in it; a certificate that is there stays while it is good.
    // `how`: lines of config.yaml that say how the master begins: cluster-token or join. They
    // take precedence over the default addresses.
    base::Status write(const hosts::Keyring& keyring, const std::string& cluster_key,
                       const std::string& how) const;
    // For the next write().
    void set_api_wildcard(std::string wildcard) { options_.api_wildcard = std::move(wildcard); }
    // Changes where this stopped master listens, and its certificate.
    base::Status set_address(const std::string& address);
    // From its next start on, a stopped standby or arbiter is a control-plane node like others.
    base::Status become_server();
    // Starts the process, and sees to it that it starts with the host, where systemd runs.
    base::Status start() const;
    base::Status stop() const;
    // Brings config.yaml and the systemd unit up to date with this release, and the unit's sandbox
    // with config.yaml. start() and restart() do this too. First it runs check_config(), with
    // `data`.
    base::Status configure_service(const std::string& data = "") const;
    // Fails if config.yaml makes it listen on an address that this host lacks.
    base::Status check_listen_address() const;
    // Stops and starts one that runs.
    base::Status restart() const;
    // Stops the process, replaces config.yaml and starts it again, as fast as possible: it checks
    // nothing, and does not reload systemd, which takes seconds on a node with many containers.
    base::Status restart_with(const std::string& config) const;
    // Makes `coxctl vip` run, also after a reboot, or ends that. start() and remove() call it.
    base::Status set_vip_service(bool is_wanted) const;
    bool runs() const;
    // Whether its systemd units are enabled. Any thread.
    bool starts_at_boot(bool with_vip) const;
    // Unavailable, with the end of its log, when it has ended or is not ready in time.
    base::Status wait_ready(base::Millis timeout) const;
    // As open(), but a node with the default paths needs no config.yaml. Only for remove().
    static base::Result<MasterHost> open_for_removal(const std::string& directory);
    // Stops it and removes all that was made. Not the programs.
    base::Status remove() const;
    // Removes what is in the directory, of a master that never started.
    base::Status forget() const;
    static base::Status forget(const std::string& directory);
    // The same with its data.
    static base::Status discard(const std::string& directory, const std::string& state);
    // The last lines of the server's log.
    base::Result<std::string> recent_log() const;
    // What start() would do, for people.
    std::string describe_start() const;

  private:
    explicit MasterHost(HostOptions options)
        : options_(std::move(options)), files_(options_.directory) {}
    std::string url(std::uint16_t port) const;
    // Of config.yaml: the flags that hold the address.
    std::vector<std::pair<std::string, std::string>> address_lines() const;
    base::Status write_configuration(const hosts::Keyring& keyring, const std::string& how) const;
    // Sets flags in config.yaml that stand there; "" removes one.
    base::Status set_lines(const std::vector<std::pair<std::string, std::string>>& lines) const;
    std::string unit() const;  // its name
    std::string unit_file() const;
    std::string drop_in_file() const { return unit_file() + ".d/10-coxctl-paths.conf"; }
    base::Status write_drop_in() const;
    bool has_own_unit() const;  // coxctl's, not the installed one
    base::Status write_unit(const std::string& program) const;
    Daemon daemon() const { return Daemon("the control plane", options_.state); }
    std::string last_words() const;
    base::Status start_server() const;

    HostOptions options_;
    hosts::HostFiles files_;
};

}  // namespace tools
