# hosts: what masters on hosts of their own have in common, and how a host becomes one. May use net/, base/ and the store's client.
subdir('upstream_flags')
sources = files(
  'key_changes.cc', 'key_handover.cc', 'serving_certificate.cc',
  'api_names.cc', 'host_files.cc', 'join.cc', 'join_service.cc', 'keeper.cc', 'keyring.cc', 'kubeconfig.cc', 'presence.cc', 'secret_keys.cc')
hosts_lib = static_library('hosts', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  dependencies: [net_dep, base_dep, dep_json, kv_proto_dep])
hosts_dep = declare_dependency(link_with: hosts_lib, dependencies: [upstream_flags_dep, net_dep, base_dep, dep_json, kv_proto_dep])

# Creating, joining, starting and removing control-plane nodes; load balancers; the runbook.
sources = files(
  'lifecycle/credentials.cc', 'lifecycle/host_api.cc', 'lifecycle/revocation.cc', 'lifecycle/self_restart.cc',
  'lifecycle/child_process.cc', 'lifecycle/cluster.cc', 'lifecycle/config_lines.cc', 'lifecycle/daemon.cc', 'lifecycle/haproxy.cc',
  'lifecycle/host_store.cc', 'lifecycle/http_call.cc', 'lifecycle/join_host.cc', 'lifecycle/master_host.cc', 'lifecycle/master_service.cc', 'lifecycle/member_warning.cc', 'lifecycle/node_token.cc',
  'lifecycle/own_address.cc', 'lifecycle/recovery.cc', 'lifecycle/role_channel.cc', 'lifecycle/runbook.cc', 'lifecycle/standby.cc', 'lifecycle/systemd_notify.cc',
  'lifecycle/systemd_unit.cc', 'lifecycle/role_serving.cc', 'lifecycle/role_supervisor.cc', 'lifecycle/secret_rotation.cc', 'lifecycle/secrets.cc', 'lifecycle/settings.cc', 'lifecycle/wake_clients.cc',
  'lifecycle/config_check.cc', 'lifecycle/cluster_relocation.cc', 'lifecycle/manifests.cc', 'lifecycle/local/owned.cc',
  'lifecycle/local/port_reservation.cc', 'lifecycle/local/temporary_cluster.cc', 'lifecycle/cluster_processes.cc', 'lifecycle/separate_hosts.cc')
sources += files(
  'lifecycle/derived_objects.cc', 'lifecycle/live_cluster.cc', 'lifecycle/spec/spec.cc', 'lifecycle/spec/trial.cc',
  'lifecycle/agent/cluster_lock.cc', 'lifecycle/agent/configuration.cc', 'lifecycle/agent/inspection.cc',
  'lifecycle/agent/node_agent.cc', 'lifecycle/agent/node_call.cc', 'lifecycle/agent/server_probe.cc',
  'lifecycle/backup/restore_in_place.cc', 'lifecycle/backup/s3_bucket.cc', 'lifecycle/backup/s3_signature.cc',
  'lifecycle/backup/staged_restore.cc', 'lifecycle/backup/uploader.cc', 'lifecycle/backup/remote_snapshots.cc',
  'lifecycle/doctor/api_facts.cc', 'lifecycle/doctor/diagnose.cc', 'lifecycle/doctor/gather.cc', 'lifecycle/doctor/output.cc',
  'lifecycle/spec/plan.cc', 'lifecycle/spec/rollout.cc', 'lifecycle/vip.cc', 'lifecycle/haproxy_sync.cc',
  'lifecycle/engine/joint_change.cc',
  'lifecycle/engine/operation.cc', 'lifecycle/engine/rolling_change.cc', 'lifecycle/agent/follower.cc',
  'lifecycle/spec/convergence.cc', 'lifecycle/spec/setting_classes.cc', 'lifecycle/network_probes.cc',
  'lifecycle/doctor/diagnose_hosts.cc', 'lifecycle/doctor/diagnose_api.cc', 'lifecycle/backup/snapshot_objects.cc',
  'lifecycle/addons.cc', 'lifecycle/upgrade.cc', 'lifecycle/kubernetes_upgrade.cc', 'lifecycle/quarantine.cc',
  'lifecycle/remove_tree.cc', 'lifecycle/worker/cluster_profile.cc', 'lifecycle/worker/pod_tunnel.cc')
sources += files('lifecycle/doctor/local_doctor.cc')
lifecycle_lib = static_library('hosts_lifecycle', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  link_with: secretbox_lib, override_options: small, dependencies: [hosts_dep, kv_admin_dep, client_dep, dep_libyaml, dependency('zlib', include_type: 'system')])
lifecycle_dep = declare_dependency(link_with: lifecycle_lib, dependencies: [hosts_dep, kv_admin_dep, client_dep])

# The host's side of a worker, which only coxctl needs.
sources = files(
  'lifecycle/worker/balancer.cc', 'lifecycle/worker/host_facts.cc', 'lifecycle/worker/host_network.cc',
  'lifecycle/worker/node_credentials.cc', 'lifecycle/worker/programs.cc', 'lifecycle/worker/runtime.cc',
  'lifecycle/worker/service.cc', 'lifecycle/worker/supervisor.cc', 'lifecycle/worker/worker_host.cc')
worker_lib = static_library('hosts_worker', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  override_options: small, dependencies: [lifecycle_dep, dep_openssl])

# From kubeadm and back.
sources = files(
  'lifecycle/migration/cut_over.cc', 'lifecycle/migration/kubeadm_node.cc', 'lifecycle/migration/migrating_node.cc',
  'lifecycle/migration/preflight.cc', 'lifecycle/migration/rendezvous.cc', 'lifecycle/migration/replace_pods.cc',
  'lifecycle/migration/rollback.cc', 'lifecycle/migration/snapshot_tail.cc', 'lifecycle/migration/static_pods.cc',
  'lifecycle/migration/stored_objects.cc', 'lifecycle/migration/rehearsal.cc')
migration_lib = static_library('hosts_migration', joined ? run_command(join, sources, check: true).stdout().strip().split('\n') : sources,
  override_options: small, dependencies: lifecycle_dep)
