apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata: {name: serving}
value: 1000
---
# It is available with two thirds of its replicas.
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 18
  strategy: {rollingUpdate: {maxUnavailable: 6}}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      priorityClassName: serving
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: web}}
      containers:
      - {name: web, image: web, resources: {requests: {cpu: 1, memory: 2Gi}}}
---
# By default, a Deployment needs three quarters of its replicas.
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout}
spec:
  replicas: 6
  selector: {matchLabels: {app: checkout}}
  template:
    metadata: {labels: {app: checkout}}
    spec:
      priorityClassName: serving
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: checkout}}
      containers:
      - {name: checkout, image: checkout, resources: {requests: {cpu: 1, memory: 3Gi}}}
---
# A StatefulSet does not replace the pod of an unreachable node.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 3
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      priorityClassName: serving
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: db}}
      containers:
      - {name: db, image: db, resources: {requests: {cpu: 1, memory: 4Gi}}}
---
# It has a low priority, and fills the rest of the cluster.
apiVersion: apps/v1
kind: Deployment
metadata: {name: reports}
spec:
  replicas: 21
  selector: {matchLabels: {app: reports}}
  template:
    metadata: {labels: {app: reports}}
    spec:
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: DoNotSchedule
        nodeTaintsPolicy: Honor
        labelSelector: {matchLabels: {app: reports}}
      containers:
      - {name: reports, image: reports, resources: {requests: {cpu: 1, memory: 1Gi}}}
