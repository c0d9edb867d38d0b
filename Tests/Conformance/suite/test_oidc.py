"""OIDC tokens on the Kafka port, with keys from a file and from a server."""

import hmac
import json
import time
from types import SimpleNamespace

import pytest
from confluent_kafka import Producer
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest

from harness import Authority, consume, create_topic, run, wait_until
from harness.oidc import AUDIENCE, KeyServer, SigningKey, base64url, key_set, oidc_flags
from harness.tenants import Tenants

SASL_AUTHENTICATION_FAILED = 58


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    folder = tmp_path_factory.mktemp("keys")
    algorithms = {"rsa": "RS256", "ec": "ES256", "ed": "EdDSA", "unpublished": "ES256"}
    return SimpleNamespace(**{kid: SigningKey(folder, kid, name) for kid, name in algorithms.items()})


@pytest.fixture(scope="module")
def tenants(make_module_cluster, keys):
    """A degraded cluster with the tenant acme. n1 reads the keys from a file, and the others by https."""
    cluster = make_module_cluster(3, secured=True, start=False)
    keys.ec.jwk["note"] = "an unused member may have a lone surrogate: \ud800"
    published = key_set(keys.rsa, keys.ec, keys.ed)
    (cluster.folder / "jwks.json").write_text(published)
    with KeyServer(published, cluster.ca.issue("provider", "IP:127.0.0.1")) as server:
        cluster.nodes[0].flags += oidc_flags(cluster.folder / "jwks.json")
        for node in cluster.nodes[1:]:
            node.flags += [*oidc_flags(server.url), "--oidc-ca-file", cluster.ca.cert]
        tenants = Tenants(cluster).degrade()
        tenants.acme = tenants.create_tenant("acme")
        yield tenants


def log_in(connection, token):
    """Run OAUTHBEARER. Raises PermissionError if the broker rejects the token."""
    assert connection.call(SaslHandshakeRequest(version=1, mechanism="OAUTHBEARER")).error_code == 0
    message = f"n,,\1auth=Bearer {token}\1\1".encode()
    response = connection.call(SaslAuthenticateRequest(version=1, auth_bytes=message))
    assert response.error_code == 0
    if response.auth_bytes:
        assert json.loads(bytes(response.auth_bytes)) == {"status": "invalid_token"}
        response = connection.call(SaslAuthenticateRequest(version=1, auth_bytes=b"\1"))
        assert response.error_code == SASL_AUTHENTICATION_FAILED
        raise PermissionError(response.error_message)
    return connection


def connect(cluster, token, node=None):
    return log_in(cluster.raw_kafka(node, login=False), token)


def is_served(connection):
    try:
        return bool(connection.call(MetadataRequest(version=4, topics=[])).brokers)
    except OSError:
        return False


def test_librdkafka_produces_as_the_tokens_user_beyond_its_expiry(tenants, keys, name):
    cluster = tenants.cluster
    create_topic(tenants.acme, name)
    issued = []

    def next_token(_):
        lifetime = 3600 if issued else 5
        issued.append(keys.rsa.token("admin", "acme", lifetime))
        return issued[-1], time.time() + lifetime - 2

    config = {key: value for key, value in cluster.kafka_config().items() if not key.startswith("sasl.")}
    config |= {"sasl.mechanism": "OAUTHBEARER", "oauth_cb": next_token, "enable.idempotence": True}
    producer, errors = Producer(config), []

    def send(value):
        producer.produce(name, value, on_delivery=lambda error, _: errors.append(error))
        assert producer.flush(120) == 0

    first_expiry = time.time() + 5
    send(b"first token")
    wait_until(lambda: producer.poll(0.1) >= 0 and time.time() > first_expiry, "the first token to expire")
    send(b"second token")
    assert errors == [None, None]
    assert [message.value() for message in consume(tenants.acme, name)] == [b"first token", b"second token"]
    assert name not in tenants.root.cli("topic", "list").stdout.split()


@pytest.mark.parametrize("kid", ["rsa", "ec", "ed"])
def test_each_key_type_is_accepted_from_a_file_and_by_https(tenants, keys, kid):
    token = getattr(keys, kid).token("alice", "acme", aud=["other", AUDIENCE])
    for node in tenants.cluster.running:
        assert is_served(connect(tenants.cluster, token, node))


def test_the_same_token_works_on_the_etcd_port(tenants, keys, name, tmp_path):
    cluster = tenants.cluster
    (tmp_path / "token").write_text(keys.ec.token("admin", "acme"))
    flags = ["--endpoints", cluster.endpoints, "--cacert", cluster.ca.cert, "--timeout", "30"]
    run(cluster.binary, "kv", "put", name, "by token", *flags, "--token-file", tmp_path / "token")
    assert "by token" in tenants.acme.cli("kv", "get", name).stdout


