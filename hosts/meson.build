# hosts: running a cluster on hosts. The folders are layers, and are listed from the lowest to the highest.
subdir('upstream_flags')
used = [upstream_flags_dep, kv_admin_dep, kv_proto_dep, client_dep, net_dep, base_dep, dep_json]
private = [dep_libyaml, dep_openssl, dependency('zlib', include_type: 'system')]

# What the server needs too.
sources = []
subdir('system')
subdir('coordination')
subdir('keys')
subdir('settings')
subdir('supervisor')
subdir('node')
subdir('balancer')
subdir('objects')
subdir('worker')
subdir('backup')
subdir('agent')
hosts_lib = static_library('hosts', sources,
  link_with: secretbox_lib, override_options: small, dependencies: [used, private])
hosts_dep = declare_dependency(link_with: hosts_lib, dependencies: used)

# What only coxctl needs.
sources = []
subdir('doctor')
subdir('engine')
subdir('local')
subdir('operations')
subdir('migration')
subdir('setup')
host_commands_lib = static_library('host_commands', sources,
  override_options: small, dependencies: [hosts_dep, private])
host_commands_dep = declare_dependency(link_with: host_commands_lib, dependencies: hosts_dep)
