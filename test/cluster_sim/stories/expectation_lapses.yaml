# A pod comes and goes while its watch is broken, so the ReplicaSet never sees the creation that it expects.
- {fault: expire, of: controllers, kind: Pod, ms: 8000}
- {apply: {kind: ReplicaSet, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}, wait: 1000}
- {delete: Pod, grace: 0}
