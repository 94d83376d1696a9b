# client: what watches and changes objects needs: the client, informers, queues, leader election, events. Asio-heavy, so with a precompiled header.
sources = files(
  'batch.cc', 'controller.cc', 'events.cc', 'exec_credential.cc', 'field_filter.cc', 'http_client.cc', 'informer.cc', 'kubeconfig.cc', 'leader_election.cc',
  'object_cache.cc', 'service_account_tokens.cc', 'workqueue.cc', 'write_barrier.cc', 'client_metrics.cc', 'workqueue_metrics.cc',
  'diagnostics/component_server.cc', 'diagnostics/delegated_auth.cc', 'diagnostics/pages.cc', 'diagnostics/scrape.cc',
  'diagnostics/status_json.cc')
client_lib = static_library('client', sources,
  cpp_pch: 'pch/client_pch.h',
  dependencies: [api_dep, net_dep])
client_dep = declare_dependency(link_with: [client_lib, version_lib], dependencies: [api_dep, net_dep])
