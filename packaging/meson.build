# What `meson install` installs beside the programs, and what another project finds when it builds this one.

# The libraries, one archive each. Whoever includes a header with Asio in it has to see it as the archive does.
asio_args = ['-DBOOST_ASIO_SEPARATE_COMPILATION', '-DBOOST_ASIO_NO_DEPRECATED', '-DBOOST_ASIO_DISABLE_BOOST_DATE_TIME',
  '-DBOOST_ASIO_DISABLE_AWAITABLE_FRAME_RECYCLING']
coxswain_raft_dep = declare_dependency(compile_args: asio_args, dependencies: kv_host_dep)
meson.override_dependency('coxswain-raft', coxswain_raft_dep)
if with_store
  coxswain_kvstore_dep = declare_dependency(dependencies: [coxswain_raft_dep, kv_embedded_dep])
  meson.override_dependency('coxswain-kvstore', coxswain_kvstore_dep)
endif
if with_etcd_api
  meson.override_dependency('coxswain-etcd', declare_dependency(dependencies: [coxswain_kvstore_dep, kv_etcd_api_dep]))
endif
if not is_installed
  subdir_done()
endif

pkg = import('pkgconfig')
version = meson.project_version()
gcc = find_program('g++', required: false)
for_gcc = []
if cpp.get_id() == 'clang' and gcc.found() and not meson.is_cross_build()
  strong = custom_target(input: 'asio_for_gcc.cc', output: 'asio_for_gcc.tmp',
    command: [gcc, '-std=c++20', '-O2', '-fPIC', asio_args, '-c', '@INPUT@', '-o', '@OUTPUT@'])
  # Weak, because the library has the rest of its symbols already.
  for_gcc = custom_target(input: strong, output: 'asio_for_gcc.o', command: ['objcopy', '--weaken', '@INPUT@', '@OUTPUT@'])
endif
archives = [static_library('coxswain-raft', for_gcc, install: true, build_by_default: false,
  link_whole: [base_lib, net_lib, raft_core_lib, raft_wal_lib, raft_wire_lib, raft_transport_lib, kv_replica_lib, kv_host_lib])]
# There are no shared libraries of these, so that whoever links them needs what they need: none of it is private.
pkg.generate(filebase: 'coxswain-raft', name: 'Coxswain Raft', description: 'A Raft replicated state machine', version: version,
  subdirs: 'coxswain', extra_cflags: ['-pthread'] + asio_args, libraries: ['-L${libdir}', '-lcoxswain-raft', '-pthread'],
  requires: ['openssl >= 3.0', 'spdlog', 'fmt', 'libnghttp2', 'zlib'])
if with_store
  # Not link_whole, which would add all that they link with, such as our own LevelDB.
  objects = []
  foreach library : [kv_proto_lib, kv_core_lib, kv_node_lib, kv_backup_lib, kv_restore_lib, kv_member_lib, kv_embedded_lib]
    objects += library.extract_all_objects(recursive: false)
  endforeach
  archives += static_library('coxswain-kvstore', objects: objects, install: true, build_by_default: false)
  pkg.generate(filebase: 'coxswain-kvstore', name: 'Coxswain store', description: 'An embedded, replicated key-value datastore with revisions, leases and watches', version: version,
    subdirs: 'coxswain', libraries: ['-L${libdir}', '-lcoxswain-kvstore', '-lleveldb', '-lsnappy'],
    requires: ['coxswain-raft = ' + version, 'protobuf >= 3.21'])
endif
if with_etcd_api
  objects = []
  foreach library : [kv_password_lib, kv_server_lib, kv_ports_lib, kv_etcd_api_lib]
    objects += library.extract_all_objects(recursive: false)
  endforeach
  archives += static_library('coxswain-etcd', objects: objects, install: true, build_by_default: false)
  pkg.generate(filebase: 'coxswain-etcd', name: 'Coxswain etcd API', description: 'The etcd v3 API for an embedded datastore', version: version,
    subdirs: 'coxswain', libraries: ['-L${libdir}', '-lcoxswain-etcd', '-lboost_json', '-lcrypt'], requires: 'coxswain-kvstore = ' + version)
endif
cmake_dir = get_option('libdir') / 'cmake/Coxswain'
foreach name : ['CoxswainConfig.cmake', 'CoxswainConfigVersion.cmake']
  configure_file(input: name + '.in', output: name, configuration: {'VERSION': version}, install_dir: cmake_dir, install_tag: 'devel')
endforeach
alias_target('libraries', archives)

if not with_programs or not meson.can_run_host_binaries()
  subdir_done()
endif

# What the programs say of themselves, and the unit that starts the master once coxctl init or join has made one.
datadir = get_option('datadir')
install_data('monitoring/alerts.yaml', 'monitoring/dashboard.json', install_dir: datadir / 'coxswain', install_tag: 'runtime')
made = [custom_target('coxswain.service', output: 'coxswain.service', capture: true,
  command: [coxctl_exe, '__unit', get_option('prefix') / get_option('bindir')],
  install: true, install_dir: get_option('prefix') / 'lib/systemd/system', install_tag: 'runtime')]
foreach program : [[coxswain_exe, 'man8'], [coxctl_exe, 'man1']]
  # A directory: only the program knows its commands.
  made += custom_target(program[1], output: program[1], command: [program[0], '__manual', '@OUTPUT@'],
    install: true, install_dir: get_option('mandir'), install_tag: 'man')
  name = program[0].name()
  foreach shell, file : {
      'bash': ['bash-completion/completions', name],
      'zsh': ['zsh/site-functions', '_' + name],
      'fish': ['fish/vendor_completions.d', name + '.fish']}
    made += custom_target('_'.join('complete', name, shell), output: file[1], capture: true, command: [program[0], 'completion', shell],
      install: true, install_dir: datadir / file[0], install_tag: 'runtime')
  endforeach
endforeach
installed = [archives, made, coxswain_exe, coxctl_exe]
alias_target('installed', installed)
