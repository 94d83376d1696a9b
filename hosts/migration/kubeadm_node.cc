#include "hosts/migration/kubeadm_node.h"

#include <fmt/format.h>
#include <unistd.h>

#include <filesystem>
#include <set>

#include "api/client/kubeconfig.h"
#include "api/codec/quote.h"
#include "base/counted.h"
#include "base/file.h"
#include "base/jws.h"
#include "hosts/keys/host_files.h"
#include "hosts/node/node_call.h"
#include "hosts/system/own_address.h"
#include "hosts/upstream_flags/table.h"
#include "hosts/upstream_flags/translate.h"
#include "net/tls_session.h"

namespace tools {

namespace {

base::Result<std::string> read_flag_file(const StaticPod& pod, const std::string& flag) {
    if (pod.value(flag).empty())
        return base::invalid_argument("the manifests do not set --" + flag + ", as kubeadm's do");
    return in_context(base::read_file(pod.value(flag)), "--" + flag);
}

base::Result<net::CertificateInfo> read_flag_certificate(const StaticPod& pod,
                                                         const std::string& flag) {
    TRY(const std::string pem, read_flag_file(pod, flag));
    return in_context(net::parse_certificate(pem), pod.value(flag));
}

// A CA, followed by its issuers. kube-apiserver trusts them all. They have no keys.
base::Result<hosts::Authorities> parse_ca_chain(std::string_view pem) {
    TRY(hosts::Authorities out, hosts::parse_cas(pem));
    std::string issuer;
    for (std::size_t i = 0; i < out.size(); ++i) {
        TRY(const auto info, net::parse_certificate(out[i].pair.certificate));
        if (info.not_after < hosts::Clock::now() ||
            (i > 0 && (issuer.empty() || issuer != info.common_name)))
            return base::invalid_argument(
                "expected one valid CA, followed only by its issuers; complete any rotation first");
        issuer = info.issuer == info.common_name ? "" : info.issuer;
        if (i > 0) out[i - 1].by_last = out[i - 1].pair.certificate;
    }
    return out;
}

// kubeadm keeps the key beside the certificate, unless the CA is external.
base::Result<hosts::Authorities> read_ca(const StaticPod& pod, const std::string& flag) {
    TRY(const std::string pem, read_flag_file(pod, flag));
    const std::string file = pod.value(flag), key_file = fs::path(file).replace_extension(".key");
    TRY(auto chain, in_context(parse_ca_chain(pem), file));
    const auto key = base::read_file(key_file);
    if (!key && key.error().code == base::Code::kNotFound) return chain;
    if (!key) return key.error().with_context("Coxswain needs the CA's key to renew certificates");
    net::ServerTls pair;
    pair.certificate.file = file;
    pair.key.file = key_file;
    TRY_VOID(net::TlsContext::for_server(pair));
    chain.front().pair.key = *key;
    return chain;
}

base::Status read_account_keys(const StaticPod& api, hosts::Keyring* keyring) {
    const std::string flag = "service-account-signing-key-file";
    TRY(keyring->accounts, read_flag_file(api, flag));
    for (const auto& file : api.values("service-account-key-file")) {
        TRY(const std::string pem, base::read_file(file));
        keyring->account_public_keys += pem + "\n";
    }
    const auto signer = base::JwsKey::read_all(keyring->accounts);
    const auto verifiers = base::JwsKey::read_all(keyring->account_public_keys);
    if (signer && verifiers && !signer->empty() &&
        std::ranges::count(*verifiers, signer->front().id(), &base::JwsKey::id) > 0)
        return {};
    return base::invalid_argument(api.value(flag) + " does not match " +
                                  api.value("service-account-key-file", "any public key"));
}

base::Result<hosts::Keyring> adopt_keys(const StaticPod& api, const StaticPod& controllers) {
    TRY(hosts::Keyring out, hosts::make_keyring({}));
    out.is_adopted = true;
    out.admin_group = hosts::kAdminGroup;
    TRY(const auto cas, read_ca(api, "client-ca-file"));
    (cas.front().pair.key.empty() ? out.external_cas : out.users) = cas;
    TRY(out.front_proxy, read_ca(api, "requestheader-client-ca-file"));
    TRY(const auto proxy, read_flag_certificate(api, "proxy-client-cert-file"));
    out.front_proxy_user = proxy.common_name;
    TRY_VOID(read_account_keys(api, &out));
    TRY(const auto ca, read_flag_certificate(api, "client-ca-file"));
    for (const std::string flag : {"root-ca-file", "cluster-signing-cert-file"}) {
        if (controllers.value(flag).empty()) continue;
        TRY(const auto other, read_flag_certificate(controllers, flag));
        if (other.public_key != ca.public_key)
            return base::invalid_argument("--" + flag + " must be the CA of --client-ca-file");
    }
    for (const std::string flag : {"kubelet-client-certificate", "tls-cert-file"}) {
        if (!out.external_cas.empty()) break;
        TRY(const auto info, read_flag_certificate(api, flag));
        if (info.issuer != ca.common_name)
            return base::invalid_argument("--" + flag + " must be signed by --client-ca-file");
    }
    return out;
}

// The endpoint of admin.conf comes first, because kubeconfigs get the first name.
base::Result<std::vector<std::string>> api_names(const StaticPods& pods, const StaticPod& api) {
    const auto admin = api::read_kubeconfig(pods.directory() + "/admin.conf");
    if (!admin) return admin.error();
    std::vector<std::string> out{admin->client.endpoint.to_string()};
    TRY(const auto info, read_flag_certificate(api, "tls-cert-file"));
    out.insert(out.end(), info.dns_names.begin(), info.dns_names.end());
    out.insert(out.end(), info.ip_addresses.begin(), info.ip_addresses.end());
    return out;
}

// Whether the host directory takes the place of this setting.
bool is_managed(const std::string& key, const hosts::Keyring& keyring) {
    if (key.starts_with("proxy-client-") || key == "requestheader-client-ca-file")
        return !keyring.front_proxy.front().pair.key.empty();
    for (const char* prefix : {"tls-", "kubelet-client-", "root-ca-", "cluster-signing-"})
        if (!keyring.external_cas.empty() && key.starts_with(prefix)) return false;
    static const std::set<std::string> keys{"store",
                                            "etcd-cafile",
                                            "etcd-certfile",
                                            "etcd-keyfile",
                                            "client-ca-file",
                                            "cluster-signing-cert-file",
                                            "cluster-signing-key-file",
                                            "kubelet-client-certificate",
                                            "kubelet-client-key",
                                            "service-account-signing-key-file",
                                            "service-account-private-key-file"};
    return keys.contains(key) ||
           std::ranges::any_of(hosts::HostFiles("").adopted_settings(),
                               [&](const auto& setting) { return setting.first == key; });
}

void add_setting(const std::string& key, const hosts::upstream_flags::TranslatedSetting& setting,
                 KubeadmNode* node) {
    std::string values;
    bool is_own = key == "listen-api" || key == "advertise-address";
    for (const auto& value : setting.values) {
        values += (values.empty() ? "" : ", ") + api::json_quote(value);
        if (key == "bind-address") is_own = value != "127.0.0.1" && !is_everywhere(value);
        std::vector<std::string_view> files;
        if (setting.is_file && !value.empty()) files = {value};
        if (key == "tls-sni-cert-key")
            files = hosts::upstream_flags::split_fields(
                std::string_view(value).substr(0, value.find(':')), ',');
        for (const auto one : files)
            if (const auto& file = node->files.emplace_back(one); ::access(file.c_str(), R_OK) != 0)
                node->blockers.push_back(
                    base::errno_error(errno, "--" + key + ": " + file).message);
    }
    const std::string line =
        key + ": " + (setting.values.size() == 1 ? values : "[" + values + "]");
    if (is_own)
        node->own_settings += line + "\n";
    else
        node->keyring.settings.push_back(line);
}

// From the manifest, because the API server does not run in every step of a migration.
base::Result<api::Release> source_release(const StaticPod& api) {
    const std::string image = api.image.substr(0, api.image.find('@')),
                      flag = api.value(kReleaseKey);
    const auto program = api::release_of_version(image.substr(image.rfind(':') + 1));
    // A newer program may have stored fields that Coxswain does not know.
    if (program && (flag.empty() || *program > api::kNewestRelease))
        return api::parse_release(program->text());
    if (!flag.empty()) return api::parse_release(flag);
    return base::invalid_argument(
        "its image has no version tag; add --emulated-version with its minor version to its "
        "manifest");
}

}  // namespace

base::Result<KubeadmNode> KubeadmNode::read(const StaticPods& pods, const std::string& pki) {
    using hosts::upstream_flags::Component;
    KubeadmNode out;
    std::vector<StaticPod> all;
    std::string original_pki;
    constexpr const char* kDefaultPorts[] = {"6443", "10257", "10259"};
    for (const std::string name : kStatelessPods) {
        TRY(StaticPod pod, pods.read(name));
        if (all.empty()) original_pki = fs::path(pod.value("client-ca-file")).parent_path();
        if (!pki.empty()) pod.move_paths(original_pki, pki);
        for (const auto& what : pod.pod_only)
            out.notes.push_back(name + ": " + what);
        const std::string port = pod.value("secure-port", kDefaultPorts[all.size()]);
        out.listens.push_back({pod.value("bind-address", "0.0.0.0"),
                               std::uint16_t(std::strtoul(port.c_str(), nullptr, 10))});
        all.push_back(std::move(pod));
    }
    out.api_server = all[0];
    // Go listens on both families for either wildcard.
    const auto ips = all[0].value("advertise-address") + all[0].value("service-cluster-ip-range");
    if (is_everywhere(out.listens[0].host) && ips.find(':') != ips.npos && can_listen("::", 0))
        out.listens[0].host = "::";
    TRY(out.keyring, adopt_keys(all[0], all[1]));
    TRY(out.keyring.names, api_names(pods, all[0]));
    for (const auto& warning : hosts::expiring_adopted_cas(out.keyring, {}, hosts::Clock::now()))
        out.notes.push_back(warning);
    const auto release = source_release(all[0]);
    out.release = release.value_or(api::kDefaultRelease);
    auto translated = hosts::upstream_flags::translate_control_plane(
        {{Component::kApiServer, all[0].arguments},
         {Component::kControllerManager, all[1].arguments},
         {Component::kScheduler, all[2].arguments}},
        out.release);
    translated.settings["listen-api"].values = {out.listens[0].to_string()};
    translated.settings[kReleaseKey].values = {out.release.text()};
    out.blockers = translated.blockers;
    if (!release)
        out.blockers.push_back("the version of kube-apiserver: " + release.error().message);
    out.notes.insert(out.notes.end(), translated.notes.begin(), translated.notes.end());
    for (const auto& [key, setting] : translated.settings)
        if (!is_managed(key, out.keyring)) add_setting(key, setting, &out);
    if (out.keyring.front_proxy.front().pair.key.empty()) out.keyring.front_proxy.clear();
    for (const auto& [key, value] : all[0].proxy_settings)
        out.keyring.settings.push_back(key + ": " + api::json_quote(value));
    out.directory = pods.directory();
    // Objects that need etcd's raised limit would otherwise become read-only.
    if (const auto etcd = pods.read("etcd"))
        if (const std::string value = etcd->value("max-request-bytes"); !value.empty())
            out.keyring.settings.push_back("max-request-bytes: " + api::json_quote(value));
    return out;
}

void KubeadmNode::check_version(const boost::json::value& running) {
    const auto program = api::release_of_version(string_at(running, "/gitVersion"));
    const std::string emulated = "1." + string_at(running, "/emulationMinor");
    if (!program || *program > api::kNewestRelease || emulated != release.text())
        blockers.push_back(
            fmt::format("kube-apiserver {} provides Kubernetes {}; expected {} from its manifest, "
                        "and no program newer than {}",
                        string_at(running, "/gitVersion"), emulated, release.text(),
                        api::kNewestRelease.text()));
}

void KubeadmNode::check_kubelets() {
    const int oldest = release.minor - api::kMaxKubeletSkew;
    for (const auto& [version, node] : kubelets)
        if (const auto kubelet = api::release_of_version(version);
            kubelet && kubelet->minor < oldest)
            blockers.push_back(fmt::format(
                "the kubelet of Node {} has the version {:?}; upgrade it to 1.{} or later", node,
                version, oldest));
}

base::Status KubeadmNode::verdict() const {
    if (blockers.empty()) return {};
    const std::string more = " (and " + base::counted(blockers.size() - 1, "more problem") + ")";
    return failed_precondition(blockers.front() + (blockers.size() > 1 ? more : ""));
}

base::Result<ApiEndpoint> KubeadmNode::api() const {
    const net::Endpoint own{api_server.value("advertise-address"), listens[0].port};
    if (!keyring.external_cas.empty()) {
        const bool has_super = ::access((directory + "/super-admin.conf").c_str(), F_OK) == 0;
        TRY(const auto admin,
            api::read_kubeconfig(directory + (has_super ? "/super-admin.conf" : "/admin.conf")));
        return ApiEndpoint{"https://" + own.to_string(),
                           admin.client.tls.value_or(net::ClientTls())};
    }
    const auto spec =
        hosts::client_spec("coxctl-migrate", std::chrono::minutes(5), {"system:masters"});
    TRY(const net::KeyPair pair, hosts::issue(keyring.users, spec));
    net::ClientTls tls;
    tls.ca.pem = hosts::believed(keyring.users);
    tls.certificate.pem = pair.certificate;
    tls.key.pem = pair.key;
    return ApiEndpoint{"https://" + own.to_string(), tls};
}

base::Result<std::string> KubeadmNode::get(const std::string& path) const {
    TRY(const ApiEndpoint server, api());
    const std::string url = server.url + path;
    return in_context(http_get(url, server.tls, base::Millis(10'000)), url);
}

base::Status check_disk_space(const std::string& directory, std::uint64_t database_bytes) {
    // The snapshot, the database while LevelDB compacts it, and the first segments of the log.
    const std::uint64_t needed = 3 * database_bytes + (std::uint64_t{256} << 20);
    fs::path existing = fs::absolute(directory);
    for (std::error_code ignored; !fs::exists(existing, ignored) && existing.has_relative_path();)
        existing = existing.parent_path();
    const std::uint64_t free = base::free_bytes(existing);
    if (free >= needed) return {};
    return base::Error(base::Code::kResourceExhausted,
                       fmt::format("{} has {} MiB free and needs {} MiB; free some space",
                                   directory, free >> 20, needed >> 20));
}

}  // namespace tools
