#include "test/fuzz/api/server.h"

#include <fmt/format.h>
#include <netdb.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <sys/socket.h>

#include <cerrno>

#include "apiserver/server.h"
#include "test/fuzz/memory_exchange.h"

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
