# A victim's replacement must respect the anti-affinity of the nominated pod.
- {apply: {kind: PriorityClass, metadata: {name: high}, value: 100}}
- {apply: {kind: ReplicaSet, metadata: {name: a}, spec: {replicas: 1, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {nodeSelector: {kubernetes.io/hostname: n1}, containers: [{name: main, image: serve}]}}}}, wait: 3000}
- {apply: {kind: Pod, metadata: {name: b}, spec: {priorityClassName: high, nodeSelector: {kubernetes.io/hostname: n1}, affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: a}}}]}}, containers: [{name: main, image: serve}]}}}
