#include "tools/coxswain/etcd_program.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "hosts/system/own_address.h"
#include "net/http.h"

namespace tools {
namespace {

struct MemberUrl {
    bool is_secure = false;
    net::Endpoint endpoint;

    // The first URL of a list.
    static base::Result<MemberUrl> parse(const char* flag, const std::string& urls) {
        MemberUrl out;
        const auto endpoint = net::Endpoint::parse(urls.substr(0, urls.find(',')), &out.is_secure);
        if (!endpoint) return endpoint.error().with_context(flag);
        out.endpoint = *endpoint;
        return out;
    }
    std::string text() const { return (is_secure ? "https://" : "http://") + endpoint.to_string(); }
};

// Also gives `advertised` its default.
base::Result<MemberUrl> complete_listener(const char* flag, std::string* listen,
                                          std::string* advertised) {
    TRY(MemberUrl url, MemberUrl::parse(flag, *listen));
    if (url.endpoint.host == "localhost") url.endpoint.host = "127.0.0.1";
    *listen = url.text();
    if (!url.is_secure && !is_loopback(url.endpoint.host))
        LOG_WARN("main", "{} {} has no TLS: every host that reaches it can access the datastore",
                 flag, *listen);
    if (is_everywhere(url.endpoint.host)) url.endpoint.host = "127.0.0.1";
    *advertised = advertised->empty() ? url.text() : advertised->substr(0, advertised->find(','));
    return url;
}

base::Status require_tls_file(const std::string& path, const char* flag) {
    if (!path.empty()) return check_file(path, flag);
    return base::invalid_argument(fmt::format("{} is required for an https URL", flag));
}

// As in etcd.
void prefer_certificate(const char* flag, const net::TlsFiles& files, bool* is_automatic) {
    if (!files.certificate.empty() && std::exchange(*is_automatic, false))
        LOG_WARN("main", "ignoring {}, because a certificate is set", flag);
}

base::Status complete_listeners(Config* c) {
    StoreConfig& store = c->store;
    prefer_certificate("--auto-tls", c->tls, &store.auto_tls);
    prefer_certificate("--peer-auto-tls", store.peer_tls, &store.peer_auto_tls);
    if (store.auto_tls && store.client_cert_auth && c->tls.ca.empty())
        return base::invalid_argument(
            "--client-cert-auth cannot be combined with --auto-tls, which verifies no client; set "
            "--cert-file, --key-file and --trusted-ca-file instead");
    for (std::string& listen : store.listen_client) {
        TRY(const MemberUrl url,
            complete_listener("--listen-client-urls", &listen, &store.advertise_client));
        if (!url.is_secure || store.auto_tls) continue;
        TRY_VOID(require_tls_file(c->tls.certificate, "--cert-file"));
        TRY_VOID(require_tls_file(c->tls.key, "--key-file"));
        if (store.client_cert_auth || !c->tls.ca.empty())
            TRY_VOID(require_tls_file(c->tls.ca, "--trusted-ca-file"));
    }
    TRY(const MemberUrl peer,
        complete_listener("--listen-peer-urls", &store.listen_peer, &store.advertise_peer));
    store.peer_auto_tls = store.peer_auto_tls && peer.is_secure;
    if (!peer.is_secure || store.peer_auto_tls) return {};
    TRY_VOID(require_tls_file(store.peer_tls.certificate, "--peer-cert-file"));
    return require_tls_file(store.peer_tls.ca, "--peer-trusted-ca-file");
}

// A member joins through the others' client ports, which etcd's flags do not name. Unless --join
// does, they are assumed to be like its own. If that fails, it asks their peer ports.
base::Status join_existing_cluster(const std::string& name, StoreConfig* store) {
    const std::vector<std::string> members = std::exchange(store->initial_cluster, {});
    if (!store->join.empty()) return {};
    TRY(MemberUrl url, MemberUrl::parse("--advertise-client-urls", store->advertise_client));
    for (const std::string& member : members) {
        TRY(const MemberUrl peer,
            MemberUrl::parse("--initial-cluster", member.substr(member.find('=') + 1)));
        url.endpoint.host = peer.endpoint.host;
        if (member.starts_with(name + "=")) continue;
        store->join.push_back(url.text());
        store->join_peers.push_back(peer.text());
    }
    // With no other member, an empty directory fails to join instead of founding a cluster.
    if (store->join.empty()) store->join = {store->advertise_client};
    return {};
}

}  // namespace

base::Status complete_etcd(ConfigReader& reader) {
    Config* const config = &reader.config;
    StoreConfig& store = config->store;
    config->is_etcd = true;
    config->is_test_fixture = store.without_fsync;
    TRY_VOID(complete_listeners(config));
    // It must not start empty beside data in Coxswain's default directory.
    if (std::error_code ec; !reader.given().contains("data-dir")) {
        const std::string usual = config->name + ".etcd";
        if (!std::filesystem::exists(store.data_dir, ec))
            store.data_dir = usual;
        else if (std::filesystem::exists(usual + "/identity", ec))
            return base::invalid_argument("both " + usual + " and " + store.data_dir +
                                          " exist; choose one with --data-dir");
    }
    if (store.initial_cluster.size() == 1) store.initial_cluster.clear();
    store.restored_cluster = store.initial_cluster;
    if (store.initial_cluster_state != "existing") return {};
    return join_existing_cluster(config->name, &store);
}

}  // namespace tools
