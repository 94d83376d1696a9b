# The facts of a cluster, and its diagnosis.
sources += files(
  'api_facts.cc',
  'diagnose.cc',
  'diagnose_api.cc',
  'diagnose_hosts.cc',
  'gather.cc',
  'member_state.cc',
  'output.cc',
)
