#pragma once
// What `coxctl doctor` has seen. The described members go into a support bundle, and contain no
// secrets.

#include <optional>

#include "api/client/diagnostics/status_json.h"
#include "hosts/agent/process_report.h"
#include "hosts/agent/server_probe.h"
#include "hosts/node/host_record.h"
#include "hosts/node/lineage.h"
#include "hosts/node/node_call.h"
#include "net/call_failure.h"

namespace base {
inline void tag_invoke(boost::json::value_from_tag /*tag*/, boost::json::value& out,
                       const ProcessStatus& status) {
    out = api::status_json(status);
}
}  // namespace base

namespace tools {

// A value, or the error that prevented it, or neither if it was not sought.
template <class T>
class Fact {
  public:
    Fact& operator=(base::Result<T> result) {
        result_.emplace(std::move(result));
        return *this;
    }
    explicit operator bool() const { return result_ && *result_; }
    const T& operator*() const { return result_.value().value(); }
    const T* operator->() const { return &**this; }
    T* operator->() { return &result_.value().value(); }

    bool failed() const { return result_ && !*result_; }
    bool failed(base::Code code) const { return failed() && result_->error().code == code; }
    std::string error() const { return failed() ? result_->error().message : ""; }
    net::CallFailure cause() const {
        return failed() ? net::call_failure(result_->error()) : net::CallFailure();
    }

    friend void tag_invoke(boost::json::value_from_tag /*tag*/, boost::json::value& out,
                           const Fact& fact) {
        if (fact) out = boost::json::value_from(*fact);
        if (fact.failed())
            out = {{"error", fact.error()}, {"code", base::code_name(fact.result_->error().code)}};
    }

  private:
    std::optional<base::Result<T>> result_;
};

// Names, by a value that they share.
using Groups = std::map<std::string, std::vector<std::string>>;

struct StoreStatus {
    std::string cluster;
    std::uint64_t id = 0;
    std::uint64_t leader = 0;
    std::int64_t revision = 0;
    double applied = 0;
    double size = 0;
    double quota = 0;
    std::vector<std::string> alarms;  // of all members
};
BOOST_DESCRIBE_STRUCT(StoreStatus, (),
                      (cluster, id, leader, revision, applied, size, quota, alarms))

struct DataHash {
    std::uint32_t hash = 0;
    std::int64_t compacted = 0;
};
BOOST_DESCRIBE_STRUCT(DataHash, (), (hash, compacted))

BOOST_DESCRIBE_STRUCT(ClusterNode, (), (client_url, peer_url, id, is_learner, is_arbiter))

struct MemberFacts {
    std::string name;
    ClusterNode node;
    // Where it should listen, each as HOST:PORT. The last three may be empty.
    std::string peer, client, api, proxy, balancer;
    Fact<TextByName> ports;  // probe_ports() of those from this host, if it does not respond
    Fact<TextByName> links;  // the same from that member, for the others' ports and the VIP
    Fact<TextByName> kubelet_links;     // and for the WorkerPorts of some Nodes
    Fact<base::ProcessStatus> process;  // known if the member responds
    Fact<std::string> metrics;          // only in a support bundle
    Fact<std::string> quorum;           // a linearizable read
    Fact<std::string> ready;            // /readyz
    Fact<NodeReport> report;
    Fact<ProcessReport> health;
    Fact<StoreStatus> status;
    Fact<ProbeReport> probe;
    Fact<BackupReport> backup;
    // The scans, whose cost grows with the data.
    Fact<BackupReport> snapshot;
    Fact<DataHash> hash;
    Fact<boost::json::value> config_check;

    // As in MemberState.
    bool is_up() const;
};
BOOST_DESCRIBE_STRUCT(MemberFacts, (),
                      (name, node, ports, links, kubelet_links, process, metrics, quorum, ready,
                       report, health, status, probe, backup, snapshot, hash, config_check))

struct Canary {
    bool acted = false;
    std::string lease_holder;  // only if it has not acted
};
BOOST_DESCRIBE_STRUCT(Canary, (), (acted, lease_holder))

// Each as HOST:PORT.
struct WorkerPorts {
    std::string kubelet;
    std::string control;  // another port, which shows whether the host responds at all
};

struct Kubelets {
    Groups by_version;
    std::vector<std::string> ready;
    std::vector<std::string> not_ready;
    TextByName ready_since;    // as RFC 3339
    TextByName reasons;        // of those that are not ready, unless the kubelet is silent
    Groups conditions;         // the others that are faults, each with its message
    std::size_t cordoned = 0;  // of the ready ones
    std::size_t own = 0;       // the ready ones that coxctl has set up
    std::map<std::string, WorkerPorts> ports;  // of all that coxctl has set up
    Groups problems;                           // that those have last reported
};
BOOST_DESCRIBE_STRUCT(Kubelets, (), (by_version, not_ready, reasons, conditions, problems))

// A Warning event of a Node, or of the sandbox of one of its pods.
struct NodeEvent {
    std::string node;
    std::string pod;  // NAMESPACE/NAME, or ""
    std::string reason;
    std::string time;
    std::string message;
};
BOOST_DESCRIBE_STRUCT(NodeEvent, (), (node, pod, reason, time, message))

// This host's server, seen from outside. Each text is empty unless it has been found.
struct OwnServer {
    std::string name;
    bool runs = false;
    DiskReport disk;
    std::string fatal_error;    // of its last run
    std::string config_error;   // with which a start would fail
    std::string port_conflict;  // a clause
    std::string trouble;        // as process_trouble() returns it

