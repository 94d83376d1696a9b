# The messages, one library.
api_proto_names = [
  'admission_v1',
  'admissionregistration_v1',
  'apidiscovery_v2',
  'apiextensions_v1',
  'apiregistration_v1',
  'apps_v1',
  'authentication_v1',
  'authorization_v1',
  'autoscaling_v1',
  'autoscaling_v2',
  'batch_v1',
  'certificates_v1',
  'coordination_v1',
  'core_v1_config',
  'core_v1_container',
  'core_v1_event',
  'core_v1_node',
  'core_v1_other',
  'core_v1_persistentvolume',
  'core_v1_pod',
  'core_v1_podspec',
  'core_v1_reference',
  'core_v1_replicationcontroller',
  'core_v1_service',
  'core_v1_volume',
  'custom',
  'discovery_v1',
  'events_v1',
  'flowcontrol_v1',
  'intstr',
  'meta_v1',
  'networking_v1',
  'node_v1',
  'options',
  'policy_v1',
  'quantity',
  'rbac_v1',
  'resource_v1',
  'runtime',
  'scheduling_v1',
  'scheduling_v1alpha3',
  'storage_v1',
  'storagemigration_v1',
]
api_proto_files = []
foreach name : api_proto_names
  api_proto_files += files(name + '.proto')
endforeach

api_proto_sources = []
api_proto_headers = []
foreach name : api_proto_names
  # Later versions serialize the options while they build a descriptor. Through reflection, that deadlocks.
  command = name == 'options' and not dep_protobuf.version().startswith('3.21.') ? protoc_for_speed : protoc_command
  target = custom_target('api_' + name + '_pb',
    input: name + '.proto',
    output: [name + '.pb.cc', name + '.pb.h'],
    depend_files: api_proto_files,
    command: command + ['api/proto/' + name + '.proto'])
  api_proto_sources += target
  api_proto_headers += target[1]
endforeach
api_proto_lib = static_library('api_proto', api_proto_sources,
  cpp_pch: 'pch/proto_pch.h',
  include_directories: inc_root, dependencies: [dep_protobuf],
  override_options: generated)
api_proto_dep = declare_dependency(link_with: api_proto_lib, sources: api_proto_headers,
  include_directories: inc_root, dependencies: [dep_protobuf])
