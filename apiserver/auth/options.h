#pragma once
// The values of kube-apiserver's authentication and authorization flags.

#include <chrono>
#include <string>
#include <vector>

namespace apiserver {

// --requestheader-* and --proxy-client-*.
struct FrontProxyOptions {
    std::string ca_file;
    std::vector<std::string> allowed_names;  // empty: any
    std::vector<std::string> username_headers;
    std::vector<std::string> uid_headers;
    std::vector<std::string> group_headers;
    std::vector<std::string> extra_prefixes;
    std::string client_certificate;  // empty: one from the CA in the datastore
    std::string client_key;
};

struct OidcOptions {
    std::string issuer_url;
    std::string client_id;
    std::string ca_file;
    std::string username_claim = "sub";
    std::string username_prefix;
    std::string groups_claim;
    std::string groups_prefix;
    std::vector<std::string> signing_algorithms{"RS256"};
    std::vector<std::string> required_claims;  // each "name=value"

    bool operator==(const OidcOptions&) const = default;
};

struct AuthenticationOptions {
    std::string config_file;
    OidcOptions oidc;
    std::string webhook_kubeconfig;
    std::string webhook_version = "v1beta1";
    std::chrono::milliseconds webhook_cache_ttl = std::chrono::minutes(2);
    bool bootstrap_tokens = true;
    FrontProxyOptions front_proxy;
};

struct AuthorizationOptions {
    std::string config_file;
    std::vector<std::string> modes;  // empty: Node and RBAC
    std::string webhook_kubeconfig;
    std::string webhook_version = "v1beta1";
    std::chrono::milliseconds authorized_ttl = std::chrono::minutes(5);
    std::chrono::milliseconds unauthorized_ttl = std::chrono::seconds(30);

    bool operator==(const AuthorizationOptions&) const = default;
};

}  // namespace apiserver
