# Traces of the consensus core, and the model check that prints them.
sources = files('inspector.cc', 'member.cc', 'trace.cc')
trace_lib = static_library('trace', sources,
  dependencies: [raft_wire_dep])

# Its own copy of the core, in which bugs can be planted, takes the place of the library's.
sources = files('bounds.cc', 'main.cc', 'members.cc', 'schedules.cc', 'search.cc')
model_exe = executable('model', sources,
  raft_core_sources, '../support/fault_model.cc', get_option('planted_bugs') ? [] : '../../base/planted.cc',
  cpp_args: '-DCOXSWAIN_PLANTED_BUGS', link_with: [source_root_lib, trace_lib],
  dependencies: [raft_wire_dep, dep_jemalloc])
if get_option('optimization') != '0' and get_option('b_sanitize') == 'none'
  test('model', model_exe, suite: 'sim', protocol: 'tap', timeout: 900)
  test('model-planted', model_exe, suite: 'sim', args: '--planted', protocol: 'tap', timeout: 900)
endif
