#pragma once
// ExternalSigner: the gRPC server on --service-account-signing-endpoint, which holds the keys of
// service account tokens. Any worker may call keys(), refresh() and sign(). All else runs on
// `loop`, including the calls to the signer.

#include <memory>
#include <string>

#include "apiserver/auth/service_account_tokens.h"
#include "apiserver/external/single_flight.h"
#include "base/guarded.h"
#include "net/client.h"

namespace apiserver {

class ExternalSigner {
  public:
    // The arguments outlive it.
    ExternalSigner(base::Loop& loop, const TokenSettings& settings);

    // Fetches the keys, and again as often as the signer asks. Failures are logged and retried.
    void start();
    // Fails the calls in progress.
    void close() { channel_.close(); }
    // After close(), and before destruction.
    base::Awaitable<void> join() { return tasks_.stop(); }

    // Never null. Empty until a fetch has succeeded; a failed one changes nothing.
    std::shared_ptr<const TokenKeys> keys() { return *keys_.lock(); }
    // Fetches the keys. TooManyRequests if the waiter would exceed its share.
    base::Task<void> refresh(Waiter waiter);
    // The token with this JSON payload.
    base::Task<std::string> sign(std::string claims);

  private:
    base::Awaitable<void> keep_keys();
    base::Task<void> fetch();
    base::Task<void> check_header(std::string encoded);
    template <class Response>
    base::Task<Response> call(std::string method, std::string request);

    base::Loop& loop_;
    const TokenSettings& settings_;
    net::GrpcChannel channel_;
    base::Guarded<std::shared_ptr<const TokenKeys>> keys_{std::make_shared<TokenKeys>()};
    SingleFlight<void> fetches_;
    base::SteadyTime last_fetch_{};
    base::TaskGroup tasks_;
};

}  // namespace apiserver
