#pragma once
// Node: one member's store as its services see it. It checks requests, sends writes through the
// replica and reads after a read index, fills answers' headers, expires leases while it leads, and
// drives watchers that are behind. Store loop only; every callback runs there, once.

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/function.h"
#include "base/loop.h"
#include "base/result.h"
#include "kvstore/auth/caller.h"
#include "kvstore/core/auto_compactor.h"
#include "kvstore/core/shared_ranges.h"
#include "kvstore/node/machine.h"
#include "kvstore/replica/replica.h"
#include "kvstore/settings.h"
#include "kvstore/node/state_guard.h"
#include "kvstore/node/timers.h"

namespace coxswainpb {
class MembersChangeRequest;
class MembersChangeResponse;
}  // namespace coxswainpb

namespace kvstore {

class RangeReader;
class Renewals;

template <class T>
using Done = base::UniqueFunction<void(base::Result<T>)>;

// A range that is read in steps, as of one moment.
struct OpenRange {
    etcdserverpb::ResponseHeader header;
    std::shared_ptr<RangeReader> reader;
};

// The answer to a range, encoded but for its header.
struct EncodedRange {
    etcdserverpb::ResponseHeader header;
    RangeBody body;
};

class Node {
  public:
    struct Options : Settings {
        AutoCompactor::Options auto_compaction;
        // Lower times to live are raised to this: a lease must outlast an election (etcd: 1.5
        // election timeouts).
        std::int64_t min_lease_ttl_seconds = 2;
    };

    // `machine` and `replica` outlive the node.
    Node(base::Loop& loop, Machine& machine, Replica& replica, Options options);
    Node(std::unique_ptr<Timers> timers, Machine& machine, Replica& replica, Options options);
    ~Node();
    Node(const Node&) = delete;
    Node& operator=(const Node&) = delete;

    // KV. What the caller may is checked where the answer is made: a read after its read index, a
    // write when its entry is applied. Without a caller: the store's own users, trusted.
    void range(etcdserverpb::RangeRequest request, Done<etcdserverpb::RangeResponse> done,
               Caller caller = {});
    // The same, for ranges that are plain (is_plain). A long one is read off the loop, and once for
    // all who ask for it at a time.
    void range_encoded(etcdserverpb::RangeRequest request, Done<EncodedRange> done,
                       Caller caller = {});
    // For a plain range, to be read in steps. The reader is to be stepped by one thread at a time.
    void open_range(etcdserverpb::RangeRequest request, Done<OpenRange> done, Caller caller = {});
    void put(etcdserverpb::PutRequest request, Done<etcdserverpb::PutResponse> done,
             Caller caller = {});
    void delete_range(etcdserverpb::DeleteRangeRequest request,
                      Done<etcdserverpb::DeleteRangeResponse> done, Caller caller = {});
    void txn(etcdserverpb::TxnRequest request, Done<etcdserverpb::TxnResponse> done,
             Caller caller = {});
    // `physical` answers only once the space is freed.
    void compact(etcdserverpb::CompactionRequest request,
                 Done<etcdserverpb::CompactionResponse> done, Caller caller = {});

    // Lease
    void lease_grant(etcdserverpb::LeaseGrantRequest request,
                     Done<etcdserverpb::LeaseGrantResponse> done, Caller caller = {});
    void lease_revoke(etcdserverpb::LeaseRevokeRequest request,
                      Done<etcdserverpb::LeaseRevokeResponse> done, Caller caller = {});
    // An unknown lease answers TTL 0, not an error, and so does an expired one once its revocation
    // is committed. Concurrent renewals complete in any order (kvstore/node/renewals.h).
    void lease_keep_alive(std::int64_t id, Done<etcdserverpb::LeaseKeepAliveResponse> done,
                          Caller caller = {});
    void lease_time_to_live(etcdserverpb::LeaseTimeToLiveRequest request,
                            Done<etcdserverpb::LeaseTimeToLiveResponse> done, Caller caller = {});
    // Those that this member knows of, whether or not there is a quorum.
    void lease_leases(Done<etcdserverpb::LeaseLeasesResponse> done, Caller caller = {});

