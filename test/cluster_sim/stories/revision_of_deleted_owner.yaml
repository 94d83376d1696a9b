# The garbage collector deletes the ControllerRevision of a terminating StatefulSet.
- {apply: {kind: StatefulSet, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}, wait: 1000}
- {hold: Pod, wait: 100}
- {delete: StatefulSet, policy: Foreground, wait: 60000}
