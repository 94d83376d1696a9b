# What stories are made of. story.h defines the notation, and docs/internals/cluster-simulator.md the steps.
themes:
  replicas:
    kinds: [Pod, ReplicaSet, ReplicaSet, Deployment]
    setup: [{apply: $deployment}]
    steps:
    - {apply: $(deployment|replicaSet|replicationController|pod)}
    - {patch: (Deployment|Deployment|ReplicaSet|ReplicationController), with: $scale}
    - {patch: Deployment, with: $rollout}
    - {patch: Deployment, with: $rollout}
    - {patch: Deployment, with: {spec: {paused: (true|false)}}}
    - {delete: (Deployment|ReplicaSet), policy: $policy}
    - $podStep
  stateful:
    kinds: [Pod, StatefulSet, PersistentVolumeClaim, ControllerRevision]
    setup: [{apply: $storageClass}, {apply: $statefulSet}]
    steps:
    - {apply: $statefulSet}
    - {patch: StatefulSet, with: $scale}
    - {patch: StatefulSet, with: $scale}
    - {patch: StatefulSet, with: $(scale|rollout)}
    - {delete: (StatefulSet|PersistentVolumeClaim|ControllerRevision), policy: $policy}
    - $podStep
  daemons:
    kinds: [Pod, DaemonSet, Node, ControllerRevision]
    setup: [{apply: $daemonSet}]
    steps:
    - {apply: $daemonSet}
    - {patch: DaemonSet, with: $rollout}
    - {delete: (DaemonSet|ControllerRevision), policy: $policy}
    - $nodeStep
    - $podStep
  jobs:
    kinds: [Pod, Pod, Job, CronJob]
    setup: [{apply: $(job|job|cronJob)}]
    steps:
    - {apply: $(job|job|cronJob)}
    - {patch: (Job|CronJob), with: {spec: {suspend: (true|false)}}}
    - {patch: Job, with: {spec: {parallelism: (0|1|3)}}}
    - {delete: (Job|CronJob), policy: $policy}
    - $podStep
  autoscaling:
    kinds: [Pod, Deployment, HorizontalPodAutoscaler]
    setup: [{apply: $deployment}, {apply: $autoscaler}]
    steps: [{apply: $autoscaler}, {load: (0|100|500|2000)}, {patch: Deployment, with: $scale}, $podStep]
  budgets:
    kinds: [Pod, Pod, PodDisruptionBudget]
    setup: [{apply: $(deployment|replicaSet|replicationController|statefulSet)}, {apply: $budget}]
    steps: [{apply: $budget}, {evict: Pod}, {evict: Pod}, {evict: Pod}, $podStep]
  owners:
    kinds: [Widget, Widget, ConfigMap, CustomResourceDefinition]
    setup: [{apply: $crd}, {apply: $configMap}, {apply: $widget, owner: ConfigMap}]
    steps:
    - {apply: $(widget|configMap), owner: (ConfigMap|Widget|any)}
    - {apply: $(crd|crd|crd|apiService|migration)}
    - {patch: (ConfigMap|Widget), owner: (ConfigMap|Widget|any)}
    - {delete: (ConfigMap|ConfigMap|Widget), policy: $policy}
    - {delete: (ConfigMap|ConfigMap|Widget|CustomResourceDefinition|Namespace), policy: $policy}
  storage:
    kinds: [Pod, Node, PersistentVolume, PersistentVolumeClaim, VolumeAttachment]
    setup: [{apply: $storageClass}, {apply: $volume}, {apply: $claim}, {apply: $(pod|replicaSet)}]
    steps:
    - {apply: $(volume|claim|claim)}
    - {apply: $pod}
    - {apply: $(storageClass|csiDriver|csiNode|capacity|attributesClass)}
    - {delete: (PersistentVolume|PersistentVolumeClaim|Pod|Pod)}
    - {replace: (PersistentVolume|PersistentVolume|PersistentVolumeClaim)}
    - {patch: PersistentVolumeClaim, with: {spec: {resources: {requests: {storage: 3Gi}}}}}
    - $(podStep|nodeStep)
  provisioning:
    kinds: [Pod, PersistentVolume, PersistentVolumeClaim, VolumeAttachment, CSINode]
    setup:
    - {apply: {...: $storageClass, provisioner: csi.example.com}}
    - {apply: $csiDriver}
    - {apply: $capacity}
    - {apply: {...: $csiNode, metadata: {name: n3}}}
    steps: [{apply: $volumePod}, {apply: $volumePod}, {apply: $(claim|capacity|csiNode)}, {delete: (Pod|CSINode|CSIStorageCapacity)}]
  nodes:
    kinds: [Pod, Node, Lease]
    setup: [{apply: $(pod|replicaSet)}]
    steps: [$nodeStep, $nodeStep, {patch: Node, with: {spec: {taints: [$taint]}}}, {apply: $pod}]
  scheduling:
    kinds: [Pod, Node]
    setup: [{apply: $priorityClass}, {apply: $replicaSet}]
    steps: [{apply: $pod}, {apply: $pod}, {apply: $(replicaSet|replicaSet|budget)}, {patch: Pod, with: {spec: {schedulingGates: null}}}, $nodeStep, $podStep]
  devices:
    kinds: [Pod, ResourceClaim, ResourceSlice]
    setup: [{apply: $deviceClass}, {apply: $slice}, {apply: $deviceClaim}, {apply: $claimTemplate}, {apply: $pod}]
    steps:
    - {apply: $(pod|pod|replicaSet)}
    - {apply: $(slice|counters|deviceClaim|claimTemplate|taintRule|taintRule)}
    - {delete: (Pod|Pod|ResourceClaim|ResourceSlice|DeviceTaintRule)}
    - $podStep
  services:
    kinds: [Pod, Service, Endpoints, EndpointSlice]
    setup: [{apply: $service}, {apply: $(pod|replicaSet|endpoints)}]
    steps:
    - {apply: $service}
    - {apply: $(service|endpoints|endpoints|serviceCIDR)}
    - {delete: (Service|EndpointSlice|Endpoints|ServiceCIDR), policy: $policy}
    - {fault: migration}
    - $(podStep|podStep|nodeStep)
  quota:
    kinds: [Pod, ResourceQuota]
    setup: [{apply: $quota}]
    steps: [{apply: $(pod|replicaSet)}, {apply: $(quota|configMap|pod)}, {delete: (Pod|ConfigMap)}, $podStep]
  auth:
    kinds: [Secret, ServiceAccount, ConfigMap]
    setup: [{apply: $account}]
    steps:
    - {apply: $(account|token|token|bootstrapToken|clusterInfo)}
    - {apply: $(role|aggregatedRole|policyObject|csr|csr)}
    - {patch: CertificateSigningRequest, subresource: approval, with: {status: {conditions: [{type: (Approved|Approved|Denied), status: "True"}]}}}
    - {delete: (ServiceAccount|Secret|ConfigMap|Namespace)}

