#include "kvstore/assembly/running_member.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/blocking.h"
#include "base/conditions.h"
#include "base/file.h"
#include "base/log.h"
#include "kvstore/admin/data_directory.h"
#include "kvstore/admin/initial_cluster.h"
#include "kvstore/admin/member_id.h"
#include "kvstore/admin/self_repair.h"
#include "kvstore/node/lanes.h"
#include "kvstore/node/node.h"
#include "kvstore/replica/host.h"
#include "kvstore/server/membership_watch.h"
#include "raft/core/core.h"

namespace kvstore {
namespace {

// An arbiter serves no reads, and writes do not wait for it while the servers are up.
constexpr std::size_t kArbiterBufferBytes = std::size_t{4} << 20;

// Client URLs are published through the log later, because all founders' logs must begin alike.
base::Result<std::vector<Member>> founders(const tools::IdentityOptions& options) {
    if (!options.initial_cluster.empty())
        return tools::parse_initial_cluster(options.cluster_token, options.initial_cluster);
    return std::vector<Member>{
        {.id = raft::NodeId(tools::member_id(options.cluster_token, options.name)),
         .name = options.name,
         .peer_urls = {options.advertise_peer}}};
}

void set_timeouts(const Settings& settings, HostOptions* host) {
    host->replica.heartbeat = base::Millis(settings.heartbeat_ms);
    host->replica.election_min = base::Millis(settings.election_ms);
    const raft::Deadlines deadlines = raft::deadlines_for(host->replica.election_min);
    host->replica.request_timeout = deadlines.request;
    host->replica.disk_stall = deadlines.disk_stall;
    host->peers.ping = deadlines.ping;
    host->peers.dial = deadlines.dial;
    host->peers.stall = deadlines.stall;
    host->peers.snapshot_stall = deadlines.snapshot_stall;
    host->peers.snapshot_patience = deadlines.snapshot;
}

void report_storage_state(const base::Status& state) {
    base::report_attempt(base::ConditionType::kDataDirectory, "", state);
    if (state)
        LOG_INFO("store", "the disk accepts writes again");
    else
        LOG_ERROR("store", "writes are blocked by the disk: {}", state.error().message);
}

}  // namespace

class RunningMember::Impl {
  public:
    Impl(MemberOptions options, tools::Identity identity)
        : options_(std::move(options)), identity_(std::move(identity)) {}

    base::Loop& loop() { return loop_; }
    Node& node() { return *node_; }

    base::Status start() {
        loop_.start();
        is_running_ = true;
        base::Status opened;
        loop_.run_and_wait([&] { opened = open(); });
        return opened;
    }

    void stop() {
        if (!std::exchange(is_running_, false)) return;
        base::run_on(loop_, [this] { return close(); });
        loop_.stop();
        loop_.join();
    }

    // The rest runs on the store loop.
    Readiness readiness() {
        if (replica().leader() == raft::kNobody) return Readiness::kNoLeader;
        const raft::Log& log = replica().core().log();
        const raft::Peer* own = log.config_at(log.commit()).find(replica().id());
        const bool serves = own != nullptr && own->started && node_->state_guard().status();
        return serves ? Readiness::kServing : Readiness::kCatchingUp;
    }

    void on_end(std::function<void(MemberEnd)> f) {
        on_end_ = std::move(f);
        if (end_) on_end_(*end_);
    }

  private:
    const std::string& directory() const { return options_.identity.data_dir; }
    Replica& replica() { return host_->replica(); }
    std::string own_peer_url() const {
        return options_.updates_peer_url ? options_.identity.advertise_peer : "";
    }

    base::Status open() {
        TRY(machine_, Machine::open(machine_options()));
        TRY(HostOptions host, host_options());
        TRY(host_, ReplicaHost::open(loop_, std::move(host), *machine_));
        // An earlier release, or a crash, may have left no mark.
        if (has_committed_own_removal(replica())) {
            TRY_VOID(tools::mark_removed(directory(), identity_));
            return tools::check_not_removed(directory(), identity_);
        }
        replica().on_storage_state(report_storage_state);
        if (options_.token_ttl_seconds)
            machine_->tokens().set_ttl(*options_.token_ttl_seconds * 1000);
        node_ = std::make_unique<Node>(loop_, *machine_, replica(), node_options());
        repair_.emplace(loop_, *node_, repair_options());
        for (const auto& service : options_.services) {
            opened_.insert(opened_.begin(), service.get());
            TRY_VOID(service->open(loop_, *node_));
        }
        membership_.emplace(*timers_of(loop_), replica(),
                            MembershipWatch::Options{.name = options_.identity.name,
                                                     .client_url = options_.client_url,
                                                     .on_removed = [this] { note_removal(); },
                                                     .peer_url = own_peer_url(),
                                                     .is_arbiter = options_.is_arbiter});
        return {};
    }

    Machine::Options machine_options() {
        Machine::Options out;
        out.directory = directory() + "/db";
        if (options_.is_arbiter)
            out.database.write_buffer_bytes = out.database.block_cache_bytes = kArbiterBufferBytes;
        out.now_ms = [] {
            const auto now = std::chrono::steady_clock::now().time_since_epoch();
            return std::chrono::duration_cast<base::Millis>(now).count();
        };
        out.in_background = std::bind_front(&Lanes::submit, &lanes_);
        return out;
    }

