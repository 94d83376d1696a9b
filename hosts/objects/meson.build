# The Kubernetes objects that the control plane publishes.
sources += files(
  'addons.cc',
  'cluster_profile.cc',
  'derived_objects.cc',
  'manifest_fields.cc',
  'node_token.cc',
  'registries.cc',
  'spec_manifests.cc',
)
