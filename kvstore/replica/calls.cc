// Requests that only the leader can serve. They use the connections that Raft uses, so they work
// whenever replication does.

#include "kvstore/replica/errors.h"
#include "kvstore/replica/replica_impl.h"

namespace kvstore {

void Replica::on_call(std::function<void(std::string_view, CallCallback)> handler) {
    impl_->call_handler = std::move(handler);
}

void Replica::call_leader(std::string request, bool is_repeatable, CallCallback done) {
    if (leader() == raft::kNobody || is_leader() || impl_->stopping)
        return done(errors::no_leader());
    if (impl_->calls.size() >= impl_->options.max_pending_requests)
        return impl_->later([d = std::move(done)]() mutable { d(errors::too_many_requests()); });
    const std::uint64_t context = ++impl_->last_change;
    impl_->calls[context] = {leader(), is_repeatable, impl_->request_deadline(), std::move(done)};
    raft::Message call = impl_->core->make(raft::MessageType::kCall, leader());
    call.context = context;
    call.payload = std::make_shared<const std::string>(std::move(request));
    impl_->env.peers->send(std::move(call));
}

void Replica::Impl::serve_call(const raft::Message& request) {
    if (!seen_calls[request.from].add(request.context)) return;
    auto respond = [this, weak = std::weak_ptr(alive), to = request.from,
                    context = request.context](base::Result<std::string> result) {
        if (weak.expired()) return;
        const auto code = result ? 0 : static_cast<std::uint64_t>(result.error().code);
        env.peers->send({.type = raft::MessageType::kCallResponse,
                         .from = options.id,
                         .to = to,
                         .hint = raft::Index(code),
                         .context = context,
                         .reject = !result,
                         .payload = std::make_shared<const std::string>(
                             result ? std::move(*result) : result.error().message)});
    };
    // After a restart, only the term keeps a copy of the request from running again.
    if (!core->is_leader() || request.term != core->term())
        return respond(errors::leader_changed());
    if (!call_handler) return respond(base::unimplemented("the leader serves no calls"));
    call_handler(request.payload ? *request.payload : std::string_view(), std::move(respond));
}

void Replica::Impl::finish_call(const raft::Message& response) {
    auto call = calls.extract(response.context);
    if (!call) return;
    std::string bytes = response.payload ? *response.payload : "";
    if (!response.reject) return call.mapped().done(std::move(bytes));
    const std::uint64_t code = response.hint.value();
    const bool is_known =
        code > 0 && code <= static_cast<std::uint64_t>(base::Code::kUnauthenticated);
    call.mapped().done(base::Error(is_known ? static_cast<base::Code>(code) : base::Code::kInternal,
                                   std::move(bytes)));
}

void Replica::Impl::fail_calls(const base::Error& error,
                               const std::function<bool(const PendingCall&)>& chosen) {
    std::vector<CallCallback> failed;
    for (auto it = calls.begin(); it != calls.end();) {
        const auto call = it++;
        if (chosen(call->second)) failed.push_back(std::move(calls.extract(call).mapped().done));
    }
    for (auto& done : failed)
        done(error);
}

}  // namespace kvstore
