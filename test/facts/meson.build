test('facts', python, args: files('facts_test.py'), suite: 'tidy', protocol: 'tap')
