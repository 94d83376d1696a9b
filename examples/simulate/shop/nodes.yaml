# Six nodes in three zones, and a shop with four weak workloads: coxswain simulate check examples/simulate/shop
apiVersion: v1
kind: NodeList
items:
- metadata:
    name: node-1
    labels: {pool: general, kubernetes.io/hostname: node-1, topology.kubernetes.io/zone: a}
  status: {capacity: {cpu: 4, memory: 16Gi}}
- metadata:
    name: node-2
    labels: {pool: general, kubernetes.io/hostname: node-2, topology.kubernetes.io/zone: b}
  status: {capacity: {cpu: 4, memory: 16Gi}}
- metadata:
    name: node-3
    labels: {pool: general, kubernetes.io/hostname: node-3, topology.kubernetes.io/zone: c}
  status: {capacity: {cpu: 4, memory: 16Gi}}
- metadata:
    name: node-4
    labels: {pool: general, kubernetes.io/hostname: node-4, topology.kubernetes.io/zone: a}
  status: {capacity: {cpu: 4, memory: 16Gi}}
- metadata:
    name: node-5
    labels: {pool: general, kubernetes.io/hostname: node-5, topology.kubernetes.io/zone: b}
  status: {capacity: {cpu: 4, memory: 16Gi}}
- metadata:
    name: node-6
    labels: {pool: general, kubernetes.io/hostname: node-6, topology.kubernetes.io/zone: c}
  status: {capacity: {cpu: 4, memory: 16Gi}}
