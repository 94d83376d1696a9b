// The node's half that is about users and roles.

#include <fmt/format.h>

#include "base/random.h"
#include "base/sha256.h"
#include "kvstore/auth/checks.h"
#include "kvstore/node/node_calls.h"

namespace kvstore {

namespace pb = etcdserverpb;

void Node::auth_change(Command command, Done<pb::AuthEnableResponse> done, Caller caller) {
    propose<pb::AuthEnableResponse>(std::move(command), std::move(done), caller);
}

void Node::auth_read(base::UniqueFunction<void(base::Status)> read) {
    after_read_index(std::move(read));
}

void Node::grant_token(const std::string& user, std::uint64_t auth_revision,
                       Done<std::string> done) {
    std::string secret = fmt::format("{:016x}{:016x}", base::entropy64(), base::entropy64());
    Command command;
    auto* grant = command.mutable_auth_token();
    grant->set_user(user);
    grant->set_token_sha256(base::sha256(secret));
    grant->set_checked_revision(auth_revision);
    auto granted = [this, alive = alive_, s = std::move(secret),
                    d = std::move(done)](base::Result<pb::AuthEnableResponse> r) mutable {
        if (!*alive) return d(errors::stopped());
        if (!r) return d(r.error());
        // The secret, of which members keep the hash, and an index of at least the entry's own: a
        // member that stands there knows the token.
        d(s + "." + std::to_string(replica_.committed_index().value()));
    };
    auth_change(std::move(command), std::move(granted), Caller());
}

void Node::list_lease_keys(pb::LeaseTimeToLiveResponse response,
                           Done<pb::LeaseTimeToLiveResponse> done, const Caller& caller) {
    after_read_index(
        [this, caller, r = std::move(response), d = std::move(done)](base::Status ready) mutable {
            if (!ready) return d(ready.error());
            const MvccStore& store = machine_.store();
            if (auto may = auth::may_list_keys_of(machine_.auth(), store, caller, r.id()); !may)
                return d(may.error());
            const auto budget = std::make_shared<ResponseBudget>(machine_.response_memory());
            auto read = [budget, out = std::move(r)](
                            const MvccStore& of) -> base::Result<pb::LeaseTimeToLiveResponse> {
                pb::LeaseTimeToLiveResponse whole = out;
                of.visit_lease_keys(out.id(), [&](std::string_view key) {
                    whole.add_keys(std::string(key));
                    return budget->take(ResponseBudget::decoded_cost(key.size()));
                });
                if (budget->is_spent()) return response_too_large();
                return whole;
            };
            read_store(Lane::kRead, std::move(read), paid_by(budget, std::move(d)));
        });
}

}  // namespace kvstore
