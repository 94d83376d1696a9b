signer_messages = custom_target('signer_messages_pb',
  input: 'signer.proto',
  output: ['signer.pb.cc', 'signer.pb.h'],
  command: protoc_command + ['apiserver/auth/signer.proto'])
signer_proto_lib = static_library('signer_proto', signer_messages,
  include_directories: inc_root, dependencies: [api_proto_dep], override_options: generated)
