# The scheduler must not give away the room of a pod whose binding may have succeeded.
- {fault: slow, of: scheduler, ms: 3000}
- {fault: lose-responses, of: scheduler, ms: 20000}
- {apply: {kind: ReplicaSet, metadata: {name: a}, spec: {replicas: 8, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve, resources: {requests: {cpu: 2}}}]}}}}, wait: 50}
- {fault: lag, of: scheduler, kind: Pod, ms: 20000}
