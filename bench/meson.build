grpc_echo = executable('grpc_echo', 'grpc_echo.cc', dependencies: net_dep, build_by_default: false)
etcd_load = executable('etcd_load', 'etcd_load.cc', 'floors.cc', dependencies: [dep_jemalloc, kv_proto_dep, net_dep, dep_cli], build_by_default: false)
api_load = executable('api_load', 'api_load.cc', dependencies: [dep_jemalloc, net_dep, dep_cli], build_by_default: false)
flood = executable('flood', 'flood.cc', dependencies: [dep_jemalloc, net_dep, dep_cli], override_options: cold, build_by_default: false)
