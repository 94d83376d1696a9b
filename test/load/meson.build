# The load generator of coxctl bench.
sources = files('driver_test.cc', 'measurement_test.cc', 'workload_test.cc')
load_test = executable('load_test', sources,
  link_with: generator_lib, dependencies: [base_dep, dep_gtest])
test('load', load_test, suite: 'unit', protocol: 'gtest')