@pytest.mark.parametrize(
    ("claims", "reason"),
    [
        ({"iss": "https://other.example"}, "issuer"),
        ({"aud": "other"}, "audience"),
        ({"aud": None}, "audience"),
        ({"exp": None}, "no expiry"),
        ({"exp": 1}, "expired"),
        ({"nbf": 2**40}, "not valid yet"),
        ({"sub": None}, "sub must be a string"),
        ({"tenant": None}, "tenant must be a string"),
        ({"tenant": "nobody"}, "unknown tenant"),
        ({"padding": "x" * 20_000}, "larger than"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_claims_are_rejected_with_their_reason(tenants, keys, claims, reason):
    token = keys.ec.token("alice", **({"tenant": "acme"} | claims))
    with pytest.raises(PermissionError, match=reason):
        connect(tenants.cluster, token)
    assert not any(token.split(".")[2] in node.log for node in tenants.cluster.nodes)


@pytest.mark.parametrize("number", [2**63 - 1, -(2**63) - 1, 10**20, 1e308])
def test_a_large_number_in_an_unused_claim_is_ignored(tenants, keys, number):
    assert is_served(connect(tenants.cluster, keys.ed.token("alice", "acme", quota=number)))


def test_only_the_issuers_signature_counts(tenants, keys):
    header, payload, signature = keys.rsa.token("alice", "acme").split(".")
    symmetric = f"{base64url({'alg': 'HS256', 'kid': 'rsa'})}.{payload}"
    digest = hmac.digest(keys.rsa.jwk["n"].encode(), symmetric.encode(), "sha256")
    for token, reason in [
        (f"{header}.{keys.rsa.token('admin', 'acme').split('.')[1]}.{signature}", "signature is invalid"),
        (f"{base64url({'alg': 'none'})}.{payload}.", "not signed with"),
        (f"{symmetric}.{base64url(digest)}", "not signed with"),
        (keys.unpublished.token("alice", "acme"), "no key"),
        ("opaque", "not a signed JWT"),
    ]:
        with pytest.raises(PermissionError, match=reason):
            connect(tenants.cluster, token)


def test_suspension_closes_token_password_and_certificate_sessions(tenants, keys):
    account = tenants.create_tenant("globex")
    token = keys.ec.token("admin", "globex")
    sessions = [connect(tenants.cluster, token), account.raw_kafka()]
    sessions.append(tenants.certificate("globex/admin").raw_kafka())
    bystander = tenants.acme.raw_kafka()
    assert all(map(is_served, sessions))
    tenants.admin.cli("tenant", "suspend", "globex", "--yes")
    for session in sessions:
        with pytest.raises((ConnectionError, EOFError)):
            session.read_frame()
    with pytest.raises(PermissionError, match="suspended"):
        connect(tenants.cluster, token)
    assert is_served(bystander)


@pytest.mark.long
def test_keys_are_rotated_and_survive_a_failing_server(make_cluster, keys):
    def is_accepted(key):
        try:
            return bool(connect(cluster, key.token("alice")))
        except PermissionError:
            return False

    with KeyServer(key_set(keys.rsa)) as server:
        server.response = (503, "")
        cluster = make_cluster(1, flags=[*oidc_flags(server.url), "--oidc-jwks-refresh", "1s"])
        node = cluster.nodes[0]
        # An unchecked token is not rejected, because clients would not retry.
        with pytest.raises(ConnectionError):
            is_accepted(keys.rsa)
        server.response = (200, key_set(keys.rsa))
        assert is_accepted(keys.rsa)
        for status, body, reason in [
            (302, key_set(keys.ed), "redirects are not followed"),
            (200, "<html>", "not a JSON object"),
            (200, " " * 2**21, "larger than"),
        ]:
            server.response = (status, body)
            wait_until(lambda reason=reason: reason in node.log, reason)
            assert is_accepted(keys.rsa)
        server.response = (200, key_set(keys.ec))
        assert is_accepted(keys.ec)
        assert not is_accepted(keys.rsa)
        assert set(server.paths) == {"/jwks"}


def test_a_key_server_needs_a_trusted_certificate(make_cluster, keys, tmp_path):
    with KeyServer(key_set(keys.ec), Authority(tmp_path).issue("provider", "IP:127.0.0.1")) as server:
        node = make_cluster(1, flags=oidc_flags(server.url)).nodes[0]
        wait_until(lambda: "CERTIFICATE_VERIFY_FAILED" in node.log, "the failure to be logged")
        assert not server.paths


def test_an_unusable_key_file_stops_the_start(make_cluster, tmp_path):
    (tmp_path / "discovery.json").write_text('{"jwks_uri": "https://issuer.example/keys"}')
    node = make_cluster(1, start=False, flags=oidc_flags(tmp_path / "discovery.json")).nodes[0]
    done = run(*node.command, check=False)
    assert done.returncode == 1
    assert "jwks_uri" in done.stderr
    assert not node.data.exists()
