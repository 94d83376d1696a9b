#include "apiserver/flow/client_connection.h"

#include "apiserver/flow/flow_control.h"

namespace apiserver::flow {
namespace {

// TLS and HTTP/2 state, as measured.
constexpr std::size_t kConnectionBytes = 60 << 10;
// Their row in the load report. `coxctl top` knows this name.
constexpr std::string_view kHealthChecks = "system:health-checks";

}  // namespace

ClientConnection::ClientConnection(FlowControl& control, std::weak_ptr<net::Connection> connection)
    : Consumer(control.connection_payer(kNobody)),
      control_(control),
      connection_(std::move(connection)) {
    payer_.node = control_.handshakes_from(source())->child("first");
    payer_.node->alternate_ends();
}

std::string ClientConnection::source() const {
    const auto connection = connection_.lock();
    if (!connection) return {};
    return connection->remote_address().substr(0, connection->remote_address().rfind(':'));
}

bool ClientConnection::may_run() {
    // More than a handshake and a first request need.
    constexpr int kMaxReads = 10;
    // Handshakes that have begun go before new ones, so that the work on them is not lost.
    constexpr double kLaterWeight = 4;
    if (is_identified_) return Consumer::may_run();
    if (const auto connection = connection_.lock(); ++reads_ == 1 && connection) {
        auto leaf = control_.health_check_leaf(*connection, source());
        is_health_check_ = leaf != nullptr;
        if (leaf) {
            payer_.node = std::move(leaf);
            payer_.usage = control_.connection_payer(kHealthChecks).usage;
        }
    } else if (reads_ == 2 && !is_health_check_) {
        payer_.node = control_.handshakes_from(source())->child("later");
        payer_.node->set_weight(kLaterWeight);
        payer_.node->alternate_ends();
    } else if (reads_ > kMaxReads) {
        identify(kNobody);
    }
    return Consumer::may_run();
}

// A Go client without a connection dials once for each waiting request, and closes all but the
// first connection to succeed. So the slower the handshakes, the more of them are abandoned.
void ClientConnection::enqueue(base::UniqueFunction<void()> work) {
    if (is_identified_) return Consumer::enqueue(std::move(work));
    Consumer::enqueue([this, run = std::move(work)]() mutable {
        if (const auto connection = connection_.lock(); connection && connection->is_abandoned())
            connection->close();
        run();
    });
}

void ClientConnection::identify(std::string_view user) {
    // HAProxy keeps the connection of its checks open, and each of them has priority.
    if ((std::exchange(is_identified_, true) || is_health_check_) && *payer_.user == user) return;
    payer_ = control_.connection_payer(user);
    payer_.node = payer_.node->child(user == kNobody ? source() : "");
    if (user != kNobody) control_.note_address(source(), *payer_.usage);
}

void ClientConnection::retire() {
    if (const auto connection = connection_.lock()) connection->retire();
}

Holding ClientConnection::holding() const {
    // More than a client that keeps up has outstanding.
    constexpr std::size_t kBacklogBytes = 1 << 20;
    const auto connection = connection_.lock();
    if (!connection) return {};
    const std::size_t buffered = connection->buffered_bytes();
    RetryCost cost = RetryCost::kHigh;
    if (*payer_.user == kNobody)
        cost = RetryCost::kNone;
    else if (connection->active() == 0 || buffered >= kBacklogBytes)
        cost = RetryCost::kMedium;
    return {kConnectionBytes + buffered, cost};
}

void ClientConnection::shed() {
    unlink();
    if (const auto connection = connection_.lock()) connection->close();
}

}  // namespace apiserver::flow
