"""Starts the API server for pytest, with the `kubernetes` package. See docs/envtest.md."""

import os
import pathlib
import socket
import subprocess
import time
from collections.abc import Iterator

import pytest
import urllib3
from kubernetes import client


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def control_plane(tmp_path_factory: pytest.TempPathFactory) -> Iterator[client.ApiClient]:
    tmp, assets = tmp_path_factory.mktemp("control-plane"), pathlib.Path(os.environ["KUBEBUILDER_ASSETS"])
    store, port = f"http://127.0.0.1:{free_port()}", free_port()
    (tmp / "tokens").write_text("secret,admin,1,system:masters\n")
    flags = {
        "etcd": [
            f"--data-dir={tmp}/data",
            f"--listen-client-urls={store}",
            "--listen-peer-urls=http://127.0.0.1:0",
            "--unsafe-no-fsync",
        ],
        "kube-apiserver": [
            f"--etcd-servers={store}",
            f"--secure-port={port}",
            f"--cert-dir={tmp}",
            f"--token-auth-file={tmp}/tokens",
            "--disable-admission-plugins=ServiceAccount",
        ],
    }
    programs = [subprocess.Popen([assets / name, *flags[name]]) for name in flags]
    config = client.Configuration(host=f"https://127.0.0.1:{port}", api_key={"authorization": "Bearer secret"})
    config.ssl_ca_cert = f"{tmp}/apiserver.crt"
    api = client.ApiClient(config)
    while True:
        try:
            client.CoreV1Api(api).read_namespace("default")
            break
        except (client.ApiException, urllib3.exceptions.HTTPError):
            time.sleep(0.02)
    yield api
    for program in reversed(programs):
        program.terminate()
        program.wait()


api = pytest.fixture(control_plane, scope="session")


def test_a_config_map(api: client.ApiClient) -> None:
    core = client.CoreV1Api(api)
    colours = client.V1ConfigMap(metadata=client.V1ObjectMeta(name="colours"), data={"sky": "blue"})
    core.create_namespaced_config_map("default", colours)
    assert core.read_namespaced_config_map("colours", "default").data == {"sky": "blue"}
