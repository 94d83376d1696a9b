#include "hosts/node/join_options.h"

#include <fmt/format.h>

#include <cmath>
#include <ctime>

#include "base/pem.h"
#include "hosts/keys/join.h"
#include "hosts/system/http_call.h"

namespace tools {

namespace {

constexpr base::Millis kCallTimeout{10'000};
// Certificates hold from five minutes before they were made.
constexpr std::int64_t kMostClockSeconds = 120;

// The cluster's CA, whose digest is --ca-hash. No other CA is trusted.
base::Result<std::string> find_authority(const std::string& api, const std::string& ca_hash) {
    const net::ClientTls anybody{.skip_verify = true};
    auto answer = http_call(api + std::string(hosts::kAuthorityPath), anybody, kCallTimeout);
    if (!answer) return answer.error().with_context(api);
    if (answer->status != 200)
        return base::unavailable(
            fmt::format("{} is not a control-plane node created by coxctl init or join: {}", api,
                        answer->text()));
    TRY(const auto told, hosts::decode_authority(answer->text()));
    const std::int64_t ahead = std::time(nullptr) - told.time;
    if (std::abs(ahead) > kMostClockSeconds)
        return failed_precondition(fmt::format(
            "this host's clock is {} minutes {} the cluster's; correct it and try again",
            std::abs(ahead) / 60, ahead > 0 ? "ahead of" : "behind"));
    for (const base::PemBlock& block : base::pem_blocks(told.certificates))
        if (const auto digest = hosts::fingerprint(block.text); digest && *digest == ca_hash)
            return std::string(block.text);
    return base::Error(base::Code::kPermissionDenied,
                       api +
                           " presents a CA that does not match --ca-hash: it is a different "
                           "cluster, or the connection is being intercepted");
}

}  // namespace

base::Result<std::string> api_url_of(const JoinOptions& options) {
    const std::string& text = options.api;
    const std::string url = text.starts_with("https://") ? text : "https://" + text;
    TRY(net::Endpoint endpoint, net::Endpoint::parse(url));
    const bool has_port =
        url.find(':', url.rfind(']') == url.npos ? 8 : url.rfind(']')) != url.npos;
    if (!has_port) endpoint.port = 6443;
    return "https://" + endpoint.to_string();
}

base::Result<ApiEndpoint> verify_cluster(const JoinOptions& options) {
    ApiEndpoint out;
    TRY(out.url, api_url_of(options));
    TRY(out.tls.ca.pem, find_authority(out.url, options.ca_hash));
    return out;
}

}  // namespace tools
