#include "test/fuzz/api/server.h"

#include <fmt/format.h>
#include <netdb.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <sys/socket.h>

#include <cerrno>

#include "apiserver/server.h"

// Generated webhooks, APIServices and nodes name arbitrary addresses. Virtual time makes no calls,
// and these make sure of it.
extern "C" int socket(int /*domain*/, int /*type*/, int /*protocol*/) noexcept {
    errno = EACCES;
    return -1;
}
extern "C" int getaddrinfo(const char* /*host*/, const char* /*port*/, const addrinfo* /*hints*/,
                           addrinfo** /*out*/) {
    return EAI_FAIL;
}

namespace fuzz {
namespace {

using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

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
        CHECK(false, "the Kubernetes API has no gRPC");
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

std::string new_signing_key() {
    const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(EVP_EC_gen("P-256"),
                                                                  EVP_PKEY_free);
    const std::unique_ptr<BIO, decltype(&BIO_free)> pem(BIO_new(BIO_s_mem()), BIO_free);
    CHECK(PEM_write_bio_PrivateKey(pem.get(), key.get(), nullptr, nullptr, 0, nullptr, nullptr) ==
          1);
    char* text = nullptr;
    const auto size = BIO_get_mem_data(pem.get(), &text);
    return {text, static_cast<std::size_t>(size)};
}

// These have no timeout, and in virtual time no backend responds.
bool waits_for_backend(const net::Request& request) {
    return request.path().ends_with("/proxy") || request.path().ends_with("/log");
}

base::Awaitable<void> serve(apiserver::ApiServer* api, std::shared_ptr<net::Exchange> exchange,
                            bool* ended) {
    co_await api->sequencer().serve(std::move(exchange), {});
    *ended = true;
}

}  // namespace

Server::Server()
    : signing_key_(new_signing_key()), signer_(base::JwsKey::read_all(signing_key_).value().at(0)) {
    apiserver::ApiServerOptions options;
    options.tokens_csv = fmt::format(
        "{},administrator,1,system:masters\n{},tenant,2\n{},system:node:a,3,system:nodes\n",
        kAdministrator, kTenant, kNode);
    options.service_accounts = {.issuers = {kIssuer}, .signing_key = signing_key_};
    options.enabled_admission = {"NodeRestriction"};
    options.bootstrap_interval = std::chrono::hours(1);
    store_->observe([this](const simulate::Store::Change& change) {
        undo_.try_emplace(std::string(change.key), change.before);
    });
    api_ = std::make_unique<apiserver::ApiServer>(time_.loop(), store_, std::move(options));
    CHECK(api_->start_in_process().has_value());
    CHECK(time_.run_until([this] { return api_->ready(); }, minutes(1)));
}

Server::~Server() = default;

int Server::send(const net::Request& request) {
    const auto exchange = std::make_shared<MemoryExchange>(request);
    bool ended = false;
    base::TaskGroup handler(time_.loop());
    time_.loop().post([&] { handler.spawn("request", serve(api_.get(), exchange, &ended)); });
    if (waits_for_backend(request) && !time_.run_until([&] { return ended; }, seconds(1))) {
        time_.loop().post([&] { cleanups_.spawn("cancel", handler.stop()); });
        // Without a limit, because the resolver's thread runs in real time.
        while (handler.size() > 0)
            time_.run_for(milliseconds(1));
        time_.run_for(milliseconds(20));
        return exchange->status();
    }
    CHECK(time_.run_until([&] { return exchange->started(); }, minutes(2)), "no response");
    if (!time_.run_until([&] { return exchange->closed(); }, seconds(1)))
        time_.loop().post([exchange] { exchange->reset(net::ResetCode::kCancel); });
    CHECK(time_.run_until([&] { return ended; }, minutes(2)), "the handler does not end");
    time_.run_for(milliseconds(20));
    return exchange->status();
}

void Server::restore() {
    const auto wanted = undo_;
    for (const auto& [key, value] : wanted)
        value ? store_->set(key, *value) : store_->erase(key);
    time_.run_for(milliseconds(20));
    // What the server writes in reaction is undone the next time.
    for (const auto& entry : wanted)
        undo_.erase(entry.first);
}

}  // namespace fuzz
