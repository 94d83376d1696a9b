"""A cluster for each test: coxctl cluster run --manifests manifests.yaml -- pytest"""

import os
import subprocess
from collections.abc import Iterator

import pytest


def clone() -> Iterator[str]:
    """Yields a kubeconfig's path, for kubectl or kubernetes.config.new_client_from_config()."""
    command = ["coxctl", "cluster", "run", "--until-eof", "--from", os.environ["COXCTL_CLUSTER_DIR"]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as cluster:
        path = cluster.stdout.readline().strip() if cluster.stdout else ""
        assert path, "the cluster did not start"
        yield path


kubeconfig = pytest.fixture(clone)


def test_deletes_the_config_map(kubeconfig: str) -> None:
    subprocess.check_call(["kubectl", "--kubeconfig", kubeconfig, "delete", "configmap/colors"])


def test_still_has_it(kubeconfig: str) -> None:
    subprocess.check_call(["kubectl", "--kubeconfig", kubeconfig, "get", "configmap/colors"])
