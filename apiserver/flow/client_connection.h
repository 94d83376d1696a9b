#pragma once
// ClientConnection: the consumer that pays for a connection's TLS handshake, for reading its input,
// and for its requests until they are admitted. So a client that floods the server with requests,
// even rejected ones, is read no faster than its share allows. API loop.

#include <memory>
#include <string>

#include "apiserver/flow/consumer.h"
#include "net/connection.h"

namespace apiserver::flow {

class FlowControl;

class ClientConnection final : public Consumer {
  public:
    // `control` outlives the connection.
    ClientConnection(FlowControl& control, std::weak_ptr<net::Connection> connection);

    // From now on it is charged to `user`, who made its latest request. May be kNobody.
    void identify(std::string_view user);
    void retire();

    bool may_run() override;
    // Closes the connection instead if the client has abandoned its handshake when the turn comes.
    void enqueue(base::UniqueFunction<void()> work) override;
    Holding holding() const override;
    void shed() override;

  private:
    std::string source() const;

    FlowControl& control_;
    std::weak_ptr<net::Connection> connection_;
    int reads_ = 0;  // until it is identified
    bool is_identified_ = false;
    bool is_health_check_ = false;
};

}  // namespace apiserver::flow
