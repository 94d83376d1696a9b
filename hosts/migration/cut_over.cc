// The second stage of a migration: the data moves from etcd to Coxswain's datastore.

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <filesystem>

#include "api/codec/quote.h"
#include "base/bytes.h"
#include "base/sha256.h"
#include "hosts/migration/migrating_node.h"
#include "hosts/migration/snapshot_tail.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/settings/config_lines.h"
#include "hosts/system/network_probes.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

namespace {

constexpr base::Millis kRetryTime{30'000};

// Finds a firewall between the new members while etcd still accepts writes.
class PortCheck {
  public:
    // The kernel completes the connections, so nothing needs to accept them.
    base::Status listen(const std::string& url) {
        TRY(const auto parsed, net::Endpoint::parse(url));
        boost::system::error_code ec;
        const auto address = boost::asio::ip::make_address(parsed.host, ec);
        if (ec) return base::invalid_argument(url + " has no IP address");
        try {
            listeners_.emplace_back(context_, boost::asio::ip::tcp::endpoint(address, parsed.port));
        } catch (const std::exception& e) {
            return base::unavailable("cannot listen on " + url + ": " + e.what());
        }
        return {};
    }

    static base::Status connect(const std::string& url) {
        const std::string state = probe_ports({url}, base::Millis(5000)).at(url);
        if (is_reachable(state)) return {};
        return base::unavailable("cannot connect to " + url + " (" + state +
                                 "); open this port between the control-plane nodes");
    }

  private:
    boost::asio::io_context context_;
    std::vector<boost::asio::ip::tcp::acceptor> listeners_;
};

class CutOver {
  public:
    CutOver(const MigratingNode& node, const MasterHost& host)
        : node_(node), host_(host), own_{host.name(), host.peer_url(), host.client_url()} {}

    // Creates the data directory, which appears only when it is complete and etcd is fenced.
    base::Status copy_data() {
        TRY(const auto rendezvous, Rendezvous::open(*node_.session, "coxctl migrate"));
        TRY(const auto decided, rendezvous.decision());
        if (decided.empty()) TRY_VOID(host_.start());
        PortCheck ports;
        TRY_VOID(ports.listen(own_.peer_url));
        TRY_VOID(ports.listen(own_.client_url));
        for (;;) {
            TRY(const auto places, retry_for(kRetryTime, [&] { return gather(rendezvous); }));
            auto copied = copy_once(rendezvous, places);
            if (copied || copied.error().code != base::Code::kOutOfRange) return copied;
            say("etcd was compacted or its members changed; copying again");
        }
    }

    base::Status start_datastore() const {
        TRY(std::string config, base::read_file(host_.config_file()));
        if (has_key(config, "migration-etcd-server")) {
            for (const std::string key : {"server", "cafile", "certfile", "keyfile"})
                config = without_key(config, "migration-etcd-" + key);
            TRY_VOID(host_.restart_with(config));
        } else {
            TRY_VOID(host_.start());
        }
        say("starting the datastore, which needs a quorum of the nodes");
        TRY_VOID(host_.wait_ready(kPodTimeout));
        TRY(const Target store, host_target(host_));
        StoreSession session(store);
        TRY_VOID(retry_for(kRetryTime, [&] {
            return commit_txn(session, deletion_of_prefix(kSealedClusterKey));
        }));
        if (!fenced_at_) return {};
        const std::chrono::duration<double> pause = std::chrono::steady_clock::now() - *fenced_at_;
        say("this node accepts writes again after {:.1f} s", pause.count());
        return {};
    }

  private:
    base::Result<Rendezvous::Places> gather(const Rendezvous& rendezvous) const {
        TRY(auto places, rendezvous.wait(own_, Rendezvous::Stage::kPresent));
        TRY(const auto decided, rendezvous.decision());
        if (!decided.empty()) return decided;
        for (const auto& [id, place] : places) {
            TRY_VOID(PortCheck::connect(place.peer_url));
            TRY_VOID(PortCheck::connect(place.client_url));
        }
        return places;
    }

    // With an emptied data directory, the node must not found a cluster of its own.
    base::Status configure_peers(const Rendezvous::Places& places) const {
        TRY(const std::string config, base::read_file(host_.config_file()));
        std::string urls;
        for (const auto& [id, place] : places)
            urls += "  - " + api::json_quote(place.client_url) + "\n";
        return base::write_file_atomic(host_.config_file(),
                                       without_key(config, "join") + "join:\n" + urls, 0600);
    }

    // OutOfRange if it has to be repeated.
    base::Status copy_once(const Rendezvous& rendezvous, const Rendezvous::Places& places) {
        TRY_VOID(configure_peers(places));
        TRY(const std::string key, host_.files().cluster_key());
        RestoreRequest request;
        request.file = host_.state() + "/etcd.db";
        request.data_dir = host_.data_dir();
        request.name = host_.name();
        request.token = base::hex_encode(base::sha256("cluster token" + key));
        for (const auto& [id, place] : places)
            request.initial_cluster.push_back(place.name + "=" + place.peer_url);
        request.tail = [&](const auto& snapshot) { return finish(rendezvous, places, snapshot); };
        say("copying etcd's data");
        TRY_VOID(save_snapshot(node_.etcd, request.file));
        TRY(const auto restored, restore_member(request));
        say("this node has all data, up to revision {}", restored.revision);
        return {};
    }

    base::Result<kvstore::SnapshotTail> finish(const Rendezvous& rendezvous,
                                               const Rendezvous::Places& places,
                                               const kvstore::SnapshotSummary& snapshot) {
        say("copied {} keys", snapshot.keys);
        TRY(const auto decided, rendezvous.wait(own_, Rendezvous::Stage::kReady, [&] {
            return check_not_compacted(*node_.session, snapshot);
        }));
        if (decided != places) return base::Error(base::Code::kOutOfRange, "the members changed");
        if (!fenced_at_) fenced_at_ = std::chrono::steady_clock::now();
        TRY_VOID(rendezvous.fence());
        say("etcd no longer accepts writes");
        const auto read = [&] { return read_tail(node_.etcd, snapshot); };
        auto tail = read();
        if (tail || tail.error().code == base::Code::kOutOfRange) return tail;
        return retry_for(kRetryTime, read);
    }

    const MigratingNode& node_;
    const MasterHost& host_;
    const Rendezvous::Place own_;
    std::optional<base::SteadyTime> fenced_at_;
};

base::Status move_data(MigratingNode* node, const MasterHost& host) {
    CutOver cut_over(*node, host);
    std::error_code ignored;
    if (!fs::exists(host.data_dir() + "/identity", ignored)) TRY_VOID(cut_over.copy_data());
    TRY_VOID(cut_over.start_datastore());
    TRY_VOID(host.start());  // enables a service that was stopped between two runs
    bind_administrators(host);
    // A node that lags behind needs etcd's quorum for its copy.
    TRY(const Target store, host_target(host));
    TRY_VOID(wait_for_all_members(store, "coxctl migrate"));
    TRY_VOID(node->pods.set_enabled("etcd", false));
    fs::remove(host.state() + "/etcd.db", ignored);
    return node->save_step(MigrationStep::kMigrated);
}

}  // namespace

base::Status migrate(const MigrateOptions& options) {
    survive_hangup();
    TRY(MigratingNode node, MigratingNode::open(options));
    if (node.step == MigrationStep::kUndoing) TRY_VOID(undo_replacement(&node));
    if (node.step < MigrationStep::kOnEtcd) TRY_VOID(replace_stateless_pods(&node));
    TRY(const MasterHost host, MasterHost::open(options.host.directory));
    if (host.is_standby())
        return failed_precondition(
            "a rollback has begun; complete it with coxctl migrate rollback");
    if (node.step == MigrationStep::kOnEtcd)
        if (auto moved = move_data(&node, host); !moved)
            return base::Error(moved.error().code,
                               moved.error().message + ". Run coxctl migrate again to continue");
    say("the migration is complete. Back up {} to another host", host.files().path("cluster.key"));
    return {};
}

}  // namespace tools
