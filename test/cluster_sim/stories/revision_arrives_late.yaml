# An old ControllerRevision reaches the cache after the rollout, and has yet to be pruned.
- {fault: lag, of: controllers, kind: ControllerRevision, ms: 60000}
- {apply: {kind: StatefulSet, metadata: {name: a}, spec: {replicas: 0, revisionHistoryLimit: 0, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}, wait: 1000}
- {patch: StatefulSet, with: {spec: {template: {spec: {containers: [{name: main, image: "serve:2"}]}}}}}
- {check: new-leader}
