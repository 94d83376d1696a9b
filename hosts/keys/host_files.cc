#include "hosts/keys/host_files.h"

#include <algorithm>
#include <filesystem>

#include "base/bytes.h"
#include "base/file.h"
#include "base/random.h"
#include "hosts/keys/api_names.h"
#include "hosts/keys/key_handover.h"
#include "hosts/keys/kubeconfig.h"
#include "hosts/keys/stored_keyring.h"
#include "hosts/keys/quorum_time.h"
#include "kvstore/admin/known_peers.h"

namespace hosts {

namespace {

constexpr unsigned kSecret = 0600;

// A malformed SAN would make Go clients reject the certificate.
void add_host(net::CertificateSpec* spec, const std::string& host) {
    if (!parse_api_name(host)) return;
    const std::string ip = canonical_ip(host);
    const std::string& name = ip.empty() ? host : ip;
    auto& names = ip.empty() ? spec->dns_names : spec->ip_addresses;
    if (std::ranges::count(names, name) == 0) names.push_back(name);
}

constexpr const char* kServingFile = "apiserver.pem";
constexpr const char* kProxyCaFile = "front-proxy-ca.crt";
constexpr const char* kProxyClientFile = "front-proxy-client.pem";
constexpr const char* kAccountKeysFile = "sa.pub";

struct WantedCertificate {
    std::string file;
    const Authorities* cas;
    net::CertificateSpec spec;
};

std::vector<WantedCertificate> wanted_certificates(const HostFiles& files, const Keyring& keyring,
                                                   net::CertificateSpec server) {
    net::CertificateSpec client = client_spec(kKubeletClientUser, server.validity);
    const Authorities* for_kubelets = keyring.is_adopted ? &keyring.users : &keyring.masters;
    std::vector<WantedCertificate> out{{files.master(), &keyring.masters, server},
                                       {files.kubelet_client(), for_kubelets, client}};
    if (!keyring.is_adopted) return out;
    server.common_name = "kube-apiserver";
    server.organizations.clear();
    server.client = false;
    if (keyring.external_cas.empty())
        out.push_back({files.path(kServingFile), &keyring.users, server});
    if (keyring.front_proxy.empty()) return out;  // that CA is external
    client.common_name = keyring.front_proxy_user;
    out.push_back({files.path(kProxyClientFile), &keyring.front_proxy, client});
    return out;
}

bool is_certificate_revoked(const Keyring& keyring, std::string_view pem) {
    const auto info = net::parse_certificate(pem);
    return info && keyring.revoked.contains(info->common_name, info->public_key,
                                            Clock::to_time_t(info->not_before));
}

bool is_kubeconfig_revoked(const Keyring& keyring, std::string_view text) {
    constexpr std::string_view kField = "client-certificate-data: ";
    const std::size_t at = text.find(kField);
    if (at == text.npos) return false;
    text.remove_prefix(at + kField.size());
    return is_certificate_revoked(
        keyring, base::base64_decode(text.substr(0, text.find('\n'))).value_or(""));
}

}  // namespace

net::CertificateSpec master_spec(const Keyring& keyring, const HostIdentity& host,
                                 const Lifetimes& lifetimes) {
    auto spec =
        client_spec("system:coxswain:" + host.name, lifetimes.certificate, {"system:masters"});
    spec.server = true;
    // By these names pods find the API.
    spec.dns_names = {"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc",
                      "kubernetes.default.svc.cluster.local"};
    spec.ip_addresses = {"127.0.0.1", "::1", "10.96.0.1"};
    add_host(&spec, host.name);
    for (const auto& address : host.addresses)
        add_host(&spec, address);
    // Earlier releases stored names unchecked.
    for (const auto& name : keyring.names)
        if (const auto endpoint = parse_api_name(plain_api_name(name)))
            add_host(&spec, endpoint->host);
    return spec;
}

net::CertificateSpec client_spec(std::string user, std::chrono::seconds validity,
                                 std::vector<std::string> groups) {
    return {.common_name = std::move(user),
            .organizations = std::move(groups),
            .client = true,
            .validity = validity};
}

std::string api_url(const Keyring& keyring, const std::string& own) {
    for (const auto& name : keyring.names)
        if (const auto endpoint = parse_api_name(name); endpoint && endpoint->host[0] != '*')
            return "https://" + endpoint->to_string();
    return own;
}

base::Result<std::string> decode_cluster_key(std::string text) {
    // White space, byte order marks, and the other halves of UTF-16's characters.
    std::erase_if(text, [](unsigned char c) { return c <= ' ' || c >= 0x80; });
    return base::base64_decode(text);
}

std::string HostFiles::api_authority() const {
    const auto own = open_keyring();
    return own && own->is_adopted ? users_authority() : authority();
}

std::vector<std::pair<std::string, std::string>> HostFiles::adopted_settings() const {
    return {{"tls-cert-file", path(kServingFile)},
            {"tls-private-key-file", path(kServingFile)},
            {"root-ca-file", users_authority()},
            {"requestheader-client-ca-file", path(kProxyCaFile)},
            {"proxy-client-cert-file", path(kProxyClientFile)},
            {"proxy-client-key-file", path(kProxyClientFile)},
            {"service-account-key-file", path(kAccountKeysFile)}};
}

base::Result<std::string> HostFiles::node_key() const {
    auto key = base::read_file(path("node.key"));
    if (key || key.error().code != base::Code::kNotFound) return key;
    key = base::random_bytes(kNodeKeyBytes);
    TRY_VOID(base::write_file_atomic(path("node.key"), *key, kSecret));
    return key;
}

std::string HostFiles::key_for(std::string_view sealed, const std::string& cluster_key) const {
    if (handover_of(sealed).empty()) return cluster_key;
    const auto own = base::read_file(path("node.key"));
    return own ? take_over(handover_of(sealed), cluster_key, *own).value_or(cluster_key)
               : cluster_key;
}

base::Result<std::string> HostFiles::cluster_key() const {
    TRY(std::string text, base::read_file(path("cluster.key")));
    auto key = decode_cluster_key(std::move(text));
    if (!key) return key.error().with_context(path("cluster.key"));
    return key;
}

base::Status HostFiles::write_cluster_key(std::string_view key) const {
    return base::write_file_atomic(path("cluster.key"), base::base64_encode(key) + "\n", kSecret);
}

base::Result<std::string> HostFiles::keyring() const {
    return base::read_file(path("keyring"));
}

base::Result<Keyring> HostFiles::open_keyring() const {
    TRY(const std::string key, cluster_key());
    TRY(const std::string sealed, keyring());
    return hosts::open_keyring(sealed, key_for(sealed, key));
}

base::Status HostFiles::write_keyring(std::string_view sealed) const {
    return base::write_file_atomic(path("keyring"), sealed, kSecret);
}

std::vector<std::string> HostFiles::voters() const {
    const auto peers = tools::read_known_peers(path(tools::kKnownPeersFile));
    return peers ? peers->client_urls : stores_;
}

base::Result<HostFiles::ToConfiguration> HostFiles::secret_keys_reader() const {
    TRY(const std::string key, cluster_key());
    TRY(const Keyring own, open_keyring());
    return ToConfiguration([files = *this, key, secrets = own.secrets](
                               std::string_view sealed) -> base::Result<std::string> {
        auto stored = open_stored_keyring(sealed, key);
        if (!stored && !handover_of(sealed).empty())
            stored = open_stored_keyring(sealed,
                                         files.key_for(sealed, files.cluster_key().value_or(key)));
        if (stored) return stored->secrets.configuration();
        // Another cluster's keyring, as after an import, need not stop a node that does not
        // encrypt.
        if (secrets.mode == SecretKeys::Mode::kOff) return secrets.configuration();
        return stored.error();
    });
}

base::Result<std::vector<std::string>> HostFiles::refresh(Keyring keyring, const HostIdentity& host,
                                                          const Lifetimes& lifetimes,
                                                          Clock::time_point now,
                                                          bool at_once) const {
    // Also without the store: a member needs a valid certificate to reach the others.
    Keyring repaired = keyring;
    TRY_VOID(repair_dates(&repaired, now));
    base::Status clock;
    const auto may_use_clock = [&] {
        if (clock) clock = QuorumTime::measure(*this).check_not_outvoted();
        return clock.has_value();
    };
    if (believed(repaired.masters) + believed(repaired.users) !=
            believed(keyring.masters) + believed(keyring.users) &&
        may_use_clock())
        keyring = std::move(repaired);
    std::vector<std::string> written;
    const auto write = [&](const std::string& file, const std::string& content,
                           unsigned mode) -> base::Status {
        const auto before = base::read_file(file);
        if (before && *before == content) return {};
        written.push_back(std::filesystem::path(file).filename());
        return base::write_file_atomic(file, content, mode);
    };
    // Whom to believe comes first, then what somebody is to believe.
    TRY_VOID(write(authority(), believed(keyring.masters), 0644));
    TRY_VOID(
        write(users_authority(), believed(keyring.users) + believed(keyring.external_cas), 0644));
    TRY_VOID(write(accounts(), keyring.accounts, kSecret));
    if (keyring.is_adopted) {
        TRY_VOID(write(path(kProxyCaFile), believed(keyring.front_proxy), 0644));
        TRY_VOID(write(path(kAccountKeysFile), keyring.account_public_keys, 0644));
    }

    for (const auto& [file, cas, spec] :
         wanted_certificates(*this, keyring, master_spec(keyring, host, lifetimes))) {
        const auto own = base::read_file(file);
        if (!at_once && own && !is_due(*cas, *own, spec, now) &&
            !is_certificate_revoked(keyring, *own))
            continue;
        if (!may_use_clock()) break;
        TRY(const net::KeyPair pair, issue(*cas, spec));
        TRY_VOID(write(file, pair.key + pair.certificate, kSecret));
    }
    const auto current = base::read_file(kubeconfig());
    const bool is_current = written.empty() && current &&
                            current->find(host.api_url) != std::string::npos &&
                            !is_kubeconfig_revoked(keyring, *current);
    TRY_VOID(write(revoked(), keyring.revoked.encode(), kSecret));
    if (is_current && clock) return written;
    if (!may_use_clock()) return clock.error();
    const auto admin = client_spec(kAdminUser, lifetimes.certificate, {keyring.admin_group});
    TRY(const net::KeyPair user, issue(keyring.users, admin));
    TRY_VOID(write(kubeconfig(), hosts::kubeconfig(host.api_url, believed(keyring.api_cas()), user),
                   kSecret));
    return written;
}

}  // namespace hosts
