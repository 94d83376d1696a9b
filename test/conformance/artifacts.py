"""The files in build/release, and the checks that both architectures share."""

import json

from harness import BUILD, kubectl, run
from harness.empty_root import new_root, start_in, stop

RELEASE = BUILD / "release"


def artifact(pattern):
    (path,) = RELEASE.glob(pattern)
    return path


def image_is_a_cluster(architecture):
    work, image = new_root(), artifact(f"*-{architecture}.oci.tar")
    run("skopeo", "inspect", f"docker-archive:{image}")
    run("skopeo", "copy", f"oci-archive:{image}", f"oci:{work}/image:it")
    run("umoci", "unpack", "--image", f"{work}/image:it", work / "bundle")
    root = work / "bundle/rootfs"
    pod = "{apiVersion: v1, kind: Pod, metadata: {name: p}, spec: {containers: [{name: c, image: i}]}}"
    (root / "manifests/pod.yaml").write_text(pod)
    for _ in "first start", "restart":
        process = start_in(root, *json.loads((work / "bundle/config.json").read_text())["process"]["args"])
        address = "--server=https://127.0.0.2:6443", "--tls-server-name=localhost"
        kubectl(*address, "wait", "pod/p", "--for=condition=Ready", config=str(root / "cluster/admin.kubeconfig"))
        stop(process)
