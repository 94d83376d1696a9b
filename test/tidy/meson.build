test('tidy', python, args: files('check_tree.py'), suite: 'tidy', protocol: 'tap')
test('docs', python, args: files('check_docs.py'), suite: 'tidy', protocol: 'tap')
