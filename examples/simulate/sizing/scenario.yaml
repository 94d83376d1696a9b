# Which nodes are the cheapest that still run the shop when one of them is lost?
name: Sizing
duration: 10m
cluster: ../shop/workloads.yaml
nodes:
- {name: small, max: 12, price: 0.20, capacity: {cpu: 4, memory: 16Gi}}
- {name: large, max: 6, price: 0.38, capacity: {cpu: 8, memory: 32Gi}}
steps:
- delete: {kind: Node, selector: "", count: 1}
expect: [no-pending-pods]
