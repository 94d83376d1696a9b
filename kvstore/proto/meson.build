# The .pb.cc and .pb.h stand in the build tree under the same path, so that includes read kvstore/proto/….
kv_proto_files = files('auth.proto', 'command.proto', 'election.proto', 'health.proto', 'kv.proto', 'lock.proto', 'members.proto', 'rpc.proto')
# Unoptimized builds parse and serialize through libprotobuf's reflection, which leaves far less generated code to compile.
# That fills a map when it is first read, with atomics that ThreadSanitizer cannot see in the library.
by_reflection = get_option('optimization') == '0' and not meson.is_subproject() and not get_option('b_sanitize').contains('thread')
# Paths from the project's top, which is not the build's where another project builds this one.
protoc_here = [protoc, '--proto_path=' + meson.project_source_root()]
protoc_for_speed = protoc_here + ['--cpp_out=' + meson.project_build_root()]
protoc_command = by_reflection ? protoc_here + ['--cpp_out=code_size:' + meson.project_build_root()] : protoc_for_speed
kv_proto_sources = []
foreach name : ['auth', 'command', 'election', 'health', 'kv', 'lock', 'members', 'rpc']
  # What kvstore/client.h needs.
  is_public = is_installed and name in ['auth', 'kv', 'rpc']
  kv_proto_sources += custom_target('kvstore_' + name + '_pb',
    input: name + '.proto',
    output: [name + '.pb.cc', name + '.pb.h'],
    depend_files: kv_proto_files,
    install: is_public, install_dir: is_public ? [false, get_option('includedir') / 'coxswain/kvstore/proto'] : [],
    install_tag: is_public ? [false, 'devel'] : [],
    command: (served == [] ? protoc_command : protoc_for_speed) + ['kvstore/proto/' + name + '.proto'])
endforeach

kv_proto_headers = []
foreach target : kv_proto_sources
  kv_proto_headers += target[1]
endforeach
kv_proto_lib = static_library('kvstore_proto', kv_proto_sources,
  include_directories: inc_root, dependencies: [dep_protobuf],
  override_options: ['warning_level=0', 'werror=false', 'b_sanitize=none'] + hot)
kv_proto_dep = declare_dependency(link_with: kv_proto_lib, sources: kv_proto_headers,
  include_directories: inc_root, dependencies: [dep_protobuf])

# Stock gRPC's half of it, for a client of the tests (test/integration).
grpc_cpp_plugin = find_program('grpc_cpp_plugin', required: false)
if with_tests and grpc_cpp_plugin.found()
  kv_grpc_sources = custom_target('kvstore_rpc_grpc_pb', input: 'rpc.proto', output: ['rpc.grpc.pb.cc', 'rpc.grpc.pb.h'],
    depend_files: kv_proto_files,
    command: [protoc, '--proto_path=' + meson.project_source_root(), '--plugin=protoc-gen-grpc=' + grpc_cpp_plugin.full_path(),
              '--grpc_out=' + meson.project_build_root(), 'kvstore/proto/rpc.proto'])
endif
