#include "kvstore/server/gate.h"

#include <algorithm>
#include <chrono>

#include "base/ascii.h"
#include "base/sha256.h"
#include "kvstore/auth/calls.h"
#include "kvstore/node/node.h"
#include "kvstore/server/etcd_service.h"
#include "kvstore/server/jwt.h"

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
    return base::parse_number<std::uint64_t>(token.substr(dot + 1));
}

}  // namespace

Gate::Gate(base::Loop& loop, Node& node, const EtcdServiceOptions& options)
    : loop_(loop),
      node_(node),
      jwt_(options.jwt),
      bcrypt_cost_(options.bcrypt_cost),
      certificates_name_users_(options.certificates_name_users),
      alive_(std::make_shared<bool>(true)),
      pool_("store-auth", 1),
      guard_(node.state_guard()) {}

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

base::Status Gate::has_data_for(std::string_view path) const {
    if (path == "/etcdserverpb.Maintenance/Status" || path == "/etcdserverpb.Cluster/MemberList")
        return {};
    return guard_.status();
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
    // A follower of 56655553 forwards with its own, until its peer connection is up.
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
        if (!certificates_name_users_ || peer == nullptr || !peer->verified ||
            peer->common_name.empty())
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
