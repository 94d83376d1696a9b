#!/usr/bin/env python3
"""A cluster of three over TLS: who a certificate's name is, and certificates and authorities that change while it runs."""
import contextlib
import json
import os
import shutil
import socket
import ssl
import subprocess

from harness import COXCTL, COXSWAIN, contains, equal, eventually, free_port, main, run
from harness.stores import Store, etcdctl, root, spawn

members = [Store(f"t{i}") for i in range(3)]
CONFIG = """
[req]
distinguished_name = name
[name]
[ca]
basicConstraints = critical,CA:TRUE
keyUsage = critical,keyCertSign,cRLSign
[leaf]
basicConstraints = critical,CA:FALSE
extendedKeyUsage = serverAuth,clientAuth
subjectAltName = IP:127.0.0.1,DNS:localhost
[server]
basicConstraints = critical,CA:FALSE
extendedKeyUsage = serverAuth
subjectAltName = IP:127.0.0.1,DNS:localhost
[client]
basicConstraints = critical,CA:FALSE
extendedKeyUsage = clientAuth
"""


def issue(path, name, ca=None, use="leaf"):
    """PATH.crt and PATH.key; signed by the authority, or one itself. Put in place whole, as a tool that rotates them does."""
    signed = ("-CA", ca + ".crt", "-CAkey", ca + ".key", "-extensions", use) if ca else ("-extensions", "ca")
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-days", "2", "-subj", "/CN=" + name,
        "-keyout", path + ".key.new", "-out", path + ".crt.new", "-config", root + "/openssl.cnf", *signed)
    for end in (".key", ".crt"):
        os.rename(path + end + ".new", path + end)


def write(path, text):
    with open(path + ".new", "w") as f:
        f.write(text)
    os.rename(path + ".new", path)


def read(path):
    with open(path) as f:
        return f.read()


def as_(name, *args, at=None, **kw):
    """etcdctl with that certificate; one member, or all."""
    urls = ",".join("https://" + m.client for m in ([at] if at else members))
    # A client whose handshake fails tries again until its time is over.
    patience = ("--dial-timeout", "1s", "--command-timeout", "2s") if kw.get("check") is False else ()
    return etcdctl(urls, *patience, "--cacert", root + "/ca.crt", "--cert", f"{root}/{name}.crt", "--key", f"{root}/{name}.key", *args, **kw)


def refused(name, text, *args, **kw):
    code, out = as_(name, *args, check=False, **kw)
    equal(code != 0, True, args)
    contains(out, text)


def coxctl(name, *args, **kw):
    return run(COXCTL, *args, "--endpoints", ",".join("https://" + m.client for m in members), "--cacert", root + "/ca.crt", "--cert",
               f"{root}/{name}.crt", "--key-file", f"{root}/{name}.key", **kw)


def shown(address, name="root", authority="ca"):
    """The certificate that a new connection is shown, in DER."""
    context = ssl.create_default_context(cafile=f"{root}/{authority}.crt")
    context.load_cert_chain(f"{root}/{name}.crt", f"{root}/{name}.key")
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as s, context.wrap_socket(s, server_hostname="127.0.0.1") as tls:
        return tls.getpeercert(binary_form=True)


def turned_away(address, name, patience=20):
    """TLS 1.3 tells a client of its certificate after the handshake: who is let in hears nothing for as long as it waits."""
    context = ssl.create_default_context(cafile=root + "/ca.crt")
    context.load_cert_chain(f"{root}/{name}.crt", f"{root}/{name}.key")
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), timeout=10) as s, context.wrap_socket(s, server_hostname="127.0.0.1") as tls:
        tls.settimeout(patience)
        try:
            tls.recv(1)
        except ssl.SSLError as e:
            contains(str(e), "unknown ca")
            return True
        except TimeoutError:
            pass
    return False


def der(path):
    return ssl.PEM_cert_to_DER_cert(read(path))


@contextlib.contextmanager
def watch(key):
    after = json.loads(as_("root", "get", key, "-w", "json"))["header"]["revision"] + 1
    p = subprocess.Popen(["etcdctl", "--endpoints", "https://" + members[0].client, "--cacert", root + "/ca.crt", "--cert", root + "/root.crt",
                          "--key", root + "/root.key", "watch", key, "--rev", str(after)], stdout=subprocess.PIPE, text=True,
                         env={**os.environ, "ETCDCTL_API": "3"})
    try:
        yield p
    finally:
        p.kill()
        p.wait()


