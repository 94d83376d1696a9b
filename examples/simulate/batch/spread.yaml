# Two hours of batch jobs, some of which need a whole node. The default scheduler spreads them. Compare with pack.yaml.
name: Spreading
duration: 3h
nodes:
- {name: batch, count: 12, capacity: {cpu: 16, memory: 64Gi}}
steps:
- jobs: {trace: jobs.csv}
expect: [no-pending-pods]
