#include <unistd.h>

#include <filesystem>

#include "base/file.h"
#include "base/log.h"
#include "hosts/system/own_address.h"
#include "net/http.h"
#include "net/pki.h"
#include "tools/coxswain/config.h"

namespace tools {

namespace {

bool lasts(const std::string& file) {
    const auto text = base::read_file(file);
    if (!text) return false;
    const auto info = net::parse_certificate(*text);
    return info && info->not_after > std::chrono::system_clock::now() + std::chrono::days(30);
}

net::CertificateSpec spec_of(const Config& config) {
    net::CertificateSpec spec;
    spec.common_name = config.name;
    spec.server = spec.client = true;
    spec.dns_names = {"localhost", config.name};
    spec.ip_addresses = {"127.0.0.1", "::1"};
    char host[256] = {};
    if (::gethostname(host, sizeof host - 1) == 0) spec.dns_names.emplace_back(host);
    if (auto own = own_address()) spec.ip_addresses.push_back(std::move(*own));
    if (const auto url = net::Endpoint::parse(config.store.advertise_client)) {
        const bool is_address = url->host.find(':') != std::string::npos ||
                                url->host.find_first_not_of("0123456789.") == std::string::npos;
        (is_address ? spec.ip_addresses : spec.dns_names).push_back(url->host);
    }
    return spec;
}

base::Status generate_files(const Config& config, net::TlsFiles* tls) {
    const std::string directory = config.store.data_dir + "/auto-tls";
    TRY_VOID(base::make_directories(directory, 0700));
    const std::string ca = directory + "/ca", own = directory + "/member";
    if (!std::filesystem::exists(ca + ".crt")) {
        TRY(const net::KeyPair pair, net::make_ca(config.name + "-ca"));
        TRY_VOID(net::write_key_pair(pair, ca));
    }
    if (!lasts(own + ".crt")) {
        TRY(const net::KeyPair authority, net::read_key_pair(ca));
        TRY(const net::KeyPair pair, net::issue_certificate(authority, spec_of(config)));
        TRY_VOID(net::write_key_pair(pair, own));
    }
    tls->ca = ca + ".crt";
    tls->certificate = own + ".crt";
    tls->key = own + ".key";
    return {};
}

}  // namespace

base::Status use_peer_auto_tls(Config* config) {
    StoreConfig& store = config->store;
    if (!store.peer_tls.ca.empty() || !store.peer_crl.empty() || !store.peer_allowed_cn.empty())
        return base::invalid_argument(
            "--peer-auto-tls verifies no certificate, so it cannot be combined with "
            "--peer-trusted-ca-file, --peer-crl-file or --peer-cert-allowed-cn");
    LOG_WARN("main",
             "--peer-auto-tls authenticates no peer: every host that reaches {} can access the "
             "datastore",
             store.listen_peer);
    return generate_files(*config, &store.peer_tls);
}

base::Status use_auto_tls(Config* config) {
    net::TlsFiles& tls = config->tls;
    if (!tls.ca.empty() || !tls.certificate.empty() || !tls.key.empty())
        return base::invalid_argument(
            "--auto-tls cannot be combined with --ca-file, --cert-file or --key-file");
    // Under etcd's name, the peer port has TLS settings of its own.
    if (!config->is_etcd &&
        (config->store.initial_cluster.size() > 1 || !config->store.join.empty()))
        return base::invalid_argument(
            "--auto-tls requires a single-member cluster: other members would not trust the "
            "generated CA");
    TRY_VOID(generate_files(*config, &tls));
    config->store.client_cert_auth = false;
    return {};
}

}  // namespace tools