def it_starts():
    write(root + "/openssl.cnf", CONFIG)
    issue(root + "/authority1", "authority 1")
    shutil.copy(root + "/authority1.crt", root + "/ca.crt")
    for name in ("root", "ann", "stranger"):
        issue(f"{root}/{name}", name, root + "/authority1")
    issue(root + "/other-authority", "other")
    issue(root + "/forged", "root", root + "/other-authority")
    issue(root + "/guests-authority", "guests")
    issue(root + "/guest", "ann", root + "/guests-authority")
    everyone = ",".join(f"{m.name}=https://{m.peer}" for m in members)
    for m in members:
        issue(f"{root}/{m.name}", "member " + m.name, root + "/authority1")
        shutil.copy(root + "/ca.crt", f"{root}/{m.name}-ca.crt")
        m.security = ("--ca-file", f"{root}/{m.name}-ca.crt", "--cert-file", f"{root}/{m.name}.crt", "--key-file", f"{root}/{m.name}.key",
                      "--trusted-ca-file", root + "/guests-authority.crt")
        m.start("--initial-cluster", everyone)
    for m in members:
        eventually("it serves", lambda m=m: as_("root", "put", "a", "1", at=m) == "OK\n")
    refused("forged", "", "get", "a")
    code, out = etcdctl("https://" + members[0].client, "--cacert", root + "/ca.crt", "--dial-timeout", "1s", "--command-timeout", "2s", "get", "a",
                        check=False)
    equal(code != 0, True, "nobody comes in without a certificate: " + out)


def a_certificates_name_is_the_user():
    for args in (("user", "add", "root:rootpw"), ("user", "grant-role", "root", "root"), ("user", "add", "ann", "--no-password"),
                 ("role", "add", "reader"), ("role", "grant-permission", "reader", "read", "a"), ("user", "grant-role", "ann", "reader"),
                 ("auth", "enable")):
        as_("root", *args)
    for m in members:
        equal(as_("ann", "get", "a", at=m), "a\n1\n")
        refused("ann", "etcdserver: permission denied", "put", "a", "2", at=m)
        refused("ann", "etcdserver: permission denied", "get", "b", at=m)
        refused("ann", "etcdserver: permission denied", "user", "list", at=m)
        refused("stranger", "etcdserver: permission denied", "get", "a", at=m)
        equal(as_("root", "put", "a", "1", at=m), "OK\n")
        contains(as_("root", "user", "list", at=m), "ann")
    refused("ann", "permission denied", "watch", "b")
    # A user without a password is nobody's by password; a token goes before the certificate's name.
    refused("stranger", "authentication failed", "get", "a", "--user", "ann:guess")
    equal(as_("ann", "put", "b", "2", "--user", "root:rootpw"), "OK\n")


def a_client_of_another_authority_is_no_member():
    for m in members:
        equal(as_("guest", "get", "a", at=m), "a\n1\n")
        refused("guest", "etcdserver: permission denied", "put", "a", "2", at=m)
        equal(turned_away(m.peer, "root", patience=0.5), False)
        equal([turned_away(*who) for who in ((m.client, "forged"), (m.peer, "forged"), (m.peer, "guest"))], [True, True, True])


def passwords_are_enough_where_no_certificate_is_asked_for():
    one = members[2]
    bare = ("https://" + one.client, "--cacert", root + "/ca.crt", "--command-timeout", "5s")
    one.stop()
    one.start("--no-client-cert-auth")
    eventually("it is back", lambda: etcdctl(*bare, "--user", "root:rootpw", "put", "a", "1", check=False)[0] == 0)
    code, out = etcdctl(*bare, "get", "a", check=False)
    equal(code != 0, True)
    contains(out, "etcdserver: user name is empty")
    equal(as_("ann", "get", "a", at=one), "a\n1\n")
    # A certificate that nobody here knows is as good as none; a password still counts.
    refused("forged", "etcdserver: user name is empty", "get", "a", at=one)
    equal(as_("forged", "get", "a", "--user", "root:rootpw", at=one), "a\n1\n")
    one.stop()
    one.start()
    eventually("it is back", lambda: as_("root", "put", "a", "1", at=one, check=False)[0] == 0)


def members_are_changed_by_root_through_any_member():
    for m in members:
        refused("ann", "etcdserver: permission denied", "member", "add", "more", "--learner", "--peer-urls=https://127.0.0.1:1", at=m)
        new = as_("root", "member", "add", "more", "--learner", "--peer-urls=https://127.0.0.1:1", at=m).split()[1]
        refused("ann", "etcdserver: permission denied", "member", "remove", new, at=m)
        as_("root", "member", "remove", new, at=m)


