#!/usr/bin/env python3
"""Uploads snapshots to SeaweedFS, which verifies the signatures, through a TLS proxy that injects faults."""

import atexit
import base64
import http.client
import json
import os
import re
import signal
import socket
import subprocess
import time
import urllib.parse

from harness import SOURCE, contains, equal, eventually, https_server, main, require, run
from harness.loopback import ROOT, LoopbackHost, replaced, start

S3_PORT = 8333
KEY, SECRET = "test-key", "test/secret+1"
URL = "s3://backups/my cluster+1"
CREDENTIALS = ROOT / "credentials"
node = LoopbackHost("cp", 11)
requests: list[str] = []
# A request that matches a pattern gets the next of its statuses. 0 drops the connection, and 1 hangs.
faults: dict[str, list[int]] = {}


class Proxy(https_server.Json):
    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if key := self.headers["x-amz-server-side-encryption-aws-kms-key-id"]:
            requests.append(f"{self.command} {self.headers['x-amz-server-side-encryption']} {key}")
        requests.append(line := f"{self.command} {self.path}")
        status = next((left.pop(0) for pattern, left in faults.items() if left and re.search(pattern, line)), None)
        headers, reply = [], b" \n<Error><Code>InternalError</Code><Message>injected</Message></Error>"
        if status in (0, 1):
            time.sleep(60 * status)
            self.close_connection = True
            return
        if self.command == "PUT" and "content-md5" not in self.headers:
            status = 400  # as with Object Lock
        if status is None:
            server = http.client.HTTPConnection("127.0.0.1", S3_PORT)
            server.request(self.command, self.path, body, dict(self.headers))
            response = server.getresponse()
            status, headers, reply = response.status, response.getheaders(), response.read()
        self.send_response(status)
        for name, value in headers:
            if name.lower() in ("etag", "content-range"):
                self.send_header(name, value)
        self.send_header("content-length", str(len(reply)))
        self.end_headers()
        self.wfile.write(reply)

    do_GET = do_PUT = do_POST = do_DELETE = forward


PORT, CA = https_server.serve(Proxy, "s3")
SERVER = {"snapshot-s3-endpoint": f"https://localhost:{PORT}", "snapshot-s3-ca-file": ROOT / "hook.crt"}


def put_empty(path: str) -> str:
    signature = ("--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{KEY}:{SECRET}")
    url = f"http://127.0.0.1:{S3_PORT}/{path}"
    return run(
        "curl",
        "-sf",
        "-w%{http_code}",
        "-XPUT",
        *signature,
        "-Hx-amz-content-sha256: UNSIGNED-PAYLOAD",
        url,
        timeout=400,
    )


def listed(*url: str) -> list[str]:
    return sorted(s["url"] for s in json.loads(node.coxctl("snapshot", "list", *url, "--output=json"))["snapshots"])


def uploads() -> list[str]:
    return re.findall("uploaded snapshot (.*)", (node.state / "log").read_text())


def wait_for_uploads(count: int) -> None:
    wanted = len(uploads()) + count
    eventually("snapshots are uploaded", lambda: len(uploads()) >= wanted, 90, 0.2)


