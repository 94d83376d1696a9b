# A pod comes and goes while its watch is broken. It was all that kept a terminating PVC.
- {apply: {kind: PersistentVolumeClaim, metadata: {name: a}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}
- {fault: expire, of: controllers, kind: Pod, ms: 8000}
- {apply: {kind: Pod, metadata: {name: a}, spec: {nodeName: n1, volumes: [{name: v, persistentVolumeClaim: {claimName: a}}], containers: [{name: main, image: serve}]}}, wait: 1000}
- {delete: PersistentVolumeClaim, wait: 1000}
- {delete: Pod, grace: 0}