def leases_are_renewed_through_any_member_by_who_may():
    lease = as_("root", "lease", "grant", "60").split()[1]
    as_("root", "put", "a", "1", "--lease", lease)
    for m in members:
        contains(as_("root", "lease", "keep-alive", "--once", lease, at=m), "keepalived with TTL(60)")
        contains(as_("root", "lease", "timetolive", lease, at=m), "granted with TTL(60s)")
        refused("ann", "etcdserver: permission denied", "lease", "keep-alive", "--once", lease, at=m)
        refused("ann", "etcdserver: permission denied", "compaction", "1", at=m)
    as_("root", "put", "a", "1")
    as_("root", "lease", "revoke", lease)


def a_member_joins_and_shows_its_certificate():
    new = Store("t3")
    # Certificates that are good for one purpose each.
    issue(root + "/t3", "member t3", root + "/authority1", use="server")
    issue(root + "/t3-client", "member t3", root + "/authority1", use="client")
    new.security = ("--ca-file", root + "/ca.crt", "--cert-file", root + "/t3.crt", "--key-file", root + "/t3.key",
                    "--client-cert-file", root + "/t3-client.crt", "--client-key-file", root + "/t3-client.key")
    added = as_("root", "member", "add", "t3", "--learner", "--peer-urls=https://" + new.peer).split()[1]
    new.start("--join", ",".join("https://" + m.client for m in members))
    eventually("it is there", lambda: "https://" + new.client in as_("ann", "member", "list"))
    as_("root", "member", "remove", added)
    eventually("it ends", lambda: new.process.poll() is not None)


def an_api_server_of_its_own_is_root_by_its_certificate():
    issue(root + "/users-authority", "users of the API")
    issue(root + "/user", "root", root + "/users-authority")
    write(root + "/tokens", 'sesame,ali,1,"system:masters"\n')
    api = f"127.0.0.1:{free_port()}"
    server = spawn([COXSWAIN, "apiserver", "--store", ",".join("https://" + m.client for m in members), "--listen-api", api, "--ca-file", root + "/ca.crt",
                    "--cert-file", root + "/root.crt", "--key-file", root + "/root.key", "--client-ca-file", root + "/users-authority.crt",
                    "--token-auth-file", root + "/tokens", "--etcd-compaction-interval", "1s"], "api.log")
    ask = ("curl", "-s", "--cacert", root + "/ca.crt", "--cert", root + "/root.crt", "--key", root + "/root.key", f"https://{api}/readyz")
    eventually("it is ready", lambda: run(*ask, check=False)[1] == "ok")
    # Its users are its own: their certificates open neither the store nor the way between members.
    who = run("curl", "-s", "--cacert", root + "/ca.crt", "--cert", root + "/user.crt", "--key", root + "/user.key", "-H", "Content-Type: application/json",
              "-d", '{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}', f"https://{api}/apis/authentication.k8s.io/v1/selfsubjectreviews")
    equal(json.loads(who)["status"]["userInfo"]["username"], "root")
    equal([turned_away(address, "user") for address in (members[0].client, members[0].peer)], [True, True])
    # A token counts, whoever signed the certificate that comes with it; without one nobody is let in by it.
    stranger = ("curl", "-s", "--cacert", root + "/ca.crt", "--cert", root + "/forged.crt", "--key", root + "/forged.key", "-w", "%{http_code}",
                "-o", "/dev/null", f"https://{api}/api/v1/namespaces")
    equal(run(*stranger, "-H", "Authorization: Bearer sesame"), "200")
    equal(run(*stranger), "401")
    # It keeps the store's history short; who reads the present notices nothing.
    eventually("the past goes", lambda: "required revision has been compacted" in as_("root", "get", "a", "--rev", "2", check=False)[1])
    equal(run(*ask), "ok")
    server.terminate()
    server.wait(30)


def signed_tokens_too():
    run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", root + "/sign")
    run("openssl", "ec", "-in", root + "/sign", "-pubout", "-out", root + "/verify")
    options = "jwt,pub-key=%s/verify,sign-method=ES256" % root
    # Members that can only check tokens still know each other.
    for tokens in (options, options + ",priv-key=%s/sign" % root):
        for m in members:
            m.stop()
            m.start("--auth-token", tokens)
        for m in members:
            eventually("it is back", lambda m=m: as_("root", "put", "a", "1", at=m, check=False)[0] == 0)
        members_are_changed_by_root_through_any_member()
        leases_are_renewed_through_any_member_by_who_may()


def coxctl_signs_in():
    equal(coxctl("ann", "get", "a"), "a\n1\n")
    code, out = coxctl("ann", "put", "a", "2", check=False)
    equal(code, 1)
    contains(out, "etcdserver: permission denied")
    equal(coxctl("ann", "put", "c", "3", "--user", "root:rootpw"), "OK\n")
    equal(len(json.loads(coxctl("stranger", "hash", "-o", "json", "--user", "root:rootpw"))["members"]), 3)
    contains(coxctl("stranger", "snapshot", "save", root + "/snapshot", "--user", "root:rootpw"), "saved")
    code, out = coxctl("ann", "get", "a", "--user", "root:wrong", check=False)
    equal(code, 1)
    contains(out, "--user: etcdserver: authentication failed, invalid user ID or password")
    code, out = coxctl("ann", "get", "a", "--user", "root", check=False, stdin="")
    equal(code, 1)
    contains(out, "no password given")


