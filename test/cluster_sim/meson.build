# The cluster simulator: the API server, controllers and scheduler in virtual time, under random actions and faults.
sources = files(
  'agents.cc', 'cluster.cc', 'convergence.cc', 'data_invariants.cc', 'faults.cc', 'knowledge.cc', 'main.cc', 'mutate.cc', 'state.cc', 'story.cc', 'user.cc',
  'workload_invariants.cc')
cluster_sim = executable('cluster_sim', sources,
  link_with: source_root_lib,
  override_options: cold, dependencies: [apiserver_dep, controllers_dep, scheduler_dep, simulate_store_dep, dep_jemalloc])
stories = run_command('sh', '-c', 'ls stories/*.yaml', check: true).stdout().split()
planted = run_command('sh', '-c', 'ls planted/*.yaml', check: true).stdout().split()
if get_option('planted_bugs')
  test('cluster-sim-planted', cluster_sim, suite: 'sim', args: ['--planted', files(planted)], protocol: 'tap', timeout: 600)
else
  stories += planted
endif
test('cluster-sim-stories', cluster_sim, suite: 'sim', args: files(stories), protocol: 'tap', timeout: 600)
test('cluster-sim-few', cluster_sim, suite: 'seeds', args: ['--seeds', '3', '--seed', '1001', '--no-shrink'], protocol: 'tap', timeout: 600)
seeds = get_option('optimization') == '0' ? ['--seeds', '40'] : ['--seeds', '150', '--twice']
test('cluster-sim', cluster_sim, suite: 'sim', args: seeds + ['--no-shrink'], protocol: 'tap', timeout: 1800)
