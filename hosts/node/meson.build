# This host's control-plane node, and its calls to the cluster.
sources += files(
  'cluster_keys.cc',
  'cluster_lock.cc',
  'config_check.cc',
  'host_api.cc',
  'host_record.cc',
  'host_store.cc',
  'join_options.cc',
  'lineage.cc',
  'live_cluster.cc',
  'master_host.cc',
  'master_service.cc',
  'member_warning.cc',
  'node_call.cc',
  'self_restart.cc',
  'systemd_unit.cc',
)
