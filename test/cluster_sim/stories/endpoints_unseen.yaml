# Endpoints come and go while their watch is broken.
- {apply: {kind: Service, metadata: {name: a}, spec: {selector: {app: a}, ports: [{port: 80}]}}}
- {fault: expire, of: controllers, kind: Endpoints, ms: 8000, wait: 1000}
- {delete: Endpoints}
