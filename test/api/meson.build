sources = files(
  'all_messages.cc', 'cron_schedule_test.cc', 'equal_test.cc', 'field_access_test.cc', 'json_test.cc', 'patch_test.cc', 'pod_test.cc', 'proto_table_test.cc', 'quantity_test.cc', 'selector_test.cc', 'status_test.cc',
  'scan_test.cc', 'time_test.cc', 'yaml_test.cc')
api_test = executable('api_test', sources,
  cpp_pch: '../../api/pch/objects_pch.h',
  link_with: source_root_lib,
  dependencies: [api_dep, dep_gtest])
test('api', api_test, suite: 'unit', protocol: 'gtest', timeout: 360)
test('api comparisons', find_program('check_comparisons.py'), args: [api_lib, schema_lib, kinds_lib, apiserver_lib], suite: 'unit')
test('api budgets', find_program('check_budgets.py'), suite: 'unit')