def a_new_certificate_is_used_without_a_restart():
    one = members[0]
    with watch("rotated") as p:
        for i in range(2):
            before = shown(one.client)
            issue(f"{root}/{one.name}", f"member {one.name} {i}", root + "/authority1")
            for address in (one.client, one.peer):
                eventually("new connections get the new one", lambda a=address: shown(a) == der(f"{root}/{one.name}.crt"), seconds=10)
            equal(shown(one.client) != before, True)
            # What was connected before goes on.
            as_("root", "put", "rotated", str(i))
            equal([p.stdout.readline().strip() for _ in range(3)], ["PUT", "rotated", str(i)])


def a_broken_one_is_not_used_and_the_log_says_so():
    one = members[1]
    right = shown(one.client)
    path = f"{root}/{one.name}"
    good = {end: read(path + end) for end in (".crt", ".key")}

    def complaints():
        return one.said().count("cannot reload the changed TLS files")

    for what, end, text in (("no PEM", ".crt", "garbage"), ("nothing", ".crt", ""), ("another's", ".key", read(root + "/ann.key")), ("a broken CA", "-ca.crt", "x")):
        seen = complaints()
        old = read(path + end)
        write(path + end, text)
        eventually(f"the log tells of {what}", lambda: complaints() > seen, seconds=10)
        equal(shown(one.client), right, what)
        equal(as_("root", "get", "a", at=one), "a\n1\n")
        write(path + end, old)
    os.unlink(path + ".crt")
    seen = complaints()
    eventually("the log tells of a missing file", lambda: complaints() > seen, seconds=10)
    equal(shown(one.client), right)
    for end, text in good.items():
        write(path + end, text)
    # Key and certificate come one after the other: in between is no harm.
    issue(path + "-next", "member next", root + "/authority1")
    write(path + ".crt", read(path + "-next.crt"))
    eventually("half a change is told", lambda: complaints() > seen + 1 or shown(one.client) == right, seconds=10)
    write(path + ".key", read(path + "-next.key"))
    eventually("the whole change is used", lambda: shown(one.client) == der(path + "-next.crt"), seconds=10)


def the_authority_is_replaced():
    issue(root + "/authority2", "authority 2")
    both = read(root + "/authority1.crt") + read(root + "/authority2.crt")
    # First everybody trusts both; then all show certificates of the second; then the first goes.
    for name in ("ca", *(m.name + "-ca" for m in members)):
        write(f"{root}/{name}.crt", both)
    issue(root + "/second", "root", root + "/authority2")
    for m in members:
        eventually("it trusts the second", lambda m=m: as_("second", "get", "a", at=m, check=False)[0] == 0, seconds=10)
    for m in members:
        issue(f"{root}/{m.name}", "member " + m.name, root + "/authority2")
    for m in members:
        for address in (m.client, m.peer):
            eventually("it shows the second's", lambda m=m, a=address: shown(a) == der(f"{root}/{m.name}.crt"), seconds=10)
    for name in ("ca", *(m.name + "-ca" for m in members)):
        write(f"{root}/{name}.crt", read(root + "/authority2.crt"))
    for m in members:
        eventually("the first's are refused", lambda m=m: as_("root", "get", "a", at=m, check=False)[0] != 0, seconds=10)
        equal(as_("second", "put", "a", "1", at=m), "OK\n")
    # One comes back and knows nothing of the first: the others, which never stopped, talk to it.
    members[2].stop()
    members[2].start()
    eventually("it takes part", lambda: as_("second", "put", "back", "again", at=members[2], check=False)[0] == 0)
    equal(as_("second", "get", "back", "--print-value-only", at=members[0]), "again\n")
    members[0].stop()
    eventually("the two are a majority", lambda: as_("second", "put", "two", "of three", at=members[1], check=False)[0] == 0)


main([it_starts, a_certificates_name_is_the_user, a_client_of_another_authority_is_no_member,
      passwords_are_enough_where_no_certificate_is_asked_for, members_are_changed_by_root_through_any_member,
      leases_are_renewed_through_any_member_by_who_may, a_member_joins_and_shows_its_certificate,
      an_api_server_of_its_own_is_root_by_its_certificate, signed_tokens_too,
      coxctl_signs_in, a_new_certificate_is_used_without_a_restart, a_broken_one_is_not_used_and_the_log_says_so, the_authority_is_replaced])
