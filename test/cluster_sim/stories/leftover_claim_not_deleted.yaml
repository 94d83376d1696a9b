# A pod is tried again if the scheduler fails to delete the ResourceClaim of an earlier attempt.
- {apply: {kind: DeviceClass, metadata: {name: gpu}, spec: {extendedResourceName: example.com/gpu}}, wait: 3000}
- {apply: {kind: ResourceSlice, metadata: {name: a}, spec: {driver: gpu.example.com, pool: {name: a, generation: 1, resourceSliceCount: 1}, allNodes: true, devices: [{name: d0}]}}, wait: 1000}
- {apply: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main, image: serve, resources: {limits: {example.com/gpu: 1}}}]}}}
- {fault: reject, of: scheduler, ms: 8000, seed: 2}
