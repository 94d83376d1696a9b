#pragma once
// RoleListener: the API server's private port for the role processes of its own member. It is on
// 127.0.0.1, in clear text, and accepts only bearer tokens made of secrets that exist in this
// process and in its role channels. So the roles need no certificate, do not depend on the clock or
// the load balancer, and share no connection limit with other clients. API loop.

#include <memory>
#include <string>

#include "apiserver/worker.h"
#include "hosts/supervisor/role_channel.h"

namespace tools {

// GET of this and MILLISECONDS/MEMBER returns the result of hosts::Presence::is_gone().
inline constexpr std::string_view kMemberGonePath = "/coxswain/v1/gone/";

// The bearer token of a role, or with `account` that of a service account in kube-system, which
// only the controllers may use.
std::string role_token(const RoleAccess& access, std::string_view account);

class RoleListener {
  public:
    // `server` outlives it. That of an API worker accepts the secrets of its `sequencer`'s.
    RoleListener(apiserver::Worker& server, std::shared_ptr<kvstore::Client> store,
                 const RoleListener* sequencer);

    // As net::Server's.
    base::Status listen(const std::vector<net::Server*>& workers);
    // Await its stop() before destruction.
    net::Server& http() { return http_; }
    // Any thread, after listen().
    RoleAccess access(const ElectedRole& role) const;

  private:
    std::optional<apiserver::User> authenticate(std::string_view token) const;
    base::Awaitable<void> serve(std::shared_ptr<net::Exchange> exchange);

    apiserver::Worker& server_;
    std::shared_ptr<kvstore::Client> store_;
    const std::string controllers_secret_;
    const std::string scheduler_secret_;
    std::uint16_t port_ = 0;
    net::Server http_;
};

}  // namespace tools
