# Processes, systemd, sockets and files of this host.
sources += files(
  'daemon.cc',
  'firewall_rules.cc',
  'http_call.cc',
  'log_evidence.cc',
  'network_probes.cc',
  'own_address.cc',
  'process_probes.cc',
  'remove_tree.cc',
  'systemd_notify.cc',
)
