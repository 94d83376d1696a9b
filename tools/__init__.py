"""The scripts behind `tools/dev`."""
