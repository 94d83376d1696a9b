# A surge continues when the new pod has been ready for minReadySeconds.
- {apply: {kind: DaemonSet, metadata: {name: a}, spec: {minReadySeconds: 40, updateStrategy: {rollingUpdate: {maxSurge: 3, maxUnavailable: 0}}, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}, wait: 100000}
- {patch: DaemonSet, with: {spec: {template: {spec: {containers: [{name: main, image: "serve:2"}]}}}}}
- {check: new-leader}
