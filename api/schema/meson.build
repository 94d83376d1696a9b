# schema: what a server knows of types: schemas and their rules, apply, conversion, OpenAPI.
configure_file(input: 'pattern/unicode_table.inc.in', output: 'unicode_table.inc', configuration: {'TABLE': import('fs').read('pattern/unicode.tsv')})
descriptions = ''
foreach topic : ['access', 'admission', 'autoscaling', 'cluster', 'devices', 'extensions', 'meta', 'networking', 'pods', 'storage', 'volumes', 'workloads']
  descriptions += import('fs').read('openapi/descriptions' / topic + '.txt')
endforeach
configure_file(input: 'openapi/tables.inc.in', output: 'openapi_tables.inc',
  configuration: {'KEYWORDS': import('fs').read('../facts/kube-openapi.tsv'), 'DESCRIPTIONS': descriptions})
sources = files(
  'custom_json.cc', 'custom_resource.cc', 'settled_spec.cc', 'webhook_client.cc',
  'apply/apply.cc', 'apply/compare.cc', 'apply/conflicts.cc', 'apply/element.cc', 'apply/field_set.cc',
  'apply/fields_text.cc', 'apply/last_applied.cc', 'apply/managers.cc', 'apply/merge.cc', 'apply/message_compare.cc', 'apply/message_types.cc',
  'apply/new_fields.cc', 'apply/shape.cc', 'apply/type.cc', 'cel/checker.cc', 'cel/convert.cc', 'cel/cost.cc', 'cel/evaluator.cc', 'cel/formats.cc',
  'cel/functions.cc', 'cel/functions_address.cc', 'cel/functions_authorizer.cc', 'cel/functions_conversion.cc', 'cel/functions_format.cc',
  'cel/functions_lists.cc', 'cel/functions_operators.cc', 'cel/functions_optional.cc', 'cel/functions_quantity.cc', 'cel/functions_regex.cc',
  'cel/functions_semver.cc', 'cel/functions_strings.cc', 'cel/functions_time.cc', 'cel/functions_url.cc', 'cel/issue.cc', 'cel/json_value.cc', 'cel/lexer.cc',
  'cel/deadline.cc', 'cel/lazy_variables.cc', 'cel/pattern.cc',
  'cel/parser.cc', 'cel/program.cc', 'cel/regex.cc', 'cel/text_format.cc', 'cel/type.cc', 'cel/unify.cc', 'cel/value.cc', 'conversion/autoscaling.cc',
  'conversion/conversion.cc', 'conversion/events.cc', 'openapi/foreign.cc', 'openapi/openapi.cc', 'openapi/schema.cc', 'openapi/v2.cc', 'structural/columns.cc',
  'structural/default_values.cc', 'structural/defaults.cc', 'structural/definition.cc', 'structural/definition_conversion.cc',
  'structural/definition_schema.cc', 'structural/definition_spec.cc', 'structural/embedded.cc', 'structural/field_path.cc', 'structural/json_path.cc',
  'structural/lists.cc', 'structural/merge_type.cc', 'structural/node.cc', 'structural/numbers.cc', 'structural/openapi.cc', 'structural/prune.cc',
  'structural/rule_cost.cc', 'structural/rule_run.cc', 'structural/rules.cc', 'structural/scale.cc', 'structural/schema.cc', 'structural/structure.cc',
  'structural/values.cc', 'openapi/annotate.cc', 'openapi/documents.cc', 'pattern/alphabet.cc', 'pattern/char_set.cc', 'pattern/syntax.cc')
schema_lib = static_library('schema', sources,
  cpp_pch: '../pch/objects_pch.h',
  dependencies: [api_dep, dep_re2, dep_openssl])
schema_dep = declare_dependency(link_with: schema_lib, dependencies: [api_dep, dep_re2, dep_openssl])
