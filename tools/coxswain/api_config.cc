#include "tools/coxswain/api_config.h"

#include "tools/coxswain/flag.h"
#include "tools/coxswain/flag_values.h"

namespace tools {

namespace {

void add_token_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "service-account-issuer", c.service_account_issuers,
         "who signs the tokens of service accounts, a URL; of several, the first one, and all are "
         "believed");
    flag(app, "service-account-signing-key-file", c.service_account_signing_key,
         "PEM: the private key, RSA or EC, that signs them");
    flag(app, "service-account-key-file", c.service_account_keys,
         "PEM: keys that they may be signed with; default: the signing key");
    flag(app, "api-audiences", c.api_audiences,
         "whom a token must be for to be taken here; default: the issuers")
        ->delimiter(',');
    flag(app, "service-account-jwks-uri", c.service_account_jwks_uri,
         "where others find the public keys; default: /openid/v1/jwks of this server");
    flag(app, "service-account-max-token-expiration", c.service_account_max_expiration,
         "longest life of a token, such as 24h; 0s: no limit");
    toggle(app, "service-account-extend-token-expiration", c.service_account_extend_expiration,
           "tokens that pods have by default hold a year, for clients that read them once");
}

void add_kubelet_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "kubelet-client-certificate", c.kubelet_certificate,
         "PEM: the client certificate for requests to kubelets, such as logs and exec. The store "
         "rejects it if its CN is kube-apiserver-kubelet-client. Default: the one in --host-dir, "
         "otherwise --client-cert-file or --cert-file");
    flag(app, "kubelet-client-key", c.kubelet_key, "PEM: its private key");
    flag(app, "kubelet-certificate-authority", c.kubelet_ca,
         "PEM: who signed the kubelets' certificates; default: they are not checked");
    flag(app, "kubelet-preferred-address-types", c.kubelet_address_types,
         "by which of a node's addresses its kubelet is reached, the best first; default: "
         "InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS")
        ->delimiter(',')
        ->check(
            CLI::IsMember({"InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"}));
}

base::Status check_token_flags(const ApiConfig& c) {
    TRY_VOID(
        check_file_if_said(c.service_account_signing_key, "--service-account-signing-key-file"));
    for (const auto& file : c.service_account_keys)
        TRY_VOID(check_file(file, "--service-account-key-file"));
    return {};
}

base::Status check_kubelet_flags(const ApiConfig& c) {
    if (!c.kubelet_certificate.empty() || !c.kubelet_key.empty()) {
        TRY_VOID(check_file(c.kubelet_certificate, "--kubelet-client-certificate"));
        TRY_VOID(check_file(c.kubelet_key, "--kubelet-client-key"));
    }
    return check_file_if_said(c.kubelet_ca, "--kubelet-certificate-authority");
}

}  // namespace

void add_flags(CLI::App& app, ApiConfig& c) {
    flag(app, "listen-api", c.listen_api, "host:port of the Kubernetes API");
    flag(app, "advertise-address", c.advertise_address,
         "IP address of the API in the endpoints of the service kubernetes; default: "
         "--listen-api's");
    flag(app, "client-ca-file", c.client_ca,
         "PEM: who else signed certificates of the API's users; these do not open the store");
    flag(app, "token-auth-file", c.token_file, "lines of token,user,uid,\"group1,group2\"");
    add_audit_flags(app, c.audit);
    toggle(app, "anonymous-auth", c.anonymous,
           "requests without credentials are system:anonymous; off: they are refused");
    flag(app, "enable-admission-plugins", c.enabled_admission,
         "optional plug-ins to add, by upstream's names")
        ->delimiter(',');
    flag(app, "disable-admission-plugins", c.disabled_admission,
         "upstream's names, such as LimitRanger; without controllers, pods need ServiceAccount "
         "to be off")
        ->delimiter(',');
    flag(app, "service-cluster-ip-range", c.service_range,
         "IPv4 network of the services' addresses; counts when a cluster begins, later its "
         "ServiceCIDRs do");
    flag(app, "etcd-compaction-interval", c.compaction_interval,
         "how often what is older than this goes from the store's history; 0: never");
    add_kubelet_flags(app, c);
    add_token_flags(app, c);
}

void add_audit_flags(CLI::App& app, apiserver::audit::Options& audit) {
    flag(app, "audit-policy-file", audit.policy_file,
         "a Policy of audit.k8s.io/v1: which requests are logged");
    flag(app, "audit-log-path", audit.path,
         "the file that they are logged to; - is standard output");
    flag(app, "audit-log-maxsize", audit.max_size_mib,
         "MiB at which a new file is begun; 0: never");
    flag(app, "audit-log-maxbackup", audit.max_backups, "how many full files are kept; 0: all");
    flag(app, "audit-log-maxage", audit.max_age_days, "how many days they are kept; 0: for ever");
}

base::Status check(const ApiConfig& c, bool insecure) {
    if (!insecure) TRY_VOID(check_file_if_said(c.client_ca, "--client-ca-file"));
    TRY_VOID(base::parse_duration("--etcd-compaction-interval", c.compaction_interval));
    TRY_VOID(check_address(c.listen_api, "--listen-api", insecure));
    TRY_VOID(check_file_if_said(c.token_file, "--token-auth-file"));
    TRY_VOID(check_token_flags(c));
    TRY_VOID(check_kubelet_flags(c));
    if (auto range = api::parse_range(c.service_range); !range)
        return base::invalid_argument("--service-cluster-ip-range: " + range.error().message);
    return {};
}

}  // namespace tools
