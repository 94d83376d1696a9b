# The flags of upstream's control plane, and their translation.
configure_file(input: 'tables.inc.in', output: 'tables.inc',
  configuration: {'FLAGS': import('fs').read('flags.tsv'), 'FEATURE_GATES': import('fs').read('feature_gates.tsv')})
sources = files('arguments.cc', 'program.cc', 'syntax.cc', 'table.cc', 'translate.cc')
upstream_flags_lib = static_library('upstream_flags', sources,
  override_options: small, link_with: api_lib, dependencies: base_dep)
upstream_flags_dep = declare_dependency(link_with: upstream_flags_lib)