    bool has_fault() const {
        return !(fatal_error + config_error + port_conflict + trouble).empty();
    }
};
BOOST_DESCRIBE_STRUCT(OwnServer, (),
                      (name, runs, disk, fatal_error, config_error, port_conflict, trouble))

struct Webhook {
    std::string name;
    std::string object;   // RESOURCE/NAME
    std::string service;  // NAMESPACE/NAME
    bool required = false;
    std::vector<std::size_t> servers;  // indexes of Webhooks::servers
};
BOOST_DESCRIBE_STRUCT(Webhook, (), (name, object, service, required, servers))

struct Webhooks {
    std::vector<ServerProbe> servers;
    std::vector<Webhook> hooks;
};
BOOST_DESCRIBE_STRUCT(Webhooks, (), (servers, hooks))

// What a client with admin.kubeconfig sees.
struct EndpointUse {
    std::string url;
    bool is_forbidden = false;
    std::vector<std::string> unused;  // the ready members that it never reaches
};
BOOST_DESCRIBE_STRUCT(EndpointUse, (), (url, is_forbidden, unused))

// What operations have left behind.
struct Records {
    std::string rollout;                  // the command of an unfinished one, or ""
    std::vector<std::string> unfinished;  // the commands of the other unfinished operations
    std::vector<std::string> issuers;     // whose tokens pods still use, although they are rejected
};
BOOST_DESCRIBE_STRUCT(Records, (), (rollout, unfinished, issuers))

struct Facts {
    std::vector<std::string> worker_problems;  // of this host, unless its Node reports them
    bool is_only_worker = false;               // then nothing else is known
    std::optional<HostRecord> host_change;     // an unfinished one

    // Each of these six makes the rest meaningless.
    std::string host_error;    // why this host is no control-plane node
    bool on_etcd = false;      // it is in a migration
    Fact<Epoch> successor;     // what has replaced its cluster
    std::string clock_error;   // how the voters outvote its clock, if TLS fails
    std::string lost_address;  // its registered address, if it no longer has that
    std::string live_cluster;  // an address that serves with a quorum, although none is seen here

    std::string kubernetes;   // this host's setting
    std::string vip;          // HOST:PORT
    bool is_removed = false;  // a quorum says that this node is not a member
    std::string cluster;      // the ID of this host's cluster, if its member responds
    std::string members_error;
    Fact<TextByName>
        known_ports;             // with that error: probe_ports() of the members that it remembers
    Fact<OwnServer> own_server;  // if it does not respond
    std::string clock;           // this host's time, if a certificate was rejected
    // These two are sought only after a fault of the network.
    Groups claims;  // who responds to ARP for the VIP and the members' addresses
    std::vector<std::string> firewall;      // dropping_rules() of this host
    bool has_rejected_certificate = false;  // in a call to a member, by either side
    std::vector<MemberFacts> members;
    bool has_ready_api = false;  // so the facts that need one were sought
    Fact<Records> records;
    Fact<std::vector<std::string>> quarantine;  // each as ROLE/ACTIVITY
    Fact<std::vector<std::string>> crashes;
    Fact<Canary> controllers;
    Fact<Canary> scheduler;
    Fact<Kubelets> kubelets;
    Fact<TextByName> kubelet_errors;  // through the API server; "" for a Node that responds
    Fact<std::vector<NodeEvent>> events;
    Fact<TextByName> apiservices;  // why each unavailable one is
    Fact<TextByName> addons;       // what is wrong with each, if a Node is ready
    Fact<Webhooks> webhooks;
    Fact<EndpointUse> endpoint;
};
BOOST_DESCRIBE_STRUCT(Facts, (),
                      (on_etcd, successor, clock_error, lost_address, live_cluster, kubernetes, vip,
                       is_removed, members_error, known_ports, own_server, claims, members, records,
                       quarantine, crashes, controllers, scheduler, kubelets, kubelet_errors,
                       events, apiservices, addons, webhooks, endpoint))

}  // namespace tools
