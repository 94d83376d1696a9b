# What each controller has to finish though it is killed after each of its writes (test/controllers/takeover_test.cc). Steps:
#   create, patch, delete: PLURAL/NAME   with the object's fields; "in": its namespace; owners are known by name. No controller runs meanwhile.
#   until: CEL over lists by plural      controllers run, one after the other, until this holds
#   beside: NAME                         another controller, which lives (first step only)
#   pods: run | succeed                  what nodes make of pods from now on
#   days: N                              pass, for the cleaners
parts:
  - &containers [{name: main, image: a}]
  - &labelled {labels: {app: a}}
  - &template {metadata: *labelled, spec: {containers: *containers}}
  - &set {selector: {matchLabels: {app: a}}, template: *template}
  - &upgrade {template: {spec: {containers: [{name: main, image: b}]}}}
  - &job {template: {spec: {restartPolicy: Never, containers: *containers}}}
  - &ready {conditions: [{type: Ready, status: "True"}]}
  - &placed {nodeName: n1, containers: *containers}
  - &running {metadata: *labelled, spec: *placed, status: {<<: *ready, phase: Running, podIP: 10.0.0.1}}
  - &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - &volume {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: example.test, volumeHandle: v}}
  - &mounting {<<: *placed, volumes: [{name: v, persistentVolumeClaim: {claimName: a}}]}
  - &service {selector: {app: a}, ports: [{port: 80}]}
  - &devices {devices: {requests: [{name: r, exactly: {deviceClassName: any}}]}}
  - &token {type: kubernetes.io/service-account-token, metadata: {annotations: {kubernetes.io/service-account.name: a}}}

replicaset:
  - pods: run
  - {create: pods/stray, <<: *template}
  - {create: replicasets/a, spec: {<<: *set, replicas: 4}}
  - until: replicasets[0].status.availableReplicas == 4 && size(pods) == 4
  - {patch: replicasets/a, spec: {replicas: 1}}
  - until: replicasets[0].status.replicas == 1 && size(pods) == 1
replicationcontroller:
  - pods: run
  - {create: replicationcontrollers/a, spec: {template: *template, replicas: 3}}
  - until: replicationcontrollers[0].status.availableReplicas == 3 && size(pods) == 3
deployment:
  - {beside: replicaset, pods: run}
  - {create: deployments/a, spec: {<<: *set, replicas: 3, revisionHistoryLimit: 0}}
  - until: deployments[0].status.availableReplicas == 3 && size(replicasets) == 1
  - {patch: deployments/a, spec: *upgrade}
  - until: >
      pods.map(p, p.spec.containers[0].image) == ['b', 'b', 'b'] && deployments[0].status.updatedReplicas == 3 &&
      (deployments + replicasets).map(o, o.metadata.annotations['deployment.kubernetes.io/revision']) == ['2', '2']
daemonset:
  - pods: run
  - create: nodes/n1
  - create: nodes/n2
  - {create: daemonsets/a, spec: *set}
  - until: daemonsets[0].status.numberAvailable == 2 && size(pods) == 2
  - {patch: daemonsets/a, spec: *upgrade}
  - until: pods.map(p, p.spec.containers[0].image) == ['b', 'b'] && daemonsets[0].status.updatedNumberScheduled == 2 && size(controllerrevisions) == 2
statefulset:
  - pods: run
  - {create: statefulsets/a, spec: {<<: *set, replicas: 3, volumeClaimTemplates: [{metadata: {name: data}, spec: *claim}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}}}
  - until: statefulsets[0].status.availableReplicas == 3 && size(persistentvolumeclaims) == 3
  - {patch: statefulsets/a, spec: {<<: *upgrade, replicas: 2}}
  - until: >
      pods.map(p, p.spec.containers[0].image) == ['b', 'b'] && statefulsets.all(s, s.status.currentRevision == s.status.updateRevision) &&
      persistentvolumeclaims.map(c, has(c.metadata.ownerReferences)) == [false, false, true]
job:
  - pods: succeed
  - {create: jobs/a, spec: {<<: *job, completions: 3, parallelism: 2}}
  - {create: jobs/b, spec: {<<: *job, completions: 3, parallelism: 2, completionMode: Indexed}}
  - until: jobs.all(j, has(j.status.completionTime) && j.status.succeeded == 3) && size(pods) == 6 && pods.all(p, !has(p.metadata.finalizers))
job_orphans:
  - {create: pods/a, metadata: &tracked {finalizers: [batch.kubernetes.io/job-tracking]}, spec: *placed}
  - {create: pods/b, metadata: *tracked, spec: *placed}
  - until: pods.all(p, !has(p.metadata.finalizers))