def snapshots_are_uploaded_and_only_the_own_old_ones_deleted() -> None:
    user = {"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
    (ROOT / "s3.json").write_text(json.dumps({"identities": [user]}))
    flags = (
        "-ip=127.0.0.1",
        f"-dir={ROOT}",
        "-master.volumeSizeLimitMB=100",
        "-volume.max=40",
        "-master.telemetry=false",
    )
    command = [SOURCE / ".cache/seaweedfs/bin/weed", "server", *flags, "-s3", f"-s3.config={ROOT}/s3.json"]
    require(command[0])
    atexit.register(subprocess.Popen(command, cwd=ROOT, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).kill)
    eventually("SeaweedFS creates a bucket", lambda: put_empty("backups"), 90, 1)
    others = ["cp-2-20200101T000000Z.db", "cp-1.db", "cp-20200101T000000Z.db", f"{1:016}-cp-20200101T000000Z.db"]
    for name in others:
        put_empty("backups/my%20cluster%2B1/" + name)
    CREDENTIALS.write_text(f"[default]\naws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n")
    settings = {**SERVER, "snapshot-s3-url": URL, "snapshot-s3-credentials-file": CREDENTIALS, "snapshot-s3-keep": 3}
    start([node], "--set=snapshot-schedule: 4s", *(f"--set={key}: {value}" for key, value in settings.items()))
    node.kubectl("create", "secret", "generic", "kept")
    wait_for_uploads(5)
    eventually("three remain", lambda: listed() == sorted([f"{URL}/{name}" for name in others] + uploads()[-3:]))
    node.is_healthy()


def a_long_list_has_pages() -> None:
    put_empty("backups/many/[1-1100].db")
    equal(len(set(listed("s3://backups/many"))), 1100)
    contains(str(requests), "continuation-token=")


def a_failed_upload_alerts_and_is_retried() -> None:
    with replaced(CREDENTIALS, CREDENTIALS.read_text().replace(SECRET, "wrong")):
        node.names(upload="SignatureDoesNotMatch")
        contains(node.kubectl("get", "--raw=/metrics"), "coxswain_snapshot_upload_failing 1")
    wait_for_uploads(1)
    node.is_healthy()


def a_multipart_upload_survives_faults_or_is_aborted() -> None:
    failures = (node.state / "log").read_text().count("cannot upload")
    faults.update({"partNumber=2": [503, 0], "POST .*uploadId": [200]})
    for i in range(12):
        big = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"big-{i}"}}
        big["binaryData"] = {"a": base64.b64encode(os.urandom(900_000)).decode()}
        node.kubectl("create", "--raw=/api/v1/namespaces/default/configmaps", "-f-", stdin=json.dumps(big))
    wait_for_uploads(2)
    equal((any(faults.values()), (node.state / "log").read_text().count("cannot upload")), (False, failures))
    faults["partNumber=2"] = [403]
    eventually("the upload is aborted", lambda: any(re.match("DELETE .*uploadId", line) for line in requests))
    wait_for_uploads(1)


def an_upload_can_request_server_side_encryption() -> None:
    overrides, save = node.dir / "overrides.yaml", ("snapshot", "save", "s3://backups/encrypted")
    overrides.write_text("snapshot-s3-encryption: aes")
    node.fails(*save, reason="expected AES256")
    overrides.write_text("snapshot-s3-encryption: aws:kms:alias/a")
    faults["POST /backups/encrypted"] = [403]  # this server has no KMS
    node.fails(*save, reason="403")
    equal(requests.count("POST aws:kms alias/a"), 1)
    overrides.write_text("snapshot-s3-encryption: AES256")
    node.coxctl(*save)
    overrides.unlink()
    node.coxctl("restore", "--in-place", "--dry-run", *listed(save[2]))


def a_running_cluster_restores_from_the_bucket() -> None:
    url = uploads()[-1]
    node.kubectl("delete", "secret", "kept")
    node.coxctl("restore", "--in-place", url)
    node.kubectl("get", "secret/kept", "configmap/big-11")
    node.fails("restore", "--in-place", URL + "/none.db", reason="NoSuchKey")
    node.fails("restore", "--in-place", "s3://backups", reason="names no snapshot")
    wait_for_uploads(2)


def a_manual_snapshot_is_compressed_and_restores() -> None:
    url = node.coxctl("snapshot", "save", "s3://backups/manual", "--snapshot-s3-compression=gzip").split()[1]
    cluster, source = url.rsplit("/", 1)[1].split("-")[:2]
    equal((len(cluster), source), (16, "manual"), "the name begins with the cluster's ID")
    put_empty(f"backups/manual/{cluster}-cp-20990101T000000Z-r1.db")
    newest = json.loads(node.coxctl("snapshot", "list", "s3://backups/manual", "--output=json"))["snapshots"][-1]
    equal((newest["url"], url[-6:]), (url, ".db.gz"))
    contains(node.coxctl("restore", "--in-place", "--dry-run", url, errors=True), f"revision {newest['revision']}")


