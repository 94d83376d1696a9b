#include "apiserver/auth/authorizer.h"

#include "api/status.h"
#include "apiserver/auth/webhook_authorizer.h"

namespace apiserver {
namespace {

using StepType = AuthorizerStep::Type;

// Adds one authorizer's result to `total`. Returns whether it ends the chain.
bool combine_decisions(const std::string& name, AccessDecision next, AccessDecision* total) {
    if (next.allowed || next.denied) {
        *total = std::move(next);
        return true;
    }
    if (!next.reason.empty())
        total->reason += (total->reason.empty() ? "" : "\n") + name + ": " + next.reason;
    if (!next.error.empty()) total->error = std::move(next.error);
    return false;
}

}  // namespace

Authorizer::Authorizer(CacheSet& caches) : nodes_(caches), rbac_(caches) {
    set_chain({{StepType::kNode, "node"}, {StepType::kRbac, "rbac"}});
}

void Authorizer::set_chain(AuthorizerChain chain) {
    chain_ = std::make_shared<const AuthorizerChain>(std::move(chain));
}

bool Authorizer::has(StepType type) const {
    return std::ranges::count(*chain_, type, &AuthorizerStep::type) > 0;
}

void Authorizer::close() {
    for (const auto& step : *chain_)
        if (step.webhook) step.webhook->close();
}

AccessDecision Authorizer::ask(StepType type, const User& user,
                               const AccessRequest& request) const {
    if (type == StepType::kRbac) return rbac_.authorize(user, request);
    if (type == StepType::kAlwaysAllow) return {true, ""};
    // As upstream, it does not end the chain.
    if (type == StepType::kAlwaysDeny) return {false, "Everything is forbidden."};
    CHECK(type == StepType::kNode);
    const auto node = node_of(user);
    return node ? nodes_.authorize(*node, request) : AccessDecision();
}

std::optional<AccessDecision> Authorizer::decide(const User& user,
                                                 const AccessRequest& request) const {
    if (user.in_group(kMastersGroup)) return rbac_.authorize(user, request);
    AccessDecision total;
    for (const auto& step : *chain_) {
        if (step.webhook) return std::nullopt;
        if (combine_decisions(step.name, ask(step.type, user, request), &total)) break;
    }
    return total;
}

base::Awaitable<AccessDecision> Authorizer::authorize(User user, AccessRequest request) const {
    if (user.in_group(kMastersGroup)) co_return rbac_.authorize(user, request);
    AccessDecision total;
    const auto chain = chain_;
    for (const auto& step : *chain) {
        AccessDecision next;
        if (step.webhook)
            next = co_await step.webhook->authorize(user, request);
        else
            next = ask(step.type, user, request);
        if (combine_decisions(step.name, std::move(next), &total)) break;
    }
    co_return total;
}

base::Task<void> Authorizer::check(User user, AccessRequest request) const {
    const AccessDecision decision = co_await authorize(user, request);
    co_return status_of(decision, user, request);
}

AccessDecision AccessChecks::authorize(const User& user, const AccessRequest& request) {
    constexpr std::size_t kMaxWebhookChecks = 256;
    std::optional<AccessDecision> decision;
    const auto decide = [&] { decision = authorizer_.decide(user, request); };
    if (loop_ != nullptr)
        loop_->run_and_wait(decide);
    else
        decide();
    if (decision) return std::move(*decision);
    if (is_pending()) return {};
    std::pair key(user, request);
    if (const auto known = decisions_.find(key); known != decisions_.end()) return known->second;
    if (decisions_.size() >= kMaxWebhookChecks)
        return {.error = "the request needs too many authorization checks"};
    pending_ = &*decisions_.try_emplace(std::move(key)).first;
    return {};
}

base::Awaitable<void> AccessChecks::resolve() {
    CHECK(is_pending());
    pending_->second =
        co_await authorizer_.authorize(pending_->first.first, pending_->first.second);
    pending_ = nullptr;
    // The webhook's cache responds without suspending.
    if (base::turn_is_over()) co_await base::yield();
}

base::Status Authorizer::status_of(const AccessDecision& decision, const User& user,
                                   const AccessRequest& request) {
    if (decision.allowed) return {};
    if (!decision.error.empty()) return api::internal(decision.error);
    std::string why = denial_message(user, request);
    if (!decision.reason.empty()) why += ": " + decision.reason;
    if (!request.is_resource) return api::forbidden("", "", why);
    const std::string qualified =
        request.api_group.empty() ? request.resource : request.resource + "." + request.api_group;
    return api::forbidden(qualified, request.name, why);
}

}  // namespace apiserver
