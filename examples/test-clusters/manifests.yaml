# Each test's cluster starts with this.
apiVersion: v1
kind: ConfigMap
metadata: {name: colors}
data: {sky: blue}
