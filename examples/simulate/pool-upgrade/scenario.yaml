# A node pool is replaced, three nodes at a time. How long do the PodDisruptionBudgets make that take?
name: Node pool upgrade
duration: 12m
podStartTime: 30s
cluster: workloads.yaml
nodes:
- {name: old, count: 9, zones: [zone-a, zone-b, zone-c], labels: {pool: old}, capacity: {cpu: 8, memory: 32Gi}}
steps:
- at: 30s
  addNodes: {name: new, count: 9, zones: [zone-a, zone-b, zone-c], labels: {pool: new}, like: pool=old}
- after: 30s
  cordon: {selector: pool=old}
- after: 30s
  drain: {selector: pool=old, parallel: 3, then: delete}
expect: [steps-finish, pdbs-hold, deployments-available]