    base::Result<HostOptions> host_options() {
        HostOptions out;
        out.log_directory = directory() + "/log";
        out.replica.id = raft::NodeId(identity_.id);
        out.replica.cluster_id = identity_.cluster;
        if (identity_.joined) {
            out.replica.join_members = identity_.others;
        } else {
            TRY(out.replica.initial_members, founders(options_.identity));
        }
        out.replica.leader_priority =
            options_.is_arbiter ? raft::kLowestPriority : raft::Priority{options_.leader_priority};
        out.replica.lease_reads = options_.lease_reads;
        set_timeouts(options_.settings, &out);
        out.peers.listen_host = options_.listen_peer.host;
        out.peers.listen_port = options_.listen_peer.port;
        out.peers.own_url = own_peer_url();
        out.peers.client_tls = options_.identity.peer_tls;
        out.peers.server_tls = options_.peer_port_tls;
        out.peers.membership = [this]() -> raft::CommittedMembership {
            // Otherwise, two founders whose flags differ could each join the other.
            if (!tools::has_history(replica())) return {};
            const raft::Log& log = replica().core().log();
            return {log.commit(), log.config_at(log.commit())};
        };
        out.peers.is_removed = [this](raft::NodeId id) {
            // A cluster that was restored from a checkpoint may use a removed member's ID again.
            return replica().core().config().find(id) == nullptr && machine_->has_removed(id);
        };
        out.peers.on_removed = [this](raft::NodeId) { note_removal(); };
        return out;
    }

    Node::Options node_options() {
        Node::Options out{options_.settings};
        out.min_lease_ttl_seconds = (options_.settings.election_ms * 3 / 2 + 999) / 1000;
        out.max_request_bytes = std::min(out.max_request_bytes, kLargestRequestBytes);
        out.auto_compaction = options_.auto_compaction;
        return out;
    }

    tools::SelfRepair::Options repair_options() {
        // It runs on another thread, so it has copies.
        auto is_in_vain = [options = options_.identity, founder = identity_] {
            return tools::has_founded_in_vain(options, founder);
        };
        return {.data_dir = directory(),
                .peers_file = options_.identity.peers_file,
                .restart = [this] { note_end(MemberEnd::kNeedsRestart); },
                .has_founded_in_vain = std::move(is_in_vain)};
    }

    void note_removal() {
        if (std::exchange(is_removed_, true)) return;
        LOG_ERROR("store", "this member was removed from the cluster and is shutting down");
        if (const auto marked = tools::mark_removed(directory(), identity_); !marked)
            LOG_ERROR("store", "cannot record the removal: {}", marked.error().message);
        note_end(MemberEnd::kRemoved);
    }

    void note_end(MemberEnd end) {
        if (end_) return;
        end_ = end;
        if (on_end_) on_end_(end);
    }

    base::Awaitable<void> close() {
        on_end_ = nullptr;
        membership_.reset();
        if (node_) node_->state_guard().release();
        for (MemberService* service : opened_)
            co_await service->drain();
        if (host_) {
            auto stop_replica = [this](base::UniqueFunction<void(int)> resolve) {
                replica().stop([done = std::move(resolve)]() mutable { done(0); });
            };
            co_await base::suspend<int>(std::move(stop_replica));
        }
        // The next start then replays less of the log, so a failure loses nothing.
        if (machine_) (void)machine_->database().sync();
        for (MemberService* service : opened_)
            service->close();
        repair_.reset();
        node_.reset();
        host_.reset();
        machine_.reset();
    }

    // It keeps the services alive for what the lanes still finish.
    const MemberOptions options_;
    const tools::Identity identity_;
    base::Loop loop_{"store"};
    Lanes lanes_{loop_};
    std::unique_ptr<Machine> machine_;
    std::unique_ptr<ReplicaHost> host_;
    std::unique_ptr<Node> node_;
    std::optional<tools::SelfRepair> repair_;
    std::optional<MembershipWatch> membership_;
    std::vector<MemberService*> opened_;  // the last one first
    std::function<void(MemberEnd)> on_end_;
    std::optional<MemberEnd> end_;
    bool is_removed_ = false;
    bool is_running_ = false;  // of the owner's thread
};

RunningMember::RunningMember(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

RunningMember::~RunningMember() {
    stop();
}

base::Result<std::unique_ptr<RunningMember>> RunningMember::start(MemberOptions options) {
    CHECK(options.identity.peer_tls.has_value() == options.peer_port_tls.has_value());
    TRY_VOID(base::make_directories(options.identity.data_dir, 0700));
    TRY(tools::Identity identity, tools::find_identity(options.identity));
    std::unique_ptr<RunningMember> member(
        new RunningMember(std::make_unique<Impl>(std::move(options), std::move(identity))));
    TRY_VOID(member->impl_->start());
    return member;
}

void RunningMember::stop() {
    impl_->stop();
}

base::Loop& RunningMember::loop() {
    return impl_->loop();
}

Node& RunningMember::node() {
    return impl_->node();
}

Readiness RunningMember::readiness() {
    Readiness out = Readiness::kNoLeader;
    loop().run_and_wait([&] { out = impl_->readiness(); });
    return out;
}

void RunningMember::on_end(std::function<void(MemberEnd)> f) {
    loop().run_and_wait([&] { impl_->on_end(std::move(f)); });
}

}  // namespace kvstore
