# simulate: the control plane in virtual time.
simulate_store_lib = static_library('simulate_store', 'store.cc', dependencies: [base_dep, kv_core_dep])
simulate_store_dep = declare_dependency(link_with: simulate_store_lib, dependencies: [base_dep, kv_core_dep])