# Each of these starts a third of the stories.
background:
- {fault: (expire|expire|lag|unlistable), of: $process, kind: KIND, ms: (8000|20000)}
- {fault: lag, ms: (20000|60000)}
- {fault: (lose-responses|lose-responses|slow), of: (controllers|scheduler), ms: (10000|30000)}

# Each story uses some of these.
disturbances:
- {fault: crash, of: $process, after_writes: (0|0|1|2|3|5|8), ms: (0|0|3000|40000)}
- {fault: crash, of: controllers, ms: (8000|20000)}
- {fault: depose, of: $process, after_writes: (0|1|3)}
- {fault: expire, of: $process, kind: KIND, ms: $duration}
- {fault: lag, of: $process, kind: KIND, ms: $duration}
- {fault: expire, of: $process, kind: KIND, ms: $duration}
- {fault: unlistable, of: $process, kind: (KIND|KIND|any), ms: $duration}
- {fault: (lose-responses|lose-responses|reject|slow), of: $process, ms: $duration}
- {fault: webhook, kind: (KIND|KIND|any), ms: $duration}
- {fault: (outage|outage|aggregated), ms: $duration}
- {fault: clock, ms: (-90000|-2000|5000|600000|90000000)}
- {mutate: (any|KIND)}
- {(delete|delete|replace): (any|KIND), policy: $policy}
- {delete: KIND, grace: 0}
- {hold: (any|KIND)}

