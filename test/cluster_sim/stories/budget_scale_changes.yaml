# A PDB follows its workload's scale, even if no pod changes.
- {apply: {kind: ResourceQuota, metadata: {name: a}, spec: {hard: {pods: 1}}}, wait: 1000}
- {apply: {kind: ReplicaSet, metadata: {name: a}, spec: {replicas: 1, selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}}
- {apply: {kind: PodDisruptionBudget, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, maxUnavailable: 1}}, wait: 3000}
- {patch: ReplicaSet, with: {spec: {replicas: 2}}}
- {check: new-leader}
