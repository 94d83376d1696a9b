# simulate: the control plane in virtual time.
simulate_store_lib = static_library('simulate_store', 'store.cc', dependencies: [base_dep, kv_core_dep])
simulate_store_dep = declare_dependency(link_with: simulate_store_lib, dependencies: [base_dep, kv_core_dep])

report_page = custom_target('report_page', input: [page_parts, 'report/report.js'], output: 'report_page.inc', capture: true, command: page_command)
sources = files(
  'input/archive.cc', 'input/documents.cc', 'input/field.cc', 'input/files.cc', 'input/input.cc', 'input/live.cc',
  'model/scenario.cc', 'input/trace.cc', 'model/completion.cc', 'model/dump.cc', 'model/load.cc', 'model/mirror.cc',
  'model/nodes.cc', 'input/objects.cc', 'model/planner.cc', 'model/pod_model.cc', 'stand_ins.cc', 'report/diagnosis.cc',
  'report/health.cc', 'model/metrics.cc', 'report/recorder.cc', 'report/summary.cc', 'report/usage.cc', 'report/verdict.cc',
  'caveats.cc', 'check.cc', 'command.cc', 'cures.cc', 'drain.cc', 'forks.cc', 'loader.cc', 'node_autoscaler.cc', 'pools.cc',
  'simulation.cc', 'size.cc', 'steps.cc', 'world.cc', 'input/objectives.cc', 'model/autoscaling.cc', 'model/groups.cc',
  'model/traits.cc', 'model/webhooks.cc', 'report/assessment.cc', 'model/finding.cc', 'report/floors.cc', 'fixture.cc',
  'input/kustomization.cc', 'model/custom_workloads.cc', 'model/default_cluster.cc', 'model/worst_placement.cc',
  'report/coverage.cc', 'report/report.cc', 'fewest_cures.cc')
simulate_deps = [simulate_store_dep, apiserver_dep, controllers_dep, hollow_nodes_dep, kv_backup_dep, dep_re2,
  dependency('zlib', include_type: 'system')]
simulate_lib = static_library('simulate', sources,
  report_page, override_options: cold, dependencies: simulate_deps)
simulate_dep = declare_dependency(link_with: simulate_lib, dependencies: simulate_deps)
