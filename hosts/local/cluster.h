#pragma once
// A cluster of this machine's processes in one directory: certificates, configurations, pid files
// and logs of 2n+1 members, a load balancer and hollow nodes. What `coxctl cluster` does. Blocking;
// main thread.
//
//   DIR/cluster.yaml                 what was asked for, and the ports
//   DIR/pki/{ca,admin,kubelet-client,<member>}.{crt,key}
//   DIR/pki/{users-ca,kubernetes-admin}.{crt,key}
//   DIR/pki/sa.{key,pub}             what all members sign service accounts' tokens with
//   DIR/<member>/{config.yaml,log,pid,data/}
//   DIR/haproxy/{haproxy.cfg,pid,log}, DIR/hollow-nodes/{config.yaml,nodes.json,pid,log}
//   DIR/admin.kubeconfig
//
// With ClusterOptions::separate, a member's process is only its datastore, and there is more:
//
//   DIR/<member>/store.yaml, DIR/<process>/{config.yaml,log,pid}, DIR/pki/<process>.{crt,key}

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "hosts/node/host_api.h"
#include "hosts/system/daemon.h"
#include "kvstore/admin/store_call.h"
#include "net/pki.h"

namespace tools {

class PortReservation;

struct ClusterOptions {
    std::string directory;
    int members = 3;
    int hollow_nodes = 0;
    std::map<std::string, std::string> shaped_nodes;  // more hollow nodes: JSON, by name
    bool haproxy = false;
    bool insecure = false;
    bool separate = false;                 // each component is a process of its own
    std::uint16_t base_port = 0;           // 0: free ones are chosen
    std::vector<std::string> api_names;    // more DNS names and IP addresses for the certificates
    std::vector<std::string> extra_flags;  // "key: value" lines for every member's configuration
};

struct ClusterMember {
    std::string name;
    std::uint16_t client_port = 0;
    std::uint16_t peer_port = 0;
    std::uint16_t api_port = 0;
};

// An API server, a controller manager or a scheduler of a cluster with separate processes.
struct ClusterProcess {
    std::string name;   // such as "scheduler-2"
    std::string role;   // its command of coxswain
    std::string lease;  // for which it is a candidate; empty for an API server
    std::size_t index = 0;  // among those of its role
};

// What one member says of itself; unset when it does not answer.
struct MemberStatus {
    std::uint64_t id = 0;
    int pid = 0;  // 0: not running
    bool healthy = false;
    bool leader = false;
    std::int64_t revision = 0;
    std::uint64_t applied_index = 0;
    bool responds = false;  // its datastore does, with or without a leader
};

class Cluster {
  public:
    // Makes certificates and configurations in a directory that is empty or not there.
    static base::Result<Cluster> create(const ClusterOptions& options);
    // NotFound when the directory holds no cluster. FailedPrecondition if has_moved(), because its
    // ports may be another cluster's.
    static base::Result<Cluster> open(const std::string& directory);
    static base::Result<Cluster> open_even_if_moved(const std::string& directory);

    // Whether the directory was moved or copied here.
    bool has_moved() const;
    // If so, gives the cluster its own ports and datastore identity. It keeps its data, settings,
    // CAs and keys. A call completes an interrupted one. `base_port`: as in ClusterOptions.
    base::Status relocate(std::uint16_t base_port);
    // Copies this running or stopped cluster into an empty directory, where it then has_moved().
    base::Status copy_to(const std::string& directory) const;

    const std::vector<ClusterMember>& members() const { return members_; }
    // The API servers first. Empty unless the cluster has separate processes.
    std::vector<ClusterProcess> processes() const;
    // The member whose settings and API address `process` uses.
    const ClusterMember& member_of(const ClusterProcess& process) const;
    const std::string& directory() const { return options_.directory; }  // absolute
    bool insecure() const { return options_.insecure; }
    bool has_haproxy() const { return options_.haproxy; }
    // Where users go: the load balancer, or the first member.
    std::string api_url() const;
    std::string member_url(const ClusterMember& member,
                           const char* which) const;  // "client", "peer" or "api"
    std::string kubeconfig_path() const { return options_.directory + "/admin.kubeconfig"; }
    std::string pki(const std::string& file) const { return options_.directory + "/pki/" + file; }
    std::optional<net::ClientTls> admin_tls() const;
    // One member's datastore, for the administrator.
    Target store(const ClusterMember& member) const;
    // The API at api_url(), or that of one member, for the administrator.
    ApiEndpoint api(const ClusterMember* member = nullptr,
                    base::Millis timeout = kCallTimeout) const;

