# Clusters of processes on this machine.
sources += files(
  'cluster.cc',
  'cluster_processes.cc',
  'cluster_relocation.cc',
  'local_doctor.cc',
  'local_webhooks.cc',
  'manifests.cc',
  'owned.cc',
  'port_reservation.cc',
  'temporary_cluster.cc',
)
