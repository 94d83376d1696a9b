sources = files(
  'apply.cc', 'calls.cc', 'errors.cc', 'member_codec.cc', 'opening.cc', 'proposals.cc', 'reads.cc', 'replica.cc', 'snapshots.cc', 'ticks.cc')
kv_replica_lib = static_library('kvstore_replica', sources,
  include_directories: inc_root, override_options: hot, dependencies: [raft_wal_dep])
kv_replica_dep = declare_dependency(link_with: kv_replica_lib, dependencies: [raft_wal_dep])

kv_host_lib = static_library('kvstore_host', 'host.cc',
  include_directories: inc_root, override_options: served, dependencies: [kv_replica_dep, raft_transport_dep])
kv_host_dep = declare_dependency(link_with: kv_host_lib, dependencies: [kv_replica_dep, raft_transport_dep])

if is_installed
  install_headers('environment.h', 'host.h', 'replica.h', 'state_machine.h', subdir: 'coxswain/kvstore/replica')
endif
