# A StatefulSet's pod has both a name and a generateName. If the name is taken, the quota is not charged.
- {apply: {kind: Pod, metadata: {name: a-0}, spec: {containers: [{name: main, image: serve}]}}, wait: 1000}
- {apply: {kind: ResourceQuota, metadata: {name: a}, spec: {hard: {pods: 2}}}, wait: 1000}
- {apply: {kind: StatefulSet, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}}}}
- {check: new-leader}
