#include "api/kinds/core/pod_spec.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include "api/codec/json.h"
#include "api/names.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/ungated.h"
#include "api/kinds/addresses.h"
#include "api/kinds/core/annotations.h"
#include "api/kinds/core/containers.h"
#include "api/kinds/core/placement.h"
#include "api/kinds/core/resources.h"
#include "api/kinds/core/security.h"
#include "api/kinds/core/volumes.h"
#include "api/kinds/core/windows.h"
#include "api/kinds/go_json.h"
#include "api/kinds/shared.h"

namespace kinds {

namespace core = api::core;

namespace {

// --- names

// Of search lists: as a DNS subdomain, but that labels may have underscores.
std::string bad_search(std::string_view text) {
    constexpr std::size_t kLongest = 253;
    static const re2::RE2 kPattern(
        R"(_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*)");
    if (text.size() > kLongest) return "must be no more than 253 characters";
    if (re2::RE2::FullMatch(std::string(text), kPattern)) return {};
    return "a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, "
           "'_', "
           "'-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', "
           "regex used for validation is "
           "'_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?(\\._?[a-z0-9]([-_a-z0-9]*[a-z0-9])?)*')";
}

void check_dns(const core::PodSpec& spec, const Place& at) {
    constexpr std::size_t kNameservers = 3, kSearches = 32, kSearchBytes = 2048;
    const Place config = at / "dnsConfig";
    const auto& dns = spec.dnsconfig();
    const auto count = [](const auto& list) { return static_cast<std::size_t>(list.size()); };
    if (spec.dnspolicy() == "None") {
        if (!spec.has_dnsconfig())
            return config.required("must provide `dnsConfig` when `dnsPolicy` is None");
        if (dns.nameservers().empty())
            return (config / "nameservers")
                .required("must provide at least one DNS nameserver when `dnsPolicy` is None");
    }
    const auto shown = [](const auto& list) {
        return api::json_text(boost::json::array(list.begin(), list.end()));
    };
    if (count(dns.nameservers()) > kNameservers)
        (config / "nameservers")
            .invalid_json(shown(dns.nameservers()), "must not have more than 3 nameservers");
    for (int i = 0; i < dns.nameservers_size(); ++i)
        (config / "nameservers")[i].obeys(dns.nameservers(i), bad_legacy_ip);
    if (count(dns.searches()) > kSearches)
        (config / "searches")
            .invalid_json(shown(dns.searches()), "must not have more than 32 search paths");
    std::size_t bytes = 0;
    for (const auto& search : dns.searches())
        bytes += search.size() + 1;
    if (bytes > kSearchBytes + 1)
        (config / "searches")
            .invalid_json(shown(dns.searches()),
                          "must not have more than 2048 characters (including spaces) in the "
                          "search list");
    for (int i = 0; i < dns.searches_size(); ++i) {
        std::string_view search = dns.searches(i);
        if (search == ".") continue;
        if (search.ends_with('.')) search.remove_suffix(1);
        (config / "searches")[i].obeys(search, bad_search);
    }
    for (int i = 0; i < dns.options_size(); ++i)
        if (dns.options(i).name().empty()) (config / "options")[i].required("must not be empty");
}

void check_override(const core::PodSpec& spec, const Place& at) {
    constexpr std::size_t kLongest = 64;
    if (!spec.has_hostnameoverride()) return;
    if (spec.sethostnameasfqdn())
        at.forbidden("may not be specified when setHostnameAsFQDN is true");
    if (spec.hostnetwork()) at.forbidden("may not be specified when hostNetwork is true");
    if (spec.hostnameoverride().size() > kLongest) at.too_long(kLongest);
    at.obeys(spec.hostnameoverride(), api::bad_dns1123_subdomain);
}

void check_aliases(const core::PodSpec& spec, const Place& at) {
    for (int i = 0; i < spec.hostaliases_size(); ++i) {
        const auto& alias = spec.hostaliases(i);
        (at[i] / "ip").obeys(alias.ip(), bad_legacy_ip);
        for (int k = 0; k < alias.hostnames_size(); ++k)
            (at[i] / "hostnames")[k].obeys(alias.hostnames(k), api::bad_dns1123_subdomain);
    }
}

// --- the rest

void check_gates(const core::PodSpec& spec, const Place& at) {
    for (int i = 0; i < spec.readinessgates_size(); ++i)
        ((at / "readinessGates")[i] / "conditionType")
            .obeys(spec.readinessgates(i).conditiontype(), api::bad_qualified_name);
    std::set<std::string_view> names;
    for (int i = 0; i < spec.schedulinggates_size(); ++i) {
        const Place one = (at / "schedulingGates")[i];
        one.obeys(spec.schedulinggates(i).name(), api::bad_qualified_name);
        if (!names.insert(spec.schedulinggates(i).name()).second)
            one.duplicate(spec.schedulinggates(i).name());
    }
}

// `m`: the pod's; null: of a template.
void check_claims(const core::PodSpec& spec, const api::meta::ObjectMeta* m, const Place& at) {
    const bool is_mirror = m != nullptr && m->annotations().contains(kMirrorPod);
    std::set<std::string_view> names;
    for (int i = 0; i < spec.resourceclaims_size(); ++i) {
        const auto& claim = spec.resourceclaims(i);
        const Place one = at[i];
        if ((one / "name").needs(claim.name(), api::bad_dns1123_label) &&
            !names.insert(claim.name()).second)
            (one / "name").duplicate(claim.name());
        if (is_mirror)
            Place("[]", at.errors()).forbidden("static pods do not support resource claims");
        const auto refuse = [&](const char* why) { one.invalid_json(go_json(claim), why); };
        if (claim.has_resourceclaimname() && claim.has_resourceclaimtemplatename())
            refuse(
                "at most one of `resourceClaimName` or `resourceClaimTemplateName` may be "
                "specified");
        if (!claim.has_resourceclaimname() && !claim.has_resourceclaimtemplatename())
            refuse("must specify one of: `resourceClaimName`, `resourceClaimTemplateName`");
        if (claim.has_resourceclaimname())
            (one / "resourceClaimName")
                .obeys(claim.resourceclaimname(), api::bad_dns1123_subdomain);
        if (claim.has_resourceclaimtemplatename())
            (one / "resourceClaimTemplateName")
                .obeys(claim.resourceclaimtemplatename(), api::bad_dns1123_subdomain);
    }
}

void check_lone_fields(const core::PodSpec& spec, const Place& at) {
    const auto obeys = [&at](const std::string& text, const char* field, Place::Rule bad) {
        if (!text.empty()) (at / field).obeys(text, bad);
    };
    obeys(spec.serviceaccountname(), "serviceAccountName", api::bad_dns1123_subdomain);
    obeys(spec.nodename(), "nodeName", api::bad_dns1123_subdomain);
    if (spec.has_activedeadlineseconds())
        (at / "activeDeadlineSeconds").is_within(spec.activedeadlineseconds(), 1, kMostId);
    obeys(spec.hostname(), "hostname", api::bad_dns1123_label);
    obeys(spec.subdomain(), "subdomain", api::bad_dns1123_label);
    check_override(spec, at / "hostnameOverride");
    check_tolerations(spec.tolerations(), at / "tolerations");
    check_aliases(spec, at / "hostAliases");
    obeys(spec.priorityclassname(), "priorityClassName", api::bad_dns1123_subdomain);
    if (spec.has_runtimeclassname())
        (at / "runtimeClassName").obeys(spec.runtimeclassname(), api::bad_dns1123_subdomain);
    if (spec.has_preemptionpolicy())
        (at / "preemptionPolicy")
            .needs_one_of(spec.preemptionpolicy(), {"PreemptLowerPriority", "Never"});
    for (const auto name : names_of(spec.overhead()))
        check_container_resource(name, spec.overhead().at(std::string(name)),
                                 (at / "overhead" / "limits").key(name));
}

// The order is upstream's: people read the first line. `m`: the pod's; null: of a template.
void check_spec(CheckedPod pod, const Place& at, const api::meta::ObjectMeta* m) {
    const core::PodSpec& spec = pod.spec;
    check_pod_volumes(&pod, at, m == nullptr ? "" : m->name());
    check_claims(spec, m, at / "resourceClaims");
    for (const auto& claim : spec.resourceclaims())
        if (!claim.name().empty()) pod.claims.insert(claim.name());
    check_containers(pod, at);
    check_pod_level_resources(spec, at / "resources", pod.claims);
    check_host_network(pod, at);
    (at / "restartPolicy").needs_one_of(spec.restartpolicy(), {"Always", "OnFailure", "Never"});
    const bool has_dns_policy =
        (at / "dnsPolicy")
            .needs_one_of(spec.dnspolicy(),
                          {"ClusterFirstWithHostNet", "ClusterFirst", "Default", "None"});
    check_labels(spec.nodeselector(), at / "nodeSelector");
    check_pod_security(spec, at);
    if (spec.has_affinity()) check_affinity(spec.affinity(), at / "affinity");
    if (has_dns_policy) check_dns(spec, at);
    check_gates(spec, at);
    check_spread(spec, at / "topologySpreadConstraints");
    check_host_process(spec, at);
    check_host_users(spec, at);
    check_lone_fields(spec, at);
    check_os(spec, at);
}

}  // namespace

void check_tolerations(const google::protobuf::RepeatedPtrField<core::Toleration>& tolerations,
                       const Place& at) {
    for (int i = 0; i < tolerations.size(); ++i) {
        const auto& t = tolerations[i];
        const Place one = at[i];
        if (!t.key().empty()) (one / "key").obeys(t.key(), api::bad_qualified_name);
        if (t.key().empty() && t.operator_() != "Exists")
            (one / "operator")
                .invalid(t.operator_(),
                         "operator must be Exists when `key` is empty, which means \"match all "
                         "values and all keys\"");
        if (t.has_tolerationseconds() && t.effect() != "NoExecute")
            (one / "effect")
                .invalid(t.effect(), "effect must be 'NoExecute' when `tolerationSeconds` is set");
        if (t.operator_().empty() || t.operator_() == "Equal") {
            (one / "operator").obeys(t.value(), api::bad_label_value);
        } else if (t.operator_() == "Exists") {
            if (!t.value().empty())
                (one / "operator")
                    .invalid(t.value(), "value must be empty when `operator` is 'Exists'");
        } else if ((t.operator_() == "Lt" || t.operator_() == "Gt") &&
                   api::has_change("TolerationOperatorsListed")) {
            // Upstream lists them, though their feature gate is off.
            (one / "operator").not_supported(t.operator_(), {"Equal", "Exists", "Lt", "Gt"});
        } else {
            (one / "operator").not_supported(t.operator_(), {"Equal", "Exists"});
        }
        if (!t.effect().empty())
            (one / "effect").is_one_of(t.effect(), {"NoSchedule", "PreferNoSchedule", "NoExecute"});
    }
}

void check_pod(const core::Pod& pod, const Place& at) {
    const Place spec = at / "spec";
    check_pod_annotations(pod.metadata().annotations(), pod.spec(),
                          at / "metadata" / "annotations");
    check_spec({pod.spec(), false, {}, {}}, spec, &pod.metadata());
    (spec / "terminationGracePeriodSeconds")
        .is_not_negative(pod.spec().terminationgraceperiodseconds());
}

void check_template(const core::PodTemplateSpec& pod_template, const Place& at,
                    const std::set<std::string>& claimed) {
    const auto& annotations = pod_template.metadata().annotations();
    check_labels(pod_template.metadata().labels(), at / "labels");
    check_annotation_keys(annotations, at / "annotations");
    check_pod_annotations(annotations, pod_template.spec(), at / "annotations");
    CheckedPod pod{pod_template.spec(), true, {}, {}};
    for (const auto& name : claimed)
        pod.volumes.emplace(name, nullptr);
    check_spec(std::move(pod), at / "spec", nullptr);
    check_profiles_agree(annotations, pod_template.spec(), at / "spec");
    if (!pod_template.spec().ephemeralcontainers().empty())
        (at / "spec" / "ephemeralContainers")
            .forbidden("ephemeral containers not allowed in pod template");
}

}  // namespace kinds