ttl_after_finished:
  - {beside: job, pods: succeed}
  - {create: jobs/a, spec: &brief {<<: *job, ttlSecondsAfterFinished: 0}}
  - {create: jobs/b, spec: *brief}
  - until: jobs.all(j, has(j.metadata.deletionTimestamp))
cronjob:
  - {create: cronjobs/a, spec: {schedule: "@yearly", jobTemplate: {spec: *job}}, status: &due {lastScheduleTime: "2020-01-01T00:00:00Z"}}
  - {create: cronjobs/b, spec: {schedule: "@yearly", jobTemplate: {spec: *job}, concurrencyPolicy: Forbid}, status: *due}
  - {create: cronjobs/c, spec: {schedule: "@yearly", jobTemplate: {spec: *job}, concurrencyPolicy: Replace}, status: *due}
  - until: cronjobs.all(c, size(c.status.active) == 1 && c.status.lastScheduleTime > '2021') && size(jobs) == 3
autoscaler:
  - {create: deployments/a, spec: *set}
  - {create: horizontalpodautoscalers/a, spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: a}, minReplicas: 3, maxReplicas: 5}}
  - until: deployments[0].spec.replicas == 3 && horizontalpodautoscalers[0].status.currentReplicas == 3

endpoints:
  - {create: pods/a, <<: *running}
  - {create: services/a, spec: *service}
  - {create: services/b, spec: *service}
  - until: endpoints.filter(e, size(e.metadata.name) == 1).map(e, e.subsets[0].addresses[0].ip) == ['10.0.0.1', '10.0.0.1']
  - delete: services/a
  - delete: pods/a
  - until: endpoints.filter(e, size(e.metadata.name) == 1).map(e, has(e.subsets)) == [false]
endpointslice:
  - create: nodes/n1
  - {create: pods/a, <<: *running}
  - {create: services/a, spec: *service}
  - {create: services/b, spec: *service}
  - until: endpointslices.filter(s, has(s.metadata.ownerReferences)).map(s, size(s.endpoints)) == [1, 1]
  - {patch: services/a, spec: {ports: [{port: 81}]}}
  - until: endpointslices.filter(s, has(s.metadata.ownerReferences)).map(s, s.ports[0].port) == [81, 80]
endpoint_mirroring:
  - {create: services/a, spec: {ports: [{port: 80}]}}
  - {create: endpoints/a, subsets: [{addresses: [{ip: 10.0.0.1}], ports: [{port: 80}]}, {addresses: [{ip: 10.0.0.2}], ports: [{port: 81}]}]}
  - until: size(endpointslices.filter(s, has(s.metadata.ownerReferences))) == 2
  - {patch: services/a, spec: *service}
  - until: endpointslices.all(s, !has(s.metadata.ownerReferences))
load_balancers:
  - {create: nodes/n1, metadata: {annotations: {coxswain-host-ports: TCP/22}}, status: {addresses: [{type: InternalIP, address: 192.0.2.1}]}}
  - {create: services/a, spec: {<<: *service, type: LoadBalancer}}
  - {create: services/b, spec: {<<: *service, type: LoadBalancer}}
  - {create: services/c, spec: {type: LoadBalancer, ports: [{port: 22}]}}
  - until: services.map(s, has(s.status.conditions), s.status.conditions[0].reason) == ['Published', 'PortConflict', 'PortConflict']
  - delete: services/a
  - until: services.map(s, has(s.status.loadBalancer.ingress)) == [true, false, false]
service_ranges:
  - {create: servicecidrs/a, spec: {cidrs: [10.200.0.0/24]}}
  - until: servicecidrs.all(r, has(r.metadata.finalizers) && r.status.conditions[0].status == 'True')

namespace:
  - create: namespaces/a
  - {create: secrets/a, in: a}
  - {create: secrets/b, in: a, metadata: {finalizers: [example.test/held]}}
  - {create: deployments/a, in: a, spec: *set}
  - delete: namespaces/a
  - until: size(secrets + deployments) == 1 && namespaces[0].status.conditions.exists(c, c.reason == 'SomeFinalizersRemain')
  - {patch: secrets/b, in: a, metadata: {finalizers: null}}
  - until: namespaces.all(n, n.metadata.name != 'a')
