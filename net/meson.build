# net: one HTTP stack (TLS, HTTP/1.1, HTTP/2, gRPC), server and client. May use base/ only.
net_args = []
# Distributions have it in older versions, too; a library that is built along can only be asked for its version.
if dep_nghttp2.type_name() == 'internal' ? dep_nghttp2.version().version_compare('>=1.61.0') : cpp.has_function('nghttp2_option_set_max_continuations', dependencies: dep_nghttp2)
  net_args += '-DCOXSWAIN_HAS_MAX_CONTINUATIONS'
endif
sources = files(
  'client.cc', 'client_duplex.cc', 'client_h1.cc', 'client_h2.cc', 'connector.cc', 'grpc.cc', 'grpc_channel.cc', 'gzip.cc', 'h1_codec.cc', 'h2_request_check.cc', 'h2_session.cc',
  'http.cc', 'https_proxy.cc', 'konnectivity.cc', 'long_headers.cc', 'message_inbox.cc', 'pki.cc', 'proxy_protocol.cc', 'resolver.cc', 'server.cc', 'server_exchange.cc',
  'server_h1.cc', 'server_h2.cc', 'spdy.cc', 'spdy_session.cc',
  'tls_context.cc', 'tls_files.cc', 'tls_session.cc', 'transport.cc', 'tunnel.cc',
  'websocket.cc', 'accept_failures.cc', 'certificate_names.cc', 'chain_verifier.cc')
net_lib = static_library('net', sources,
  cpp_pch: 'pch/net_pch.h', cpp_args: net_args, override_options: served,
  dependencies: [base_dep, dep_nghttp2, dependency('zlib', include_type: 'system')])
deflate_lib = with_programs ? static_library('deflate', 'deflate.cc', dependencies: [base_dep, dep_isal]) : []
net_dep = declare_dependency(link_with: [net_lib, deflate_lib], dependencies: [base_dep, dep_nghttp2])
if is_installed
  install_headers('http.h', 'tls.h', 'tls_files.h', subdir: 'coxswain/net')
endif
