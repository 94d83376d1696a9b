# kvstore: MVCC over LevelDB, the watch hub, leases, the replica, the etcd v3 services and the client.
subdir('proto')

sources = files(
  'auth/auth_state.cc', 'auth/calls.cc', 'auth/checks.cc', 'auth/key_ranges.cc', 'auth/tokens.cc', 'core/alarms.cc', 'core/auto_compactor.cc', 'core/lessor.cc',
  'core/member_checks.cc', 'core/shared_compaction.cc', 'core/shared_ranges.cc', 'core/watch_history.cc', 'core/watch_hub.cc', 'core/revision_reader.cc', 'mvcc/ballast.cc', 'mvcc/catalogue.cc', 'mvcc/db.cc',
  'mvcc/db_checkpoint.cc', 'mvcc/erased_spans.cc', 'mvcc/table_checksums.cc', 'mvcc/table_loader.cc', 'mvcc/table_transfer.cc', 'mvcc/estimate.cc', 'mvcc/files.cc', 'mvcc/hash.cc', 'mvcc/merges.cc', 'mvcc/sorter.cc', 'mvcc/versions_in_order.cc', 'mvcc/key_counts.cc', 'mvcc/key_index.cc', 'mvcc/level.cc', 'mvcc/live_size.cc', 'mvcc/pacer.cc', 'mvcc/range_reader.cc', 'mvcc/reads.cc', 'mvcc/record.cc',
  'mvcc/record_cursor.cc', 'mvcc/response_memory.cc', 'mvcc/rests.cc', 'mvcc/schema.cc', 'mvcc/snapshot.cc', 'mvcc/snapshot_parser.cc', 'mvcc/space.cc', 'mvcc/store.cc',
  'mvcc/system_env.cc', 'mvcc/tables_env.cc', 'mvcc/unfinished.cc', 'mvcc/validate.cc')
kv_core_lib = static_library('kvstore_core', sources,
  override_options: hot, dependencies: [base_dep, kv_proto_dep, dep_leveldb])
kv_core_dep = declare_dependency(link_with: kv_core_lib, dependencies: [base_dep, kv_proto_dep, dep_leveldb])

sources = files(
  'backup/bolt_file.cc', 'backup/bolt_writer.cc', 'backup/etcd_buckets.cc', 'backup/snapshot_export.cc', 'backup/snapshot_file.cc', 'backup/snapshot_origin.cc', 'backup/snapshot_series.cc')
kv_backup_lib = static_library('kvstore_backup', sources,
  dependencies: [kv_core_dep, dep_openssl])
kv_backup_dep = declare_dependency(link_with: kv_backup_lib, dependencies: [kv_core_dep, dep_openssl])

sources = files(
  'node/hash_check.cc', 'node/lanes.cc', 'node/local_client.cc', 'node/machine.cc', 'node/machine_auth.cc', 'node/machine_snapshots.cc', 'node/machine_space.cc', 'node/node.cc', 'node/node_auth.cc', 'node/node_cluster.cc', 'node/node_health.cc',
  'node/node_forwarding.cc', 'node/node_leases.cc', 'node/node_maintenance.cc', 'node/operation_times.cc', 'server/membership_watch.cc', 'node/renewals.cc', 'node/state_guard.cc', 'node/timers.cc')
kv_node_lib = static_library('kvstore_node', sources,
  cpp_pch: 'pch/node_pch.h',
  override_options: hot, dependencies: [base_dep, kv_core_dep])
kv_node_dep = declare_dependency(link_with: kv_node_lib, dependencies: [kv_core_dep, kv_replica_dep])

kv_restore_lib = static_library('kvstore_restore', 'backup/bulk_load.cc', 'backup/checkpoint.cc', 'backup/restore.cc', 'backup/salvage.cc',
  build_by_default: false, dependencies: [kv_backup_dep, kv_replica_dep])
kv_restore_dep = declare_dependency(link_with: kv_restore_lib, dependencies: [kv_backup_dep, kv_node_dep, kv_host_dep])

# A whole member, without its client ports.
sources = files(
  'admin/data_directory.cc', 'admin/find_identity.cc', 'admin/identity.cc', 'admin/initial_cluster.cc', 'admin/known_peers.cc', 'admin/member_id.cc', 'admin/self_repair.cc',
  'admin/store_call.cc', 'admin/store_session.cc', 'assembly/running_member.cc')
