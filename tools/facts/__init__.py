"""Reads the tables of api/facts/ from a Kubernetes release, for `tools/dev facts`."""
