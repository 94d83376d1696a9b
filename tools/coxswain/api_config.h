#pragma once
// What an API server is told.

#include <string>
#include <vector>

#include "api/address_range.h"
#include "apiserver/admission/options.h"
#include "apiserver/audit/options.h"
#include "apiserver/auth/options.h"
#include "apiserver/encryption/options.h"
#include "apiserver/flow/options.h"
#include "base/result.h"
#include "net/tls.h"

namespace CLI {
class App;
}

namespace tools {

struct ApiConfig {
    std::string listen_api = "127.0.0.1:6443";
    std::string advertise_address;  // from listen_api when empty
    std::string endpoint_reconciler = "lease";
    std::string token_file;
    std::string client_ca;  // of users who have nothing to do with the store
    bool anonymous = true;
    // Of the API port, and for --store. Empty: the process's own files.
    std::string serving_certificate;
    std::string serving_key;
    std::string etcd_ca;
    std::string etcd_certificate;
    std::string etcd_key;
    std::vector<net::SniCertificate> sni;
    std::vector<std::string> tls_groups;
    std::vector<std::string> hsts_directives;
    apiserver::AuthenticationOptions authentication;
    apiserver::AuthorizationOptions authorization;
    apiserver::AdmissionOptions admission;
    std::string egress_file;
    std::string tracing_file;
    std::string https_proxy;
    std::vector<std::string> no_proxy;
    std::uint16_t proxy_protocol_port = 0;
    std::vector<std::string> proxy_protocol_sources;
    std::chrono::milliseconds event_ttl = std::chrono::hours(1);
    unsigned workers = 0;  // 0: by the number of cores
    apiserver::audit::Options audit;
    apiserver::encryption::Options encryption;
    apiserver::flow::Options flow;
    // Who it is to kubelets; the names are kube-apiserver's.
    std::string kubelet_certificate;  // as to all other servers when empty
    std::string kubelet_key;
    std::string kubelet_ca;  // of theirs; not checked when empty
    std::vector<std::string> kubelet_address_types;
    // Tokens of service accounts; the names are kube-apiserver's.
    std::vector<std::string> service_account_issuers;
    std::string service_account_signing_key;
    std::string service_account_signing_endpoint;
    std::vector<std::string> service_account_keys;
    std::vector<std::string> api_audiences;
    std::string service_account_jwks_uri;
    std::string service_account_max_expiration = "0s";
    bool service_account_extend_expiration = true;
    std::vector<std::string> enabled_admission;
    std::vector<std::string> disabled_admission;
    std::string service_range = api::kDefaultServiceRange;
    std::string compaction_interval = "5m0s";
};

void add_flags(CLI::App& app, ApiConfig& config);
// External authentication and authorization, admission settings, and --etcd-*file.
void add_access_flags(CLI::App& app, ApiConfig& config);
// Those that begin with --audit-, by kube-apiserver's names.
void add_audit_flags(CLI::App& app, apiserver::audit::Options& audit);
void add_encryption_flags(CLI::App& app, apiserver::encryption::Options& encryption);
// The limits and timeouts of requests.
void add_flow_flags(CLI::App& app, apiserver::flow::Options& flow);
// InvalidArgument names the flag.
base::Status check(const ApiConfig& config, bool insecure);

}  // namespace tools
