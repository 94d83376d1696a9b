#!/usr/bin/env python3
"""controller-runtime's own tests, unchanged: those of all its packages that start an API server by envtest."""
import os
import subprocess
import sys

from conformance.operators.programs import QUICKLY, apart, envtest_assets, go, module

MODULE, VERSION = "sigs.k8s.io/controller-runtime", "v0.25.3"
# These download an old kube-apiserver.
LEFT_OUT = "TestLazyRestMapperProvider/aggregatedDiscovery=false|TestApiMachinery/aggregatedDiscovery=false"

directory = module(MODULE, VERSION)
apart(lambda: go("mod", "download", cwd=directory))
packages = sorted({file.parent for file in directory.glob("pkg/**/*_test.go") if any(word in file.read_text() for word in ("Environment{", "ControlPlane{"))})
env = {**os.environ, "KUBEBUILDER_ASSETS": str(envtest_assets())}
sys.exit(subprocess.run(["go", "test", *QUICKLY, "-count=1", "-vet=off", "-timeout=30m", "-skip", LEFT_OUT, *packages, *sys.argv[1:]], cwd=directory, env=env).returncode)
