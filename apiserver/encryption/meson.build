encryption_messages = custom_target('encryption_messages_pb',
  input: 'messages.proto',
  output: ['messages.pb.cc', 'messages.pb.h'],
  depend_files: api_proto_files,
  command: protoc_command + ['apiserver/encryption/messages.proto'])
encryption_proto_lib = static_library('encryption_proto', encryption_messages,
  include_directories: inc_root, dependencies: [api_proto_dep], override_options: generated)
encryption_sources = files('aes.cc', 'config.cc', 'encrypting_store.cc', 'kms_plugin.cc', 'providers.cc', 'readability.cc', 'transformer.cc')
