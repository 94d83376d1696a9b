#pragma once
// An HTTP exchange without a connection, for targets that call a server's handlers. One loop.

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "net/server.h"

namespace fuzz {

// A client that has sent its whole request, and reads and drops the response at once.
class MemoryExchange final : public net::Exchange {
  public:
    explicit MemoryExchange(net::Request request) : request_(std::move(request)) {}

    const net::Request& request() override { return request_; }
    std::string_view method() const override { return request_.method; }
    std::string_view target() const override { return request_.target; }
    std::string_view header(std::string_view name) const override {
        return request_.headers.get(name);
    }
    const std::shared_ptr<const net::PeerIdentity>& peer() const override { return request_.peer; }

    base::Task<std::string> read_body(std::size_t limit) override {
        const auto body = std::exchange(request_.body, nullptr);
        if (body && body->size() > limit)
            co_return base::Error(base::Code::kResourceExhausted, "the body is too large");
        co_return body ? *body : std::string();
    }
    base::Task<std::optional<std::string>> read_some() override {
        const auto body = std::exchange(request_.body, nullptr);
        co_return body && !body->empty() ? std::optional(*body) : std::nullopt;
    }

    void respond(net::Response response) override {
        if (closed_) return;
        start(response.status, std::move(response.headers));
        finish({});
    }
    void start(int status, net::Headers headers) override {
        CHECK(!started(), "a second response");
        for (auto& hook : std::exchange(on_start_, {}))
            hook(status, &headers);
        status_ = status;
    }
    base::Status write(net::SharedBytes /*bytes*/) override { return state(); }
    std::size_t queued_bytes() const override { return 0; }
    base::Task<void> drained(std::size_t /*below*/) override { co_return state(); }
    void finish(net::Headers /*trailers*/) override {
        closed_ = true;
        on_close_.clear();
    }
    void respond_grpc(net::SharedBytes /*frame*/, std::vector<net::SharedBytes> /*rest*/) override {
        respond({});
    }
    void reset(net::ResetCode /*code*/) override {
        closed_ = true;
        interrupt(base::cancelled("reset"));
    }

    bool closed() const override { return closed_; }
    bool started() const override { return status_ != 0; }
    int status() const override { return status_; }
    void on_start(OnStart hook) override { on_start_.push_back(std::move(hook)); }
    void on_close(base::UniqueFunction<void()> hook) override {
        if (!closed_) on_close_.push_back(std::move(hook));
    }
    void interrupt(base::Error /*why*/) override {
        for (auto& hook : std::exchange(on_close_, {}))
            hook();
    }
    bool draining() const override { return false; }

  private:
    base::Status state() const { return closed_ ? base::cancelled("closed") : base::Status(); }

    net::Request request_;
    int status_ = 0;
    bool closed_ = false;
    std::vector<OnStart> on_start_;
    std::vector<base::UniqueFunction<void()>> on_close_;
};

}  // namespace fuzz
