# api: Kubernetes objects: messages, codecs, patches, names, quantities, selectors.
subdir('proto')

sources = files(
  'csi_migration.cc', 'ip.cc', 'pod.cc', 'section.cc', 'sections.cc', 'shared_spec.cc', 'volume_binding.cc',
  'address_range.cc', 'beta_versions.cc', 'bootstrap_token.cc', 'budget.cc', 'cron_schedule.cc', 'field_errors.cc',
  'human_duration.cc', 'lease_term.cc', 'names.cc', 'node_affinity.cc', 'object.cc',
  'published_ports.cc',
  'quantity.cc', 'references.cc', 'release.cc', 'scheme.cc', 'selector.cc', 'service_account.cc', 'status.cc', 'util.cc', 'codec/canonical.cc', 'codec/decode.cc',
  'codec/duplicates.cc', 'codec/encode.cc', 'codec/envelope.cc', 'codec/equal.cc', 'codec/field_access.cc', 'codec/proto_files.cc', 'codec/reader.cc', 'codec/scalars.cc',
  'codec/text.cc', 'codec/types.cc', 'codec/value.cc', 'codec/yaml.cc', 'codec/yaml_file.cc', 'codec/yaml_text.cc', 'patch/json_patch.cc', 'patch/scope.cc', 'patch/strategic.cc',
  'codec/json_equal.cc', 'codec/projection.cc', 'codec/raw_json.cc', 'codec/scan.cc', 'beta_json.cc', 'url.cc')
# coxctl bench reads each event of a watch with it.
api_wire_lib = static_library('api_wire', 'codec/wire.cc', cpp_args: untraced, override_options: served, dependencies: [base_dep, api_proto_dep, dep_json])
api_lib = static_library('api', sources, objects: api_wire_lib.extract_all_objects(recursive: false),
  cpp_pch: 'pch/objects_pch.h', cpp_args: untraced,
  dependencies: [base_dep, api_proto_dep, dep_json, dep_libyaml])
api_dep = declare_dependency(link_with: api_lib,
  dependencies: [base_dep, api_proto_dep, dep_json, dep_libyaml])
