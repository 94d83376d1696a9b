sources = files('hollow_kubelet_test.cc', 'hollow_nodes_test.cc', 'hollow_pods_test.cc')
hollow_nodes_test = executable('hollow_nodes_test', sources,
  cpp_pch: '../../api/client/pch/client_pch.h',
  dependencies: [hollow_nodes_dep, controllers_dep, scheduler_dep, memory_api_dep, dep_gtest])
stages_test = executable('stages_test', 'stages_test.cc', dependencies: [hollow_nodes_dep, dep_gtest])
test('stages', stages_test, suite: 'unit', protocol: 'gtest', timeout: 60, env: {'COXSWAIN_SOURCE': meson.project_source_root()})
test('hollow nodes', hollow_nodes_test, suite: 'unit', protocol: 'gtest', timeout: 300)
