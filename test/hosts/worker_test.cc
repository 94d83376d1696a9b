// What test/integration/worker_node_test.py cannot arrange on one machine.

#include <gtest/gtest.h>

#include <boost/json.hpp>

#include "base/file.h"
#include "hosts/keys/serving_certificate.h"
#include "hosts/objects/registries.h"
#include "hosts/system/temporary_directory.h"
#include "hosts/worker/pod_tunnel.h"
#include "hosts/worker/programs.h"
#include "hosts/worker/service.h"
#include "hosts/worker/volumes.h"

namespace tools {
namespace {

WorkerView fit_worker() {
    WorkerView out{
        .cluster =
            profile_of(*config_of(resolve_spec({{kPodNetworkKey, {kFlannel}}}, {}))).value()};
    for (const std::string name :
         {"kubelet", "kube-proxy", "nft", "ip", "containerd", "containerd-shim-runc-v2", "ctr",
          "runc", "coredns", "ptp", "loopback", "host-local", "portmap", "flanneld", "setpriv"})
        out.host.programs[name] = "/bin/" + name;
    out.host.kubelet_version = "v1.34.3";
    return out;
}

void expect_part(const std::string& text, const char* part) {
    EXPECT_NE(text.find(part), text.npos) << text << " lacks " << part;
}

std::string verdict_on(const WorkerView& view, const HostObstacles& found) {
    const auto [errors, warnings] = judge_host(view.config, view.cluster, view.host, found);
    EXPECT_LE(errors.size() + warnings.size(), 1U);
    return !errors.empty()    ? "error: " + errors[0]
           : warnings.empty() ? ""
                              : "warning: " + warnings[0];
}

TEST(Worker, EachObstacleHasOneFinding) {
    WorkerView view = fit_worker();
    EXPECT_EQ(verdict_on(view, {.routes = {"10.0.0.0/24"}}), "");
    expect_part(verdict_on(view, {.routes = {"10.100.0.0/24"}}), "service-cluster-ip-range");
    EXPECT_EQ(verdict_on(view, {.routed = {"10.0.0.0/8", "10.96.0.0/12", "10.96.0.10/32"}}), "");
    expect_part(verdict_on(view, {.routed = {"10.100.0.2/32"}}), "10.100.0.2/32 overlaps");
    expect_part(verdict_on(view, {.cni_files = {"10-calico.conflist"}}), "10-calico.conflist");
    expect_part(verdict_on(view, {.missing_cgroups = {"memory"}}), "error: The memory cgroup");
    expect_part(verdict_on(view, {.missing_modules = {{"vxlan", ""}}}), "modprobe vxlan");
    expect_part(verdict_on(view, {.confinements = {"a", "b"}, .missing_modules = {{"veth", ""}}}),
                "error: This looks like an unprivileged container: a, b.");
    expect_part(verdict_on(view, {.missing_cgroups = {"cpuset"}, .has_nested_cgroup = true}),
                "error: This container lacks the cpuset cgroup");
    expect_part(verdict_on(view, {.has_busy_cgroup = true}), "error: This container's processes");
    expect_part(verdict_on(view, {.has_wildcard_resolver = true}), "error: A resolver listens");
    expect_part(verdict_on(view, {.used_ports = {10250}}), "error: Port 10250");
    expect_part(verdict_on(view, {.has_legacy_iptables = true}), "warning: The rules of iptables");
    expect_part(verdict_on(view, {.has_other_kubelet = true}), "error: Another kubelet");
    expect_part(verdict_on(view, {.has_other_containerd = true}), "warning: Another containerd");
    view.host.programs.erase("runc");
    expect_part(verdict_on(view, {}), "error: No executable found for runc");
    view.config.runtime_socket = "/run/crio/crio.sock";
    EXPECT_EQ(verdict_on(view, {}), "");
    for (const char* version : {"v1.33.9", "v1.38.0", "it does not run"}) {
        view.host.kubelet_version = version;
        expect_part(verdict_on(view, {}), "from 1.34 to 1.37");
    }
}

TEST(Worker, TheProgramsAdaptToTheHost) {
    WorkerView view = fit_worker();
    view.host.uses_systemd_cgroups = view.host.lacks_apparmor_parser = true;
    view.host.has_overlayfs = false;
    for (const char* part : {"SystemdCgroup = true", "disable_apparmor = true", "\"native\""})
        expect_part(plan_containerd(view).config, part);
    expect_part(plan_kubelet(view).config, "cgroupDriver: systemd");
}

TEST(Worker, DnsHasNoLoop) {
    WorkerView view = fit_worker();
    view.resolv_conf = "search lan\nnameserver 127.0.0.1\n";
    EXPECT_EQ(pod_resolv_conf(view), "search lan\nnameserver 10.96.0.10\n");
    view.resolv_conf += "nameserver 10.96.0.10\nnameserver }\n";
    expect_part(plan_coredns(view).config, "forward . 127.0.0.1\n");
    view.cluster.pod_cidr += "; flush ruleset";
    EXPECT_FALSE(view.cluster.check());
}

TEST(Worker, AServingCertificateHasOnlyVerifiedNames) {
    const auto names = [](const std::string& user, const std::string& source, const char* address,
                          bool is_verified = true) {
        const net::PeerIdentity client{.common_name = user,
                                       .organizations = {"system:nodes"},
                                       .verified = is_verified,
                                       .not_after = 100};
        const auto spec = hosts::serving_spec({.names = {"10.0.0.9", "*.api.test"}},
                                              {client, source + ":1", address}, {});
        std::string out = spec ? "" : "denied";
        if (!spec) return out;
        EXPECT_FALSE(spec->client);
        for (const auto& list : {spec->dns_names, spec->ip_addresses})
            for (const std::string& name : list)
                out += name + " ";
        return out;
    };
    EXPECT_EQ(names("system:node:a", "10.0.0.2", "10.0.0.2"), "10.0.0.2 ");
    EXPECT_EQ(names("system:node:a", "10.0.0.2", "10.0.0.3"), "");
    EXPECT_EQ(names("system:node:a", "10.0.0.9", "10.0.0.9"), "");
    for (const std::string name : {"web", "web.default", "x.api.test", "*.default", "10.96.0.1"})
        EXPECT_EQ(names("system:node:" + name, "127.0.0.2", "127.0.0.2"), "");
    EXPECT_EQ(names("alice", "10.0.0.2", "10.0.0.2"), "denied");
    EXPECT_EQ(names("system:node:a", "10.0.0.2", "10.0.0.2", false), "denied");
}

TEST(Worker, VolumesOnAMountArePrivate) {
    namespace fs = std::filesystem;
    const auto root = make_temporary_directory(::testing::TempDir()).value();
    fs::permissions(*root, fs::perms(0755));
    ASSERT_TRUE(serve_volumes(nullptr, nullptr, *root, nullptr));
    EXPECT_EQ(fs::status(*root).permissions(), fs::perms::owner_all);
}

TEST(Worker, OnlyItsPvDecidesAboutADirectory) {
    namespace json = boost::json;
    struct Case {
        const char *name, *request, *node, *phase, *policy;
        bool is_created, has_directory, keeps_directory;
        const char* response;
    };
    const Case cases[] = {
        {"pvc-new", "keep", "a", "Bound", "Delete", false, false, true, "created"},
        {"pvc-lost", "keep", "a", "Bound", "Delete", true, false, false, ""},
        {"pvc-bound", "delete", "a", "Bound", "Delete", true, true, true, ""},
        {"pvc-retained", "delete", "a", "Released", "Retain", true, true, true, ""},
        {"pvc-released", "delete", "a", "Released", "Delete", true, true, false, "deleted"},
        {"pvc-elsewhere", "delete", "b", "Released", "Delete", true, true, true, ""},
        {"other", "delete", "a", "Released", "Delete", true, true, true, ""},
    };
    const auto root = make_temporary_directory(::testing::TempDir()).value();
    ASSERT_TRUE(base::make_directories(*root + "/outside/kept"));
    for (const Case& one : cases) {
        SCOPED_TRACE(one.name);
        const std::string path = *root + "/" + one.name;
        const std::string key = std::string("volumes.coxswain/") + one.name;
        if (one.has_directory) {
            ASSERT_TRUE(base::make_directories(path));
            std::filesystem::create_symlink(*root + "/outside", path + "/link");
        }
        json::object notes{{"pv.kubernetes.io/provisioned-by", "coxswain/local"},
                           {"volume.kubernetes.io/selected-node", one.node}};
        if (one.is_created) notes["volumes.coxswain/has-directory"] = "true";
        const json::object volume{
            {"metadata", json::object{{"annotations", notes}}},
            {"spec", json::object{{"persistentVolumeReclaimPolicy", one.policy}}},
            {"status", json::object{{"phase", one.phase}}}};
        const json::object node{
            {"metadata",
             json::object{{"name", "a"}, {"annotations", json::object{{key, one.request}}}}}};
        json::object responses;
        EXPECT_TRUE(serve_volumes(
            node, [&](const std::string&) { return json::value(volume); }, *root, &responses));
        EXPECT_EQ(string_at(responses[key], ""), one.response);
        EXPECT_EQ(std::filesystem::exists(path), one.keeps_directory);
    }
    EXPECT_EQ(entries_of(*root + "/outside").size(), 1U);
}

TEST(Worker, DiskPressureIsReportedAlthoughTheDiskIsNotFull) {
    const auto check = [](const char* status) {
        const json::object condition{{"type", "DiskPressure"}, {"status", status}};
        const json::object node{{"status", json::object{{"conditions", json::array{condition}}}}};
        return check_volume_space(node, "/no/volumes");
    };
    EXPECT_TRUE(check("False"));
    ASSERT_FALSE(check("True"));
    EXPECT_TRUE(check("True").error().message.starts_with("The Node has disk pressure"));
}

TEST(Worker, AMirrorKeepsItsPath) {
    for (const auto& [url, overrides] :
         {std::pair{"https://a:5000", false}, std::pair{"https://[::1]/", false},
          std::pair{"http://a/v2/hub", true}}) {
        Registries registries;
        registries.mirrors["docker.io"] = {url};
        EXPECT_TRUE(registries.check()) << url;
        const std::string text = registry_files(registries).at("docker.io/hosts.toml");
        EXPECT_EQ(text.find("override_path = true") != text.npos, overrides) << url;
    }
    EXPECT_EQ(mirror_host("https://a:abc"), "");
}

TEST(Worker, PortForwardFramesMayBeSplitAnywhere) {
    using namespace std::string_literals;
    const std::string payload(255, 'x');
    PortForwardCodec codec;
    std::string read;
    for (const char byte : "\x82\3\0PP\x82\3\1PP\x82\x7e\1\0\0"s + payload)
        read += codec.read({&byte, 1});
    EXPECT_EQ(read, payload);
    EXPECT_FALSE(codec.has_ended());
    EXPECT_EQ(codec.read("\x82\2\0y\x82\3\1no\x82\2\0z"s), "y");
    EXPECT_TRUE(codec.has_ended());
}

}  // namespace
}  // namespace tools
