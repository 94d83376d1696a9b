#pragma once
// The inside of Server, shared by its HTTP/1.1 and HTTP/2 halves: connections, the protocol that
// one speaks, and what all exchanges have in common. Private to net/.

#include <atomic>
#include <boost/asio/ip/tcp.hpp>
#include <list>
#include <unordered_set>

#include "base/log.h"
#include "net/inbox.h"
#include "net/server.h"
#include "net/transport.h"

namespace net {

class ServerConnection;

// What both kinds of exchange do alike: reading, waiting for room, closing.
class ExchangeBase : public Exchange {
  public:
    base::Task<std::string> read_body(std::size_t limit) override;
    base::Task<std::optional<std::string>> read_some() override;
    base::Task<void> drained(std::size_t below) override;
    bool closed() const override { return over_ || finished_; }
    bool started() const override { return started_; }
    int status() const override { return status_; }
    void on_start(OnStart f) override;
    void on_close(base::UniqueFunction<void()> f) override;
    void interrupt(base::Error why) override;
    bool draining() const override { return connection_ == nullptr || connection_draining(); }

    // See net/upgrade.h.
    virtual base::Status upgrade(Headers) {
        return base::unimplemented("only an HTTP/1.1 connection can be upgraded");
    }

    // See net/flush.h.
    void flush_connection();
    // See net/connection.h.
    base::AccountPtr account() const;

    // The server's side of the fast path.
    bool collecting() const { return collecting_; }
    void collect() { collecting_ = gathers_ = true; }
    // False, and nothing is kept, when the body is over `limit`.
    bool collect_chunk(std::string_view bytes, std::size_t limit);
    std::string take_collected() { return std::move(collected_); }
    Inbox& inbox() { return inbox_; }

  protected:
    void begin_answer(int status, Headers* headers) {
        started_ = true;
        status_ = status;
        if (on_start_) std::exchange(on_start_, nullptr)(status, headers);
    }
    // The reader wants the body: the time for "100 Continue".
    virtual void body_wanted() {}
    // `n` bytes were taken out of the inbox.
    virtual void body_taken(std::size_t n) = 0;
    // The body is kept in memory until all of it is there.
    bool gathers() const { return gathers_; }
    // Ends the exchange. `complete`: its answer was sent in full.
    void conclude(bool complete, const base::Error& why);
    void wake_writers();

    ServerConnection* connection_ = nullptr;  // null once the exchange is off its connection
    bool started_ = false;
    bool finished_ = false;  // the whole answer is queued
    bool over_ = false;

  private:
    bool connection_draining() const;
    struct Waiter {
        std::size_t below;
        base::UniqueFunction<void(bool)> wake;
    };
    Inbox inbox_;
    OnStart on_start_;
    int status_ = 0;
    std::string collected_;
    std::vector<base::UniqueFunction<void()>> close_functions_;
    std::vector<Waiter> writers_;
    bool collecting_ = false;
    bool gathers_ = false;
    bool broken_ = false;  // ended early
};

// The protocol of one connection. Owned by the connection, which outlives it.
class ServerProtocol {
  public:
    virtual ~ServerProtocol() = default;
    virtual void on_data(std::string_view bytes) = 0;
    virtual void on_eof() = 0;
    virtual void fill(std::string* out) = 0;
    virtual void on_written() {}
    // The connection is gone: every exchange is told.
    virtual void on_end(const base::Error& why) = 0;
    // The client is to take its further requests elsewhere.
    virtual void retire() {}
    // Shutting down: no new requests, close when the last exchange is done.
    virtual void drain() = 0;
    virtual std::size_t active() const = 0;
    virtual std::size_t buffered_bytes() const = 0;
    // The peer may take its output when it likes: what waits for it is bounded.
    virtual bool is_patient() const { return false; }
    // Now and then. False: give the connection up.
    virtual bool tick(base::SteadyTime now) = 0;
};

struct ServerCore;

class ServerConnection : public TransportOwner,
                         public Connection,
                         public std::enable_shared_from_this<ServerConnection> {
  public:
    ServerConnection(ServerCore& core, std::shared_ptr<Transport> transport);

    void on_open() override;
    void on_data(std::string_view bytes) override;
    void on_eof() override;
    void fill(std::string* out) override;
    void on_written() override;
    void on_end(const base::Error& why) override;

    const std::string& remote_address() const override { return transport_->remote_address(); }
    std::string peek(std::size_t most) override { return transport_->peek(most); }
    bool is_abandoned() override;
    std::size_t active() const override { return protocol_ ? protocol_->active() : 0; }
    std::size_t buffered_bytes() const override;
    void retire() override;
    void close() override { transport_->end(base::cancelled("the server is overloaded")); }

    void retire_at(base::SteadyTime due) { retire_at_ = due; }
    void drain();
    void tick(base::SteadyTime now);
    ServerCore& core() const { return core_; }
    Transport& transport() const { return *transport_; }
    // The client's identity for a request that begins now. If its certificate has expired or is
    // not trusted any more, `verified` is false and the next tick retires the connection, so that
    // the client reconnects with its current certificate.
    const std::shared_ptr<const PeerIdentity>& peer();
    bool retiring() const { return retiring_; }
    bool draining() const { return draining_; }
    // A request has begun or ended: restarts the idle clock.
    void touch();
    // Runs the handler that the server's table has for a request whose headers are in. True: the
    // body is to be collected, then call dispatch_collected.
    bool dispatch(const std::shared_ptr<ExchangeBase>& exchange);
    void dispatch_collected(const std::shared_ptr<ExchangeBase>& exchange);

    std::list<std::shared_ptr<ServerConnection>>::iterator place;

  private:
    void sniff();
    bool requires_certificate() const;

    ServerCore& core_;
    std::shared_ptr<Transport> transport_;
    std::shared_ptr<const PeerIdentity> peer_;
    std::unique_ptr<ServerProtocol> protocol_;
    std::string preface_;  // what came before the protocol was known
    base::SteadyTime since_;
    base::SteadyTime retire_at_ = base::SteadyTime::max();
    bool served_ = false;
    bool lost_trust_ = false;  // the certificate verified earlier on this connection
    bool retiring_ = false;
    bool draining_ = false;
};

std::unique_ptr<ServerProtocol> make_h1_protocol(ServerConnection& connection);
std::unique_ptr<ServerProtocol> make_h2_protocol(ServerConnection& connection);

// What connections need of the server.
struct ServerCore {
    ServerCore(base::Loop& l, ServerOptions o, ServerHandlers h)
        : loop(l), options(std::move(o)), handlers(std::move(h)), tasks(l) {}

    base::Loop& loop;
    ServerOptions options;
    ServerHandlers handlers;
    base::TaskGroup tasks;
    std::list<std::shared_ptr<ServerConnection>> connections;
    // Any thread. It includes those that the accepting server has posted to this one.
    std::atomic<std::size_t> connection_count = 0;
    std::uint64_t accepted = 0;
    std::uint64_t requests = 0;
    bool retiring = false;
    bool draining = false;
    base::UniqueFunction<void()> on_empty;  // the last connection is gone

    // The value of the Date field, made once a second.
    const std::string& date();

  private:
    std::string date_;
    std::int64_t date_second_ = 0;
};

// The answer to a request that is refused before a handler sees it.
void refuse(Exchange& exchange, int status, std::string_view why);

}  // namespace net
