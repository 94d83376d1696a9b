# The facts of a cluster, and its diagnosis.
sources += files(
  'api_facts.cc',
  'diagnose.cc',
  'diagnose_api.cc',
  'diagnose_hosts.cc',
  'diagnose_network.cc',
  'diagnose_nodes.cc',
  'gather.cc',
  'link_facts.cc',
  'local_facts.cc',
  'member_state.cc',
  'node_facts.cc',
  'output.cc',
)
