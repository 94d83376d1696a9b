// The codecs and patches, on a running pod of a Deployment.

#include <benchmark/benchmark.h>

#include "api/codec/envelope.h"
#include "api/codec/json.h"
#include "api/codec/yaml.h"
#include "api/object.h"
#include "api/patch/patch.h"
#include "api/proto/core_v1_pod.pb.h"
#include "api/sections.h"
#include "api/shared_spec.h"
#include "api/util.h"

namespace api {
namespace {

constexpr std::string_view kPodYaml = R"(apiVersion: v1
kind: Pod
metadata:
  name: web-7c9d8b6f54-x2k4p
  generateName: web-7c9d8b6f54-
  namespace: shop
  uid: 5f0c1a52-8f0e-4c57-9d0b-3a1e6b7c2d90
  resourceVersion: "184467"
  creationTimestamp: "2025-03-01T10:00:00Z"
  labels: {app: web, tier: frontend, app.kubernetes.io/version: 1.2.3, pod-template-hash: 7c9d8b6f54}
  annotations: {prometheus.io/scrape: "true", prometheus.io/port: "8080"}
  ownerReferences:
  - {apiVersion: apps/v1, kind: ReplicaSet, name: web-7c9d8b6f54, controller: true,
     blockOwnerDeletion: true, uid: 0b6f3c1e-2a4d-4e8f-a1c3-9d7e5f2b8a64}
spec:
  containers:
  - name: main
    image: registry.example/shop/web:v1.2.3
    imagePullPolicy: IfNotPresent
    args: [--config=/etc/app/app.yaml, --log-format=json]
    ports: [{name: http, containerPort: 8080, protocol: TCP}]
    env:
    - {name: DATABASE_HOST, value: postgres.shop.svc.cluster.local}
    - {name: POD, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
    - {name: PASSWORD, valueFrom: {secretKeyRef: {name: web, key: password}}}
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {memory: 256Mi}}
    readinessProbe: {httpGet: {path: /readyz, port: http, scheme: HTTP}, periodSeconds: 10,
                     timeoutSeconds: 1, successThreshold: 1, failureThreshold: 3}
    livenessProbe: {httpGet: {path: /livez, port: 8080, scheme: HTTP}, periodSeconds: 10,
                    timeoutSeconds: 1, successThreshold: 1, failureThreshold: 3}
    securityContext: {runAsNonRoot: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
    terminationMessagePath: /dev/termination-log
    terminationMessagePolicy: File
    volumeMounts:
    - {name: config, mountPath: /etc/app}
    - {name: kube-api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  dnsPolicy: ClusterFirst
  nodeName: worker-17
  restartPolicy: Always
  schedulerName: default-scheduler
  serviceAccountName: web
  terminationGracePeriodSeconds: 30
  tolerations:
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  volumes:
  - {name: config, configMap: {name: web, defaultMode: 420}}
  - name: kube-api-access
    projected:
      defaultMode: 420
      sources:
      - serviceAccountToken: {path: token, expirationSeconds: 3607}
      - configMap: {name: kube-root-ca.crt, items: [{key: ca.crt, path: ca.crt}]}
      - downwardAPI: {items: [{path: namespace, fieldRef: {fieldPath: metadata.namespace}}]}
status:
  phase: Running
  qosClass: Burstable
  hostIP: 192.0.2.17
  podIP: 10.244.17.42
  podIPs: [{ip: 10.244.17.42}]
  startTime: "2025-03-01T10:00:00Z"
  conditions:
  - {type: Initialized, status: "True", lastTransitionTime: "2025-03-01T10:00:00Z"}
  - {type: Ready, status: "True", lastTransitionTime: "2025-03-01T10:00:05Z"}
  - {type: ContainersReady, status: "True", lastTransitionTime: "2025-03-01T10:00:05Z"}
  - {type: PodScheduled, status: "True", lastTransitionTime: "2025-03-01T10:00:00Z"}
  containerStatuses:
  - name: main
    image: registry.example/shop/web:v1.2.3
    imageID: registry.example/shop/web@sha256:9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    containerID: containerd://60303ae22b998861bce3b28f33eec1be758a213c86c93c076dbe9f558c11c752
    ready: true
    started: true
    restartCount: 0
    state: {running: {startedAt: "2025-03-01T10:00:03Z"}}
)";

// One pod in each of its forms.
struct SamplePod {
    SamplePod() {
        JsonProblems problems;
        CHECK(from_value(parse_yaml(kPodYaml).value(), &message, &type, &problems));
        CHECK(problems.empty(), "{}", problems.front());
        json = to_json(message, type);
        yaml = to_yaml(to_value(message, type));
        protobuf = encode_envelope(type, message);
    }

    core::Pod message;
    TypeMeta type;
    std::string json;
    std::string yaml;  // in block style, as kubectl prints it
    std::string protobuf;
};

// `write` returns the pod's encoding. The order of a map's entries may vary, but not the size.
template <class Write>
void encode_pod(benchmark::State& state, std::string SamplePod::*form, Write write) {
    const SamplePod sample;
    for (auto _ : state)
        CHECK(write(sample.message, sample.type).size() == (sample.*form).size());
    state.SetBytesProcessed(state.iterations() * std::ssize(sample.*form));
}

void read_json(std::string_view text, core::Pod* pod) {
    CHECK(from_json(text, pod));
}

void read_protobuf(std::string_view bytes, core::Pod* pod) {
    const std::string_view raw = decode_envelope(bytes).value().raw;
    CHECK(pod->ParseFromArray(raw.data(), static_cast<int>(raw.size())) && canonicalize(pod));
}

void read_yaml(std::string_view text, core::Pod* pod) {
    CHECK(from_value(parse_yaml(text).value(), pod));
}

void decode_pod(benchmark::State& state, std::string SamplePod::*form,
                void (*read)(std::string_view, core::Pod*)) {
    const SamplePod sample;
    core::Pod last;
    for (auto _ : state) {
        core::Pod pod;
        read(sample.*form, &pod);
        last.Swap(&pod);
    }
    CHECK(to_json(last, sample.type) == sample.json);
    state.SetBytesProcessed(state.iterations() * std::ssize(sample.*form));
}

// From message to message, with a patch that changes the image and the Ready condition.
template <class Apply>
void patch_pod(benchmark::State& state, std::string_view patch, Apply apply) {
    const SamplePod sample;
    core::Pod patched;
    for (auto _ : state) {
        const auto result = apply(to_value(sample.message), parse_json(patch).value());
        CHECK(result && from_value(*result, &patched));
    }
    core::Pod expected = sample.message;
    expected.mutable_spec()->mutable_containers(0)->set_image("web:v2");
    expected.mutable_status()->mutable_conditions(1)->set_status("False");
    CHECK(to_json(patched) == to_json(expected));
}

// What the watch cache does with a replica of a pod that it holds.
void split_pod(benchmark::State& state) {
    const std::string bytes = stable_bytes(SamplePod().message);
    const auto replica = Sections::of_message(*core::Pod::descriptor(), bytes);
    for (auto _ : state)
        CHECK(Sections::of_message(*core::Pod::descriptor(), bytes).value().spec() ==
              replica.value().spec());
}

// The same with a revision that has only a new status.
void split_revision(benchmark::State& state) {
    core::Pod pod = SamplePod().message;
    const auto previous = Sections::of_message(*core::Pod::descriptor(), stable_bytes(pod)).value();
    pod.mutable_status()->set_phase("Succeeded");
    const std::string bytes = stable_bytes(pod);
    for (auto _ : state)
        CHECK(Sections::of_message(*core::Pod::descriptor(), bytes, &previous).value().spec() ==
              previous.spec());
}

void join_pod(benchmark::State& state) {
    const std::string bytes = stable_bytes(SamplePod().message);
    const auto sections = Sections::of_message(*core::Pod::descriptor(), bytes).value();
    for (auto _ : state)
        CHECK(sections.join(184467) == bytes);
}

// A revision whose spec has been decoded before.
void decode_revision(benchmark::State& state) {
    const std::string bytes = stable_bytes(SamplePod().message);
    const auto first = decode_shared(core::Pod::default_instance(), bytes);
    for (auto _ : state)
        CHECK(shares_spec(*first, *decode_shared(core::Pod::default_instance(), bytes)));
}

}  // namespace

BENCHMARK(split_pod);
BENCHMARK(split_revision);
BENCHMARK(join_pod);
BENCHMARK(decode_revision);

BENCHMARK_CAPTURE(encode_pod, json, &SamplePod::json,
                  [](const auto& pod, const auto& type) { return to_json(pod, type); });
BENCHMARK_CAPTURE(encode_pod, protobuf, &SamplePod::protobuf,
                  [](const auto& pod, const auto& type) { return encode_envelope(type, pod); });
BENCHMARK_CAPTURE(encode_pod, yaml, &SamplePod::yaml,
                  [](const auto& pod, const auto& type) { return to_yaml(to_value(pod, type)); });
BENCHMARK_CAPTURE(decode_pod, json, &SamplePod::json, read_json);
BENCHMARK_CAPTURE(decode_pod, protobuf, &SamplePod::protobuf, read_protobuf);
BENCHMARK_CAPTURE(decode_pod, yaml, &SamplePod::yaml, read_yaml);
BENCHMARK_CAPTURE(patch_pod, strategic_merge,
                  R"({"spec": {"containers": [{"name": "main", "image": "web:v2"}]},
                      "status": {"conditions": [{"type": "Ready", "status": "False"}]}})",
                  [](auto pod, auto patch) {
                      return strategic_merge_patch(std::move(pod), std::move(patch),
                                                   core::Pod::descriptor());
                  });
BENCHMARK_CAPTURE(patch_pod, json,
                  R"([{"op": "replace", "path": "/spec/containers/0/image", "value": "web:v2"},
                      {"op": "replace", "path": "/status/conditions/1/status", "value": "False"}])",
                  [](const auto& pod, const auto& patch) { return json_patch(pod, patch); });

}  // namespace api
