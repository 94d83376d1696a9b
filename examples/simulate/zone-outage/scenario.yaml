# A full cluster loses one of its three zones for nine minutes. What stays available, and what makes room?
# Nothing moves pods back afterwards, so some stay pending: the free nodes would break their spread constraint.
name: Zone outage
duration: 12m
cluster: workloads.yaml
nodes:
- {name: worker, count: 12, zones: [zone-a, zone-b, zone-c], capacity: {cpu: 4, memory: 16Gi}}
steps:
- at: 1m
  fail: {selector: topology.kubernetes.io/zone=zone-b}
- at: 10m
  recover: {selector: topology.kubernetes.io/zone=zone-b}
expect: [unavailableStatefulSets==0]