rules:
  wait: [0, 0, 3, 10, 100, 1000, 1000, 3000, 3000, 8000, (20000|20000|70000|200000)]
  duration: [500, 8000, 20000, 20000, 60000]
  process: [controllers, controllers, controllers, scheduler]
  policy: [Background, Foreground, Orphan]
  node: [n1, n2, n3]
  topology: [kubernetes.io/hostname, topology.kubernetes.io/zone, rack]
  meta: {name: NAME}
  selector: {matchLabels: {app: NAME}}
  scale: {spec: {replicas: (0|1|2|3|4)}}
  rollout: {spec: {template: {spec: {containers: [$container]}}}}
  podStep:
  - {delete: Pod, grace~: (0|1)}
  - {evict: Pod}
  - {container: (exit-0|exit-1|unready|serve)}
  - {patch: Pod, with: {metadata: {labels: {app: (a|b|c)}}}}
  nodeStep:
  - {kubelet: (down|down|up|not-ready), node: (n1|n2|n3|n4)}
  - {kubelet: (down|up), zone: (z1|z2)}
  - {patch: Node, with: {spec: {taints: [$taint]}}}
  - {patch: Node, with: {spec: {taints: null, unschedulable: (true|false)}}}
  - {patch: Node, with: {metadata: {labels: {rack: (r1|r2)}}}}
  - {delete: Node}
  taint:
  - {key: (t1|t1|t2), effect: NoExecute, timeAdded~: "2030-01-01T00:00:00Z"}
  - {key: t1, effect: (NoExecute|NoSchedule|PreferNoSchedule)}
  - {key: (t1|node.kubernetes.io/out-of-service), effect: NoExecute}

  # Pods. The image tells the simulated kubelet what the container does.
  container:
    name: main
    image: (serve|serve:2|serve:3|serve:4|unready)
    resources: {requests: {cpu: (100m|500m|1|1500m), memory~: 1Gi}, limits~devices: $extended}
    ports~: [{name: http, containerPort: (80|81), hostPort~scheduling: 8080}]
  extended: [{}, {example.com/gpu: 1}]
  podSpec: &podSpec
    containers: [$container]
    terminationGracePeriodSeconds: (1|5|30)
    tolerations~nodes: [{key~: t1, operator: Exists, effect: NoExecute, tolerationSeconds: (0|10|30|60)}]
    volumes~storage: [$podVolume]
    resourceClaims~devices: [{name: gpu, (resourceClaimName|resourceClaimTemplateName): NAME}]
    priorityClassName~scheduling: high
    schedulerName~scheduling: (default-scheduler|packing|ratio|custom)
    ...~devices: $devicePodOption
    ...~scheduling: $placement
    ...~: $placement
  devicePodOption: [{}, {schedulerName: custom}, {initContainers: [{name: init, image: exit-0, resources: {limits: $extended}, restartPolicy~: Always}]}]
  placement:
  - {initContainers~: [{name: init, image: exit-0, restartPolicy: Never, restartPolicyRules: [{action: RestartAllContainers, exitCodes: {operator: In, values: [1]}}]}]}
  - {nodeSelector: {topology.kubernetes.io/zone: (z1|z2)}}
  - {schedulingGates~: [{name: example.com/gate}]}
  - {affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: $nodeSelector}}}
  - {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, preference: $nodeTerm}]}}}
  - {affinity: {(podAffinity|podAntiAffinity): {requiredDuringSchedulingIgnoredDuringExecution: [$podTerm]}}}
  - {affinity: {(podAffinity|podAntiAffinity): {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 5, podAffinityTerm: $podTerm}]}}}
  - {topologySpreadConstraints: [{maxSkew: 1, topologyKey: $topology, whenUnsatisfiable: DoNotSchedule, labelSelector: $selector, minDomains~: 3, nodeTaintsPolicy~: Honor}]}
  - {topologySpreadConstraints: [{maxSkew: 1, topologyKey: $topology, whenUnsatisfiable: (DoNotSchedule|ScheduleAnyway), labelSelector: $selector}]}
  podTerm: {topologyKey: $topology, labelSelector: {matchLabels: {app: (a|b)}}, namespaceSelector~: {matchLabels~: {team: x}}}
  nodeTerm: {matchExpressions: [{key: topology.kubernetes.io/zone, operator: (In|NotIn), values: [(z1|z2)]}]}
  nodeSelector: {nodeSelectorTerms: [$nodeTerm]}
  podVolume:
  - {name: v, persistentVolumeClaim: {claimName: a}}
  - {name: v, persistentVolumeClaim: {claimName: a}}
  - {name: v, persistentVolumeClaim: {claimName: NAME}}
  - {name: v, ephemeral: {volumeClaimTemplate: {spec: $claimSpec}}}
  - {name: v, ...: $inlineSource}
  inlineSource:
  - {awsElasticBlockStore: {volumeID: vol-inline}}
  - {iscsi: {targetPortal: 192.0.2.1, iqn: "iqn.2001-04.com.example:inline", lun: 0}}
  template: {metadata: {labels: {app: NAME}}, spec: $podSpec}
  pod: {kind: Pod, metadata: {name: NAME-(0|1|2|3), labels: {app: NAME}}, spec: $podSpec}
  volumePod:
    ...: $pod
    spec: {containers: [$container], nodeSelector~provisioning: {kubernetes.io/hostname: n3}, volumes: [$ownVolume]}
  ownVolume:
  - {name: v, ephemeral: {volumeClaimTemplate: {spec: $claimSpec}}}
  - {name: v, ephemeral: {volumeClaimTemplate: {spec: $claimSpec}}}
  - {name: v, rbd: {monitors: [192.0.2.1], image: NAME, readOnly~: true}}
  - $podVolume
  priorityClass: {kind: PriorityClass, metadata: {name: high}, value: 100, preemptionPolicy~: Never}

  # Workloads
  replicaSet: {kind: ReplicaSet, metadata: $meta, spec: {replicas: (1|2|3|4), selector: $selector, template: $template, minReadySeconds~: 5}}
  replicationController: {kind: ReplicationController, metadata: $meta, spec: {replicas: (1|3), template: $template}}
  deployment:
    kind: Deployment
    metadata: $meta
    spec: {replicas: (1|2|3), selector: $selector, template: $template, strategy: $strategy, minReadySeconds~: 5, revisionHistoryLimit~: (0|1), progressDeadlineSeconds~: 30}
  strategy:
  - {type: Recreate, rollingUpdate: null}
  - {type: RollingUpdate, rollingUpdate: {maxSurge: (1|50%), maxUnavailable: (0|1)}}
  - {type: RollingUpdate, rollingUpdate: {maxSurge: (0|1), maxUnavailable: (1|25%)}}
  statefulSet:
    kind: StatefulSet
    metadata: $meta
    spec:
      replicas: (1|2|3)
      selector: $selector
      template: $template
      serviceName: NAME
      podManagementPolicy: (OrderedReady|Parallel)
      volumeClaimTemplates~stateful: [{metadata: {name: data}, spec: $claimSpec}]
      persistentVolumeClaimRetentionPolicy: {whenScaled: (Retain|Delete|Delete), whenDeleted: (Retain|Delete)}
      updateStrategy~: $statefulStrategy
      ordinals~: {start: (1|2)}
      minReadySeconds~: 5
      revisionHistoryLimit~: 0
  statefulStrategy: [{type: OnDelete}, {type: RollingUpdate, rollingUpdate: {partition: (0|1), maxUnavailable: (1|2)}}]
  daemonSet:
    kind: DaemonSet
    metadata: $meta
    spec: {selector: $selector, template: $template, updateStrategy: $daemonStrategy, minReadySeconds~: 5, revisionHistoryLimit~: 0}
  daemonStrategy: [{type~: OnDelete}, {rollingUpdate: {maxSurge: (1|50%), maxUnavailable: 0}}, {rollingUpdate: {maxSurge: 0, maxUnavailable: 2}}]
  job: {kind: Job, metadata: $meta, spec: $jobSpec}
  jobSpec:
    parallelism: (1|2|3)
    backoffLimit: (0|1|2)
    ...: $completion
    activeDeadlineSeconds~: (5|60)
    ttlSecondsAfterFinished~: (0|30)
    podReplacementPolicy~: Failed
    podFailurePolicy~: {rules: [$failureRule]}
    template:
      metadata: {labels: {app: NAME}}
      spec: {<<: *podSpec, restartPolicy: (Never|Never|Never|OnFailure), containers: [{name: main, image: (exit-0|exit-0|exit-1|serve)}]}
  completion:
  - {completions~: 1}
  - {completions: (2|4)}
  - {completions: 3, completionMode: Indexed, successPolicy~: {rules: [{succeededIndexes~: 0-1, succeededCount: 1}]}}
  - {completions: 3, completionMode: Indexed, backoffLimitPerIndex: (0|1), maxFailedIndexes~: 1}
  failureRule:
  - {action: (FailJob|Count|FailIndex), onExitCodes: {operator: (In|NotIn), values: [1]}}
  - {action: (Ignore|FailJob), onPodConditions: [{type: DisruptionTarget}]}
  cronJob:
    kind: CronJob
    metadata: $meta
    spec:
      schedule: "(*|*/2) * * * *"
      concurrencyPolicy: (Allow|Forbid|Replace)
      startingDeadlineSeconds~: 20
      successfulJobsHistoryLimit~: (0|1)
      timeZone~: UTC
      jobTemplate: {spec: $jobSpec}
  autoscaler:
    kind: HorizontalPodAutoscaler
    metadata: $meta
    spec:
      scaleTargetRef: {apiVersion: apps/v1, kind: (Deployment|Deployment|Deployment|StatefulSet), name: NAME}
      minReplicas~: (0|2)
      maxReplicas: (2|4)
      metrics: [$metric]
      behavior~: {(scaleUp|scaleDown): {stabilizationWindowSeconds: (0|30), selectPolicy: (Max|Min|Disabled), policies: [{type: (Pods|Percent), value: (1|50), periodSeconds: 30}]}}
  average: {type: AverageValue, averageValue: 500m}
  utilization: {type: Utilization, averageUtilization: 50}
  value: {type: Value, value: 500m}
  metric:
  - {type: Resource, resource: {name: cpu, target: $(average|utilization)}}
  - {type: ContainerResource, containerResource: {name: cpu, container: main, target: $(average|utilization)}}
  - {type: Pods, pods: {metric: {name: m}, target: $average}}
  - {type: Object, object: {metric: {name: m}, describedObject: {apiVersion: v1, kind: Service, name: a}, target: $(average|value)}}
  - {type: External, external: {metric: {name: m, selector~: $selector}, target: $(average|value)}}
  budget:
    kind: PodDisruptionBudget
    metadata: $meta
    spec: {selector: $selector, (minAvailable|maxUnavailable): (1|1|2|50%), unhealthyPodEvictionPolicy~: AlwaysAllow}

  # Owners, quota and credentials
  configMap: {kind: ConfigMap, metadata: $meta}
  widget: {kind: Widget, metadata: {name: NAME-(0|1)}, spec: {size: (1|2)}}
  crd:
    kind: CustomResourceDefinition
    metadata: {name: widgets.example.com}
    spec: {group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget, shortNames: [(w|wi|wid)]}, versions: $versions}
  version: {served: true, subresources~: {status: {}}, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}
  versions:
  - [{name: v1, storage: true, ...: $version}, {name: v2, storage: false, ...: $version}]
  - [{name: v1, storage: false, ...: $version}, {name: v2, storage: true, ...: $version}]
  apiService:
    kind: APIService
    metadata: {name: v1.aggregated.example.com}
    spec: {group: aggregated.example.com, version: v1, groupPriorityMinimum: 100, versionPriority: 1, service: {namespace: absent, name: absent}}
  migration: {kind: StorageVersionMigration, metadata: $meta, spec: {resource: {group: example.com, resource: (widgets|widgets|absent)}}}
  quota:
    kind: ResourceQuota
    metadata: $meta
    spec: {hard: {pods: (1|2|4), requests.cpu~: 2, configmaps~: 2, count/widgets.example.com~owners: 2}}
  account: {kind: ServiceAccount, metadata: $meta, secrets~: [{name: NAME}]}
  token: {kind: Secret, type: kubernetes.io/service-account-token, metadata: {name: NAME, annotations: {kubernetes.io/service-account.name: NAME}}}
  bootstrapToken:
    kind: Secret
    type: bootstrap.kubernetes.io/token
    metadata: {namespace: kube-system, name: bootstrap-token-abcdeNAME}
    stringData: {token-id: abcdeNAME, token-secret: 0123456789abcdef, usage-bootstrap-signing: "true", expiration~: "(2001|2100)-01-01T00:00:00Z"}
  clusterInfo: {kind: ConfigMap, metadata: {namespace: kube-public, name: cluster-info}, data: {kubeconfig: (one|two)}}
  role: {kind: ClusterRole, metadata: {name: NAME, labels: {app: (a|b)}}, rules: [{apiGroups: [""], resources: [pods], verbs: [(get|list)]}]}
  aggregatedRole: {kind: ClusterRole, metadata: {name: all-NAME}, aggregationRule: {clusterRoleSelectors: [$selector]}}
  policyObject:
    kind: ValidatingAdmissionPolicy
    metadata: $meta
    spec:
      matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]}
      validations: [{expression: object.spec.(replicas|absent) > 1}]
  csr:
    kind: CertificateSigningRequest
    metadata: $meta
    spec:
      signerName: kubernetes.io/(kube-apiserver-client|kube-apiserver-client-kubelet|kubelet-serving)
      usages: [digital signature, (client|client|server) auth]
      expirationSeconds~: 600
      request: LS0tLS1CRUdJTiBDRVJUSUZJQ0FURSBSRVFVRVNULS0tLS0KTUlHdk1HTUNBUUF3TURFVk1CTUdBMVVFQ2d3TWMzbHpkR1Z0T201dlpHVnpNUmN3RlFZRFZRUUREQTV6ZVhOMApaVzA2Ym05a1pUcHVNVEFxTUFVR0F5dGxjQU1oQUFJb3IydWwxWW9uejhmelpXTFd6ek11ajlhYlZMZWF0c0VnCjloQ0xENmpjb0FBd0JRWURLMlZ3QTBFQXZiUmN1QUVlSHlBMW42ZjJReGgrT0c0Y1lneEFDN0F5NGxRcEZhdXQKaWxsY1FHekl5Z3dYdGEvYklqQWpndjNRMWtrZmw5blFEaERqT21nR2R5TXpDdz09Ci0tLS0tRU5EIENFUlRJRklDQVRFIFJFUVVFU1QtLS0tLQo=

  # Storage
  storageClass:
    kind: StorageClass
    metadata: {name: NAME, annotations~: {storageclass.kubernetes.io/is-default-class: "true"}}
    provisioner: (csi.example.com|csi.example.com|kubernetes.io/aws-ebs|kubernetes.io/no-provisioner)
    volumeBindingMode: (Immediate|WaitForFirstConsumer)
    reclaimPolicy: (Delete|Retain)
    allowVolumeExpansion: true
    allowedTopologies~: [{matchLabelExpressions: [{key: topology.kubernetes.io/zone, values: [z1]}]}]
  accessMode: [ReadWriteOnce, ReadWriteOnce, ReadWriteOnce, ReadWriteOnce, (ReadWriteMany|ReadWriteOncePod)]
  claimSpec: {accessModes: [$accessMode], resources: {requests: {storage: 1Gi}}, storageClassName: (a|a|a|a|a|a|b|null)}
  claim: {kind: PersistentVolumeClaim, metadata: {name: NAME}, spec: {...: $claimSpec, ...~: $claimOption}}
  claimOption: [{volumeName: (a|b)}, {volumeMode: Block}, {volumeAttributesClassName: a}]
  volume:
    kind: PersistentVolume
    metadata: {name: NAME, labels~: {topology.kubernetes.io/zone: z1}}
    spec:
      accessModes: [$accessMode]
      capacity: {storage: (1|2)Gi}
      storageClassName: a
      persistentVolumeReclaimPolicy: (Retain|Retain|Delete)
      nodeAffinity~: {required: $nodeSelector}
      claimRef~: {namespace: test, name: NAME}
      ...: $volumeSource
  volumeSource:
  - {csi: {driver: csi.example.com, volumeHandle: NAME}}
  - {awsElasticBlockStore: {volumeID: vol-NAME}}
  - {iscsi: {targetPortal: 192.0.2.1, iqn: "iqn.2001-04.com.example:NAME", lun: 0}}
  csiDriver: {kind: CSIDriver, metadata: {name: csi.example.com}, spec: {storageCapacity: (true|false)}}
  csiNode: {kind: CSINode, metadata: {name: $node}, spec: {drivers: [{name: (csi.example.com|ebs.csi.aws.com), nodeID: id, allocatable: {count: 1}}]}}
  capacity: {kind: CSIStorageCapacity, metadata: $meta, storageClassName: a, capacity: (1Mi|10Gi), nodeTopology: {matchLabels: {topology.kubernetes.io/zone: (z1|z2)}}}
  attributesClass: {kind: VolumeAttributesClass, metadata: $meta, driverName: csi.example.com, parameters: {tier: fast}}

  # Devices
  opaque: {opaque: {driver: gpu.example.com, parameters: {mode: fast}}}
  deviceClass: {kind: DeviceClass, metadata: {name: gpu}, spec: {selectors~: [$cel], config~: [$opaque], extendedResourceName: example.com/gpu}}
  cel: {cel: {expression: "device.attributes['gpu.example.com'].(numa|numa|numa|absent) >= (0|0|1)"}}
  slice:
    kind: ResourceSlice
    metadata: $meta
    spec:
      driver: gpu.example.com
      pool: {name: NAME, generation: 1, resourceSliceCount: (1|1|1|2)}
      ...: $reach
      devices: [{name: d0, ...: $device}, {name: d1, ...: $device}]
  counters:
    kind: ResourceSlice
    metadata: {name: NAME-counters}
    spec: {driver: gpu.example.com, pool: {name: NAME, generation: 1, resourceSliceCount: 2}, ...: $reach, sharedCounters: [{name: c, counters: {memory: {value: 1}}}]}
  reach: [{nodeName: n1}, {allNodes: true}, {nodeSelector: $nodeSelector}]
  device: {attributes: {numa: {int: (0|1)}, model~: {string: x}, firmware~: {version: 1.0.0}}, ...~devices: $deviceOption}
  deviceOption:
  - {capacity: {memory: {value: 2Gi}}}
  - {taints: [{key: t1, effect: (NoSchedule|NoExecute)}]}
  - {allowMultipleAllocations: true, capacity: {memory: {value: 2Gi, requestPolicy~devices: $requestPolicy}}}
  - {consumesCounters~: [{counterSet: c, counters: {memory: {value: 1}}}]}
  - {bindsToNode: true, bindingConditions: [Attached], bindingFailureConditions: [Failed]}
  requestPolicy: [{default: 1Gi, validRange: {min: 1Gi, step: 1Gi}}, {default: 1Gi, validValues: [1Gi, 2Gi]}]
  deviceRequest:
    deviceClassName: gpu
    ...~devices: $deviceCount
    selectors~: [$cel]
    tolerations~: [{operator: Exists, effect: NoExecute, tolerationSeconds~: 10}]
  deviceCount: [{}, {count: 2}, {allocationMode: All}, {capacity: {requests: {memory: 1Gi}}}]
  request: [{name: r, exactly: $deviceRequest}, {name: r, firstAvailable: [{name: one, ...: $deviceRequest}, {name: two, ...: $deviceRequest}]}]
  devices: {devices: {requests: [$request], config~: [$opaque], constraints~: [{(matchAttribute|distinctAttribute): gpu.example.com/numa}]}}
  deviceClaim: {kind: ResourceClaim, metadata: $meta, spec: $devices}
  claimTemplate: {kind: ResourceClaimTemplate, metadata: $meta, spec: {spec: $devices}}
  taintRule: {kind: DeviceTaintRule, metadata: $meta, spec: {deviceSelector: {driver: gpu.example.com, device~: d0}, taint: {key: t1, effect: (NoExecute|NoExecute|NoSchedule|None)}}}

  # Networking
  service:
    kind: Service
    metadata: {name: NAME, annotations~: {service.kubernetes.io/topology-mode: Auto}}
    spec:
      selector~services: {app: (a|a|b)}
      ports: [{port: 80, targetPort: (80|http)}]
      publishNotReadyAddresses~: true
      trafficDistribution~: (PreferSameZone|PreferSameNode)
      ipFamilyPolicy~: PreferDualStack
      ...: $serviceType
  serviceType:
  - {type: ClusterIP, clusterIP~: (None|10.96.0.5)}
  - {type: NodePort, ports: [{port: 80, nodePort: (30000|30001)}]}
  - {type: (NodePort|LoadBalancer), externalTrafficPolicy~: Local}
  endpoints:
    kind: Endpoints
    metadata: $meta
    subsets: [{addresses: [{ip: 192.0.2.(1|2)}], notReadyAddresses~: [{ip: "(192.0.2.3|2001:db8::1)"}], ports: [{port: (80|81)}]}]
  serviceCIDR: {kind: ServiceCIDR, metadata: $meta, spec: {cidrs: [10.(96|97).0.0/28]}}
