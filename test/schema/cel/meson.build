sources = files('authorizer_test.cc', 'cost_test.cc', 'deadline_test.cc', 'formats_test.cc', 'program_test.cc', 'regex_test.cc')
cel_test = executable('cel_test', sources,
  dependencies: [schema_dep, dep_gtest])
test('schema cel', cel_test, suite: 'unit', protocol: 'gtest', timeout: 180)
