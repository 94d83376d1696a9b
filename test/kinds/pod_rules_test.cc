// Rules of pods that need long texts, templates, or a look at what the server sets. All others are
// lines of test/data/kinds.

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/v1.h"
#include "api/kinds/core/pod_warnings.h"
#include "api/kinds/kind.h"

namespace kinds {
namespace {

namespace core = api::core;

template <class T = core::Pod>
T read(const std::string& yaml) {
    T out;
    const auto value = api::parse_yaml(yaml);
    EXPECT_TRUE(value && api::from_value(*value, &out)) << yaml;
    return out;
}

core::Pod made(const std::string& yaml) {
    core::Pod out = read(yaml);
    const auto& pods = api::resource_of<core::Pod>();
    out.mutable_metadata()->set_name("p");
    prepare_create(pods, &out);
    set_defaults(pods, &out);
    return out;
}

// Of a pod with one container that has `container` beside its name.
std::string fault(const std::string& container, const std::string& spec = "") {
    const auto pod =
        made(fmt::format("spec: {{containers: [{{name: c, image: i, {}}}], {}}}", container, spec));
    std::string out;
    for (const auto& error : validate_create(api::resource_of<core::Pod>(), pod))
        out += (out.empty() ? "" : " | ") + error.to_string().substr(error.path.size() + 2);
    return out;
}

std::string letters(std::size_t count) {
    return std::string(count, 'a');
}

std::string profile(const std::string& field, const std::string& name) {
    return fmt::format("securityContext: {{{}: {{{}}}}}", field, name);
}

TEST(PodRules, TextsAreOnlySoLong) {
    const auto armor = [](std::size_t length) {
        return fault(
            profile("appArmorProfile", "type: Localhost, localhostProfile: " + letters(length)));
    };
    EXPECT_EQ(armor(4095), "");
    EXPECT_EQ(armor(4096), "Too long: may not be more than 4095 bytes");
    const auto spec = [](std::size_t length) {
        return fault(profile("windowsOptions", "gmsaCredentialSpec: " + letters(length)));
    };
    EXPECT_EQ(spec(64 << 10), "");
    EXPECT_TRUE(spec((64 << 10) + 1).ends_with("gmsaCredentialSpec size must be under 64 KiB"));
    const auto user = [](const std::string& name) {
        return fault(profile("windowsOptions", "runAsUserName: '" + name + "'"));
    };
    EXPECT_TRUE(user(letters(256) + "\\a").ends_with("Domain length must be under 256 characters"));
    EXPECT_TRUE(user(letters(105)).ends_with("User length must not be longer than 104 characters"));
    const std::string searches = letters(63) + "." + letters(63) + "." + letters(63);
    std::string list = searches;
    for (int i = 0; i < 9; ++i)
        list += ", " + searches;
    EXPECT_EQ(fault("", "dnsConfig: {searches: [" + list + "]}"), "");
    const std::string claim =
        "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}";
    const auto annotation = [&](std::size_t length) {
        return fault("",
                     "volumes: [{name: v, ephemeral: {volumeClaimTemplate: {metadata: "
                     "{annotations: {a: " +
                         letters(length) + "}}, " + claim + "}}}]");
    };
    EXPECT_EQ(annotation((256 << 10) - 1), "");
    EXPECT_EQ(annotation(256 << 10), "Too long: may not be more than 262144 bytes");
    EXPECT_TRUE(fault("", "dnsConfig: {searches: [" + list + ", " + searches + "]}")
                    .ends_with("must not have more than 2048 characters (including spaces) in the "
                               "search list"));
}

TEST(PodRules, RestartsHaveOnlySoManyRules) {
    const auto rules = [](int count, int codes) {
        std::string values = "1", list;
        for (int i = 1; i < codes; ++i)
            values += ", 1";
        for (int i = 0; i < count; ++i)
            list += "{action: Restart, exitCodes: {operator: In, values: [" + values + "]}}, ";
        return fault("restartPolicy: Never, restartPolicyRules: [" + list + "]");
    };
    EXPECT_EQ(rules(20, 255), "");
    EXPECT_EQ(rules(21, 1), "Too many: 21: must have at most 20 items");
    EXPECT_EQ(rules(1, 256), "Too many: 256: must have at most 255 items");
}

TEST(PodRules, SignersHaveShortNames) {
    const auto signer = [](const std::string& name) {
        return fault("",
                     "volumes: [{name: v, projected: {sources: [{clusterTrustBundle: {path: a, "
                     "signerName: " +
                         name + "}}]}}]");
    };
    std::string domain = letters(62), path = letters(62);
    for (int i = 0; i < 3; ++i)
        domain += "." + letters(62);
    for (int i = 0; i < 5; ++i)
        path += "." + letters(62);
    EXPECT_EQ(signer(domain + "/a"), "");
    EXPECT_EQ(signer(domain + ".aa/a"), "Too long: may not be more than 253 bytes");
    EXPECT_EQ(signer(domain + "/" + path), "Too long: may not be more than 571 bytes");
}

TEST(PodRules, TheServerSetsWhatANewPodBeginsWith) {
    const auto pod = made(
        "metadata: {labels: {a: b}}\n"
        "status: {phase: Running, podIP: 10.0.0.1}\n"
        "spec: {containers: [{name: c, image: i}], serviceAccount: old, schedulingGates: "
        "[{name: g}], terminationGracePeriodSeconds: -3, topologySpreadConstraints: [{maxSkew: 1, "
        "topologyKey: t, whenUnsatisfiable: DoNotSchedule, matchLabelKeys: [a, x], labelSelector: "
        "{}}]}");
    EXPECT_EQ(pod.metadata().generation(), 1);
    EXPECT_EQ(api::to_json(pod.status()),
              R"({"phase":"Pending","conditions":[{"type":"PodScheduled","status":"False",)"
              R"("lastProbeTime":null,"lastTransitionTime":null,"reason":"SchedulingGated",)"
              R"("message":"Scheduling is blocked due to non-empty scheduling gates"}],)"
              R"("qosClass":"BestEffort"})");
    EXPECT_EQ(pod.spec().serviceaccountname(), "old");
    EXPECT_EQ(pod.spec().terminationgraceperiodseconds(), 1);
    EXPECT_EQ(api::to_json(pod.spec().topologyspreadconstraints(0).labelselector()),
              R"({"matchExpressions":[{"key":"a","operator":"In","values":["b"]}]})");
}

TEST(PodRules, TheSurenessOfResourcesIsSumOfContainers) {
    const auto qos = [](const std::string& spec) { return made(spec).status().qosclass(); };
    EXPECT_EQ(qos("spec: {containers: [{name: c}]}"), "BestEffort");
    EXPECT_EQ(qos("spec: {containers: [{name: c, resources: {requests: {cpu: 0}}}]}"),
              "BestEffort");
    EXPECT_EQ(qos("spec: {containers: [{name: c, resources: {limits: {cpu: 1, memory: 1Gi}}}]}"),
              "Guaranteed");
    EXPECT_EQ(qos("spec: {containers: [{name: c, resources: {limits: {cpu: 1, memory: 1Gi}}}, "
                  "{name: d}]}"),
              "Burstable");
    EXPECT_EQ(qos("spec: {containers: [{name: c}], resources: {limits: {cpu: 1, memory: 1Gi}}}"),
              "Guaranteed");
    EXPECT_EQ(qos("spec: {containers: [{name: c, resources: {requests: {cpu: 500m}}}], resources: "
                  "{limits: {cpu: 1, memory: 1Gi}}}"),
              "Burstable");
}

TEST(PodWarnings, TemplatesHaveThoseOfPods) {
    const auto pod_template = read<core::PodTemplateSpec>(
        "metadata: {annotations: {container.apparmor.security.beta.kubernetes.io/c: unconfined}}\n"
        "spec: {containers: [{name: c}], terminationGracePeriodSeconds: -1}");
    const Warnings expected{
        "spec.template.metadata.annotations[container.apparmor.security.beta.kubernetes.io/c]: "
        "deprecated since v1.30; use the \"appArmorProfile\" field instead",
        "spec.template.spec.terminationGracePeriodSeconds: must be >= 0; negative values are "
        "invalid and will be treated as 1"};
    EXPECT_EQ(template_warnings(pod_template, "spec.template"), expected);
}

TEST(PodWarnings, NodesHearOfAddressesOnce) {
    const auto pod = read("status: {podIPs: [{ip: 'FD00::1'}], hostIPs: [{ip: 10.0.0.1}]}");
    const core::Pod old;
    const Warnings expected{
        "status.podIPs[0].ip: IPv6 address \"FD00::1\" should be in RFC 5952 canonical format "
        "(\"fd00::1\")"};
    EXPECT_EQ(pod_warnings(pod, &old), expected);
    EXPECT_EQ(pod_warnings(pod, &pod), Warnings());
}

}  // namespace
}  // namespace kinds
