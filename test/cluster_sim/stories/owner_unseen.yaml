# An owner comes and goes while its watch is broken. The garbage collector has only read it live.
- {fault: expire, of: controllers, kind: ConfigMap, ms: 8000}
- {apply: {kind: ConfigMap, metadata: {name: a}}, wait: 100}
- {apply: {kind: Secret, metadata: {name: a}}, owner: ConfigMap, wait: 1000}
- {delete: ConfigMap}
