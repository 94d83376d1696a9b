peer_proto = custom_target('peer_proto',
  input: '../../raft/proto/peer.proto', output: ['peer.pb.cc', 'peer.pb.h'],
  command: [protoc, '--proto_path=@CURRENT_SOURCE_DIR@/../../raft/proto', '--cpp_out=@OUTDIR@', '@INPUT@'])

sources = files('config_test.cc', 'core_test.cc', 'origin_test.cc', 'posix_disk_test.cc', 'trace_test.cc', 'wal_test.cc', 'wire_test.cc')
raft_test = executable('raft_test', sources,
  peer_proto,
  files('../sim/sim_disk.cc', '../sim/world.cc'),
  link_with: [source_root_lib, trace_lib], cpp_args: ['-Wno-conversion', '-Wno-shadow'],
  dependencies: [raft_wal_dep, raft_wire_dep, dep_protobuf, dep_gtest])
test('raft', raft_test, suite: ['unit', 'datastore', 'tsan'], protocol: 'gtest', timeout: 180)