garbage_collector:
  - create: secrets/a
  - {create: secrets/b, metadata: {ownerReferences: [&a {apiVersion: v1, kind: Secret, name: a, blockOwnerDeletion: true}]}}
  - {create: secrets/c, metadata: {ownerReferences: [{<<: *a, name: b}]}}
  - create: secrets/d
  - {create: secrets/e, metadata: {ownerReferences: [*a, {<<: *a, name: d}]}}
  - {create: secrets/f, metadata: {ownerReferences: [{<<: *a, name: e}]}}
  - {create: secrets/g, metadata: {ownerReferences: [{<<: *a, name: f}]}}
  - {delete: secrets/a, dependents: Foreground}
  - until: secrets.map(s, s.metadata.name) == ['d', 'e', 'f', 'g']
  - {delete: secrets/d, dependents: Orphan}
  - until: secrets.map(s, has(s.metadata.ownerReferences)) == [false, true, true]
  - delete: secrets/e
  - until: secrets == []

node_lifecycle:
  - {create: nodes/n1, status: *ready}
  - {create: pods/a, <<: *running}
  - {create: pods/b, <<: *running}
  - until: >
      nodes[0].spec.taints.exists(t, t.key == 'node.kubernetes.io/unreachable') &&
      pods.all(p, p.status.conditions.exists(c, c.type == 'Ready' && c.status == 'False'))
taint_eviction:
  - {create: nodes/n1, spec: {taints: [{key: broken, effect: NoExecute}]}}
  - {create: pods/a, <<: *running}
  - {create: pods/b, <<: *running}
  - until: &evicted pods.all(p, has(p.metadata.deletionTimestamp) && p.status.conditions.exists(c, c.type == 'DisruptionTarget'))
node_ttl:
  - create: nodes/n1
  - create: nodes/n2
  - until: nodes.all(n, n.metadata.annotations['node.alpha.kubernetes.io/ttl'] == '0')
node_ranges:
  - create: nodes/n1
  - create: nodes/n2
  - create: nodes/n3
  - until: nodes.all(n, nodes.exists_one(m, m.spec.podCIDR == n.spec.podCIDR))
pod_gc:
  - {create: nodes/n1, spec: {taints: [{key: node.kubernetes.io/out-of-service, effect: NoExecute}]}}
  - {create: pods/a, <<: *running}
  - {create: pods/b, <<: *running}
  - delete: pods/a
  - delete: pods/b
  - until: pods == []

disruption:
  - {create: pods/a, <<: *running}
  - {create: poddisruptionbudgets/a, spec: {selector: {}, minAvailable: 0}}
  - {create: poddisruptionbudgets/b, spec: {selector: {}, minAvailable: 1}}
  - until: poddisruptionbudgets.map(b, [b.status.currentHealthy, b.status.disruptionsAllowed]) == [[1, 1], [1, 0]]
cluster_role_aggregation:
  - {create: clusterroles/a, metadata: {labels: {rbac.authorization.k8s.io/aggregate-to-view: "true"}}, rules: [{apiGroups: [a], resources: [a], verbs: [get]}]}
  - until: clusterroles.filter(r, has(r.aggregationRule)).all(r, r.rules.exists_one(x, x.apiGroups == ['a']))
resource_quota:
  - create: secrets/a
  - {create: resourcequotas/a, spec: {hard: {secrets: "5"}}}
  - {create: resourcequotas/b, spec: {hard: {secrets: "5"}}}
  - until: resourcequotas.all(q, q.status.used.secrets == '1')
  - delete: secrets/a
  - until: resourcequotas.all(q, q.status.used.secrets == '0')
policy_status:
  - create: validatingadmissionpolicies/a
    spec: &policy {matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}, validations: [{expression: object.nothing == 1}]}
  - {create: validatingadmissionpolicies/b, spec: *policy}
  - until: validatingadmissionpolicies.all(p, size(p.status.typeChecking.expressionWarnings) == 1)
storage_migration:
  - create: secrets/a
  - create: secrets/b
  - {create: storageversionmigrations/a, spec: {resource: {resource: secrets}}}
  - until: storageversionmigrations[0].status.conditions.exists(c, c.type == 'Succeeded' && c.status == 'True')

volume_binder:
  - {create: persistentvolumes/a, spec: *volume}
  - {create: persistentvolumes/b, spec: *volume}
  - {create: persistentvolumes/c, spec: *volume}
  - {create: persistentvolumeclaims/a, spec: *claim}
  - {create: persistentvolumeclaims/b, spec: *claim}
  - until: >
      persistentvolumes.exists_one(v, v.status.phase == 'Available') && persistentvolumeclaims.all(c, c.status.phase == 'Bound' &&
      persistentvolumes.exists_one(v, v.status.phase == 'Bound' && v.spec.claimRef.uid == c.metadata.uid && v.metadata.name == c.spec.volumeName))
  - delete: persistentvolumeclaims/a
  - until: persistentvolumes.exists_one(v, v.status.phase == 'Released')