    // Users and roles (kvstore/node/node_auth.cc): changes go through the log, all with the same answer;
    // `read` runs once what it sees of machine().auth() is linearizable.
    void auth_change(Command command, Done<etcdserverpb::AuthEnableResponse> done, Caller caller);
    void auth_read(base::UniqueFunction<void(base::Status)> read);
    // A new simple token, for a user of whom it was found out at that revision of users and roles
    // who they are. Older than the member's by then: AuthOldRevision.
    void grant_token(const std::string& user, std::uint64_t auth_revision, Done<std::string> done);

    // Maintenance and cluster
    etcdserverpb::StatusResponse status() const;
    void hash(Done<etcdserverpb::HashResponse> done);
    void hash_kv(std::int64_t revision, Done<etcdserverpb::HashKVResponse> done);
    void move_leader(std::uint64_t target, Done<etcdserverpb::MoveLeaderResponse> done);
    void alarm(etcdserverpb::AlarmRequest request, Done<etcdserverpb::AlarmResponse> done);
    // Answers when the whole database was rewritten; requests go on meanwhile.
    void defragment(Done<etcdserverpb::DefragmentResponse> done);
    // Answers when the database's files contain every write that was acknowledged before the call.
    void flush(Done<etcdserverpb::ResponseHeader> done);
    // Members of an older version cannot take part: every target is refused, as etcd words it.
    void downgrade(etcdserverpb::DowngradeRequest request,
                   Done<etcdserverpb::DowngradeResponse> done);
    // Membership changes are checked and made on the leader; other members ask it.
    void member_add(etcdserverpb::MemberAddRequest request,
                    Done<etcdserverpb::MemberAddResponse> done);
    void member_remove(etcdserverpb::MemberRemoveRequest request,
                       Done<etcdserverpb::MemberRemoveResponse> done);
    void member_update(etcdserverpb::MemberUpdateRequest request,
                       Done<etcdserverpb::MemberUpdateResponse> done);
    void member_promote(etcdserverpb::MemberPromoteRequest request,
                        Done<etcdserverpb::MemberPromoteResponse> done);
    // Promotions and removals in one step (joint consensus).
    void members_change(coxswainpb::MembersChangeRequest request,
                        Done<coxswainpb::MembersChangeResponse> done);
    void member_list(bool linearizable, Done<etcdserverpb::MemberListResponse> done);

    // Whether it serves (kvstore/node/node_health.cc). True once no leader has been known for
    // Replica::handover_timeout(): then whoever asks may be told so at once. From any thread.
    bool lacks_leader() const { return lacks_leader_; }
    // OK once a leader has confirmed a read, also on a learner; an error as soon as lacks_leader().
    void probe(base::UniqueFunction<void(base::Status)> done);
    // The process is about to stop: health checks send clients elsewhere from here on, and requests
    // are served as before.
    void leave() { leaving_ = true; }
    bool leaving() const { return leaving_; }
    // Every client's call passes it before it reaches the node.
    StateGuard& state_guard() { return state_guard_; }

    // Cluster and member id, revision and term. Answers that a state machine made get the rest
    // filled in.
    void fill_header(etcdserverpb::ResponseHeader* header) const;

    // Watch: add and remove watchers here; call pump() when a sink that was not ready is ready
    // again.
    WatchHub& hub() { return machine_.hub(); }
    void pump();

    // For metrics.
    struct Counters {
        std::int64_t proposals_pending = 0;
        std::uint64_t proposals_failed = 0;
        std::uint64_t reads_failed = 0;     // no leader confirmed the read in time
        std::uint64_t reads_slow = 0;       // one did after more than half a second, or none
        std::uint64_t heartbeats_late = 0;  // as the leader, for the loop was busy
    };
    const Counters& counters() const { return counters_; }
    std::uint64_t leases_renewed() const;
    const Options& options() const { return options_; }
    // How large the database may become: as the option says, or as the disk lets it.
    std::int64_t quota_bytes() const;

    MvccStore& store() { return machine_.store(); }
    Machine& machine() { return machine_; }
    Replica& replica() { return replica_; }

    // Of etcd's API, which this member speaks: 3.7 has RangeStream. kube-apiserver asks for at
    // least 3.5.13 before it uses progress requests, kubeadm for 3.5.24.
    static constexpr std::string_view kEtcdVersion = "3.7.0";

