#!/usr/bin/env python3
"""Single sign-on against npm's oidc-provider: --oidc-* and --authentication-config."""

import base64
import concurrent.futures
import http.client
import json
import pathlib
import signal
import ssl
import time
import urllib.parse

from harness import SOURCE, Cluster, Failure, contains, equal, eventually, free_port, kubectl, main, require
from harness.api import Api, tls_context
from harness.configured_api import ConfiguredApi, bearer, certificate, config, kubeconfig, write
from harness.stores import spawn

MODULE = SOURCE / ".cache/oidc/node_modules/oidc-provider/lib/index.js"
require("node", MODULE)
CERT, KEY = certificate("provider")
CALLBACK = "http://127.0.0.1/done"


class Provider:
    def __init__(self, algorithm):
        self.algorithm, self.port, self.cookies = algorithm, free_port(), {}
        self.url = f"https://127.0.0.1:{self.port}"
        self.start()

    def start(self):
        script = SOURCE / "test/integration/oidc_provider.mjs"
        self.process = spawn(["node", script, MODULE, self.port, self.algorithm, CERT, KEY], "provider.log")
        eventually("the provider listens", lambda: self.request("/fetches"), seconds=90)

    def stop(self):
        self.process.kill()
        self.process.wait()

    def request(self, url, **form):
        """The target of a redirect, or else the body."""
        connection = http.client.HTTPSConnection(
            "127.0.0.1", self.port, context=ssl.create_default_context(cafile=CERT)
        )
        headers = {"Cookie": "; ".join(self.cookies.values()), "Content-Type": "application/x-www-form-urlencoded"}
        try:
            connection.request(
                "POST" if form else "GET", url.removeprefix(self.url), urllib.parse.urlencode(form), headers
            )
        except OSError as error:
            raise Failure(error) from error
        response = connection.getresponse()
        self.cookies |= {one.split("=")[0]: one.split(";")[0] for one in response.headers.get_all("Set-Cookie", [])}
        return response.headers["Location"] or response.read().decode()

    def login(self, user):
        """The authorization code flow, as a browser goes through it."""
        self.cookies = {}
        url = self.request(f"/auth?client_id=kubernetes&response_type=code&scope=openid&redirect_uri={CALLBACK}")
        for prompt in ("login", "consent"):
            url = self.request(self.request(url, prompt=prompt, login=user))
        code = urllib.parse.parse_qs(urllib.parse.urlsplit(url).query)["code"][0]
        client = {"client_id": "kubernetes", "client_secret": "secret", "redirect_uri": CALLBACK}
        return json.loads(self.request("/token", grant_type="authorization_code", code=code, **client))

    def token(self, user):
        return self.login(user)["id_token"]

    def sign(self, alg="", **claims):
        claims = {"iss": self.url, "aud": "kubernetes", "sub": "ann", "exp": int(time.time()) + 600, **claims}
        return self.request("/sign?" + urllib.parse.urlencode({"alg": alg, "claims": json.dumps(claims)}))

    def authenticator(self, prefix="", **fields):
        issuer = {"url": self.url, "audiences": ["kubernetes"], "certificateAuthority": pathlib.Path(CERT).read_text()}
        return {"issuer": issuer, "claimMappings": {"username": {"claim": "sub", "prefix": prefix}}, **fields}


staff, partners = Provider("RS256"), Provider("ES256")
OIDC = [f"--oidc-issuer-url={staff.url}", "--oidc-client-id=kubernetes", f"--oidc-ca-file={CERT}"]
api = ConfiguredApi("sso", *OIDC, "--oidc-groups-claim=groups", "--oidc-groups-prefix=sso:")


def name_of(token, client=None):
    user = api.whoami(bearer(token), client)
    return user if isinstance(user, int) else user["username"]


def config_flag(*jwt, file="authentication.yaml", **fields):
    return "--authentication-config=" + write(file, config("AuthenticationConfiguration", jwt=jwt, **fields))


def kubectl_logs_in_with_a_refresh_token():
    settings = {"idp-issuer-url": staff.url, "idp-certificate-authority": CERT, "client-id": "kubernetes"}
    settings |= {"client-secret": "secret", "refresh-token": staff.login("ann")["refresh_token"]}
    ca = base64.b64encode(pathlib.Path(api.ca).read_bytes()).decode()
    file = kubeconfig(
        "ann", f"https://127.0.0.1:{api.port}", ca, **{"auth-provider": {"name": "oidc", "config": settings}}
    )
    user = json.loads(kubectl("auth", "whoami", "-o", "json", config=file))["status"]["userInfo"]
    equal(user, {"username": staff.url + "#ann", "groups": ["sso:dev", "system:authenticated"]})
    contains(kubectl("get", "services", config=file, check=False)[1], "Forbidden")
    api.grant(user["username"], "list", "services")
    contains(kubectl("get", "services", config=file), "kubernetes")


