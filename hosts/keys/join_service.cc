#include "hosts/keys/join_service.h"

#include <boost/json.hpp>

#include "api/codec/json.h"
#include "base/bytes.h"
#include "base/file.h"
#include "base/log.h"
#include "base/sha256.h"
#include "hosts/keys/api_names.h"
#include "hosts/coordination/put_at.h"
#include "hosts/keys/serving_certificate.h"

namespace hosts {

namespace pb = etcdserverpb;

namespace {

constexpr std::size_t kMaxBody = 64 << 10;
constexpr const char* kJson = "application/json";
// Others may use the token at the same time.
constexpr int kAttempts = 10;

int status_of(const base::Error& error) {
    switch (error.code) {
        case base::Code::kInvalidArgument:
            return 400;
        case base::Code::kPermissionDenied:
            return 403;
        case base::Code::kResourceExhausted:
            return 413;
        case base::Code::kUnavailable:
        case base::Code::kDeadlineExceeded:
            return 503;
        default:
            return 500;
    }
}

net::Response response_to(const base::Error& error) {
    return net::Response::of(status_of(error), error.message);
}

base::Result<std::string> certify_kubelet(const HostFiles& files, net::Exchange& exchange,
                                          const std::string& body, bool is_for_dns) {
    boost::system::error_code ec;
    const auto request = boost::json::parse(body, ec);
    const ServingClaim claim{exchange.peer() ? *exchange.peer() : net::PeerIdentity(),
                             exchange.request().remote_address,
                             api::string_at(request, "/address")};
    TRY(const Keyring keyring, files.open_keyring());
    TRY(const auto spec, is_for_dns ? dns_client_spec(claim.client, Clock::now())
                                    : serving_spec(keyring, claim, Clock::now()));
    TRY(const std::string certificate,
        issue_for(keyring.users, spec, api::string_at(request, "/request")));
    LOG_INFO("join", "issued a {} certificate to {:?} at {}", is_for_dns ? "client" : "serving",
             spec.common_name, claim.source);
    return boost::json::serialize(boost::json::object{{"certificate", certificate}});
}

}  // namespace

std::string served_by(std::string_view client_url) {
    return base::hex_encode(base::sha256(client_url));
}

base::Awaitable<void> JoinService::serve(std::shared_ptr<net::Exchange> exchange) {
    const std::string target(exchange->target());
    const std::string method(exchange->method());
    if (target == kAuthorityPath && method == "GET") {
        AuthorityAnswer answer;
        answer.time = Clock::to_time_t(Clock::now());
        auto certificates = base::read_file(api_authority_);
        if (!certificates)
            co_return exchange->respond(net::Response::of(500, certificates.error().message));
        answer.certificates = std::move(*certificates);
        auto response = net::Response::of(200, tools::json_of(answer), kJson);
        response.headers.add(kServedByHeader, served_by(options_.stores.front()));
        co_return exchange->respond(std::move(response));
    }
    const bool is_of_worker = target == kServingPath || target == kDnsClientPath;
    if (target != kJoinPath && (!is_of_worker || !options_.has_workers))
        co_return exchange->respond(net::Response::of(404, "no such path: " + target));
    if (method != "POST")
        co_return exchange->respond(net::Response::of(405, "a join request must use POST"));
    auto body = co_await exchange->read_body(kMaxBody);
    if (!body) co_return exchange->respond(response_to(body.error()));
    if (is_of_worker) {
        const auto made = certify_kubelet(options_.files, *exchange, *body, target == kDnsClientPath);
        co_return exchange->respond(made ? net::Response::of(200, *made, kJson)
                                         : response_to(made.error()));
    }
    auto answer = co_await join(std::move(*body));
    if (!answer) {
        // The client is not authenticated: it must not be able to flood the log.
        if (const auto now = std::chrono::steady_clock::now(); now >= quiet_until_) {
            quiet_until_ = now + std::chrono::seconds(1);
            LOG_WARN("join", "rejected a join request from {}: {}",
                     exchange->request().remote_address, answer.error().message);
        }
        co_return exchange->respond(response_to(answer.error()));
    }
    exchange->respond(net::Response::of(200, encode(*answer), kJson));
}

base::Task<JoinAnswer> JoinService::join(std::string body) {
    CO_TRY(JoinRequest request, decode_join_request(body));
    CO_TRY_VOID(check_master_name(request.name));
    for (const auto& address : request.addresses)
        CO_TRY_VOID(check_host(address));
    JoinAnswer out;
    CO_TRY(out.cluster_key, options_.files.cluster_key());
    CO_TRY(out.keyring, options_.files.keyring());
    CO_TRY(const Keyring keyring, open_keyring(out.keyring, out.cluster_key));
    const HostIdentity host{request.name, request.addresses};
    CO_TRY(out.certificate,
           issue_for(keyring.masters, master_spec(keyring, host, options_.lifetimes),
                     request.request));
    out.stores = options_.stores;
    // Last: a request that is refused for something else has not used it.
    const std::string name = request.name;
    CO_TRY_VOID(co_await use_token(std::move(request)));
    LOG_INFO("join", "accepted the join request of {} and issued its certificate", name);
    co_return out;
}

base::Task<void> JoinService::use_token(JoinRequest request) {
    CO_TRY(const std::string id, token_id(request.token));
    const std::string key = std::string(kTokenPrefix) + id;
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        CO_TRY(const auto found, co_await store_->range(range_of(key)));
        if (found.kvs_size() == 0)
            co_return base::Error(base::Code::kPermissionDenied,
                                  "the join token is unknown or has expired; run coxctl token "
                                  "create on a control-plane node to get a new one");
        CO_TRY(JoinToken token, decode_token(found.kvs(0).value()));
        JoinToken::Use by{request.name, base::hex_encode(base::sha256(request.request))};
        CO_TRY_VOID(use(&token, request.token, std::move(by)));
        pb::TxnRequest txn = put_at(found.kvs(0).mod_revision(), key, tools::json_of(token));
        CO_TRY(const auto done, co_await store_->txn(std::move(txn)));
        if (done.succeeded()) co_return base::Status();
    }
    co_return base::unavailable("too many hosts are using the join token concurrently; try again");
}

}  // namespace hosts
