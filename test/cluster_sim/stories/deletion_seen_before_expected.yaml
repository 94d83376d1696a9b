# A controller must not wait for a pod deletion that its cache has already seen.
- {apply: {kind: StorageClass, metadata: {name: a}, provisioner: csi.example.com}, wait: 3000, seed: 353}
- {apply: {kind: StatefulSet, metadata: {name: b}, spec: {replicas: 3, selector: {matchLabels: {app: b}}, template: {metadata: {labels: {app: b}}, spec: {containers: [{name: main, image: 'serve:3'}]}}, podManagementPolicy: Parallel, volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: a}}], persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}}}, wait: 20000, seed: 6}
- {patch: StatefulSet, with: {spec: {replicas: 0}}, seed: 796}
- {evict: Pod, wait: 3000, seed: 45}
- {patch: StatefulSet, with: {spec: {replicas: 2}}, seed: 43}