def invalid_tokens_are_rejected():
    good = staff.sign(aud=["other", "kubernetes"], groups="one")
    equal(api.whoami(bearer(good))["groups"], ["sso:one", "system:authenticated"])
    now = int(time.time())
    wrong = [{"exp": now - 1}, {"exp": None}, {"nbf": now + 900}, {"aud": "other"}, {"aud": None}, {"sub": 7}]
    wrong += [{"iss": staff.url + "/"}, {"groups": [7]}, {"alg": "none"}, {"alg": "HS256"}, {"alg": "PS256"}]
    wrong += [{"_claim_names": {"groups": "elsewhere"}}, {"sub": "a\r\nb"}]
    wrong += [{"aud": ["kubernetes", 7]}, {"iat": "today"}, {"exp": 1e300}, {"exp": str(now - 1)}]
    for claims in ({"exp": str(now + 600)}, {"nbf": None}, {"groups": [None]}):
        equal(name_of(staff.sign(**claims)), staff.url + "#ann", claims)
    header, _, signature = good.split(".")
    for token in (
        f"{header}.{staff.sign(sub='root').split('.')[1]}.{signature}",
        partners.sign("RS256", iss=staff.url),
        "W10.W10.W10",
        "..",
    ):
        equal(name_of(token), 401, token)
    for claims in wrong:
        equal(name_of(staff.sign(**claims)), 401, claims)


def email_and_required_claims_are_checked():
    api.configure(*OIDC, "--oidc-username-claim=email", "--oidc-required-claim=aud=kubernetes")
    equal(name_of(staff.token("ann")), "ann@example.test")
    equal(name_of(staff.token("unverified")), 401)
    equal(name_of(staff.sign(email="ann@example.test", aud=["kubernetes"])), 401)


def expressions_map_and_validate_claims():
    mappings = {
        "username": {"expression": "claims.sub + '@' + claims.org.team__dot__name"},
        "groups": {"expression": "claims.?roles.orValue('').split(',')"},
        "uid": {"claim": "sub"},
        "extra": [{"key": "example.test/level", "valueExpression": "string(claims.org.level + 0.5)"}],
    }
    rules = {
        "claimValidationRules": [{"expression": "claims.org.level >= 2", "message": "too junior"}],
        "userValidationRules": [{"expression": "user.groups.all(g, !g.startsWith('system:'))", "message": "reserved"}],
    }
    anonymous = {"enabled": True, "conditions": [{"path": "/livez"}]}
    api.configure(config_flag(staff.authenticator(claimMappings=mappings, **rules), anonymous=anonymous))
    org = {"team.name": "db", "level": 2}
    extra = {"example.test/level": ["2.5"], "authentication.kubernetes.io/credential-id": ["JTI=7"]}
    wanted = {"username": "ann@db", "uid": "ann", "groups": ["a", "b", "system:authenticated"], "extra": extra}
    equal(api.whoami(bearer(staff.sign(org=org, roles="a,b", jti="7"))), wanted)
    equal(name_of(staff.sign(org=org)), "ann@db")
    for spec, error in [
        ({"token": staff.sign(org={**org, "level": 1})}, "too junior"),
        ({"token": staff.sign(org=org, roles="system:masters")}, "reserved"),
        ({"token": staff.sign()}, "no such key"),
        ({"token": staff.sign(org=org), "audiences": ["vault"]}, "invalid bearer token"),
    ]:
        contains(
            api.expect(201, "POST", "/apis/authentication.k8s.io/v1/tokenreviews", {"spec": spec})["status"]["error"],
            error,
        )
    equal(
        [api.guest.get(path)["status"] for path in ("/livez", "/livez/ping", "/version", "/api")], [200, 401, 401, 401]
    )


def only_a_claim_may_give_an_empty_username():
    by_expression = partners.authenticator(claimMappings={"username": {"expression": "claims.sub"}})
    api.configure(config_flag(staff.authenticator(), by_expression))
    equal(api.whoami(bearer(staff.sign(sub=""))), {"groups": ["system:authenticated"]})
    equal(name_of(partners.sign(sub="")), 401)


