# A Job keeps a failed pod until it has replaced it, which it cannot do in a terminating namespace.
- {apply: {kind: Job, metadata: {name: a}, spec: {completions: 1, completionMode: Indexed, backoffLimitPerIndex: 1, template: {spec: {restartPolicy: Never, containers: [{name: main, image: serve}]}}}}, wait: 3000}
- {delete: Namespace}
