# apiserver: the Kubernetes API over kvstore::Client.
subdir('audit')
subdir('auth')
subdir('config')
subdir('encryption')
subdir('tracing')
dep_absl_btree = dependency('absl_btree', static: true, include_type: 'system')
sources = files(
  'aggregated_client.cc',
  'local_client.cc', 'local_watch.cc', 'server.cc', 'admission/access.cc', 'admission/admin_access.cc', 'admission/admission.cc', 'admission/allocation.cc',
  'admission/certificates.cc', 'admission/changed.cc', 'admission/classes.cc', 'admission/dates.cc', 'admission/in_use.cc', 'admission/limit_ranger.cc',
  'admission/mutating_policies.cc', 'admission/namespace_lifecycle.cc', 'admission/node_defaults.cc', 'admission/node_restriction.cc', 'admission/optional.cc',
  'admission/plugins.cc', 'admission/pod_certificates.cc', 'admission/pod_security.cc', 'admission/policies.cc', 'admission/policy.cc',
  'admission/policy_bindings.cc', 'admission/priority.cc', 'admission/quotas.cc', 'admission/resize.cc', 'admission/review.cc', 'admission/seen_as.cc',
  'admission/service_account.cc', 'external/service_address.cc', 'admission/service_ips.cc', 'admission/service_ports.cc', 'admission/service_range.cc',
  'admission/service_index.cc', 'admission/service_repair.cc', 'admission/admission_metrics.cc', 'handlers/metrics_page.cc', 'http/request_series.cc',
  'admission/webhook.cc', 'external/webhook_calls.cc', 'admission/webhooks.cc', 'admission/write.cc', 'audit/log.cc', 'audit/log_file.cc', 'audit/policy.cc',
  'audit/trail.cc', 'authentication.cc', 'auth/authorizer.cc', 'auth/grants.cc', 'auth/impersonation.cc', 'auth/node_authorizer.cc', 'auth/rbac.cc',
  'auth/service_account_tokens.cc', 'request/user.cc', 'cache/cached.cc', 'cache/feed.cc', 'cache/object_cache.cc', 'cache/recent_events.cc', 'encryption/stored_object.cc',
  'registry/conversion_review.cc', 'registry/converter.cc', 'custom/definitions.cc', 'handlers/discovery.cc', 'discovery/documents.cc', 'handlers/health.cc',
  'handlers/openid.cc', 'discovery/shared_openapi.cc', 'discovery/store_probe.cc', 'http/answer.cc', 'handlers/apply_handler.cc', 'http/context.cc', 'request/negotiate.cc', 'http/pretty.cc',
  'handlers/read_handlers.cc', 'request/request_info.cc', 'handlers/scale.cc', 'handlers/subresources.cc', 'handlers/watch_handler.cc', 'handlers/write_handlers.cc',
  'operations/apply.cc', 'operations/bind.cc', 'operations/components.cc', 'operations/evict.cc', 'operations/patch.cc', 'operations/read.cc',
  'operations/remove_many.cc', 'auth/reviews.cc', 'operations/scale.cc', 'operations/selection.cc', 'operations/shard.cc', 'operations/tokens.cc', 'operations/watch.cc',
  'proxy/api_services.cc', 'proxy/availability.cc', 'proxy/clients.cc', 'handlers/connection.cc', 'proxy/front_proxy.cc', 'proxy/headers.cc', 'proxy/kubelets.cc',
  'proxy/links.cc', 'proxy/pass_on.cc', 'handlers/pod_streams.cc', 'handlers/resource_proxy.cc', 'bootstrap.cc', 'registry/deletion.cc',
  'registry/field_managers.cc', 'registry/identity.cc', 'registry/in_schema.cc', 'registry/in_term.cc', 'registry/master_endpoints.cc', 'auth/policy.cc',
  'admission/claim_status.cc', 'admission/node_requests.cc', 'admission/param_access.cc', 'auth/token_file.cc', 'http/routes.cc',
  'cache/followers.cc', 'cache/undecrypted.cc', 'admission/undecrypted.cc', 'handlers/request.cc', 'http/request_metrics.cc', 'handlers/watch_stream.cc', 'operations/watch_set.cc',
  'flow/client_connection.cc', 'flow/consumer.cc', 'flow/defaults.cc', 'handlers/dump_handler.cc', 'flow/fair_queue.cc', 'flow/flow_control.cc',
  'handlers/load_handler.cc', 'flow/matching.cc', 'flow/memory_budget.cc', 'flow/memory_guard.cc', 'flow/priorities.cc', 'flow/request_log.cc',
  'flow/seats.cc', 'flow/shedding.cc', 'flow/ticket.cc', 'flow/usage.cc', 'handlers/list_response.cc',
  'http/list_sender.cc', 'http/shared_pieces.cc', 'operations/scan.cc',
  'registry/decoded_size.cc', 'auth/migrations.cc', 'auth/policy_update.cc', 'registry/registry.cc', 'registry/remove.cc', 'registry/versions.cc',
  'registry/draft.cc', 'registry/write.cc', 'registry/cel_runner.cc', 'registry/in_namespace.cc', 'registry/key_queues.cc',
  'registry/shared_update.cc')
sources += encryption_sources
sources += files(
  'admission/always_pull_images.cc', 'admission/config.cc', 'admission/event_rate_limit.cc', 'registry/node_ports.cc', 'audit/webhook_backend.cc',
  'worker.cc', 'auth/authentication_config.cc', 'auth/authorization_config.cc', 'auth/claim_rules.cc', 'auth/external_tokens.cc',
  'auth/issuer_keys.cc', 'auth/request_header.cc', 'auth/webhook_authorizer.cc', 'config/config_file.cc', 'external/webhook_client.cc',
  'request/waiter.cc', 'external/egress.cc', 'registry/identity_lease.cc', 'proxy/local_api_services.cc', 'admission/toleration_restriction.cc', 'admission/node_selector.cc',
  'config/reload_metrics.cc', 'config/server_id.cc', 'external/match_conditions.cc', 'admission/static_manifests.cc', 'auth/external_signer.cc', 'tracing/tracer.cc',
  'admission/published_ports.cc', 'http/pod_network.cc')
apiserver_lib = static_library('apiserver', sources,
  audit_policy[1], config_files[1], encryption_messages[1], signer_messages[1], otlp_messages[1],
  cpp_pch: 'pch/apiserver_pch.h', cpp_args: untraced,
  link_with: [audit_proto_lib, config_proto_lib, encryption_proto_lib, signer_proto_lib, otlp_proto_lib, secretbox_lib],
  dependencies: [kinds_dep, client_dep, kv_core_dep, net_dep, base_dep, dep_absl_btree])
apiserver_dep = declare_dependency(link_with: apiserver_lib, dependencies: [kinds_dep, client_dep, kv_core_dep, net_dep, base_dep, dep_absl_btree])
