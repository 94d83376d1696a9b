# Orphaning waits while the garbage collector cannot know all kinds.
- {fault: unlistable, of: controllers, kind: CustomResourceDefinition, ms: 8000}
- {apply: {kind: CustomResourceDefinition, metadata: {name: widgets.example.com}, spec: {group: example.com, scope: Namespaced, names: {plural: widgets, kind: Widget}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}}
- {apply: {kind: ConfigMap, metadata: {name: a}}, wait: 1000, seed: 2}
- {apply: {kind: Widget, metadata: {name: a}}, owner: ConfigMap, wait: 100, seed: 3}
- {delete: ConfigMap, policy: Orphan}
