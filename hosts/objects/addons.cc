#include "hosts/objects/addons.h"

#include <boost/algorithm/string/replace.hpp>
#include <boost/json.hpp>
#include <sstream>

#include "api/address_range.h"
#include "api/codec/quote.h"
#include "api/codec/yaml.h"
#include "base/ascii.h"
#include "base/counted.h"
#include "hosts/node/host_api.h"
#include "hosts/objects/addon_manifests.h"
#include "hosts/objects/node_token.h"
#include "hosts/system/progress.h"
#include "hosts/system/retry.h"

namespace tools {

namespace {

static_assert(std::size(kKubeProxyVersions) ==
              api::kNewestRelease.minor - api::kOldestRelease.minor + 1);

struct Addon {
    std::string name;      // also of its workload and its container
    std::string resource;  // of the workload
    std::string image;     // below the repository
    std::string version;
    const char* manifests;

    std::string workload() const {
        return "/apis/apps/v1/namespaces/kube-system/" + resource + "/" + name;
    }
};

base::Result<std::vector<Addon>> chosen_addons(const MasterHost& host,
                                               const AddonOptions& options) {
    TRY(const Config config, host.config());
    const api::Release release = config.release;
    if (!options.image.empty() && options.names.size() != 1)
        return base::invalid_argument("--image needs the name of one add-on");
    const std::string given = options.image + options.repository;
    if (given.find_first_of(" \t\n") != given.npos || given.find("//") != given.npos ||
        options.repository.ends_with('/'))
        return base::invalid_argument(
            "--image and --image-repository take names such as HOST/PATH");
    std::vector<Addon> out;
    for (const auto& name : options.names) {
        if (name == "kube-proxy")
            out.push_back({name, "daemonsets", name,
                           kKubeProxyVersions[release.minor - api::kOldestRelease.minor],
                           kKubeProxyManifests});
        else if (name == "coredns")
            out.push_back(
                {name, "deployments", "coredns/coredns", kCoreDnsVersion, kCoreDnsManifests});
        else if (name == "metrics-server")
            out.push_back({name, "deployments", "metrics-server/metrics-server",
                           kMetricsServerVersion, kMetricsServerManifests});
        else
            return base::invalid_argument("unknown add-on " + name +
                                          "; expected kube-proxy, coredns or metrics-server");
    }
    return out;
}

std::string collection_of(const json::value& object) {
    const std::string version = string_at(object, "/apiVersion"), kind = string_at(object, "/kind");
    const bool is_namespaced = !kind.starts_with("Cluster") && kind != "APIService";
    return fmt::format("/{}/{}/{}{}s", version == "v1" ? "api" : "apis", version,
                       is_namespaced ? "namespaces/kube-system/" : "", base::to_lower(kind));
}

// Of a tag such as v1.2.3. Empty for any other.
std::vector<int> release_numbers(const std::string& tag) {
    std::vector<int> out(3);
    char separator = 0;
    std::istringstream(tag) >> separator >> out[0] >> separator >> out[1] >> separator >> out[2];
    return tag == fmt::format("v{}", fmt::join(out, ".")) ? out : std::vector<int>();
}

// Returns the previous image. With an empty `image`, it changes nothing.
base::Result<std::string> exchange_image(const MasterHost& host, const Addon& addon,
                                         const std::string& image) {
    TRY(json::value workload, call_api(host, "GET", addon.workload()));
    for (auto& container : workload.at_pointer("/spec/template/spec/containers").as_array()) {
        if (string_at(container, "/name") != addon.name) continue;
        std::string previous = string_at(container, "/image");
        container.as_object()["image"] = image;
        if (!image.empty()) TRY_VOID(call_api(host, "PUT", addon.workload(), workload));
        return previous;
    }
    return base::invalid_argument(addon.workload() + " has no container named " + addon.name);
}

base::Status wait_for_rollout(const MasterHost& host, const Addon& addon, base::Millis patience) {
    const bool is_daemon = addon.resource == "daemonsets";
    auto progressed = std::chrono::steady_clock::now();
    for (double most = -1;; std::this_thread::sleep_for(base::Millis(500))) {
        const auto read = call_api(host, "GET", addon.workload());
        if (read && number_at(*read, "/status/observedGeneration") >=
                        number_at(*read, "/metadata/generation")) {
            const double wanted =
                number_at(*read, is_daemon ? "/status/desiredNumberScheduled" : "/spec/replicas");
            const double updated = number_at(
                *read, is_daemon ? "/status/updatedNumberScheduled" : "/status/updatedReplicas");
            const double available = number_at(
                *read, is_daemon ? "/status/numberAvailable" : "/status/availableReplicas");
            if (std::min(updated, available) >= wanted &&
                number_at(*read, "/status/replicas") <= updated)
                return {};
            if (updated > most) {
                say("{}: updated {} of {}", addon.name, most = updated,
                    base::counted(wanted, "pod"));
                progressed = std::chrono::steady_clock::now();
            }
        }
        if (std::chrono::steady_clock::now() > progressed + patience)
            return read ? base::unavailable("the rollout of " + addon.name +
                                            " has stalled; see kubectl get events -n kube-system")
                        : read.error();
    }
}

struct ImageChange {
    Addon addon;
    std::string from;
    std::string to;
};

base::Status change_image(const MasterHost& host, const ImageChange& change,
                          base::Millis patience) {
    // A status update may cause a conflict.
    const auto set = [&](const std::string& image) {
        return retry_for(base::Millis(3000),
                         [&] { return exchange_image(host, change.addon, image); });
    };
    TRY_VOID(set(change.to));
    base::Status done = wait_for_rollout(host, change.addon, patience);
    if (done || change.from == change.to) return done;
    TRY_VOID(set(change.from));
    return done.error().with_context("returned to " + change.from);
}

}  // namespace

base::Result<std::map<std::string, std::string>> addon_values(const MasterHost& host) {
    TRY(const Config config, host.config());
    TRY(const hosts::Keyring keyring, host.files().open_keyring());
    TRY(const json::value cidr,
        call_api(host, "GET", "/apis/networking.k8s.io/v1/servicecidrs/kubernetes"));
    TRY(const auto services, api::parse_range(string_at(cidr, "/spec/cidrs/0")));
    std::map<std::string, std::string> out{
        {"@ENDPOINT@", host.identity(keyring).api_url},
        {"@POD_CIDR@", comma_separated(config.controllers.cluster_cidrs)},
        {"@DOMAIN@", "cluster.local"},
        {"@DNS_IP@", default_dns_address(services)}};
    const auto map =
        call_api(host, "GET", "/api/v1/namespaces/kube-system/configmaps/kubelet-config");
    if (!map && map.error().code == base::Code::kNotFound) return out;
    const auto kubelet = map ? api::parse_yaml(string_at(*map, "/data/kubelet")) : map.error();
    if (!kubelet) return kubelet.error().with_context("the ConfigMap kubelet-config");
    for (const auto& [name, field] :
         {std::pair("@DOMAIN@", "/clusterDomain"), std::pair("@DNS_IP@", "/clusterDNS/0")})
        if (!string_at(*kubelet, field).empty()) out[name] = string_at(*kubelet, field);
    return out;
}

base::Status install_addons(const MasterHost& host, const AddonOptions& options) {
    TRY_VOID(host.check_serves_api());
    TRY(const auto addons, chosen_addons(host, options));
    if (!options.image.empty() && !options.repository.empty())
        return base::invalid_argument("pass either --image-repository or --image");
    TRY(auto values, addon_values(host));
    const std::string repository =
        options.repository.empty() ? "registry.k8s.io" : options.repository;
    std::vector<json::value> missing;
    for (const Addon& addon : addons) {
        values["@IMAGE@"] = options.image.empty()
                                ? repository + "/" + addon.image + ":" + addon.version
                                : options.image;
        std::string text = addon.manifests;
        for (const auto& [name, value] : values)
            boost::replace_all(text, name, api::json_quote(value));
        TRY(const auto objects, api::parse_yaml_documents(text));
        for (const json::value& object : objects) {
            if (!options.only_kind.empty() && string_at(object, "/kind") != options.only_kind)
                continue;
            const auto found = call_api(
                host, "GET", collection_of(object) + "/" + string_at(object, "/metadata/name"));
            if (found) continue;
            if (found.error().code != base::Code::kNotFound) return found.error();
            TRY_VOID(call_api(host, "POST",
                              collection_of(object) + "?dryRun=All&fieldValidation=Strict",
                              object));
            missing.push_back(object);
        }
    }
    for (const json::value& object : missing) {
        if (!options.dry_run) TRY_VOID(call_api(host, "POST", collection_of(object), object));
        if (options.is_quiet) continue;
        say("{} {} {}", options.dry_run ? "would create" : "created", string_at(object, "/kind"),
            string_at(object, "/metadata/name"));
    }
    if (missing.empty() && !options.is_quiet)
        say("already installed; coxctl addons upgrade changes the images");
    return {};
}

base::Status upgrade_addons(const MasterHost& host, const AddonOptions& options) {
    TRY_VOID(host.check_serves_api());
    TRY(const auto addons, chosen_addons(host, options));
    std::vector<ImageChange> changes;
    for (const Addon& addon : addons) {
        const auto image = exchange_image(host, addon, "");
        if (!image && image.error().code != base::Code::kNotFound) return image.error();
        if (!image) {
            say("{} is not installed", addon.name);
            continue;
        }
        ImageChange change{addon, *image, options.image};
        if (change.to.empty()) {
            const std::size_t tag = image->rfind(':') + 1;
            const std::vector<int> current = release_numbers(image->substr(tag));
            if (current.empty())
                return base::invalid_argument("cannot tell the version of " + *image +
                                              "; pass --image");
            change.to = current < release_numbers(addon.version)
                            ? image->substr(0, tag) + addon.version
                            : *image;
        }
        say("{}: {} -> {}", addon.name, change.from, change.to);
        changes.push_back(std::move(change));
    }
    if (changes.empty())
        return base::not_found("there is nothing to upgrade; run coxctl addons install");
    if (options.dry_run) return {};
    for (const ImageChange& change : changes)
        TRY_VOID(change_image(host, change, options.timeout));
    say("the add-ons are up to date");
    return {};
}

}  // namespace tools
