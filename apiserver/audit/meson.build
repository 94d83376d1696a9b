audit_policy = custom_target('audit_policy_pb',
  input: 'policy.proto',
  output: ['policy.pb.cc', 'policy.pb.h'],
  depend_files: api_proto_files,
  command: protoc_command + ['apiserver/audit/policy.proto'])
audit_proto_lib = static_library('audit_proto', audit_policy,
  include_directories: inc_root, dependencies: [api_proto_dep], override_options: generated)
