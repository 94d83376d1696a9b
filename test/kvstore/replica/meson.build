sources = files('host_test.cc', 'peers_test.cc', 'stall_test.cc', 'streams_test.cc')
kvstore_replica_test = executable('kvstore_replica_test', sources,
  files('../../sim/sim_disk.cc', '../../sim/world.cc'),
  dependencies: [kv_host_dep, dep_gtest])
test('kvstore_replica', kvstore_replica_test, suite: ['unit', 'datastore', 'tsan'], protocol: 'gtest', timeout: 120)
