"""Secrets and stored values never reach logs, errors, metrics or the system topics.

Each test uses marked secrets in requests that succeed, fail and are malformed, and keeps the errors. Then it
looks for every secret, also encoded, in all that the cluster has put out.
"""

import base64
import contextlib
import json
import socket
import struct
import uuid
from pathlib import Path

import grpc
import pytest
from confluent_kafka import KafkaException
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from harness import MARTLET, create_topic, produce, rpc, run, wait_until
from harness.diagnosis import read_bundle
from harness.gateway import b64, fetch
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.raw_produce import produce_frame
from harness.tenants import Account, Tenants


def encodings(secret):
    """The secret as text, in hexadecimal, as a list of bytes, and inside base64 at each alignment."""
    data = secret.encode()
    shifted = [base64.b64encode(b"x" * shift + data).decode()[4:-4] for shift in range(3)]
    return [secret, data.hex(), str(list(data))[1:-1], *shifted]


class Canaries:
    def __init__(self, tenants):
        self.tenants = tenants
        self.cluster = tenants.cluster
        self.secrets = {}
        self.errors = []

    def new(self, what):
        return self.add(what, f"canary{uuid.uuid4().hex}")

    def add(self, what, secret):
        self.secrets[secret] = what
        return secret

    def command_fails(self, done):
        assert done.returncode != 0, done.args
        self.errors += [done.stdout, done.stderr]

    def call_fails(self, call, *arguments, **options):
        with pytest.raises((grpc.RpcError, KafkaException, PermissionError)) as raised:
            call(*arguments, **options)
        self.errors.append(str(raised.value))

    def send(self, port, data, tls=True):
        """Send raw bytes, and keep whatever comes back until the node closes the connection or is silent."""
        with contextlib.suppress(OSError), contextlib.ExitStack() as stack:
            connection = stack.enter_context(socket.create_connection((self.cluster.host, port), timeout=30))
            if tls:
                context = self.cluster.ssl_context()
                connection = stack.enter_context(
                    context.wrap_socket(connection, server_hostname=self.cluster.host)
                )
            connection.sendall(data)
            connection.settimeout(0.2)
            while chunk := connection.recv(65536):
                self.errors.append(chunk.decode("latin-1"))

    def authenticate(self, mechanism, message):
        """Send the first message of a SASL exchange."""
        with self.cluster.raw_kafka(login=False) as connection:
            assert connection.call(SaslHandshakeRequest(version=1, mechanism=mechanism)).error_code == 0
            response = connection.call(SaslAuthenticateRequest(version=1, auth_bytes=message.encode()))
            self.errors += [response.error_message or "", bytes(response.auth_bytes).decode("latin-1")]

    def check(self):
        for key in self.cluster.folder.glob("*.key"):
            self.add(f"private key {key.name}", key.read_text().splitlines()[2])
        outputs = {"an error": "\n".join(self.errors), "the audit topic": self._audit_log()}
        outputs["the usage topic"] = self.tenants.admin.cli("consume", "__martlet_usage").stdout
        for node in self.cluster.nodes:
            outputs[f"{node}'s metrics"] = node.get("/metrics")[1] if node.is_running else ""
            outputs[f"{node}'s log"] = node.log
        leaks = [
            f"{what} in {place}: {line[:300]}"
            for secret, what in self.secrets.items()
            for form in encodings(secret)
            for place, text in outputs.items()
            if form in text
            for line in text.splitlines()
            if form in line
        ]
        assert leaks == []

    def _audit_log(self):
        """The audit log, once it has every event so far."""

        def complete():
            if any(node.metric("martlet_audit_events_pending") for node in self.cluster.running):
                return None
            return self.tenants.admin.cli("audit", "list", "-o", "json", role="kafka").stdout

        return wait_until(complete, "the audit log")


@pytest.fixture(scope="module")
def signing_key(tmp_path_factory):
    return SigningKey(tmp_path_factory.mktemp("keys"), "canary", "EdDSA")


@pytest.fixture(scope="module")
def canaries(make_module_cluster, signing_key):
    jwks = signing_key.path.with_name("jwks.json")
    jwks.write_text(key_set(signing_key))
    flags = ["--log-level", "debug", "--usage-interval", "500ms", *oidc_flags(jwks)]
    return Canaries(Tenants(make_module_cluster(3, secured=True, start=False, flags=flags)).degrade())


@pytest.fixture(scope="module")
def acme(canaries):
    account = canaries.tenants.create_tenant("acme")
    canaries.add("the tenant admin's password", account.password)
    # Failed logins throttle their user, so they have one of their own.
    canaries.tenants.create_user("acme/target")
    return account


