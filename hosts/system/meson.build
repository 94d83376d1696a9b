# Processes, systemd, sockets and files of this host.
sources += files(
  'daemon.cc',
  'http_call.cc',
  'network_probes.cc',
  'own_address.cc',
  'remove_tree.cc',
  'systemd_notify.cc',
)
