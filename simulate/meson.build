# simulate: the control plane in virtual time.
simulate_store_lib = static_library('simulate_store', 'store.cc', dependencies: [base_dep, kv_core_dep])
simulate_store_dep = declare_dependency(link_with: simulate_store_lib, dependencies: [base_dep, kv_core_dep])

# The report's page, as a raw string literal.
report_page = custom_target('report_page', input: ['report.html', 'report.js'], output: 'report_page.inc', capture: true,
  command: ['sh', '-c', '''printf 'R"page('; cat "$0"; echo '<script>'; cat "$1"; echo '</script>)page"' ''', '@INPUT@'])
sources = files('command.cc', 'field.cc', 'input.cc', 'loader.cc', 'metrics.cc', 'recorder.cc', 'scenario.cc', 'simulation.cc',
  'steps.cc', 'trace.cc', 'usage.cc', 'world.cc')
simulate_deps = [simulate_store_dep, apiserver_dep, controllers_dep, hollow_nodes_dep, kv_backup_dep, dep_re2]
simulate_lib = static_library('simulate', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  'report.cc', report_page, override_options: cold, dependencies: simulate_deps)
simulate_dep = declare_dependency(link_with: simulate_lib, dependencies: simulate_deps)
