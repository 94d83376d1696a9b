# The retention policy changes while the cache lacks the PVC.
- {fault: lag, of: controllers, kind: PersistentVolumeClaim, ms: 60000}
- {apply: {kind: StatefulSet, metadata: {name: a}, spec: {selector: {matchLabels: {app: a}}, template: {metadata: {labels: {app: a}}, spec: {containers: [{name: main, image: serve}]}}, volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}, wait: 1000}
- {patch: StatefulSet, with: {spec: {persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}}}
- {check: new-leader}
