#include "kvstore/server/gate.h"

#include <algorithm>
#include <charconv>
#include <chrono>

#include "base/sha256.h"
#include "kvstore/auth/calls.h"
#include "kvstore/node.h"
#include "kvstore/server/jwt.h"
#include "raft/core/core.h"

namespace kvstore {

namespace {

// Each takes tens of ms.
constexpr std::size_t kMaxWaiting = 256;
constexpr std::size_t kMaxVerified = 4096;

std::int64_t unix_seconds() {
    return std::chrono::duration_cast<std::chrono::seconds>(
               std::chrono::system_clock::now().time_since_epoch())
        .count();
}

// Whether it has the three parts of a signed token. Where users have those, members still show each
// other simple ones.
bool is_signed(std::string_view token) {
    return std::ranges::count(token, '.') == 2;
}

// The entry that made a simple token known.
std::optional<std::uint64_t> index_of(std::string_view token) {
    const auto dot = token.rfind('.');
    if (dot == token.npos) return std::nullopt;
    std::uint64_t out = 0;
    const char* end = token.data() + token.size();
    const auto [at, error] = std::from_chars(token.data() + dot + 1, end, out);
    if (error != std::errc() || at != end) return std::nullopt;
    return out;
}

}  // namespace

Gate::Gate(base::Loop& loop, Node& node, std::shared_ptr<const Jwt> jwt, int bcrypt_cost)
    : loop_(loop),
      node_(node),
      jwt_(std::move(jwt)),
      bcrypt_cost_(bcrypt_cost),
      alive_(std::make_shared<bool>(true)),
      pool_("store-auth", 1) {
    await_state();
}

// A member publishes itself once it is in contact with a leader, so its committed log has the
// cluster's state if it has that entry, and the member needs no quorum to serve again. Under repair,
// the entry may be from before a loss of data.
void Gate::await_state() {
    const Replica& replica = node_.replica();
    const raft::Index logged = replica.committed_index();
    const auto* own = replica.core().log().config_at(logged).find(replica.id());
    const bool log_has_state = own != nullptr && own->started && !replica.core().repairing();
    if (!log_has_state) confirm_state();
    const auto until = node_.machine().now_ms() + replica.request_timeout().count();
    hold_check_.every(base::Millis(5), [this, until, logged, log_has_state] {
        if (log_has_state && node_.machine().applied().index >= logged) has_reached_state_ = true;
        if (has_reached_state_ || node_.replica().core().lacks_state() ||
            node_.machine().now_ms() >= until)
            release_held();
        if (has_reached_state_ || (!is_holding_ && !log_has_state)) hold_check_.cancel();
    });
}

void Gate::confirm_state() {
    node_.replica().read_index([this, alive = alive_](base::Result<raft::Index> index) {
        if (!*alive) return;
        if (!index) return confirm_again_.after(base::Millis(5), [this] { confirm_state(); });
        has_reached_state_ = true;
        release_held();
    });
}

void Gate::release_held() {
    is_holding_ = false;
    for (auto& call : std::exchange(held_, {}))
        call();
}

void Gate::hold(std::string path, std::string token, std::shared_ptr<const net::PeerIdentity> peer,
                Resolved resolved) {
    constexpr std::size_t kMaxHeld = 10'000;
    if (held_.size() == kMaxHeld) return resolved(errors::too_many_requests());
    held_.push_back([this, p = std::move(path), t = std::move(token), from = std::move(peer),
                     done = std::move(resolved)]() mutable {
        if (auto served = has_data_for(p); !served) return done(served.error());
        if (!enabled()) return done(Caller::nobody());
        resolve_enabled(p, t, from.get(), std::move(done));
    });
}

Gate::~Gate() {
    *alive_ = false;
}

bool Gate::enabled() const {
    return node_.machine().auth().enabled();
}

bool Gate::is_learner() const {
    return node_.replica().is_learner();
}

bool Gate::knows_leader() const {
    return node_.replica().leader() != raft::kNobody;
}

bool Gate::has_state() const {
    return has_reached_state_ && !node_.replica().core().lacks_state();
}

base::Status Gate::has_data_for(std::string_view path) const {
    if (has_state() || path == "/etcdserverpb.Maintenance/Status" ||
        path == "/etcdserverpb.Cluster/MemberList")
        return {};
    if (node_.replica().core().lacks_state())
        return base::unavailable("this member has lost its database, and waits for a copy");
    // Not etcd's error for a missing leader, on which its clients give up a watch.
    return base::unavailable(std::string("this member has not caught up with the cluster yet") +
                             (knows_leader() ? "" : ", and has no leader"));
}

bool Gate::learner_serves(std::string_view path) {
    // Of ranges the node refuses those that are not serializable.
    return path == "/etcdserverpb.KV/Range" || path == "/etcdserverpb.Maintenance/Status" ||
           path == "/etcdserverpb.Maintenance/Snapshot";
}

base::Result<Caller> Gate::by_simple_token(std::string_view token) {
    const auto dot = token.rfind('.');
    auto& machine = node_.machine();
    const auto user = machine.tokens().use(base::sha256(token.substr(0, dot)), machine.now_ms());
    if (!user) return errors::invalid_auth_token();
    // A member's own (Node::grant_token).
    if (user->empty()) return Caller();
    return Caller::named(*user, machine.auth().revision());
}

base::Result<Caller> Gate::by_jwt(std::string_view token) {
    const std::int64_t now = unix_seconds();
    if (auto known = verified_.find(token); known != verified_.end()) {
        if (known->second.expires > now) return known->second.caller;
        verified_.erase(known);
    }
    const auto claims = jwt_->verify(token, now);
    if (!claims) return errors::invalid_auth_token();
    // One from a revision that this member has not reached yet is as good as the newest.
    if (verified_.size() >= kMaxVerified) verified_.clear();
    Caller caller = Caller::named(claims->user, claims->auth_revision);
    verified_.insert_or_assign(std::string(token), Verified{caller, claims->expires});
    return caller;
}

void Gate::resolve_enabled(std::string_view path, std::string_view token,
                           const net::PeerIdentity* peer, Resolved resolved) {
    const auth::Level level = auth::level_of(path);
    if (level == auth::Level::kAnybody) return resolved(Caller::nobody());
    identify(token, peer, [this, level, r = std::move(resolved)](base::Result<Caller> who) mutable {
        if (!who) return r(who.error());
        if (auto may = auth::may_call(node_.machine().auth(), *who, level); !may)
            return r(may.error());
        r(std::move(*who));
    });
}

void Gate::identify(std::string_view token, const net::PeerIdentity* peer, Resolved resolved) {
    // Browsers and proxies write a scheme in front.
    if (token.starts_with("Bearer ")) token.remove_prefix(7);
    if (token.empty()) {
        if (peer == nullptr || !peer->verified || peer->common_name.empty())
            return resolved(Caller::nobody());
        return resolved(Caller::named(peer->common_name, node_.machine().auth().revision()));
    }
    if (jwt_ && is_signed(token)) return resolved(by_jwt(token));
    auto caller = by_simple_token(token);
    const auto index = index_of(token);
    if (caller || !index || *index <= node_.machine().applied().index.value())
        return resolved(std::move(caller));
    node_.auth_read([this, alive = alive_, t = std::string(token),
                     r = std::move(resolved)](base::Status ready) mutable {
        if (!*alive) return r(errors::stopped());
        if (!ready) return r(ready.error());
        r(by_simple_token(t));
    });
}

base::Task<Caller> Gate::caller(std::shared_ptr<net::GrpcStream> stream) {
    auto start = [this, stream](Resolved resolved) { resolve(*stream, std::move(resolved)); };
    co_return co_await base::suspend<base::Result<Caller>>(std::move(start));
}

base::Status Gate::in_background(base::UniqueFunction<void()> work,
                                 base::UniqueFunction<void()> then) {
    if (waiting_ >= kMaxWaiting) return errors::too_many_requests();
    ++waiting_;
    pool_.submit(
        [this, &loop = loop_, alive = alive_, w = std::move(work), t = std::move(then)]() mutable {
            w();
            loop.post([this, alive = std::move(alive), f = std::move(t)]() mutable {
                if (!*alive) return;
                --waiting_;
                f();
            });
        });
    return {};
}

}  // namespace kvstore
