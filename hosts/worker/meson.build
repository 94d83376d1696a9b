# The host's side of a worker, and the tunnel to pods.
sources += files(
  'balancer.cc',
  'dial_gate.cc',
  'host_facts.cc',
  'host_network.cc',
  'host_ports.cc',
  'node_credentials.cc',
  'pod_probe.cc',
  'pod_tunnel.cc',
  'programs.cc',
  'registry_files.cc',
  'runtime.cc',
  'service.cc',
  'supervisor.cc',
  'volumes.cc',
  'worker_config.cc',
  'worker_host.cc',
)