    // InvalidArgument for a name (or id) that no member has. "leader" is the present one.
    base::Result<const ClusterMember*> find(const std::string& name_or_id) const;

    // The processes that it starts from now on get `signal` when this process ends.
    void end_with_this_process(int signal) { orphan_signal_ = signal; }
    // They also get no COXSWAIN_ variable. Otherwise, they get those that say nothing about a
    // node's identity, addresses or directories.
    void ignore_environment() { ignores_environment_ = true; }
    // Stops all processes, and returns the names of those that were running.
    base::Result<std::vector<std::string>> stop(int signal) const;
    // Whether any member's process exists.
    bool is_running() const;
    // Starts all that is not running yet, and waits until it is ready. `timeout` is for each wait.
    base::Status start(base::Millis timeout);
    // Each starts what is not running yet.
    base::Status start_member(const ClusterMember& member);
    base::Status start_process(const ClusterProcess& process);
    // A member, one of processes(), "haproxy" or "hollow-nodes".
    Daemon daemon(const std::string& what) const {
        return Daemon(what, options_.directory + "/" + what);
    }

    MemberStatus status(const ClusterMember& member) const;
    bool is_api_ready(const ClusterMember& member) const;
    // The name of the holder of a lease in kube-system, as this member says; "" when there is none.
    std::string lease_holder(const ClusterMember& member, const std::string& lease) const;
    // Until every member that runs answers /readyz, or Unavailable.
    base::Status wait_ready(base::Millis timeout) const;

  private:
    static constexpr base::Millis kCallTimeout{3000};
    static constexpr const char* kSystemLeases =
        "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/";

    explicit Cluster(ClusterOptions options) : options_(std::move(options)) {}
    // The separate controllers and schedulers, once the API is ready. It waits for their leaders.
    base::Status start_candidates(base::Millis timeout);
    // Until all hollow nodes have registered, and pods can be created in the default namespace.
    base::Status wait_nodes(base::Millis timeout) const;
    // The loopback address of the health and metrics ports of the controllers and the scheduler
    // with this index.
    static std::string component_address(std::size_t index);
    base::Error exit_error(const std::string& what) const;
    // The end of its log, to append to an error, since a CI job discards the directory.
    std::string log_excerpt(const std::string& what) const;
    // Of all its daemons, in the order in which they stop.
    std::vector<std::string> daemon_names() const;
    // Frees the Lease if `stopped` has left it behind, after a kill or in a clone.
    void release_abandoned_lease(const ClusterProcess& stopped) const;
    base::Status make_process_certificates() const;
    base::Status make_process_configurations() const;
    // Adds the flags to the command of an API server, unless the text `config` has the keys.
    base::Status add_kubelet_client(const std::string& config,
                                    std::vector<std::string>* command) const;
    // Of the store's cluster: its members' ids follow from it.
    std::string token() const;
    // Until `server` returns 200 for `path`. It fails at once if one of `daemons` has exited.
    base::Status wait_for_path(const ApiEndpoint& server, const std::string& path,
                               const std::vector<std::string>& daemons, base::Millis timeout) const;
    base::Status launch(const std::string& what, std::vector<std::string> command) const;
    base::Status choose_ports();
    // "name=URL" of each member.
    std::vector<std::string> initial_cluster() const;
    // The newest data of the stopped members, as a snapshot.
    base::Status salvage_into(const std::string& file) const;
    // Writes the config.yaml of `what`. `placement` has the keys that depend on the ports. An
    // existing file keeps its other lines, and a new one gets `rest`.
    base::Status write_config(const std::string& what, const std::string& placement,
                              const std::string& rest) const;
    // Writes NAME.crt and NAME.key into pki/.
    base::Status issue(const net::KeyPair& ca, const net::CertificateSpec& spec,
                       const std::string& name) const;
    base::Status make_certificates() const;
    // Unless it is there.
    base::Status make_kubelet_client() const;
    base::Status make_configurations() const;
    base::Status save() const;
    std::string path(const std::string& what, const char* file) const {
        return options_.directory + "/" + what + "/" + file;
    }

    ClusterOptions options_;
    std::string origin_;  // the directory for which its files were written
    std::vector<ClusterMember> members_;
    std::uint16_t haproxy_port_ = 0;
    int plain_nodes_ = 0;  // of a new cluster: the hollow nodes without a shape
    int orphan_signal_ = 0;
    bool ignores_environment_ = false;
    std::vector<std::shared_ptr<PortReservation>> reservations_;
};

}  // namespace tools
