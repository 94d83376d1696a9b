# Admission enforces status.hard, also while the spec differs.
- {apply: {kind: ResourceQuota, metadata: {name: a}, spec: {hard: {pods: 0}}}, wait: 1000}
- {fault: lag, of: controllers, kind: ResourceQuota, ms: 8000}
- {patch: ResourceQuota, with: {spec: {hard: null}}, wait: 1000}
- {apply: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main, image: serve}]}}}
