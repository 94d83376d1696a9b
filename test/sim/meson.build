# The deterministic simulator: the whole store of each member on simulated clock, disks and network.
sources = files(
  'clients.cc', 'cluster.cc', 'data_loss.cc', 'faults.cc', 'host.cc', 'journal.cc', 'judge.cc', 'lease_clients.cc', 'main.cc', 'progress.cc', 'reference.cc', 'sim_disk.cc', 'sim_env.cc',
  'sim_fs.cc', 'sim_net.cc', 'storms.cc', 'watchers.cc', 'world.cc')
sim_exe = executable('sim', sources,
  '../support/fault_model.cc',
  cpp_pch: 'pch/sim_pch.h',
  override_options: hot, dependencies: [kv_node_dep, kv_replica_dep, raft_wire_dep, kv_history_dep, dep_jemalloc])
test('sim-few', sim_exe, suite: ['seeds', 'datastore'], args: ['--seeds', '10', '--seed', '200001'], timeout: 600)
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  test('sim', sim_exe, suite: 'sim', args: ['--seeds', '2000'], timeout: 1800)
else
  if get_option('planted_bugs')
    test('sim-planted', sim_exe, suite: ['sim', 'datastore'], priority: 1, args: ['--planted', '1500'], protocol: 'tap', timeout: 900)
  endif
  test('sim', sim_exe, suite: 'sim', args: ['--seeds', '250', '--seed', '100001'], timeout: 600)
endif