def a_reload_waits_for_a_new_issuer():
    api.configure(config_flag(staff.authenticator()))
    partners.stop()
    try:
        config_flag(partners.authenticator())
        eventually("the change is rejected", lambda: 'successful{flag="--authentication-config"} 0' in api.metrics())
        equal(name_of(staff.sign()), "ann")
    finally:
        partners.start()
    eventually("the new issuer works", lambda: name_of(partners.sign()) == "ann")
    equal(name_of(staff.sign()), 401)


def the_file_is_reloaded_unless_it_is_invalid():
    api.configure(config_flag(staff.authenticator("old:")))
    ann, bob = staff.token("ann"), partners.token("bob")
    equal([name_of(ann), name_of(bob)], ["old:ann", 401])
    config_flag(partners.authenticator(), anonymous={"enabled": False})
    eventually("the change is rejected", lambda: 'successful{flag="--authentication-config"} 0' in api.metrics())
    equal([name_of(ann), name_of(bob)], ["old:ann", 401])
    config_flag(staff.authenticator(), partners.authenticator())
    eventually("the second issuer works", lambda: name_of(bob) == "bob")
    equal(name_of(ann), "ann")


def keys_rotate_and_survive_an_outage():
    first, second = partners.token("first"), partners.token("second")
    partners.stop()
    equal(name_of(first), "first")
    partners.start()
    equal(partners.request("/toggle-discovery"), "false")
    equal(name_of(partners.token("third")), "third")
    partners.request("/toggle-discovery")
    equal(name_of(second), 401, "a token of the withdrawn key")


def unknown_keys_cause_one_fetch_a_second():
    token, began, before = staff.sign("ES256", iss=partners.url), time.monotonic(), int(partners.request("/fetches"))
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        equal(set(pool.map(lambda _: name_of(token, api.guest.new_connection()), range(40))), {401})
    assert int(partners.request("/fetches")) - before <= time.monotonic() - began + 1


def a_provider_that_hangs_locks_out_only_its_own_users():
    bob = partners.token("bob")
    partners.process.send_signal(signal.SIGSTOP)
    api.restart()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(name_of, bob, api.guest.new_connection())
        equal(name_of(staff.token("ann")), "ann")
        equal(waiting.result(), 401)
    partners.process.send_signal(signal.SIGCONT)
    eventually("its users are back", lambda: name_of(bob) == "bob")


def every_api_worker_follows_the_file():
    path = config_flag(staff.authenticator("a:"), file="workers.yaml").split("=")[1]
    cluster = Cluster("--set", "api-workers: 3", "--set", f"authentication-config: {path}")
    status, token = cluster.status(), staff.token("ann")
    clients = [Api(status["members"][0]["api"], tls_context(status["ca"])) for _ in range(9)]
    equal({name_of(token, client) for client in clients}, {"a:ann"})
    config_flag(staff.authenticator("b:"), file="workers.yaml")
    eventually("all have reloaded", lambda: {name_of(token, client) for client in clients} == {"b:ann"})
    cluster.close()


def errors_name_the_field():
    issuer = staff.authenticator()["issuer"]
    for message, fields in {
        "jwt[0].issuer.url": {"issuer": {**issuer, "url": "http://127.0.0.1"}},
        "jwt[0].issuer.audienceMatchPolicy": {"issuer": {**issuer, "audiences": ["a", "b"]}},
        "username.prefix: Required": {"claimMappings": {"username": {"claim": "sub"}}},
        "claims.email_verified": {"claimMappings": {"username": {"expression": "claims.email"}}},
        "userValidationRules[0].expression": {"userValidationRules": [{"expression": "user.name == ''"}]},
        'unknown field "jwt[0].claimRules"': {"claimRules": []},
    }.items():
        api.rejects(message, config_flag(staff.authenticator(**fields), file="bad.yaml"))
    api.rejects("must differ from --service-account-issuer", *OIDC, f"--service-account-issuer={staff.url}")
    api.rejects("mutually exclusive", *OIDC, config_flag(file="bad.yaml"))
    api.rejects("--oidc-client-id", OIDC[0])
    api.rejects("--oidc-signing-algs", *OIDC, "--oidc-signing-algs=HS256")


main(
    [
        kubectl_logs_in_with_a_refresh_token,
        invalid_tokens_are_rejected,
        email_and_required_claims_are_checked,
        expressions_map_and_validate_claims,
        only_a_claim_may_give_an_empty_username,
        a_reload_waits_for_a_new_issuer,
        the_file_is_reloaded_unless_it_is_invalid,
        keys_rotate_and_survive_an_outage,
        unknown_keys_cause_one_fetch_a_second,
        a_provider_that_hangs_locks_out_only_its_own_users,
        every_api_worker_follows_the_file,
        errors_name_the_field,
    ]
)
