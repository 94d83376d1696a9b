#pragma once
// Gate: what every call of a client has to pass. First, whether this member serves it now; then who
// it comes from: the token in the call's metadata, or else the client certificate's common name,
// becomes a Caller who may make such calls. What they may do with which keys is checked in the
// node. While auth is off the second is one branch. Shared by the services of one member; store
// loop only.

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/coro.h"
#include "base/function.h"
#include "base/result.h"
#include "kvstore/auth/caller.h"
#include "kvstore/errors.h"
#include "kvstore/node/state_guard.h"
#include "net/grpc.h"

namespace kvstore {

struct EtcdServiceOptions;
class Jwt;
class Node;

class Gate {
  public:
    // `node` outlives it.
    Gate(base::Loop& loop, Node& node, const EtcdServiceOptions& options);
    ~Gate();
    Gate(const Gate&) = delete;
    Gate& operator=(const Gate&) = delete;

    bool enabled() const;
    bool knows_leader() const;
    Node& node() { return node_; }
    StateGuard& guard() { return guard_; }
    base::Loop& loop() { return loop_; }
    const std::shared_ptr<const Jwt>& jwt() const { return jwt_; }
    int bcrypt_cost() const { return bcrypt_cost_; }

    // To be asked before anything else. A learner serves its state, snapshots and serializable
    // ranges only; who wants a leader (`hasleader`) is refused at once while there is none. A
    // member without the state serves only its status and the member list. While the guard holds
    // calls, they wait for it, and must then be admitted again.
    template <class Call>
    base::Status admits(const Call& call) const {
        if (is_learner() && !learner_serves(call.path()))
            return errors::not_supported_for_learner();
        if (!knows_leader() && call.metadata("hasleader") == "true") return errors::no_leader();
        return guard_.is_holding() ? base::Status() : has_data_for(call.path());
    }

    // At once as a rule; after a read index when a simple token was made by another member in an
    // entry that is not applied here yet. Unauthenticated for a token that is not good; else as
    // auth::may_call for the call's path.
    using Resolved = base::UniqueFunction<void(base::Result<Caller>)>;
    template <class Call>
    void resolve(const Call& call, Resolved resolved) {
        if (!enabled()) return resolved(Caller::nobody());
        resolve_enabled(call.path(), token_of(call), call.peer().get(), std::move(resolved));
    }
    // The caller as the member knows them now; may be asked again in a long call, so that what has
    // changed since counts.
    base::Task<Caller> caller(std::shared_ptr<net::GrpcStream> stream);

    // Blocking work (password hashing) on a thread of its own, then `then` on the loop unless the
    // gate is gone by then. ResourceExhausted when too much is waiting already.
    base::Status in_background(base::UniqueFunction<void()> work,
                               base::UniqueFunction<void()> then);

  private:
    template <class Call>
    static std::string_view token_of(const Call& call) {
        const auto token = call.metadata("token");
        return token.empty() ? call.metadata("authorization") : token;
    }
    bool is_learner() const;
    static bool learner_serves(std::string_view path);
    base::Status has_data_for(std::string_view path) const;
    void resolve_enabled(std::string_view path, std::string_view token,
                         const net::PeerIdentity* peer, Resolved resolved);
    void identify(std::string_view token, const net::PeerIdentity* peer, Resolved resolved);
    base::Result<Caller> by_simple_token(std::string_view token);
    base::Result<Caller> by_jwt(std::string_view token);

    struct Verified {
        Caller caller;
        std::int64_t expires = 0;
    };

    base::Loop& loop_;
    Node& node_;
    std::shared_ptr<const Jwt> jwt_;
    int bcrypt_cost_;
    bool certificates_name_users_;
    // Signatures that were verified lately.
    std::map<std::string, Verified, std::less<>> verified_;
    std::size_t waiting_ = 0;
    std::shared_ptr<bool> alive_;
    base::WorkerPool pool_;
    StateGuard& guard_;
};

}  // namespace kvstore
