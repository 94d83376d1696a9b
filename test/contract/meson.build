# What an etcd v3 server promises, line by line, against a running one: test/integration/contract_test.py
# runs it on Coxswain and on a stock etcd.
sources = files('client.cc', 'kv_test.cc', 'other_test.cc', 'watch_test.cc')
contract_test = executable('contract_test', sources,
  dependencies: [kv_proto_dep, net_dep, dep_openssl, dep_gtest])
# The same random requests to both: test/integration/differential_test.py.
sources = files('client.cc', 'differential_test.cc', 'differential_users_test.cc')
differential_test = executable('differential_test', sources,
  dependencies: [kv_core_dep, kv_proto_dep, net_dep, dep_openssl, dep_gtest])
