# A volume's pod moves to another node before the controller's cache has the first VolumeAttachment.
- {apply: {kind: PersistentVolume, metadata: {name: a}, spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: csi.example.com, volumeHandle: a}}}}
- {apply: {kind: PersistentVolumeClaim, metadata: {name: a}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}, wait: 1000}
- {fault: lag, of: controllers, kind: VolumeAttachment, ms: 20000}
- {apply: {kind: Pod, metadata: {name: a}, spec: {nodeName: n1, volumes: [{name: v, persistentVolumeClaim: {claimName: a}}], containers: [{name: main, image: serve}]}}, wait: 1000}
- {delete: Pod, wait: 1000}
- {apply: {kind: Pod, metadata: {name: b}, spec: {nodeName: n2, volumes: [{name: v, persistentVolumeClaim: {claimName: a}}], containers: [{name: main, image: serve}]}}}
