// Plug-ins of admission, on a cache.

#include <fmt/format.h>

#include <sstream>

#include "api/proto/core_v1_pod.pb.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/plugin.h"
#include "base/file.h"
#include "api/kinds/kind.h"
#include "api/schema/conversion/conversion.h"
#include "test/apiserver/object_fixture.h"
#include "test/support/source_root.h"

namespace apiserver {
namespace {

class AdmissionTest : public ObjectTest {
  protected:
    static constexpr const char* kPod =
        "apiVersion: v1\nkind: Pod\nmetadata: {name: p, namespace: 'n'}\nspec: ";

    AdmissionTest() {
        have("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: 'n'}}");
        have(
            "{apiVersion: v1, kind: ServiceAccount, metadata: {name: quiet, namespace: 'n'}, "
            "automountServiceAccountToken: false, imagePullSecrets: [{name: pull}]}");
    }
    // The pod with its account, or why it is refused.
    std::string account(const std::string& spec, bool tokens = true) {
        std::shared_ptr<api::Message> pod = object(kPod + spec);
        auto done = run(admit_service_account(caches_, pod, tokens));
        if (done) done = run(check_service_account(caches_, pod, false));
        return done ? api::to_json(*pod) : error_of(done);
    }
};

bool has(const std::string& text, std::string_view part) {
    return text.find(part) != std::string::npos;
}

TEST(AdmissionTable, PluginsRunWhereUpstreamsDo) {
    std::map<std::string, unsigned> operations;  // by "PLUGIN PHASE RESOURCE"
    for (const Plugin& plugin : all_plugins())
        if (!plugin.name.empty())
            operations[fmt::format(
                "{} {} {}{}{}", plugin.name, plugin.at_end ? "validating" : "mutating",
                plugin.of == nullptr ? "*" : api::resource_of(plugin.of).plural,
                plugin.part.empty() ? "" : "/", plugin.part)] |= plugin.on;
    std::string ours;
    for (const auto& [cell, on] : operations)
        ours += fmt::format("{}{}{}{}\n", cell, (on & Plugin::kCreate) != 0 ? " CREATE" : "",
                            (on & Plugin::kUpdate) != 0 ? " UPDATE" : "",
                            (on & Plugin::kDelete) != 0 ? " DELETE" : "");
    std::istringstream file(base::read_file(source_root() + "/test/data/admission_plugins.txt").value());
    std::string upstream;
    for (std::string line; std::getline(file, line);)
        if (!line.empty() && !line.starts_with('#')) upstream += line + "\n";
    EXPECT_EQ(ours, upstream);
}

// From the status strategies in upstream's pkg/registry.
TEST(AdmissionTable, StatusChangesOnlyTheMetadataThatUpstreamAllows) {
    std::map<std::string, std::set<std::string_view>> by_changes;
    for (const auto& resource : api::all_resources()) {
        if (resource.subresource("status") == nullptr) continue;
        const auto& stored = api::stored_as(resource);
        const auto written = api::clone(stored.prototype());
        auto* m = api::mutable_meta(written.get());
        (*m->mutable_labels())["a"] = (*m->mutable_annotations())["a"] = "b";
        m->add_finalizers("example.com/a");
        m->add_ownerreferences()->set_uid("a");
        kinds::prepare_update(stored, written.get(), stored.prototype(), "status");
        by_changes[fmt::format("{}{}{}{}", m->labels().contains("a") ? "labels " : "",
                               m->annotations().contains("a") ? "annotations " : "",
                               m->finalizers().empty() ? "" : "finalizers ",
                               m->ownerreferences().empty() ? "" : "owners")]
            .insert(resource.plural);
    }
    const decltype(by_changes) upstream{
        {"",
         {"apiservices", "csinodes", "devicetaintrules", "flowschemas", "podcertificaterequests",
          "prioritylevelconfigurations", "resourceclaims", "servicecidrs",
          "storageversionmigrations", "validatingadmissionpolicies", "volumeattachments"}},
        {"annotations finalizers owners", {"deployments"}},
        {"labels annotations finalizers ", {"pods"}},
        {"labels annotations finalizers owners",
         {"certificatesigningrequests", "cronjobs", "customresourcedefinitions", "daemonsets",
          "horizontalpodautoscalers", "ingresses", "jobs", "namespaces", "nodes",
          "persistentvolumeclaims", "persistentvolumes", "poddisruptionbudgets", "replicasets",
          "replicationcontrollers", "resourcequotas", "services", "statefulsets"}}};
    EXPECT_EQ(by_changes, upstream);
}

TEST_F(AdmissionTest, EveryContainerGetsTheToken) {
    const auto pod = account(
        "{initContainers: [{name: i}], containers: [{name: a}, {name: b, volumeMounts: "
        "[{name: mine, mountPath: /var/run/secrets/kubernetes.io/serviceaccount}]}]}");
    EXPECT_PRED2(has, pod, R"("serviceAccountName":"default")");
    EXPECT_PRED2(
        has, pod,
        R"("projected":{"sources":[{"serviceAccountToken":{"expirationSeconds":3607,"path":"token"}},)"
        R"({"configMap":{"name":"kube-root-ca.crt","items":[{"key":"ca.crt","path":"ca.crt"}]}},)"
        R"({"downwardAPI":{"items":[{"path":"namespace","fieldRef":{"apiVersion":"v1","fieldPath":"metadata.namespace"}}]}}],"defaultMode":420}})");
    // The volume and two mounts: what is at that place already stays.
    const std::string name = R"("name":"kube-api-access-)";
    int times = 0;
    for (auto at = pod.find(name); at != pod.npos; at = pod.find(name, at + 1))
        ++times;
    EXPECT_EQ(times, 3);
}

TEST_F(AdmissionTest, WhoWantsNoTokenGetsNone) {
    const std::string containers = "containers: [{name: a}]";
    EXPECT_FALSE(has(account("{automountServiceAccountToken: false, " + containers + "}"),
                     "kube-api-access"));
    const auto quiet = account("{serviceAccountName: quiet, " + containers + "}");
    EXPECT_FALSE(has(quiet, "kube-api-access"));
    EXPECT_PRED2(has, quiet, R"("imagePullSecrets":[{"name":"pull"}])");
    EXPECT_PRED2(has,
                 account("{serviceAccountName: quiet, automountServiceAccountToken: true, " +
                         containers + "}"),
                 "kube-api-access");
    EXPECT_FALSE(has(account("{" + containers + "}", false), "kube-api-access")) << "no keys";
}

TEST_F(AdmissionTest, AnAccountMayLimitItsPodsToItsSecrets) {
    have(
        "{apiVersion: v1, kind: ServiceAccount, metadata: {name: strict, namespace: 'n', "
        "annotations: {kubernetes.io/enforce-mountable-secrets: 'true'}}, secrets: [{name: s}]}");
    const auto of = [&](const std::string& fields) {
        const auto told = account("{serviceAccountName: strict, " + fields + "}");
        return has(told, "forbidden") ? told.substr(std::string("pods \"p\" is forbidden: ").size())
                                      : "";
    };
    const std::string end = " is not allowed because service account strict does not reference ";
    EXPECT_EQ(of("volumes: [{name: v, secret: {secretName: s}}]"), "");
    EXPECT_EQ(of("volumes: [{name: v, secret: {secretName: t}}]"),
              "volume with secret.secretName=\"t\"" + end + "that secret");
    EXPECT_EQ(of("containers: [{name: a, envFrom: [{secretRef: {name: t}}]}]"),
              "container a with envFrom referencing secret.secretName=\"t\"" + end + "that secret");
    EXPECT_EQ(
        of("initContainers: [{name: a, env: [{name: e, valueFrom: {secretKeyRef: {name: t, "
           "key: k}}}]}]"),
        "init container a with envVar e referencing secret.secretName=\"t\"" + end + "that secret");
    EXPECT_EQ(of("imagePullSecrets: [{name: s}]"),
              "imagePullSecrets[0].name=\"s\"" + end + "that imagePullSecret");
    const auto pod = object(std::string(kPod) +
                            "{serviceAccountName: strict, ephemeralContainers: [{name: d, envFrom: "
                            "[{secretRef: {name: t}}]}]}");
    EXPECT_PRED2(has, error_of(run(check_service_account(caches_, api::clone(*pod), true))),
                 "ephemeral container d with envFrom");
}

TEST_F(AdmissionTest, AnUnknownAccountIsRefused) {
    EXPECT_EQ(account("{serviceAccountName: nobody, containers: [{name: a}]}"),
              "pods \"p\" is forbidden: error looking up service account n/nobody: "
              "serviceaccount \"nobody\" not found");
}

// The controller that makes it may be a moment behind.
TEST_F(AdmissionTest, TheDefaultAccountOfANewNamespaceIsWaitedFor) {
    std::shared_ptr<api::Message> pod =
        object("{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: new}}");
    base::Timer timer(loop_);
    timer.after(base::Millis(100), [this] {
        have("{apiVersion: v1, kind: ServiceAccount, metadata: {name: default, namespace: new}}");
    });
    EXPECT_EQ(error_of(run(admit_service_account(caches_, pod, true))), "");
}

TEST_F(AdmissionTest, AMirrorPodGetsAtNothing) {
    auto mirror = [&](const std::string& spec) {
        std::shared_ptr<api::Message> pod = object(
            "{apiVersion: v1, kind: Pod, metadata: {name: p, namespace: 'n', annotations: "
            "{kubernetes.io/config.mirror: x}}, spec: " +
            spec + "}");
        const auto done = run(admit_service_account(caches_, pod, true));
        return done ? std::string(has(api::to_json(*pod), "default") ? "changed" : "")
                    : error_of(done).substr(std::string("pods \"p\" is forbidden: ").size());
    };
    EXPECT_EQ(mirror("{containers: [{name: a}]}"), "");
    EXPECT_EQ(mirror("{serviceAccountName: quiet}"),
              "a mirror pod may not reference service accounts");
    for (const char* spec : {"{volumes: [{name: v, secret: {secretName: s}}]}",
                             "{volumes: [{name: v, projected: {sources: [{secret: {name: s}}]}}]}",
                             "{containers: [{name: a, envFrom: [{secretRef: {name: s}}]}]}",
                             "{containers: [{name: a, env: [{name: e, valueFrom: {secretKeyRef: "
                             "{name: s, key: k}}}]}]}"})
        EXPECT_EQ(mirror(spec), "a mirror pod may not reference secrets") << spec;
    EXPECT_EQ(
        mirror("{volumes: [{name: v, projected: {sources: [{serviceAccountToken: {path: t}}]}}]}"),
        "a mirror pod may not use ServiceAccountToken volume projections");
}

class PriorityTest : public AdmissionTest {
  protected:
    // "priority policy class", or why it is refused.
    std::string priority(const std::string& spec) {
        std::shared_ptr<api::Message> pod = object(kPod + spec);
        const auto done = run(admit_priority(caches_, pod));
        if (!done) return error_of(done);
        const auto& out = api::as<api::core::Pod>(*pod).spec();
        return fmt::format("{} {} {}", out.priority(), out.preemptionpolicy(),
                           out.priorityclassname());
    }
    void have_class(const std::string& fields) {
        have("{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, " + fields + "}");
    }
};

TEST_F(PriorityTest, IsThatOfTheClass) {
    have_class("metadata: {name: high}, value: 1000, preemptionPolicy: Never");
    EXPECT_EQ(priority("{}"), "0 PreemptLowerPriority ");
    EXPECT_EQ(priority("{priorityClassName: high}"), "1000 Never high");
    EXPECT_EQ(priority("{priorityClassName: high, priority: 1000}"), "1000 Never high");
    EXPECT_EQ(priority("{priorityClassName: none}"),
              "pods \"p\" is forbidden: no PriorityClass with name none was found");
    EXPECT_PRED2(has, priority("{priorityClassName: high, priority: 7}"), "computed 1000 from");
    EXPECT_PRED2(has, priority("{priority: 7}"), "computed 0 from");
    EXPECT_PRED2(has, priority("{priorityClassName: high, preemptionPolicy: PreemptLowerPriority}"),
                 "computed Never from");
}

TEST_F(PriorityTest, ThereIsOneDefault) {
    have_class("metadata: {name: usual}, value: 5, globalDefault: true");
    EXPECT_EQ(priority("{}"), "5 PreemptLowerPriority usual");
    const auto other = [](const char* name) {
        return object(std::string("{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, "
                                  "globalDefault: true, metadata: {name: ") +
                      name + "}}");
    };
    EXPECT_EQ(error_of(admit_priority_class(caches_, *other("usual"))), "");
    EXPECT_PRED2(has, error_of(admit_priority_class(caches_, *other("second"))),
                 "PriorityClass usual is already marked as default. Only one default can exist");
}

class LimitsTest : public AdmissionTest {
  protected:
    void have_limits(const std::string& items) {
        have(
            "{apiVersion: v1, kind: LimitRange, metadata: {name: l, namespace: 'n'}, spec: "
            "{limits: " +
            items + "}}");
    }
    // The object with what is added to it, or why it is refused.
    std::string limited(const std::string& yaml) {
        const auto o = object(yaml);
        const auto& resource = api::resource_of(o->GetDescriptor());
        if (resource.kind == "Pod") set_limit_defaults(caches_, o.get());
        const auto done = check_limits(caches_, resource, *o);
        return done ? api::to_json(*o) : error_of(done);
    }
    std::string pod(const std::string& resources) {
        return limited(std::string(kPod) + "{containers: [{name: c, resources: " + resources +
                       "}]}");
    }
};

TEST_F(LimitsTest, FillWhatIsMissing) {
    EXPECT_FALSE(has(pod("{}"), "limit-ranger")) << "there are none";
    have_limits("[{type: Container, default: {cpu: '1', memory: 1Gi}, defaultRequest: {cpu: 1m}}]");
    const auto filled = pod("{limits: {cpu: '2'}}");
    EXPECT_PRED2(has, filled,
                 R"("resources":{"limits":{"cpu":"2","memory":"1Gi"},"requests":{"cpu":"1m"}})");
    EXPECT_PRED2(has, filled, "LimitRanger plugin set: cpu request for container c; memory limit");
}

TEST_F(LimitsTest, RefuseTooMuchAndTooLittle) {
    have_limits(
        "[{type: Container, min: {cpu: 100m}, max: {cpu: '1'}, maxLimitRequestRatio: {cpu: '4'}}]");
    const std::string refused = "pods \"p\" is forbidden: ";
    EXPECT_PRED2(has, pod("{requests: {cpu: 500m}, limits: {cpu: '1'}}"), "500m");
    EXPECT_EQ(pod("{requests: {cpu: 50m}, limits: {cpu: 200m}}"),
              refused + "minimum cpu usage per Container is 100m, but request is 50m");
    EXPECT_EQ(pod("{requests: {cpu: '1'}, limits: {cpu: '2'}}"),
              refused + "maximum cpu usage per Container is 1, but limit is 2");
    EXPECT_EQ(pod("{requests: {cpu: 100m}, limits: {cpu: '1'}}"),
              refused +
                  "cpu max limit to request ratio per Container is 4, but provided ratio is "
                  "10.000000");
    EXPECT_EQ(pod("{requests: {cpu: '1'}}"),
              refused +
                  "[maximum cpu usage per Container is 1.  No limit is specified, cpu max limit to "
                  "request ratio per Container is 4, but no limit is specified or limit is 0]");
}

// Containers together; one that prepares the pod counts where it needs more than they do.
TEST_F(LimitsTest, CountAPodAsAWhole) {
    have_limits("[{type: Pod, max: {memory: 3Gi}}]");
    const auto of = [&](const char* before, const char* first, const char* second) {
        return limited(fmt::format(
            "{}{{initContainers: [{{name: i, resources: {{limits: {{memory: {}}}}}}}], containers: "
            "[{{name: a, resources: {{limits: {{memory: {}}}}}}}, {{name: b, resources: {{limits: "
            "{{memory: {}}}}}}}]}}",
            kPod, before, first, second));
    };
    EXPECT_FALSE(has(of("3Gi", "1Gi", "2Gi"), "forbidden"));
    EXPECT_PRED2(has, of("1Gi", "2Gi", "2Gi"),
                 "maximum memory usage per Pod is 3Gi, but limit is 4Gi");
    EXPECT_PRED2(has, of("5Gi", "1Gi", "1Gi"), "but limit is 5Gi");
}

TEST_F(LimitsTest, HoldForClaims) {
    have_limits("[{type: PersistentVolumeClaim, min: {storage: 1Gi}, max: {storage: 5Gi}}]");
    const auto claim = [&](const char* size) {
        return limited(
            fmt::format("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: v, "
                        "namespace: 'n'}}, spec: {{resources: {{requests: {{storage: {}}}}}}}}}",
                        size));
    };
    EXPECT_FALSE(has(claim("2Gi"), "forbidden"));
    EXPECT_EQ(claim("9Gi"),
              "persistentvolumeclaims \"v\" is forbidden: maximum storage usage per "
              "PersistentVolumeClaim is 5Gi, but request is 9Gi");
}

}  // namespace
}  // namespace apiserver
