# Traces of the consensus core, and the model check that prints them.
trace_sources = files('inspector.cc', 'member.cc', 'trace.cc')
trace_lib = static_library('trace', joined ? run_command(join, trace_sources, check: true).stdout().strip().split('\n') : trace_sources,
  dependencies: [raft_wire_dep])

# It has a core of its own, in which bugs can be planted.
sources = files('bounds.cc', 'main.cc', 'members.cc', 'schedules.cc', 'search.cc', '../support/fault_model.cc',
  '../../base/planted.cc', '../../raft/transport/wire.cc') + trace_sources + raft_core_sources
model_exe = executable('model', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  cpp_args: '-DCOXSWAIN_PLANTED_BUGS', link_with: source_root_lib, include_directories: inc_root,
  dependencies: [base_dep, dep_jemalloc])
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  test('model', model_exe, suite: 'sim', protocol: 'tap', timeout: 900)
  test('model-planted', model_exe, suite: 'sim', args: '--planted', protocol: 'tap', timeout: 900)
endif
