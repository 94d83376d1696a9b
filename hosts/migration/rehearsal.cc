// rehearse_migration().

#include <absl/cleanup/cleanup.h>

#include <boost/json.hpp>

#include "api/client/kubeconfig.h"
#include "base/ports.h"
#include "base/program.h"
#include "base/random.h"
#include "base/seal.h"
#include "hosts/agent/server_probe.h"
#include "hosts/doctor/api_facts.h"
#include "hosts/migration/migrating_node.h"
#include "hosts/node/config_check.h"
#include "hosts/operations/recovery.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"
#include "hosts/system/temporary_directory.h"
#include "kvstore/admin/snapshots.h"

namespace tools {

namespace {

class Rehearsal {
  public:
    Rehearsal(MigratingNode* node, std::vector<std::string>* warnings, std::string directory)
        : node_(*node),
          blockers_(node->kubeadm.blockers),
          warnings_(*warnings),
          directory_(std::move(directory)) {}

    base::Status run() {
        TRY_VOID(save_snapshot(node_.etcd, snapshot()));
        if (const auto back = try_way_back(); !back)
            warnings_.push_back("coxctl migrate rollback would fail: " + back.error().message);
        TRY(const MasterHost host, set_up_host());
        const Daemon server("the rehearsal's server", directory_);
        TRY_VOID(server.start({server_program(), "__rehearsal", "--config", host.config_file()}));
        const absl::Cleanup stop = [&server] { (void)server.stop(SIGKILL); };
        ApiEndpoint api{host.api_url(), host.api_tls(), base::Millis(60'000)};
        // An external CA's certificate does not name the loopback address.
        api.tls.server_name = "kubernetes.default.svc";
        const auto is_ready = [&] {
            return bool(http_get(api.url + "/readyz", api.tls, api.timeout));
        };
        retry_for(base::Millis(120'000), [&] { return server.pid() == 0 || is_ready(); });
        if (!is_ready()) return base::unavailable("the server is not ready: " + server.log_tail());
        TRY_VOID(try_kubeconfigs(api));
        TRY_VOID(read_all_objects(api));
        validate_custom_resources(host);
        return try_webhooks(api);
    }

  private:
    std::string snapshot() const { return directory_ + "/etcd.db"; }

    base::Status try_way_back() const {
        TRY_VOID(check_etcd_directories(node_.etcd_pod));
        TRY(const TemporaryDirectory scratch, make_temporary_directory(directory_));
        const auto run =
            base::run_program({.command = {node_.options.etcdutl, "snapshot", "restore", snapshot(),
                                           "--data-dir=" + *scratch + "/data"},
                               .merges_errors = true});
        std::error_code ignored;
        if (run && run->exit.is_success() && fs::exists(*scratch + "/data/member/snap/db", ignored))
            return {};
        return base::invalid_argument(fmt::format(
            "--etcdutl {} cannot restore a snapshot; install the etcdutl of the image {}",
            node_.options.etcdutl, node_.etcd_pod.image));
    }

    base::Result<MasterHost> set_up_host() const {
        hosts::Keyring keyring = node_.kubeadm.keyring;
        // The real audit trail must not get the rehearsal's requests.
        std::erase_if(keyring.settings,
                      [](const auto& line) { return line.starts_with("audit-"); });
        keyring.settings.emplace_back("snapshot-schedule: ''");
        TRY(const auto ports, base::free_loopback_ports(3));
        const HostOptions options{.directory = directory_ + "/host",
                                  .name = "rehearsal",
                                  .address = "127.0.0.1",
                                  .api_port = ports[0],
                                  .client_port = ports[1],
                                  .peer_port = ports[2]};
        TRY(MasterHost host, MasterHost::plan(options, keyring.settings, ""));
        const Spec own{{"advertise-address", {node_.host_options().address}}};
        TRY_VOID(host.write(keyring, base::random_bytes(base::kSealKeyBytes), spec_text(own)));
        TRY_VOID(restore_data(host, snapshot()));
        return host;
    }

    // Those that work with kube-apiserver must work with Coxswain, under the same server name.
    base::Status try_kubeconfigs(const ApiEndpoint& api) {
        TRY(const ApiEndpoint old, node_.kubeadm.api());
        for (const char* name : {"/admin.conf", "/super-admin.conf", "/kubelet.conf"}) {
            const std::string file = node_.pods.directory() + name;
            if (std::error_code ec; !fs::exists(file, ec) && !ec) continue;
            const auto config = api::read_kubeconfig(file);
            const auto use_at = [&](const std::string& url) -> base::Result<json::value> {
                if (!config) return config.error();
                net::ClientTls tls = config->client.tls.value_or(net::ClientTls());
                if (tls.server_name.empty()) tls.server_name = config->client.endpoint.host;
                return ApiEndpoint{url, tls}.call("GET", "/api");
            };
            if (const auto before = use_at(old.url); !before)
                warnings_.push_back("cannot try " + file + ": " + before.error().message);
            else if (const auto after = use_at(api.url); !after)
                blockers_.push_back(file + " would stop working: " + after.error().message);
        }
        return {};
    }

    static base::Result<std::size_t> count_objects(const ApiEndpoint& api,
                                                   const std::string& path) {
        std::size_t count = 0;
        for (std::string next;;) {
            TRY(const json::value page,
                api.call("GET", path + "?limit=100&continue=" + net::percent_encode(next)));
            count += array_at(page, "/items").size();
            next = string_at(page, "/metadata/continue");
            if (next.empty()) return count;
        }
    }

    // In every served version, which also calls the conversion webhooks.
    base::Status read_all_objects(const ApiEndpoint& api) {
        TRY(const json::value groups, api.call("GET", "/apis"));
        TRY(const json::value services,
            api.call("GET", "/apis/apiregistration.k8s.io/v1/apiservices"));
        std::vector<std::string> roots{"/api/v1"};
        for (const auto& group : array_at(groups, "/groups"))
            for (const auto& version : array_at(group, "/versions"))
                roots.push_back("/apis/" + string_at(version, "/groupVersion"));
        // Aggregated API servers keep their own data.
        for (const auto& service : array_at(services, "/items"))
            if (!value_at(service, "/spec/service").is_null())
                std::erase(roots, "/apis/" + string_at(service, "/spec/group") + "/" +
                                      string_at(service, "/spec/version"));
        std::size_t total = 0;
        for (const std::string& root : roots) {
            TRY(const json::value discovery, api.call("GET", root));
            for (const auto& resource : array_at(discovery, "/resources")) {
                if (std::ranges::count(array_at(resource, "/verbs"), json::value("watch")) == 0)
                    continue;
                const auto count = count_objects(api, root + "/" + string_at(resource, "/name"));
                if (!count)
                    blockers_.push_back("Coxswain could not serve " + count.error().message);
                total += count.value_or(0);
            }
        }
        say("read {} objects through Coxswain's API server", total);
        return {};
    }

    // Only warnings: an object that is older than its CRD's rules is invalid in Kubernetes too.
    void validate_custom_resources(const MasterHost& host) {
        const auto errors = validation_errors(host, node_.kubeadm.release);
        if (!errors) return warnings_.push_back(errors.error().message);
        std::set<std::string> types;
        for (const std::string& line : *errors) {
            // A custom resource goes by PLURAL.GROUP. One example of each is enough.
            const std::string type = line.substr(0, line.find(' '));
            if (type == "CustomResourceDefinition" ||
                (type.find('.') != type.npos && types.insert(type).second))
                warnings_.push_back(line.starts_with(type + kCannotBeChecked)
                                        ? line
                                        : "Coxswain would not create " + line);
        }
    }

    base::Status try_webhooks(const ApiEndpoint& api) {
        if (!node_.kubeadm.api_server.value("egress-selector-config-file").empty()) {
            warnings_.emplace_back("cannot try the admission webhooks through an egress proxy");
            return {};
        }
        TRY(const Webhooks found,
            ApiProber{api, std::chrono::steady_clock::now() + api.timeout}.webhooks());
        TRY(const Config settings, config_of_lines(node_.kubeadm.keyring.settings));
        std::vector<base::Status> results;
        results.reserve(found.servers.size());
        for (const ServerProbe& server : found.servers)
            results.push_back(probe_server(server, settings, base::Millis(5000)));
        for (const auto& hook : found.hooks) {
            std::string problem = hook.servers.empty() ? "its Service has no ready endpoint" : "";
            for (const auto& index : hook.servers)
                if (const auto& result = results.at(index); !result)
                    problem = result.error().message;
            if (!problem.empty())
                (hook.required ? blockers_ : warnings_)
                    .push_back(fmt::format("this host cannot reach the webhook {}: {}", hook.name,
                                           problem));
        }
        return {};
    }

    const MigratingNode& node_;
    std::vector<std::string>& blockers_;
    std::vector<std::string>& warnings_;
    const std::string directory_;
};

}  // namespace

base::Status rehearse_migration(MigratingNode* node, std::vector<std::string>* warnings) {
    TRY(const auto status, node->session->call(etcdserverpb::StatusRequest()));
    // Not /tmp, which may be in memory.
    TRY(const TemporaryDirectory directory,
        make_temporary_directory(variable("TMPDIR", "/var/tmp")));
    TRY_VOID(check_disk_space(*directory, status.dbsize()));
    say("rehearsing on a copy of the data in {}", *directory);
    return Rehearsal(node, warnings, *directory).run();
}

}  // namespace tools