volume_protection:
  - {create: persistentvolumes/a, spec: *volume}
  - {create: persistentvolumeclaims/a, spec: *claim}
  - {create: persistentvolumeclaims/b, spec: *claim}
  - {create: pods/a, spec: *mounting}
  - until: (persistentvolumes + persistentvolumeclaims).all(o, has(o.metadata.finalizers))
  - delete: persistentvolumes/a
  - delete: persistentvolumeclaims/a
  - delete: persistentvolumeclaims/b
  - until: persistentvolumes == [] && persistentvolumeclaims.map(c, c.metadata.name) == ['a']
ephemeral_volumes:
  - {create: pods/a, spec: {<<: *placed, volumes: [{name: v, ephemeral: &own {volumeClaimTemplate: {spec: *claim}}}, {name: w, ephemeral: *own}]}}
  - until: persistentvolumeclaims.map(c, c.metadata.name) == ['a-v', 'a-w']
local_volumes:
  - beside: volume_binder
  - {create: nodes/n1, metadata: {labels: {coxswain-worker: "true"}, annotations: {volumes.coxswain/pvc-gone: keep}}}
  - {create: storageclasses/local, provisioner: coxswain/local, volumeBindingMode: WaitForFirstConsumer}
  - {create: persistentvolumeclaims/a, metadata: {annotations: &onN1 {volume.kubernetes.io/selected-node: n1}}, spec: {<<: *claim, storageClassName: local}}
  - {create: persistentvolumeclaims/b, metadata: {annotations: *onN1}, spec: {<<: *claim, storageClassName: local, accessModes: [ReadWriteMany]}}
  - until: "size(persistentvolumes) == 1 && nodes[0].metadata.annotations == {'volumes.coxswain/' + persistentvolumeclaims[0].spec.volumeName: 'keep'}"
  - {delete: persistentvolumeclaims/a}
  - until: "nodes[0].metadata.annotations == {'volumes.coxswain/' + persistentvolumes[0].metadata.name: 'delete'}"
attach_detach:
  - beside: volume_binder
  - {create: nodes/n1, metadata: {annotations: {volumes.kubernetes.io/controller-managed-attach-detach: "true"}}, status: *ready}
  - {create: persistentvolumes/a, spec: *volume}
  - {create: persistentvolumeclaims/a, spec: *claim}
  - {create: pods/a, spec: *mounting}
  - until: size(volumeattachments) == 1
  - {patch: volumeattachments/csi-58b2b79a7fbd3bbe15af376fbd0ebea9b9ee59723d41ce4105a612ad2d1d7d81, status: {attached: true}}
  - until: size(nodes[0].status.volumesAttached) == 1
  - {patch: pods/a, status: {phase: Succeeded}}
  - until: volumeattachments == [] && !has(nodes[0].status.volumesAttached)
resource_claims:
  - {create: resourceclaimtemplates/t, spec: {spec: *devices}}
  - {create: pods/a, spec: {<<: *placed, resourceClaims: [{name: r, resourceClaimTemplateName: t}, {name: s, resourceClaimTemplateName: t}]}}
  - until: size(resourceclaims) == 2 && pods[0].status.resourceClaimStatuses.map(s, s.resourceClaimName) == resourceclaims.map(c, c.metadata.name)
  - {patch: pods/a, status: {phase: Succeeded}}
  - until: resourceclaims == []
device_eviction:
  - beside: resource_claims
  - {create: resourceslices/s, spec: {driver: example.test, allNodes: true, pool: {name: p, generation: 1, resourceSliceCount: 1}, devices: [{name: d}]}}
  - {create: resourceclaims/c, spec: *devices, status: {allocation: {devices: {results: [{request: r, driver: example.test, pool: p, device: d}]}}}}
  - {create: pods/a, spec: &claiming {<<: *placed, resourceClaims: [{name: r, resourceClaimName: c}]}}
  - {create: pods/b, spec: *claiming}
  - {create: devicetaintrules/r, spec: {deviceSelector: {pool: p}, taint: {key: broken, effect: NoExecute}}}
  - until: *evicted

service_account:
  - until: size(serviceaccounts) == size(namespaces)
root_ca_publisher:
  - until: size(configmaps.filter(c, c.metadata.name == 'kube-root-ca.crt')) == size(namespaces)
