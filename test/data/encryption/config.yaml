# The keys of vectors.txt. The test replaces the endpoint.
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{aescbc: {keys: [{name: cbc32, secret: "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="}]}}]
- resources: [limitranges]
  providers: [{aescbc: {keys: [{name: cbc16, secret: "AQIDBAUGBwgJCgsMDQ4PEA=="}]}}]
- resources: [configmaps]
  providers: [{aesgcm: {keys: [{name: gcm24, secret: "AgMEBQYHCAkKCwwNDg8QERITFBUWFxgZ"}]}}]
- resources: ["*.example.test"]
  providers: [{secretbox: {keys: [{name: box, secret: "AwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8gISI="}]}}]
- resources: [serviceaccounts]
  providers: [{kms: {apiVersion: v2, name: plugin, endpoint: "unix:///kms.sock"}}]
- resources: [resourcequotas]
  providers: [{identity: {}}]
- resources: ["*.*"]
  providers: [{aesgcm: {keys: [{name: gcm32, secret: "BAUGBwgJCgsMDQ4PEBESExQVFhcYGRobHB0eHyAhIiM="}]}}]