@pytest.fixture(scope="module")
def bob(canaries, acme):
    """A user that is denied everything."""
    account = canaries.tenants.create_user("acme/bob")
    canaries.add("bob's password", account.password)
    return account


def test_a_leak_would_be_found(canaries):
    probe = Canaries(canaries.tenants)
    probe.errors.append(b64("prefix" + probe.new("a probe")))
    with pytest.raises(AssertionError, match="a probe in an error"):
        probe.check()


def test_kafka(canaries, acme, bob, name):
    cluster, wrong = canaries.cluster, canaries.new("a wrong Kafka password")
    key, value = canaries.new("a record's key"), canaries.new("a record's value")
    headers = {"headers": [("h", canaries.new("a record's header"))]}
    create_topic(acme, name, config={"max.message.bytes": "1000"})
    produce(acme, name, [(key, value)], **headers)
    canaries.call_fails(produce, acme, name, [(key, value * 100)], **headers)
    canaries.call_fails(produce, bob, name, [(key, value)], {"enable.idempotence": False}, **headers)
    canaries.call_fails(cluster.raw_kafka(login=False).login, "acme/target", wrong)
    canaries.command_fails(Account(cluster, "acme/target", wrong).cli("topic", "list", check=False))

    token = canaries.new("an OAUTHBEARER token")
    for mechanism, message in (
        ("PLAIN", f"\0acme/target\0{wrong}"),
        ("PLAIN", f"\0nobody/admin\0{wrong}"),
        ("PLAIN", f"acme/target {wrong}"),
        ("SCRAM-SHA-256", f"\0acme/target\0{wrong}"),
        ("SCRAM-SHA-256", f"n,,m={wrong}"),
        ("OAUTHBEARER", f"n,,\1auth=Bearer {token}.{token}.{token}\1\1"),
        ("OAUTHBEARER", f"Bearer {token}"),
    ):
        canaries.authenticate(mechanism, message)

    frame = produce_frame(name, value.encode(), acks=-1)
    cut = struct.pack(">i", len(frame) - 6) + frame[4:-2]
    for damaged in (frame[:-1] + b"\xff", cut):
        with contextlib.suppress(OSError), acme.raw_kafka() as connection:
            connection.socket.sendall(damaged)
            canaries.errors.append(connection.read_frame().decode("latin-1"))
    # A request before the login, and a password without a handshake.
    unannounced = f"\0acme/target\0{wrong}".encode()
    for data in (frame, struct.pack(">i", len(unannounced)) + unannounced):
        canaries.send(acme.port("kafka"), data)
    canaries.check()


def test_grpc(canaries, acme, bob):
    value, wrong = canaries.new("an etcd value").encode(), canaries.new("a wrong etcd password")
    password, forged = canaries.new("a keyspace user's password"), canaries.new("a forged token")
    client, denied, anonymous = acme.etcd(), bob.etcd(), canaries.cluster.etcd(login=False)
    for each in (client, denied):
        canaries.add("an etcd token", dict(each.metadata)["token"])
    client.put(b"key", value)
    canaries.call_fails(client.put, b"", value)
    canaries.call_fails(client.put, b"key", value, lease=12345)
    canaries.call_fails(client.put, b"key", value * 50_000)
    canaries.call_fails(denied.put, b"key", value)
    canaries.call_fails(anonymous.put, b"key", value)
    for login in ("acme/target", "nobody/admin", "root"):
        canaries.call_fails(anonymous.login, login, wrong)
    for header in (("token", forged), ("authorization", f"Bearer {forged}.{forged}.{forged}")):
        canaries.call_fails(anonymous.kv.Range, rpc.RangeRequest(key=b"key"), metadata=[header])

    user = rpc.AuthUserAddRequest(name="app", password=password)
    client.auth.UserAdd(user)
    canaries.call_fails(client.auth.UserAdd, user)
    canaries.call_fails(denied.auth.UserAdd, user)
    change = rpc.AuthUserChangePasswordRequest
    client.auth.UserChangePassword(change(name="app", password=wrong))
    canaries.call_fails(client.auth.UserChangePassword, change(name="nobody", password=password))
    for method, message in (("KV/Put", rpc.PutRequest(key=b"key", value=value)), ("Auth/UserAdd", user)):
        call = client.channel.unary_unary(f"/etcdserverpb.{method}")
        canaries.call_fails(call, message.SerializeToString()[:-1], metadata=client.metadata, timeout=60)

    for account, login in ((acme, "admin"), (bob, "carol")):
        words = ("user", "create", login, "--iterations", "4096")
        canaries.command_fails(account.cli(*words, input=password + "\n", check=False))
    canaries.check()


