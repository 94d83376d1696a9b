#pragma once
// AdmissionConfig: the settings of the admission plugins, from their flags and from
// --admission-control-config-file. It is read once, and all API loops share it.

#include <map>
#include <memory>
#include <set>
#include <string>

#include "api/client/kubeconfig.h"
#include "api/kinds/core/pod_security.h"
#include "apiserver/admission/options.h"
#include "apiserver/registry/node_ports.h"

namespace apiserver {

class EventRateLimiter;
namespace files {
class ResourceQuotaConfiguration;
class TolerationConfiguration;
}  // namespace files

struct PodSecurityConfig {
    // For namespaces without the corresponding labels.
    kinds::SecurityStandard enforce;
    kinds::SecurityStandard warn;
    kinds::SecurityStandard audit;
    std::set<std::string> exempt_users;
    std::set<std::string> exempt_namespaces;
    std::set<std::string> exempt_runtime_classes;
};

using NodeLabels = std::map<std::string, std::string>;
// From "a=b,c=d".
base::Result<NodeLabels> parse_node_labels(std::string_view text);

struct AdmissionConfig {
    AdmissionOptions options;
    PortRange node_ports;
    PodSecurityConfig pod_security;
    api::KubeconfigUsers mutating_webhook_users;
    api::KubeconfigUsers validating_webhook_users;
    std::map<std::string, std::string> manifest_directories;  // staticManifestsDir, by plugin
    // Null unless they are configured.
    std::shared_ptr<EventRateLimiter> event_limiter;
    std::shared_ptr<const files::ResourceQuotaConfiguration> quota;
    std::shared_ptr<const files::TolerationConfiguration> tolerations;
    // As in kube-apiserver, an error counts only if the plugin is enabled.
    base::Status tolerations_status;
    // PodNodeSelector's, by namespace or clusterDefaultNodeSelector. An error counts likewise.
    base::Result<std::map<std::string, NodeLabels>> node_selectors =
        std::map<std::string, NodeLabels>();

    // Errors name the flag, the plugin and the field.
    static base::Result<std::shared_ptr<const AdmissionConfig>> read(
        const AdmissionOptions& options);
};

}  // namespace apiserver
