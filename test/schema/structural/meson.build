sources = files('columns_test.cc', 'definition_test.cc', 'json_path_test.cc', 'openapi_test.cc', 'rules_test.cc', 'scale_test.cc', 'schema_test.cc', 'structure_test.cc')
structural_test = executable('structural_test', sources,
  cpp_pch: '../../../api/pch/objects_pch.h',
  link_with: source_root_lib,
  dependencies: [schema_dep, dep_gtest, dep_gmock])
test('schema structural', structural_test, suite: 'unit', protocol: 'gtest', timeout: 180)
