#pragma once
// IssuerKeys: the signing keys of an OIDC issuer, found through its discovery document. The keys
// that were last fetched stay in use while the issuer is down. One loop, except for verifies().

#include <boost/json/value.hpp>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "apiserver/config/files.pb.h"
#include "apiserver/external/egress.h"
#include "apiserver/external/single_flight.h"
#include "base/clock.h"
#include "base/guarded.h"
#include "base/jws.h"
#include "net/client.h"

namespace apiserver {

class IssuerKeys {
  public:
    IssuerKeys(base::Loop& loop, files::Issuer issuer, EgressProxy proxy)
        : loop_(loop), issuer_(std::move(issuer)), proxy_(std::move(proxy)) {}

    // Whether `issuer` gets its keys from the same place.
    bool serves(const files::Issuer& issuer) const;
    // Whether a known key made the signature. An empty `key_id` tries all keys.
    bool verifies(const base::Jws& token, const std::string& algorithm, const std::string& key_id);
    // Replaces the keys. Callers share a fetch, and fetches are at least a second apart.
    // TooManyRequests if the waiter's holder has its share. This object outlives the task.
    base::Task<void> refresh(Waiter waiter) {
        return fetches_.run("", std::move(waiter), fetch_in_turn());
    }
    // Whether it is time for a periodic refresh(), which drops the keys that were withdrawn.
    bool is_due() const { return base::steady_now() >= due_; }
    // The result of the last fetch. Aborted until the first one has ended.
    base::Status status() const {
        if (fetched_ == base::SteadyTime()) return base::Error(base::Code::kAborted, "fetching");
        return last_error_.empty() ? base::Status() : base::unavailable(last_error_);
    }
    // Fails the fetch in progress.
    void close();

  private:
    struct Key {
        std::string id;
        std::string pem;
        std::map<std::string, base::Result<base::JwsKey>> by_algorithm;
    };
    base::Task<void> fetch_in_turn();
    base::Task<std::string> discover_jwks_uri();
    base::Task<void> fetch_keys();
    base::Task<boost::json::value> get_json(std::string url);

    base::Loop& loop_;
    const files::Issuer issuer_;
    const EgressProxy proxy_;
    std::string jwks_uri_;  // from the last discovery that succeeded
    base::Guarded<std::vector<Key>> keys_;
    SingleFlight<void> fetches_;
    std::unique_ptr<net::HttpClient> client_;  // for `origin_`
    std::string origin_;
    std::string last_error_;
    base::SteadyTime fetched_;
    base::SteadyTime due_;
};

}  // namespace apiserver
