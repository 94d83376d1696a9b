# The scheduler must not give away a device whose allocation may have been written.
- {apply: {kind: DeviceClass, metadata: {name: gpu}}}
- {apply: {kind: ResourceSlice, metadata: {name: a}, spec: {driver: gpu.example.com, pool: {name: a, generation: 1, resourceSliceCount: 1}, allNodes: true, devices: [{name: d0}]}}}
- {apply: {kind: ResourceClaim, metadata: {name: a}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}}
- {apply: {kind: ResourceClaim, metadata: {name: b}, spec: {devices: {requests: [{name: r, exactly: {deviceClassName: gpu}}]}}}, wait: 1000}
- {fault: lag, of: scheduler, kind: ResourceClaim, ms: 20000}
- {fault: lose-responses, of: scheduler, ms: 500}
- {apply: {kind: Pod, metadata: {name: a}, spec: {containers: [{name: main, image: serve}], resourceClaims: [{name: gpu, resourceClaimName: a}]}}, wait: 600, seed: 8}
- {apply: {kind: Pod, metadata: {name: b}, spec: {containers: [{name: main, image: serve}], resourceClaims: [{name: gpu, resourceClaimName: b}]}}}
