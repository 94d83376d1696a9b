otlp_messages = custom_target('otlp_messages_pb',
  input: 'otlp.proto',
  output: ['otlp.pb.cc', 'otlp.pb.h'],
  command: protoc_command + ['apiserver/tracing/otlp.proto'])
otlp_proto_lib = static_library('otlp_proto', otlp_messages,
  include_directories: inc_root, dependencies: [api_proto_dep], override_options: generated)
