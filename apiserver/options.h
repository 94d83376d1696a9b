#pragma once
// The settings of an API server.

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/address_range.h"
#include "apiserver/audit/options.h"
#include "apiserver/auth/options.h"
#include "apiserver/auth/service_account_tokens.h"
#include "apiserver/defaults.h"
#include "apiserver/external/egress.h"
#include "apiserver/flow/options.h"
#include "apiserver/proxy/kubelets.h"
#include "net/server.h"

namespace apiserver {

struct AdmissionConfig;

struct ApiServerOptions {
    net::ServerOptions http;
    std::string hsts;  // the Strict-Transport-Security header, if any
    // Content of a token file (Authenticator::load_tokens); empty: no tokens.
    std::string tokens_csv;
    // Without keys, service accounts have no tokens.
    TokenSettings service_accounts;
    // Admission::choose().
    std::vector<std::string> enabled_admission;
    std::vector<std::string> disabled_admission;
    std::shared_ptr<const AdmissionConfig> admission;  // null: the defaults
    // Admission::service_ranges.
    std::vector<api::AddressRange> service_ranges = *api::parse_ranges(api::kDefaultServiceRange);
    base::Millis event_ttl = kDefaultEventTtl;
    AuthenticationOptions authentication;
    AuthorizationOptions authorization;
    bool anonymous = kAllowsAnonymousByDefault;
    // Clear text on loopback for benchmarks: there are no certificates, so everybody is an
    // administrator.
    bool insecure = false;
    // Where this server is reached, for the endpoints of the service `kubernetes`. Empty: not
    // published.
    std::string advertise_address;
    std::uint16_t advertise_port = 0;
    // If false, another component maintains those endpoints.
    bool reconciles_endpoints = true;
    // All servers of the cluster have the same client CAs, as on control-plane nodes. One that is
    // removed is then also withdrawn from aggregated API servers.
    bool shares_client_cas = false;
    KubeletOptions kubelets;
    Egress egress;
    audit::Options audit;
    std::string tracing_file;  // a TracingConfiguration, if any
    flow::Options flow;
    std::string version = api::kKubernetesVersion;
    // How often it restores the default roles and its other bootstrap objects.
    base::Millis bootstrap_interval = std::chrono::seconds(30);
    // Optional. Updates the process's other metrics before /metrics is rendered, off the loops.
    std::function<void()> refresh_metrics;
};

}  // namespace apiserver