def the_snapshot_of_an_earlier_drill_is_not_the_newest() -> None:
    for cluster, revision in (1, 5), (2, 10**13), (1, 6):
        time.sleep(1.1)  # the resolution of the server's times
        put_empty(f"backups/drill/{cluster:016}-cp-20200101T000000Z-r{revision}.db")
    text = node.coxctl("snapshot", "list", "s3://backups/drill", errors=True)
    equal(re.findall(r"-r(\d+)", text), [str(10**13), "5", "6"])
    contains(text, "from 2 clusters")


def a_missed_snapshot_is_saved_and_a_lost_upload_is_repeated() -> None:
    with replaced(node.config, re.sub("snapshot-schedule: .*", "snapshot-schedule: 1h", node.config.read_text())):
        node.coxctl("stop")
        files = node.state / "snapshots"
        old = max(files.glob("*.db"))
        os.utime(old, (0, time.time() - 4000))
        node.coxctl("start")
        eventually("it is saved", lambda: max(files.glob("*.db")) != old)
        eventually("it is uploaded", lambda: max(files.glob("*.db")).stem in uploads()[-1])
        put_empty(urllib.parse.quote(uploads()[-1].removeprefix("s3://")))
        contains(str(node.findings()), "was deleted or changed after its upload")
        eventually("it is uploaded again", lambda: uploads()[-1] == uploads()[-2])


def a_proxy_gets_the_virtual_host() -> None:
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.settimeout(30)
        client = LoopbackHost("client", 13)
        client.env.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, NO_PROXY="none")
        client.env["HTTPS_PROXY"] = f"http://127.0.0.1:{proxy.getsockname()[1]}"
        client.in_background(
            "snapshot", "list", URL, "--snapshot-s3-endpoint=https://s3.invalid", "--snapshot-s3-addressing=virtual"
        )
        with proxy.accept()[0] as connection:
            contains(connection.recv(1000).decode(), "CONNECT backups.s3.invalid:443 ")


def a_key_that_cannot_write_is_reported_before_the_first_snapshot() -> None:
    faults["PUT .*write-test"] = [403] * 100
    node.coxctl("restart")
    node.names(upload="write-test")
    faults.clear()
    wait_for_uploads(1)


def a_hung_upload_does_not_delay_a_shutdown() -> None:
    faults["PUT"] = [1]
    eventually("the upload hangs", lambda: not faults["PUT"])
    contains(node.coxctl("doctor", "--timeout=20s", check=False)[1], "the S3 bucket of cp")
    # Unlike coxctl stop, this sends no SIGKILL later.
    pid = node.pid()
    os.kill(pid, signal.SIGTERM)
    eventually("it exits while the upload hangs", lambda: not os.path.exists(f"/proc/{pid}/exe"))


def an_empty_host_restores_with_credentials_from_the_environment() -> None:
    new = LoopbackHost("new", 12)
    command = ("restore", uploads()[-1], "--cluster-key", node.dir / "cluster.key")
    flags = [f"--{key}={value}" for key, value in SERVER.items()]
    new.env.update(AWS_ACCESS_KEY_ID="", AWS_SESSION_TOKEN="")
    new.fails(*command, *flags, reason="AWS_ACCESS_KEY_ID")
    new.env.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET)
    new.fails(*command, flags[0], reason="certificate")
    faults[r"GET .*\.db"] = [500]
    new.create(*command, *flags)
    new.kubectl("get", "secret/kept", "configmap/big-11")


main(
    [
        snapshots_are_uploaded_and_only_the_own_old_ones_deleted,
        a_long_list_has_pages,
        a_failed_upload_alerts_and_is_retried,
        a_multipart_upload_survives_faults_or_is_aborted,
        an_upload_can_request_server_side_encryption,
        a_running_cluster_restores_from_the_bucket,
        a_manual_snapshot_is_compressed_and_restores,
        a_proxy_gets_the_virtual_host,
        the_snapshot_of_an_earlier_drill_is_not_the_newest,
        a_missed_snapshot_is_saved_and_a_lost_upload_is_repeated,
        a_key_that_cannot_write_is_reported_before_the_first_snapshot,
        a_hung_upload_does_not_delay_a_shutdown,
        an_empty_host_restores_with_credentials_from_the_environment,
    ]
)
