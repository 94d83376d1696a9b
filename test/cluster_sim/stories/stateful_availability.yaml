# Nothing but time makes the pod available.
- {apply: {kind: StatefulSet, metadata: {name: a}, spec: {minReadySeconds: 5, podManagementPolicy: Parallel, updateStrategy: {type: OnDelete}, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}}
