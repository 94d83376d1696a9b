// The settings that decide who an API server's clients are, and what they may do.

#include "hosts/settings/table.h"

namespace tools {

namespace {

using namespace binding;
using namespace subcommand;

constexpr const char* kLocksOutUsers = "locks out its users. Give them other credentials first";
constexpr const char* kRenamesUsers = "renames users or groups. Bind their new names first";
constexpr const char* kInvalidatesTokens =
    "invalidates the pods' tokens. Keep it in the list until they have been renewed";

}  // namespace

void declare_access(Config& c, SettingGroups& table) {
    auto& api = c.api;
    table.add("Authentication", kWithApi) = {
        {"client-ca-file",
         path(api.client_ca),
         "CA file (PEM) for the client certificates of users, at the API and at the ports for "
         "health and metrics. These certificates give no datastore access.",
         {.commands = kWithApi | kWithElection,
          .harm = "locks out the clients of that CA. Replace their certificates first"}},
        {"anonymous-auth", toggle(api.anonymous),
         "Treat requests without credentials as system:anonymous. If false, they are rejected."},
        {"token-auth-file",
         path(api.token_file),
         "Static token file, with lines of the form token,user,uid,\"group1,group2\".",
         {.content = Content::kPolicy, .harm = kLocksOutUsers}},
        {"enable-bootstrap-token-auth", toggle(api.authentication.bootstrap_tokens),
         "Accept bootstrap tokens, with which nodes join."},
        {"authentication-config",
         path(api.authentication.config_file),
         "AuthenticationConfiguration file with JWT issuers and anonymous paths. It is reloaded "
         "when it changes.",
         {.content = Content::kPublicPolicy, .harm = kLocksOutUsers}},
        {"authentication-token-webhook-config-file",
         path(api.authentication.webhook_kubeconfig),
         "Kubeconfig of a webhook that authenticates unknown bearer tokens.",
         {.harm = kLocksOutUsers}},
        {"authentication-token-webhook-version",
         one_of(api.authentication.webhook_version, {"v1", "v1beta1"}),
         "Version of the TokenReviews that the webhook receives: v1 or v1beta1."},
        {"authentication-token-webhook-cache-ttl", duration(api.authentication.webhook_cache_ttl),
         "How long the token webhook's responses are cached."},
    };

    auto& oidc = c.api.authentication.oidc;
    table.add("OpenID Connect", kWithApi) = {
        {"oidc-issuer-url",
         text(oidc.issuer_url),
         "HTTPS URL of an OpenID Connect issuer.",
         {.harm = kLocksOutUsers}},
        {"oidc-client-id",
         text(oidc.client_id),
         "Audience that ID tokens must have.",
         {.harm = kLocksOutUsers}},
        {"oidc-ca-file",
         path(oidc.ca_file),
         "CA file (PEM) that verifies the issuer. Default: the system's CAs.",
         {.content = Content::kPolicy}},
        {"oidc-username-claim",
         text(oidc.username_claim),
         "Claim with the username.",
         {.harm = kRenamesUsers}},
        {"oidc-username-prefix",
         text(oidc.username_prefix),
         "Prefix of usernames, or - for none. Default: the issuer URL and #, unless the claim is "
         "email.",
         {.harm = kRenamesUsers, .implied = "the default"}},
        {"oidc-groups-claim",
         text(oidc.groups_claim),
         "Claim with the user's groups.",
         {.harm = kRenamesUsers}},
        {"oidc-groups-prefix",
         text(oidc.groups_prefix),
         "Prefix of group names.",
         {.harm = kRenamesUsers, .implied = "the default"}},
        {"oidc-signing-algs", list(oidc.signing_algorithms), "Accepted signing algorithms."},
        {"oidc-required-claim", repeated(oidc.required_claims),
         "Claim that ID tokens must have, as name=value. Repeat the flag for several."},
    };

    auto& front_proxy = c.api.authentication.front_proxy;
    table.add("Authenticating proxies and aggregation", kWithApi) = {
        {"requestheader-client-ca-file",
         path(front_proxy.ca_file),
         "CA file (PEM) for authenticating proxies, which name the user in request headers.",
         {.content = Content::kCertificate,
          .harm = "locks out the proxies of that CA. Replace their certificates first"}},
        {"requestheader-allowed-names", list(front_proxy.allowed_names),
         "Common names that a proxy's certificate may have. Default: any."},
        {"requestheader-username-headers", list(front_proxy.username_headers),
         "Headers with the username, usually X-Remote-User."},
        {"requestheader-uid-headers", list(front_proxy.uid_headers),
         "Headers with the user's UID, usually X-Remote-Uid."},
        {"requestheader-group-headers", list(front_proxy.group_headers),
         "Headers with the user's groups, usually X-Remote-Group."},
        {"requestheader-extra-headers-prefix", list(front_proxy.extra_prefixes),
         "Prefixes of headers with the user's extra fields, usually X-Remote-Extra-."},
        {"proxy-client-cert-file",
         path(front_proxy.client_certificate),
         "Client certificate (PEM) for requests to aggregated API servers. Default: one from a CA "
         "in the datastore.",
         {.content = Content::kCertificate}},
        {"proxy-client-key-file", path(front_proxy.client_key),
         "Private key (PEM) for --proxy-client-cert-file."},
    };

    table.add("Service account tokens", kWithApi) = {
        {"service-account-issuer",
         repeated(api.service_account_issuers),
         "Issuer URL of service account tokens. If there are several, new tokens use the first and "
         "all are accepted.",
         {.harm = kInvalidatesTokens}},
        {"api-audiences",
         list(api.api_audiences),
         "Audiences that the API server accepts. A token must name at least one. Default: the "
         "issuers.",
         {.harm = kInvalidatesTokens}},
        {"service-account-signing-key-file",
         path(api.service_account_signing_key),
         "RSA or EC private key (PEM) that signs service account tokens.",
         {.commands = kWithApi | kWithControllers,
          .harm = "invalidates its tokens, unless service-account-key-file lists it. Add it there "
                  "first",
          .implied = "sa.key"}},
        {"service-account-signing-endpoint", text(api.service_account_signing_endpoint),
         "Unix socket (a path or @NAME) of an external signer of service account tokens. It "
         "replaces the key files."},
        {"service-account-key-file",
         repeated(api.service_account_keys, "PATH"),
         "Keys (PEM) that verify service account tokens. Default: the signing key.",
         {.harm = "invalidates the tokens of that key. Keep it in the list until they have been "
                  "renewed"}},
        {"service-account-jwks-uri", text(api.service_account_jwks_uri),
         "URL of the public keys in the OIDC discovery document. Default: /openid/v1/jwks on this "
         "server."},
        {"service-account-max-token-expiration",
         text(api.service_account_max_expiration, "DURATION"),
         "Maximum lifetime of a service account token, as a duration such as 24h. 0s means no "
         "limit."},
        {"service-account-extend-token-expiration", toggle(api.service_account_extend_expiration),
         "Extend the default projected tokens of pods to one year, for clients that never reload "
         "them."},
    };

    auto& authorization = c.api.authorization;
    table.add("Authorization", kWithApi) = {
        {"authorization-config",
         path(authorization.config_file),
         "AuthorizationConfiguration file with the chain of authorizers. It is reloaded when it "
         "changes.",
         {.content = Content::kPublicPolicy}},
        {"authorization-mode",
         list(authorization.modes),
         "Authorizers in order: Node, RBAC, Webhook, AlwaysAllow or AlwaysDeny. Default: "
         "Node,RBAC.",
         {.harm = "rejects what only that authorizer allows. Grant it in another way first",
          .implied = "Node,RBAC"}},
        {"authorization-webhook-config-file", path(authorization.webhook_kubeconfig),
         "Kubeconfig of the webhook for --authorization-mode=Webhook."},
        {"authorization-webhook-version", one_of(authorization.webhook_version, {"v1", "v1beta1"}),
         "Version of the SubjectAccessReviews that the webhook receives: v1 or v1beta1."},
        {"authorization-webhook-cache-authorized-ttl", duration(authorization.authorized_ttl),
         "How long the webhook's responses that allow a request are cached."},
        {"authorization-webhook-cache-unauthorized-ttl", duration(authorization.unauthorized_ttl),
         "How long the webhook's other responses are cached."},
    };
}

}  // namespace tools
