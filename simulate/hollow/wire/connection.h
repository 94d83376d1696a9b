#pragma once
// Connection: the HTTP/2 connection of one kubelet or kube-proxy, made on demand and again after it
// breaks. Unlike net::HttpClient it has no timer or TLS context of its own, and an open watch needs
// no coroutine, so that one process can hold ten thousand of them. Used on the fleet's loop.
//
// A failed request is Unavailable if there was no complete response. HTTP errors are NotFound
// (404), Aborted (409), PermissionDenied (403), OutOfRange (410), ResourceExhausted (429),
// DeadlineExceeded (504) or Unknown.

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "api/codec/envelope.h"
#include "api/scheme.h"
#include "simulate/hollow/wire/fleet.h"

namespace tools::wire {

struct Request {
    std::string_view method = "GET";  // a literal; the body of a PATCH is a strategic merge patch
    std::string path;
    std::string body;
    bool accepts_gzip = false;  // the receiver gets the body as it was sent
};

inline Request get_request(std::string path) {
    return {"GET", std::move(path), {}};
}
Request object_request(std::string_view method, std::string path, const api::TypeMeta& type,
                       const google::protobuf::Message& object);

// The error for a response with this HTTP status and body.
base::Error response_error(int status, std::string_view body);

class Connection;
class Stream;

// Gets the response to one request at a time. Destroying it cancels the request.
class Receiver {
  public:
    Receiver() = default;
    Receiver(const Receiver&) = delete;
    Receiver& operator=(const Receiver&) = delete;
    virtual ~Receiver() { cancel_request(); }

  protected:
    // No further callback runs for the current request, if there is one.
    void cancel_request();
    // In on_done(): the response's Retry-After header, or zero.
    std::chrono::seconds retry_after() const { return retry_after_; }

  private:
    friend class Connection;
    friend class Stream;
    // These two run only for a 2xx response.
    virtual void on_accepted() {}
    virtual void on_body(std::string_view bytes) = 0;
    // Runs last, and never inside Connection::start().
    virtual void on_done(base::Status status) = 0;

    Stream* stream_ = nullptr;
    std::chrono::seconds retry_after_{0};
};

class Connection {
  public:
    // `user_agent` is a literal. `certificate` outlives the connection.
    Connection(Fleet& fleet, X509* certificate, std::string_view user_agent);
    ~Connection();
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    // Sends the request. After close(), it does nothing.
    void start(Request request, Receiver* receiver);
    // Sends the request once and returns the response's body. Records the latency as that of a
    // call.
    base::Task<std::string> call(Request request);
    // As call(), with this timeout and without recording.
    base::Task<std::string> exchange(Request request, base::Millis timeout);

    // Sends PINGs and drops a dead or hanging connection. Call it every few seconds.
    void check_alive();
    // Fails the open requests and later calls with Cancelled.
    void close();

    bool is_closed() const { return closed_; }
    Fleet& fleet() const { return fleet_; }

  private:
    class Link;

    Fleet& fleet_;
    X509* certificate_;
    std::string_view user_agent_;
    // More than one only while they connect, an old one drains or the first is full.
    std::vector<std::shared_ptr<Link>> links_;
    bool closed_ = false;
};

}  // namespace tools::wire
