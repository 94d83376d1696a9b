# The first start of a node.
sources += files(
  'announce.cc',
  'init_host.cc',
  'member_worker.cc',
)
