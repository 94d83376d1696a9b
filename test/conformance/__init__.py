"""The suites of `tools/dev conformance`."""
