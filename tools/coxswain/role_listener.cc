#include "tools/coxswain/role_listener.h"

#include <openssl/crypto.h>

#include "apiserver/local_client.h"
#include "base/bytes.h"
#include "base/random.h"
#include "hosts/coordination/presence.h"

namespace tools {
namespace {

std::string new_role_secret() {
    return base::hex_encode(base::random_bytes(kRoleSecretChars / 2));
}

bool begins_with_secret(std::string_view token, const std::string& secret) {
    return token.size() >= secret.size() &&
           CRYPTO_memcmp(token.data(), secret.data(), secret.size()) == 0;
}

}  // namespace

std::string role_token(const RoleAccess& access, std::string_view account) {
    return access.secret + std::string(account);
}

RoleListener::RoleListener(apiserver::Worker& server, std::shared_ptr<kvstore::Client> store,
                           const RoleListener* sequencer)
    : server_(server),
      store_(std::move(store)),
      controllers_secret_(sequencer ? sequencer->controllers_secret_ : new_role_secret()),
      scheduler_secret_(sequencer ? sequencer->scheduler_secret_ : new_role_secret()),
      // The garbage collector watches every CRD's objects over one connection.
      http_(server.loop(), {.name = "roles", .max_concurrent_streams = 100'000},
            {.on_exchange = std::bind_front(&RoleListener::serve, this)}) {}

base::Status RoleListener::listen(const std::vector<net::Server*>& workers) {
    TRY(port_, http_.listen(workers));
    return {};
}

RoleAccess RoleListener::access(const ElectedRole& role) const {
    const bool is_scheduler = std::string_view(role.name) == kSchedulerRole.name;
    return {port_, is_scheduler ? scheduler_secret_ : controllers_secret_};
}

std::optional<apiserver::User> RoleListener::authenticate(std::string_view token) const {
    if (begins_with_secret(token, controllers_secret_))
        return apiserver::component_user(kControllersRole.component,
                                         token.substr(kRoleSecretChars));
    if (begins_with_secret(token, scheduler_secret_) && token.size() == kRoleSecretChars)
        return apiserver::component_user(kSchedulerRole.component, "");
    return std::nullopt;
}

base::Awaitable<void> RoleListener::serve(std::shared_ptr<net::Exchange> exchange) {
    auto user = authenticate(apiserver::bearer_token(exchange->header("authorization")));
    if (!user) co_return exchange->respond(net::Response::of(401, "Unauthorized"));
    if (!exchange->target().starts_with(kMemberGonePath))
        co_return co_await server_.serve(std::move(exchange), std::move(*user));
    const std::string rest(exchange->target().substr(kMemberGonePath.size()));
    const base::Millis wait(std::clamp(std::strtol(rest.c_str(), nullptr, 10), 0L, 30'000L));
    std::string member = net::percent_decode(rest.substr(rest.find('/') + 1)).value_or("");
    const auto gone = co_await hosts::Presence::is_gone(store_, std::move(member), wait);
    exchange->respond(net::Response::of(200, gone && *gone ? "true" : "false", "application/json"));
}

}  // namespace tools
