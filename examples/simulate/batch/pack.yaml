# The same as spread.yaml, but the scheduler prefers the fullest node.
name: Bin packing
duration: 3h
schedulerConfig: most-allocated.yaml
nodes:
- {name: batch, count: 12, capacity: {cpu: 16, memory: 64Gi}}
steps:
- jobs: {trace: jobs.csv}
expect: [no-pending-pods]
