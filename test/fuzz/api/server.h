#pragma once
// Server: the real API server on an in-memory datastore, in virtual time. It opens no socket.

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/jws.h"
#include "base/virtual_time.h"
#include "net/http.h"
#include "simulate/store.h"

namespace apiserver {
class ApiServer;
}

namespace fuzz {

// Bearer tokens. The tenant may do everything in the namespace "n", and the node is called "a".
inline constexpr const char* kAdministrator = "administrator";
inline constexpr const char* kTenant = "tenant";
inline constexpr const char* kNode = "node";
inline constexpr const char* kIssuer = "https://issuer.test";

class Server {
  public:
    Server();
    ~Server();
    Server(const Server&) = delete;
    Server& operator=(const Server&) = delete;

    // The response's status. The client of a watch leaves after a second. CHECKs that the handler
    // ends, and has responded.
    int send(const net::Request& request);
    // The key of service account tokens.
    const base::JwsKey& signer() const { return signer_; }

    // restore() undoes all writes since keep().
    void keep() { undo_.clear(); }
    void restore();

  private:
    base::VirtualTime time_{1};
    std::shared_ptr<simulate::Store> store_ = std::make_shared<simulate::Store>(time_);
    std::string signing_key_;
    base::JwsKey signer_;
    std::unique_ptr<apiserver::ApiServer> api_;
    base::TaskGroup cleanups_{time_.loop()};
    std::map<std::string, std::optional<std::string>> undo_;  // nullopt: the key did not exist
};

}  // namespace fuzz
