# The workloads of test/conformance/controller_objects.py.
apiVersion: v1
kind: ResourceQuota
metadata: {name: quota}
spec:
  hard: {pods: 50, services: 5, requests.storage: 9Gi, count/jobs.batch: 9}
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: disk}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  hostPath: {path: /data}
---
apiVersion: resource.k8s.io/v1
kind: DeviceClass
metadata: {name: gpu}
spec:
  selectors: []
---
apiVersion: resource.k8s.io/v1
kind: ResourceSlice
metadata: {name: gpus}
spec:
  driver: example.com
  allNodes: true
  pool: {name: pool, resourceSliceCount: 1}
  devices: [{name: one}]
---
apiVersion: resource.k8s.io/v1
kind: ResourceClaimTemplate
metadata: {name: gpu}
spec:
  spec: {devices: {requests: [{name: gpu, exactly: {deviceClassName: gpu}}]}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  selector: {app: web}
  ports: [{name: main, port: 80}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  serviceName: db
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: main, image: "app:1"}]}}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: v1
kind: Service
metadata: {name: db}
spec:
  selector: {app: db}
  clusterIP: None
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent}
spec:
  selector: {matchLabels: {app: agent}}
  template: {metadata: {labels: {app: agent}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: v1
kind: ReplicationController
metadata: {name: legacy}
spec:
  template: {metadata: {labels: {app: legacy}}, spec: {containers: [{name: main, image: "app:1"}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: once}
spec:
  completionMode: Indexed
  completions: 2
  template: {metadata: {labels: {app: once}}, spec: {containers: [{name: main, image: "app:1"}], restartPolicy: Never}}
---
apiVersion: batch/v1
kind: Job
metadata: {name: paused}
spec:
  template: {metadata: {labels: {app: paused}}, spec: {containers: [{name: main, image: "app:1"}], restartPolicy: Never, schedulingGates: [{name: wait}]}}
---
apiVersion: v1
kind: Pod
metadata: {name: huge}
spec:
  containers: [{name: main, image: "app:1", resources: {requests: {cpu: 99}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: devices}
spec:
  containers: [{name: main, image: "app:1"}]
  resourceClaims: [{name: gpu, resourceClaimTemplateName: gpu}]
