# What a server does for coxctl on other nodes.
sources += files(
  'configuration.cc',
  'follower.cc',
  'inspection.cc',
  'lineage_watch.cc',
  'node_agent.cc',
  'server_probe.cc',
  'staged_restore.cc',
)
