#include "hosts/migration/migrating_node.h"

#include <boost/json.hpp>
#include <filesystem>

#include "api/codec/quote.h"
#include "hosts/coordination/fence.h"
#include "hosts/settings/settings.h"
#include "hosts/system/own_address.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {

namespace {

base::Status load_step(MigratingNode* node) {
    const std::string file = node->options.host.directory + "/" + hosts::kMigrationFile;
    const auto text = base::read_file(file);
    if (!text) return text.error().code == base::Code::kNotFound ? base::Status() : text.error();
    try {
        const json::value state = json::parse(*text);
        node->step = MigrationStep(state.at("step").to_number<std::uint8_t>());
        node->options.kubernetes_dir = state.at("kubernetesDir").as_string();
    } catch (const std::exception&) {
        return base::data_loss(file + " is corrupt");
    }
    if (node->step <= MigrationStep::kEtcdRestored) return {};
    return base::invalid_argument(file + " was written by a later release");
}

}  // namespace

base::Result<MigratingNode> MigratingNode::open(const MigrateOptions& options) {
    TRY_VOID(check_storable_path("--dir", options.host.directory));
    TRY_VOID(check_storable_path("--kubernetes-dir", options.kubernetes_dir));
    // The service will not have this shell's proxy, so the checks must not use it.
    for (const char* name : {"HTTPS_PROXY", "https_proxy", "NO_PROXY", "no_proxy"})
        ::unsetenv(name);
    MigratingNode out;
    out.options = options;
    TRY(out.lock, base::PlaceInUse::claim(options.host.directory));
    TRY_VOID(load_step(&out));
    out.pods = StaticPods(fs::absolute(out.options.kubernetes_dir));
    TRY(out.kubeadm, KubeadmNode::read(out.pods));
    auto pod = out.pods.read("etcd");
    if (!pod) return pod.error().with_context("with an external etcd, use init --from-snapshot");
    out.etcd_pod = std::move(*pod);
    const StaticPod& api = out.kubeadm.api_server;
    const std::string urls = out.etcd_pod.value("advertise-client-urls");
    auto etcd = target_at(
        {urls.substr(0, urls.find(','))},
        {api.value("etcd-cafile"), api.value("etcd-certfile"), api.value("etcd-keyfile")});
    if (!etcd || !etcd->tls)
        return base::invalid_argument("etcd's --advertise-client-urls must be an https URL");
    out.etcd = std::move(*etcd);
    out.etcd.timeout = base::Millis(15'000);
    out.session = std::make_unique<StoreSession>(out.etcd);
    return out;
}

base::Status MigratingNode::save_step(MigrationStep next) {
    step = next;
    TRY_VOID(base::make_directories(options.host.directory, 0700));
    const json::object state{{"step", int(step)}, {"kubernetesDir", pods.directory()}};
    return base::write_file_atomic(options.host.directory + "/" + hosts::kMigrationFile,
                                   json::serialize(state), 0600);
}

HostOptions MigratingNode::host_options() const {
    HostOptions host = options.host;
    const std::string member = etcd_pod.value("name");
    if (host.name.empty()) host.name = member.substr(0, member.find('.'));
    host.address = kubeadm.api_server.value("advertise-address");
    host.api_port = kubeadm.listens[0].port;
    host.replaces_api_server = true;
    return host;
}

base::Result<MasterHost> MigratingNode::plan_host() const {
    return MasterHost::plan(host_options(), kubeadm.keyring.settings, "");
}

std::string MigratingNode::own_settings() const {
    std::string lines = kubeadm.own_settings +
                        "migration-etcd-server: " + api::json_quote(etcd.endpoints[0].to_string()) +
                        "\n";
    for (const char* flag : {"etcd-cafile", "etcd-certfile", "etcd-keyfile"})
        lines += fmt::format("migration-{}: {}\n", flag,
                             api::json_quote(kubeadm.api_server.value(flag)));
    return lines;
}

base::Status MigratingNode::wait_for_free_ports() const {
    return retry_for(kPodTimeout, [this]() -> base::Status {
        for (const auto& endpoint : kubeadm.listens)
            if (endpoint.port != 0 && !can_listen(endpoint.host, endpoint.port))
                return base::unavailable(endpoint.to_string() +
                                         " is still in use; check that the kubelet is running");
        return {};
    });
}

base::Status MigratingNode::enable_stateless_pods() const {
    for (const char* name : kStatelessPods)
        TRY_VOID(pods.set_enabled(name, true));
    say("waiting for the kubelet to start kube-apiserver");
    TRY_VOID(retry_for(kPodTimeout, [this] { return kubeadm.get("/readyz"); }));
    return {};
}

base::Status MigratingNode::remove_host() {
    CHECK(step != MigrationStep::kNone, "only a migration's own directory may be emptied");
    const auto host = MasterHost::open(options.host.directory);
    std::error_code ec;
    if (host) {
        if (host->runs()) TRY_VOID(host->stop());
        for (const char* name : {"/data.restoring", "/etcd.db", "/etcd.db.part"})
            fs::remove_all(host->state() + name, ec);
        // Stopping fails if the systemd unit was never written, but then there is no data.
        if (auto removed = host->remove(); !removed && fs::exists(host->data_dir(), ec))
            return removed;
    }
    step = MigrationStep::kNone;
    return MasterHost::forget(options.host.directory);
}

}  // namespace tools
