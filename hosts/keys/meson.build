# The keyring, certificates and the join protocol.
sources += files(
  'api_names.cc',
  'host_files.cc',
  'join.cc',
  'join_service.cc',
  'keeper.cc',
  'key_handover.cc',
  'keyring.cc',
  'kubeconfig.cc',
  'quorum_time.cc',
  'secret_keys.cc',
  'secret_rotation.cc',
  'serving_certificate.cc',
)
