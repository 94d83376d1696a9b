# Fuzz targets for what meets bytes from outside: libFuzzer programs, made by Clang (-Dfuzz=true).
fuzz_targets = {
  'apply': [schema_dep],
  'archive': [declare_dependency(sources: files('../../simulate/input/archive.cc')), net_dep, dep_re2, dependency('zlib')],
  'bolt': [kv_backup_dep],
  'cel': [schema_dep],
  'command': [kv_node_dep],
  'etcd': [declare_dependency(sources: files('etcd/messages.cc')), kv_server_dep, kv_host_dep],
  'gateway': [kv_server_dep],
  'http': [net_dep],
  'peer': [raft_wire_dep, net_dep],
  'snapshot': [kv_node_dep],
  'wal': [raft_wal_dep],
}
if get_option('fuzz')
  fuzz_main = static_library('fuzz_main', 'libfuzzer_main.cc', include_directories: inc_root, dependencies: [base_dep, dep_protobuf])
  foreach name, parts : fuzz_targets
    exe = executable('fuzz_' + name, name + '_target.cc', link_whole: fuzz_main, link_args: ['-fsanitize=fuzzer'],
      include_directories: inc_root, dependencies: parts + [base_dep, dep_protobuf])
    test('fuzz_' + name, exe, suite: name in ['apply', 'archive', 'cel'] ? 'fuzz' : ['fuzz', 'datastore'], timeout: 120,
      # libFuzzer's own code for a crash is 77, which Meson takes for a test that was skipped.
      # One seed, so that a change is judged by what it changed; `tools/dev fuzz` searches on with others.
      args: ['-error_exitcode=1', '-seed=1', '-max_total_time=8', '-timeout=20', '-rss_limit_mb=1024', meson.project_build_root() / 'corpus' / name])
  endforeach
  api_fuzzer = executable('fuzz_api', 'api_target.cc', 'api/examples.cc', 'api/grammar.cc', 'api/requests.cc', 'api/server.cc',
    link_whole: fuzz_main, link_args: ['-fsanitize=fuzzer'],
    link_with: source_root_lib, cpp_args: ['-DSERVER_OPTIMIZATION=' + get_option('optimization')],
    override_options: hot, include_directories: inc_root, dependencies: [apiserver_dep, simulate_store_dep])
  # Its own oracle bounds memory and CPU time. The server lives on, so a leak check after each input would only take time.
  # With this much code, the entropic schedule would take more time than the requests.
  test('fuzz_api', api_fuzzer, suite: 'fuzz', timeout: 600, priority: 1,
    args: ['-error_exitcode=1', '-seed=1', '-runs=2700', '-max_total_time=60', '-entropic=0', '-reduce_inputs=0', '-timeout=300', '-detect_leaks=0', meson.project_build_root() / 'corpus' / 'api'])
endif