kv_member_lib = static_library('kvstore_member', sources,
  build_by_default: false, override_options: small, dependencies: [kv_restore_dep, net_dep])
kv_member_dep = declare_dependency(link_with: kv_member_lib, dependencies: [kv_restore_dep, net_dep])

# What only other programs use.
sources = files('assembly/member_url.cc', 'assembly/replicated.cc', 'blocking_client.cc', 'embedded.cc')
kv_embedded_lib = static_library('kvstore_embedded', sources,
  build_by_default: false, dependencies: kv_member_dep)
kv_embedded_dep = declare_dependency(link_with: kv_embedded_lib, dependencies: kv_member_dep)
if is_installed
  install_headers('blocking_client.h', 'client.h', 'embedded.h', 'errors.h', 'mvcc/event.h', 'replicated.h', 'settings.h',
    with_etcd_api ? 'etcd_api.h' : [], preserve_path: true, subdir: 'coxswain/kvstore')
endif
if not with_etcd_api
  subdir_done()
endif

kv_password_lib = static_library('kvstore_password', 'server/password.cc', build_by_default: false, dependencies: [base_dep, dep_openssl, dep_crypt])
kv_password_dep = declare_dependency(link_with: kv_password_lib, dependencies: [dep_openssl, dep_crypt])

sources = files(
  'node/history_compactor.cc', 'client/kine.cc', 'client/prefixed_client.cc', 'client/remote_client.cc',
  'server/auth_service.cc', 'server/cluster_service.cc', 'server/election_service.cc', 'server/etcd_service.cc',
  'server/gate.cc', 'server/grpc_metrics.cc', 'server/health_checks.cc', 'server/health_service.cc', 'server/http_paths.cc', 'server/json_codec.cc',
  'server/browser_guard.cc',
  'server/json_gateway.cc', 'server/jwt.cc', 'server/keep_alive_service.cc', 'server/lock_service.cc', 'server/maintenance_service.cc',
  'server/range_stream.cc', 'server/store_metrics.cc', 'server/waiting.cc', 'server/watch_service.cc')
kv_server_lib = static_library('kvstore_server', sources,
  cpp_pch: 'server/pch/server_pch.h', build_by_default: false, override_options: served,
  dependencies: [kv_node_dep, kv_backup_dep, kv_password_dep, net_dep, dep_openssl, dep_json])
kv_server_dep = declare_dependency(link_with: kv_server_lib, dependencies: [kv_node_dep, kv_backup_dep, kv_password_dep, net_dep, dep_openssl, dep_json])

kv_ports_lib = static_library('kvstore_ports', 'assembly/client_ports.cc', build_by_default: false, dependencies: kv_server_dep)
kv_ports_dep = declare_dependency(link_with: kv_ports_lib, dependencies: [kv_server_dep, kv_member_dep])
kv_etcd_api_lib = static_library('kvstore_etcd_api', 'assembly/etcd_api.cc', build_by_default: false, dependencies: kv_ports_dep)
kv_etcd_api_dep = declare_dependency(link_with: kv_etcd_api_lib, dependencies: [kv_ports_dep, kv_embedded_dep])
if not with_programs
  subdir_done()
endif

# Clients that record what they see under faults, and the checks of that history.
sources = files('history/linearizable.cc', 'history/recording.cc', 'history/watch_validator.cc')
kv_history_dep = declare_dependency(dependencies: base_dep,
  link_with: static_library('kvstore_history', sources,
    dependencies: base_dep))
kv_history_clients_dep = declare_dependency(dependencies: [kv_history_dep, kv_proto_dep, net_dep],
  link_with: static_library('kvstore_history_clients', 'history/clients.cc', override_options: small,
    dependencies: [kv_history_dep, kv_proto_dep, net_dep]))

sources = files('admin/etcd_directory.cc', 'admin/import.cc', 'admin/snapshot_source.cc', 'admin/snapshots.cc')
kv_admin_lib = static_library('kvstore_admin', sources,
  override_options: small, dependencies: [kv_member_dep, kv_password_dep, dep_json])
kv_admin_dep = declare_dependency(link_with: kv_admin_lib, dependencies: [kv_member_dep, kv_password_dep, dep_json])
