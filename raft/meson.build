# raft/core is pure: base and the standard library only.
raft_core_sources = files(
  'core/commits.cc', 'core/config.cc', 'core/core.cc', 'core/deferral.cc', 'core/election.cc', 'core/lease.cc', 'core/log.cc', 'core/membership.cc', 'core/message.cc', 'core/priority.cc', 'core/space.cc', 'core/state.cc',
  'core/origin.cc', 'core/read.cc', 'core/repair.cc', 'core/replication.cc')
raft_core_lib = static_library('raft_core', raft_core_sources,
  include_directories: inc_root, override_options: hot, dependencies: [base_dep])
raft_core_dep = declare_dependency(link_with: raft_core_lib, include_directories: inc_root,
  dependencies: [base_dep])

sources = files(
  'wal/direct_appender.cc', 'wal/posix_disk.cc', 'wal/record.cc', 'wal/recovery.cc', 'wal/reserve_files.cc', 'wal/spare_file.cc', 'wal/vote_file.cc', 'wal/wal.cc')
raft_wal_lib = static_library('raft_wal', sources,
  include_directories: inc_root, override_options: hot, dependencies: [raft_core_dep])
raft_wal_dep = declare_dependency(link_with: raft_wal_lib, dependencies: [raft_core_dep])

raft_wire_lib = static_library('raft_wire', 'transport/wire.cc',
  include_directories: inc_root, override_options: hot, dependencies: [raft_core_dep])
raft_wire_dep = declare_dependency(link_with: raft_wire_lib, dependencies: [raft_core_dep])

sources = files(
  'transport/inbound.cc', 'transport/inquiry.cc', 'transport/links.cc', 'transport/snapshot_stream.cc', 'transport/tcp_peers.cc')
raft_transport_lib = static_library('raft_transport', sources,
  include_directories: inc_root, override_options: served, dependencies: [raft_wire_dep, net_dep])
raft_transport_dep = declare_dependency(link_with: raft_transport_lib, dependencies: [raft_wire_dep, net_dep])

if is_installed
  install_headers(
    'core/commits.h', 'core/config.h', 'core/core.h', 'core/lease.h', 'core/log.h', 'core/message.h', 'core/progress.h', 'core/repair.h', 'core/timeouts.h', 'core/types.h',
    'transport/peers.h', 'transport/tcp_peers.h',
    'wal/disk.h', 'wal/posix_disk.h', 'wal/record.h', 'wal/vote_file.h', 'wal/wal.h',
    preserve_path: true, subdir: 'coxswain/raft')
endif