trust_bundle_publisher:
  - create: clustertrustbundles/kubernetes.io:kube-apiserver-serving:old
    spec: {signerName: kubernetes.io/kube-apiserver-serving, trustBundle: "-----BEGIN CERTIFICATE-----\nMIIBLjCB4aADAgECAhRzq0e2H/Zb8vrGWhHGrTlDDuVzrTAFBgMrZXAwDDEKMAgG\nA1UEAwwBYTAgFw0yNjEyMjUwMTMxMzVaGA8yMTI2MTIwMTAxMzEzNVowDDEKMAgG\nA1UEAwwBYTAqMAUGAytlcAMhAN539N4a2EIm4MFk5ggDUh5Jko+ijTibApq4yDS+\n+7Cyo1MwUTAdBgNVHQ4EFgQUE4IkuDgBq5oncFUzTLObIvmBROQwHwYDVR0jBBgw\nFoAUE4IkuDgBq5oncFUzTLObIvmBROQwDwYDVR0TAQH/BAUwAwEB/zAFBgMrZXAD\nQQADLo5+kRBFZz6G4ays/Jgw2oifpbToUtBjvah8iK6v5x/YSSNF0M5LMmou1Nea\nGx5gKzPfuABdtVuPagrKM0cL\n-----END CERTIFICATE-----\n"}
  - until: clustertrustbundles.map(b, b.metadata.name.endsWith('old')) == [false]
token_secrets:
  - create: serviceaccounts/a
  - {create: secrets/a, <<: *token}
  - {create: secrets/b, <<: *token}
  - until: secrets.all(s, has(s.data.token))
  - delete: serviceaccounts/a
  - until: secrets == []
legacy_tokens:
  - {patch: configmaps/kube-apiserver-legacy-service-account-token-tracking, in: kube-system, data: {since: "2020-01-01"}}
  - {create: serviceaccounts/a, secrets: [{name: a}, {name: b}]}
  - {create: secrets/a, <<: *token}
  - {create: secrets/b, <<: *token}
  - {days: 400, until: "secrets.map(s, has(s.metadata.labels)) == [true, true]"}
  - {days: 400, until: "secrets == []"}
bootstrap_tokens:
  - {create: configmaps/cluster-info, in: kube-public, data: {kubeconfig: a}}
  - &bootstrap {create: secrets/bootstrap-token-aaaaaa, in: kube-system, type: bootstrap.kubernetes.io/token,
                stringData: &signing {token-id: aaaaaa, token-secret: 0123456789abcdef, usage-bootstrap-signing: "true"}}
  - {<<: *bootstrap, create: secrets/bootstrap-token-bbbbbb, stringData: {<<: *signing, token-id: bbbbbb, expiration: "2020-01-01T00:00:00Z"}}
  - until: size(secrets) == 1 && configmaps.exists(c, 'jws-kubeconfig-aaaaaa' in c.data && size(c.data) == 2)
certificates:
  - create: certificatesigningrequests/a
    spec: {signerName: kubernetes.io/kube-apiserver-client-kubelet, usages: [digital signature, client auth], request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHdU1HSUNBUUF3THpFVk1CTUdBMVVFQ2d3TWMzbHpkR1Z0T201dlpHVnpNUll3RkFZRFZRUUREQTF6ZVhOMApaVzA2Ym05a1pUcGhNQ293QlFZREsyVndBeUVBY3M2SWh4Z0p6Q0E0eTA5SnFlQjFmc01nL0ljNzFEWFo5Zk1jCldrSG83SWVnQURBRkJnTXJaWEFEUVFCWW80cVkzSloyR01ia29tMmxMQmN3NkZPdDgzdVc2azMrbExTVzllOU4KTXM2UVRzS1dqdHJTZ01oSEgxbFhRbWlLVHBtVDNTQVpsT29JVktPQUlJMEMKLS0tLS1FTkQgQ0VSVElGSUNBVEUgUkVRVUVTVC0tLS0tCg==}
  - until: certificatesigningrequests.all(r, has(r.status.certificate) && size(r.status.conditions) == 1)
pod_certificate_cleaner:
  - create: podcertificaterequests/a
    spec: &asked {signerName: example.test/a, podName: a, podUID: a, serviceAccountName: a, serviceAccountUID: a, nodeName: a, nodeUID: a, stubPKCS10Request: MH8wMwIBADAAMCowBQYDK2VwAyEAcs6IhxgJzCA4y09JqeB1fsMg/Ic71DXZ9fMcWkHo7IegADAFBgMrZXADQQAqQZCdVPwv7YeoIrhqNrKdY/2ZzABLgFNBpiYN+MgqvTBP15XYdeAc2hR1EvnGlZtm8ETQkVUKsuZVB72O0VoB}
  - {create: podcertificaterequests/b, spec: *asked}
  - {days: 1, until: "podcertificaterequests == []"}
