# From kubeadm and back.
sources += files(
  'cut_over.cc',
  'kubeadm_node.cc',
  'migrating_node.cc',
  'preflight.cc',
  'rehearsal.cc',
  'rendezvous.cc',
  'replace_pods.cc',
  'rollback.cc',
  'snapshot_tail.cc',
  'static_pods.cc',
  'stored_objects.cc',
)
