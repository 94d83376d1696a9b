test('tidy', python, args: files('check_tree.py'), suite: 'tidy', protocol: 'tap')
test('docs', python, args: files('check_docs.py'), suite: 'tidy', protocol: 'tap')
test('lint', python, args: [files('lint.py'), meson.project_build_root()], suite: 'lint', protocol: 'tap', timeout: 1800, priority: 2, env: {'JOBS': '1'})
test('test_names', python, args: [files('test_names.py'), meson.project_build_root()], suite: 'tidy', protocol: 'tap', timeout: 120)
