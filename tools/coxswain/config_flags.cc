// The flags that several roles of `coxswain` share.

#include "tools/coxswain/config.h"
#include "tools/coxswain/config_file.h"
#include "tools/coxswain/flag.h"

namespace tools {

namespace {

// Certificates by what they are for, and what TLS may be; the names are etcd's.
void add_tls_flags(CLI::App& app, Config& c) {
    flag(app, "client-cert-file", c.tls.client_certificate,
         "PEM: what this process shows as a client, to members, the store and the API; default: "
         "--cert-file");
    flag(app, "client-key-file", c.tls.client_key, "PEM: its private key");
    flag(app, "cipher-suites", c.cipher_suites,
         "IANA's names, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256; default: OpenSSL's choice")
        ->delimiter(',');
    flag(app, "tls-min-version", c.tls_min_version, "TLS1.2 or TLS1.3")
        ->check(CLI::IsMember({"TLS1.2", "TLS1.3"}));
}

void add_host_flags(CLI::App& app, Config& c) {
    flag(app, "host-dir", c.host_dir,
         "what coxctl init or join made: the keys and certificates in there are used and renewed");
    flag(app, "certificate-lifetime", c.certificate_lifetime,
         "of certificates in --host-dir; they are renewed when half of it is left");
    flag(app, "authority-lifetime", c.authority_lifetime,
         "of the authorities that sign them; they are replaced when half of it is left");
    flag(app, "role-isolation", c.role_isolation,
         "process: run the controllers and the scheduler in supervised child processes, so that "
         "their crash or hang does not affect the API server or the store. none: run everything in "
         "one process. auto: process with --host-dir, otherwise none")
        ->check(CLI::IsMember({"auto", "process", "none"}));
    toggle(app, "standby", c.standby,
           "only follow the store, and serve nobody: for a member without a vote (coxctl standby)");
}

}  // namespace

void add_flags(CLI::App& app, Config& c, FlagGroups groups) {
    add_config_file_flag(app);
    flag(app, "log-level", c.log_level, "debug, info, warn, error or off")
        ->check(CLI::IsMember({"debug", "info", "warn", "error", "off"}));
    toggle(app, "insecure", c.insecure,
           "clear text and no authentication, on loopback addresses only: for benchmarks");
    flag(app, "ca-file", c.tls.ca,
         "PEM: the authority that signed the certificates of peers and clients");
    flag(app, "cert-file", c.tls.certificate,
         "PEM: this process's certificate, as a server and as a client");
    flag(app, "key-file", c.tls.key, "PEM: its private key");
    add_tls_flags(app, c);
    flag(app, "name", c.name, "this member's name; the identity in elections");
    if (groups.store) add_flags(app, c.store);
    if (groups.store && groups.api) add_host_flags(app, c);
    if (groups.store || groups.api)
        flag(app, "shutdown-delay-duration", c.shutdown_delay,
             "how long a process that is to stop still serves, while its health checks send "
             "clients elsewhere");
    if (groups.store_client)
        flag(app, "store", c.store_endpoints,
             "host:port of the store's members (Coxswain or etcd); http:// in front: in clear text")
            ->delimiter(',')
            ->required();
    if (groups.api) add_flags(app, c.api);
    if (groups.controllers) add_flags(app, c.controllers);
    if (groups.controllers && groups.api_client)
        toggle(app, "use-service-account-credentials", c.controllers.use_service_accounts,
               "Each controller acts as its own service account in kube-system, with a token that "
               "this process requests. coxswain server always uses these identities");
    if (groups.api_client)
        flag(app, "server", c.api_endpoint, "URL of the Kubernetes API")->required();
    if (groups.election) add_flags(app, c.election);
    if (groups.hollow) add_flags(app, c.hollow);
}

}  // namespace tools
