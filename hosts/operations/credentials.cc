#include "hosts/operations/credentials.h"

#include <fmt/chrono.h>

#include <boost/json.hpp>

#include "base/bytes.h"
#include "base/duration.h"
#include "base/file.h"
#include "hosts/keys/kubeconfig.h"
#include "hosts/keys/quorum_time.h"
#include "hosts/local/cluster.h"
#include "hosts/node/host_api.h"
#include "hosts/node/host_store.h"
#include "hosts/settings/settings.h"
#include "hosts/system/progress.h"
#include "hosts/system/table.h"
#include "kvstore/admin/key_calls.h"

namespace tools {

namespace {

constexpr const char* kSystemSecrets = "/api/v1/namespaces/kube-system/secrets";
constexpr std::string_view kBootstrapPrefix = "bootstrap-token-";

struct TokenRow {
    std::string id;
    bool is_for_workers = false;
    std::string expires;  // RFC 3339, or "never"
    std::int64_t uses_left = 0;
};

base::Result<std::vector<TokenRow>> list_tokens(const MasterHost& host) {
    TRY_VOID(host.check_serves_api());
    TRY(const Target target, host_target(host));
    StoreSession store(target);
    std::vector<TokenRow> out;
    TRY(const auto records, read_prefix(store, std::string(hosts::kTokenPrefix)));
    for (const auto& [id, kv] : records) {
        const auto token = hosts::decode_token(kv.value());
        TRY(const auto lease, read_lease(store, kv.lease()));
        out.push_back({id, false, utc_text(hosts::Clock::now() + std::chrono::seconds(lease.ttl())),
                       token ? token->uses - std::ssize(token->used) : 0});
    }
    const std::string query = "?fieldSelector=type%3Dbootstrap.kubernetes.io%2Ftoken";
    TRY(const auto secrets, call_api(host, "GET", kSystemSecrets + query));
    for (const auto& secret : array_at(secrets, "/items")) {
        const std::string name = string_at(secret, "/metadata/name");
        if (!name.starts_with(kBootstrapPrefix)) continue;
        auto expires = base::base64_decode(string_at(secret, "/data/expiration")).value_or("");
        if (expires.find_first_not_of("0123456789TZ:+-.") != expires.npos) expires = "invalid";
        out.push_back(
            {name.substr(kBootstrapPrefix.size()), true, expires.empty() ? "never" : expires});
    }
    return out;
}

base::Status remove_token(const MasterHost& host, const TokenRow& token) {
    if (token.is_for_workers) {
        TRY_VOID(call_api(host, "DELETE",
                          fmt::format("{}/{}{}", kSystemSecrets, kBootstrapPrefix, token.id)));
    } else {
        TRY(const Target store, host_target(host));
        TRY_VOID(store.call(hosts::deletion_of(std::string(hosts::kTokenPrefix) + token.id)));
    }
    say("deleted the token {}", token.id);
    return {};
}

base::Result<net::CertificateSpec> user_certificate_spec(const KubeconfigRequest& request) {
    TRY_VOID(check_storable_path("--user", request.user));
    for (const auto& group : request.groups)
        TRY_VOID(check_storable_path("--group", group));
    TRY(const std::chrono::seconds ttl, parse_ttl(request.ttl));
    return hosts::client_spec(request.user, ttl, request.groups);
}

base::Status print_user_kubeconfig(const std::string& server, std::string_view serving_ca,
                                   const net::KeyPair& user) {
    TRY(const auto info, net::parse_certificate(user.certificate));
    fmt::print("{}", hosts::kubeconfig(server, serving_ca, user));
    say("the certificate expires at {}", utc_text(info.not_after));
    return {};
}

}  // namespace

std::string utc_text(hosts::Clock::time_point time) {
    return fmt::format("{:%Y-%m-%dT%H:%M:%SZ}", fmt::gmtime(hosts::Clock::to_time_t(time)));
}

base::Result<std::chrono::seconds> parse_ttl(const std::string& text) {
    TRY(const base::Millis ttl, base::parse_duration("--ttl", text));
    if (ttl < std::chrono::seconds(1)) return base::invalid_argument("--ttl must be at least 1s");
    return std::chrono::duration_cast<std::chrono::seconds>(ttl);
}

base::Status print_tokens(const MasterHost& host, bool as_json) {
    TRY(const auto tokens, list_tokens(host));
    Table table({"ID", "FOR", "EXPIRES", "USES LEFT"});
    json::array items;
    for (const TokenRow& token : tokens) {
        const char* role = token.is_for_workers ? "worker" : "control-plane";
        json::object item{{"id", token.id}, {"for", role}, {"expires", token.expires}};
        if (!token.is_for_workers) item["usesLeft"] = token.uses_left;
        items.push_back(std::move(item));
        table.add(token.id, role, token.expires,
                  token.is_for_workers ? "unlimited" : std::to_string(token.uses_left));
    }
    fmt::print("{}",
               as_json ? json::serialize(json::object{{"tokens", items}}) + "\n" : table.text());
    return {};
}

base::Status delete_token(const MasterHost& host, const std::string& token) {
    const std::string id = token.substr(0, token.find('.'));
    TRY(const auto tokens, list_tokens(host));
    const auto found = std::ranges::find(tokens, id, &TokenRow::id);
    if (found == tokens.end())
        return base::not_found("there is no token " + id + "; coxctl token list shows the IDs");
    return remove_token(host, *found);
}

base::Status delete_all_tokens(const MasterHost& host) {
    TRY(const auto tokens, list_tokens(host));
    for (const TokenRow& token : tokens)
        TRY_VOID(remove_token(host, token));
    return {};
}

base::Status print_kubeconfig(const MasterHost& host, const KubeconfigRequest& request) {
    TRY(const net::CertificateSpec spec, user_certificate_spec(request));
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    TRY_VOID(hosts::QuorumTime::measure(host.files()).check_not_outvoted());
    TRY(const net::KeyPair pair, hosts::issue(keyring.users, spec));
    TRY(const auto info, net::parse_certificate(pair.certificate));
    if (keyring.revoked.contains(request.user, "", hosts::Clock::to_time_t(info.not_before)))
        return failed_precondition(
            "by this host's clock, a revocation of that user also covers a new "
            "certificate; coxctl revoke list shows until when");
    return print_user_kubeconfig(host.identity(keyring).api_url, hosts::believed(keyring.api_cas()),
                                 pair);
}

base::Status print_kubeconfig(const Cluster& cluster, const KubeconfigRequest& request) {
    TRY(const net::CertificateSpec spec, user_certificate_spec(request));
    if (cluster.insecure())
        return base::invalid_argument(
            "this cluster was created with --insecure, so it authenticates no user; use " +
            cluster.kubeconfig_path());
    TRY(const net::KeyPair users_ca, net::read_key_pair(cluster.pki("users-ca")));
    TRY(const net::KeyPair pair, net::issue_certificate(users_ca, spec));
    TRY(const std::string serving_ca, base::read_file(cluster.pki("ca.crt")));
    return print_user_kubeconfig(cluster.api_url(), serving_ca, pair);
}

}  // namespace tools
