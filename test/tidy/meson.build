test('tidy', python, args: files('check_tree.py'), suite: 'tidy', protocol: 'tap')
test('docs', python, args: files('check_docs.py'), suite: 'tidy', protocol: 'tap')
test('format', python, args: [files('lint.py'), '--quick'], suite: 'tidy', protocol: 'tap', timeout: 300)
test('lint', python, args: [files('lint.py'), meson.project_build_root()], suite: 'lint', protocol: 'tap', timeout: 0,
  depends: [api_proto_sources, kv_proto_sources, audit_policy, config_files, encryption_messages, signer_messages, otlp_messages,
    scheduler_configuration, report_page, bench_page, peer_proto, get_variable('kv_grpc_sources', [])])
test('tooling', python, args: files('tooling_test.py'), suite: 'integration', protocol: 'tap', timeout: 300)
test('setup', python, args: files('setup_test.py'), suite: 'integration', protocol: 'tap', timeout: 300)
test('test_names', python, args: [files('test_names.py'), meson.project_build_root()], suite: 'tidy', protocol: 'tap', timeout: 120)
