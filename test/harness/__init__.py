"""What the Python tests and benchmarks share, with a module for each job. docs/internals/testing.md lists them.

The names that most programs need can be imported from the package itself. Importing it starts and creates nothing.
"""

from harness.checks import Failure, contains, equal, eventually
from harness.commands import (
    BUILD,
    COXCTL,
    COXSWAIN,
    HAPROXY_USER,
    KUBECTL,
    SOURCE,
    grpc,
    kubectl,
    kubectl_env,
    run,
    scratch,
)
from harness.local_cluster import ROLE_FORBIDDEN, Cluster
from harness.ports import free_port
from harness.tap import Missing, Skip, main, require

__all__ = [
    "BUILD",
    "COXCTL",
    "COXSWAIN",
    "Cluster",
    "Failure",
    "HAPROXY_USER",
    "KUBECTL",
    "Missing",
    "ROLE_FORBIDDEN",
    "SOURCE",
    "Skip",
    "contains",
    "equal",
    "eventually",
    "free_port",
    "grpc",
    "kubectl",
    "kubectl_env",
    "main",
    "require",
    "run",
    "scratch",
]
