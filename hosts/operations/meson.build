# The commands that change a cluster.
sources += files(
  'credentials.cc',
  'join_host.cc',
  'keep_cluster.cc',
  'kubernetes_upgrade.cc',
  'leave_host.cc',
  'plan.cc',
  'recovery.cc',
  'remote_snapshots.cc',
  'restore_in_place.cc',
  'revocation.cc',
  'rollout.cc',
  'runbook.cc',
  'secrets.cc',
  'separate_hosts.cc',
  'standby.cc',
  'upgrade.cc',
)
