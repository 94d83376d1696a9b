"""The faults, the load and the checks of `tools/dev chaos`."""