  private:
    template <class T>
    void propose(Command command, Done<T> done, const Caller& caller = {});
    // Answers what `read` makes of the store as it stands. `lane`: where it is called, for it may
    // take long; none: at once.
    template <class T, class Read>
    void read_store(std::optional<Lane> lane, Read read, Done<T> done);
    void read_encoded(const etcdserverpb::RangeRequest& request, Done<EncodedRange> done);
    void read_interval(const etcdserverpb::RangeRequest& request, SharedRanges::Taker taker);
    // Runs `read` once what it sees is linearizable.
    void after_read_index(base::UniqueFunction<void(base::Status)> read);
    void list_lease_keys(etcdserverpb::LeaseTimeToLiveResponse response,
                         Done<etcdserverpb::LeaseTimeToLiveResponse> done, const Caller& caller);
    bool leads_with_leases() const { return machine_.lessor().primary(); }
    template <class T, class Request>
    void ask_leader(const char* path, const Request& request, Done<T> done);
    void forward(const std::string& path, const std::string& message, Done<std::string> done);
    void serve_forwarded(std::string_view request, Done<std::string> respond);
    // Calls `then` once no change of the membership is in progress, and each of these members has
    // responded after its tick or counts as lost. It times out at `until`, by now_ms().
    void after_roll_call(std::map<raft::NodeId, std::uint64_t> heard_at, std::int64_t until,
                         base::UniqueFunction<void(base::Status)> then);
    // `check` runs right before the change is proposed.
    template <class T>
    void change_members(const std::vector<MembershipChange>& changes,
                        std::function<base::Status()> check, Done<T> done);
    // Expired leases with few keys, as fast as the log takes them. It defers the others.
    void revoke_expired();
    void revoke_expired_soon();
    // One tick's share of the deferred leases.
    void revoke_deferred();
    void propose_expiry(std::int64_t id);
    void checkpoint_leases();
    // What only a leader can answer, and may be asked twice: again at each tick while leaders fail,
    // up to `until` by now_ms().
    template <class T>
    void until_answered(std::function<void(Done<T>)> ask, std::int64_t until, Done<T> done);
    void tell_time_to_live(const etcdserverpb::LeaseTimeToLiveRequest& request,
                           Done<etcdserverpb::LeaseTimeToLiveResponse> done);
    bool may_add_voter() const;
    // False when the quota leaves no room for the command.
    bool take_from_quota(const Command& command);
    // Calls back once the alarm NOSPACE is raised: who is refused finds it in the list.
    void raise_no_space(base::UniqueFunction<void()> raised);
    void watch_leader();
    void defragment_slice(const std::string& begin);
    void auto_compact();
    void tick();
    // Ticks are rare while nothing waits for one.
    void plan_tick();
    void scrub();

    std::unique_ptr<Timers> timers_;
    Machine& machine_;
    Replica& replica_;
    Options options_;
    std::unique_ptr<Timers::Timer> tick_;
    std::unique_ptr<Timers::Timer> scrub_;
    AutoCompactor compactor_;
    SharedRanges shared_ranges_;
    raft::Term lease_term_;        // in which this member handles leases
    std::int64_t used_bytes_ = 0;  // of the quota: as measured last, and what was let in since
    std::vector<base::UniqueFunction<void()>> wait_for_alarm_;
    using Probe = std::shared_ptr<base::UniqueFunction<void(base::Status)>>;
    std::vector<Probe> probes_;
    StateGuard state_guard_{*timers_, replica_};
    std::optional<std::int64_t> leader_lost_ms_;
    std::int64_t tick_due_ms_ = INT64_MAX;
    std::atomic<bool> lacks_leader_ = false;
    bool changes_members_ = false;
    bool leaving_ = false;
    std::vector<Done<etcdserverpb::DefragmentResponse>> defragmenting_;
    std::unique_ptr<Renewals> renewals_;
    std::size_t expiries_pending_ = 0;
    bool revokes_soon_ = false;
    std::vector<base::UniqueFunction<void()>> ask_again_;
    bool pumping_ = false;
    bool scrubs_later_ = false;
    std::int64_t scrubs_since_ms_ = 0;  // 0: there is nothing to do
    std::vector<base::UniqueFunction<void()>> after_scrub_;
    Counters counters_;
    std::shared_ptr<bool> alive_;  // what is posted checks it
};

}  // namespace kvstore