def test_http(canaries, acme):
    node = canaries.cluster.running[0]
    value, wrong = canaries.new("a gateway value"), canaries.new("a wrong gateway password")
    forged = canaries.new("a forged bearer token")
    login = {"name": acme.login, "password": acme.password}
    token = canaries.add(
        "a gateway token", json.loads(fetch(node, "/v3/auth/authenticate", login)[1])["token"]
    )
    put = {"key": b64("key"), "value": b64(value)}
    assert fetch(node, "/v3/kv/put", put, {"Authorization": token})[0] == 200
    for path, body, authorization in (
        ("/v3/auth/authenticate", {"name": "acme/target", "password": wrong}, None),
        ("/v3/auth/authenticate", login | {"password": [wrong]}, None),
        ("/v3/auth/authenticate", wrong, None),
        ("/v3/kv/put", put | {"value": f"{value}!"}, token),
        ("/v3/kv/put", put | {"lease": 12345}, token),
        ("/v3/kv/put", put, f"Bearer {forged}"),
        ("/v3/kv/put", put, f"Basic {b64(f'root:{wrong}')}"),
        (f"/v3/unknown?access_token={forged}", put, token),
    ):
        status, text = fetch(node, path, body, {"Authorization": authorization} if authorization else {})
        assert status != 200, (path, text)
        canaries.errors.append(text)

    unfinished = f'{{"name":"root","password":"{wrong}'
    head = f"POST /v3/auth/authenticate HTTP/1.1\r\nHost: a\r\nContent-Length: {len(unfinished)}"
    for request in (
        f"{head}\r\n\r\n{unfinished}",
        f"GET /metrics?access_token={forged} HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {forged}\r\n\r\n",
        f"GET /unknown?access_token={forged} HTTP/1.1\r\nHost: a\r\n\r\n",
        f"GET / HTTP/1.1\r\nAuthorization Bearer {forged}\r\n\r\n",
    ):
        canaries.send(node.ports["etcd"], request.encode())
        canaries.send(node.ports["http"], request.encode(), tls=False)
    canaries.check()


def test_oidc_tokens(canaries, acme, signing_key):
    node, statuses = canaries.cluster.running[0], []
    for token in (
        signing_key.token("admin", "acme"),
        signing_key.token("bob", "acme"),
        signing_key.token("admin", "acme", lifetime=-3600),
        signing_key.token("admin", "acme", aud="another"),
        signing_key.token("admin", "nobody"),
        signing_key.token(None, "acme"),
    ):
        canaries.add("an OIDC token's signature", token.rpartition(".")[2])
        canaries.authenticate("OAUTHBEARER", f"n,,\1auth=Bearer {token}\1\1")
        status, text = fetch(node, "/v3/kv/range", {"key": b64("none")}, {"Authorization": f"Bearer {token}"})
        statuses.append(status)
        canaries.errors.append(text)
    assert [status == 200 for status in statuses] == [True] + [False] * 5
    canaries.check()


def test_private_keys_and_plaintext(canaries, tmp_path):
    node = canaries.cluster.running[0]
    cert, key = node.identity
    # A client that forgot TLS.
    for port in node.ports.values():
        canaries.send(port, canaries.new("a password in plaintext").encode(), tls=False)

    lines = Path(key).read_text().splitlines()
    damaged = tmp_path / "damaged.key"
    damaged.write_text("\n".join([lines[0], *lines[2:]]) + "\n")
    for given_cert, given_key in ((cert, damaged), (key, key), (canaries.cluster.ca.cert, key)):
        client = ["--endpoints", node.etcd, "--cacert", canaries.cluster.ca.cert]
        client += ["--cert", given_cert, "--key", given_key]
        canaries.command_fails(run(MARTLET, "kv", "get", "key", *client, check=False))
    canaries.command_fails(run(MARTLET, "config", "show", "--config", key, check=False))
    canaries.command_fails(run(MARTLET, "audit", "verify", "--file", key, check=False))
    canaries.check()


def test_the_debug_bundle(canaries, tmp_path):
    """This comes last, so that the nodes remember the events of all other tests."""
    canaries.tenants.admin.cli("debug", "bundle", tmp_path / "bundle.tar.gz", check=False)
    files = read_bundle(tmp_path / "bundle.tar.gz")
    assert "nodes/n1/settings.json" in files or "nodes/n2/settings.json" in files
    canaries.errors += files.values()
    canaries.check()
