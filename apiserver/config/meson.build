config_files = custom_target('config_files_pb',
  input: 'files.proto',
  output: ['files.pb.cc', 'files.pb.h'],
  depend_files: api_proto_files,
  command: protoc_command + ['apiserver/config/files.proto'])
config_proto_lib = static_library('config_proto', config_files,
  include_directories: inc_root, dependencies: [api_proto_dep], override_options: generated)
