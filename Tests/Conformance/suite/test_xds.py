"""xDS with Envoy and gRPC, on three nodes with TLS and authentication, one of them down.

test_xds_faults.py has the slower tests: expiry, rotation, failover and gRPC servers.
"""

import json
import re
import shlex

import pytest

from harness import MARTLET, ROOT, free_port, run, wait_until
from harness.admin import AdminAPI, basic
from harness.prometheus import Samples
from harness.runbook import steps
from harness.xds import (
    ADS,
    ENVOY,
    GRPCBackend,
    HTTPBackend,
    Mesh,
    endpoint_ports,
    wait_for,
    with_xds,
)


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    flags = ["--resolve-domains", "localhost"]
    return with_xds(make_module_cluster(3, secured=True, start=False, flags=flags)).degrade()


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


@pytest.fixture(scope="module")
def reader(tenants, acme):
    """A certificate that may read the services that start with app-."""
    tenants.allow("acme/reader", "--service", "app-", "--prefix", "--operation", "read")
    return tenants.certificate("acme/reader")


@pytest.fixture
def mesh(acme, tmp_path):
    with Mesh(acme, tmp_path) as mesh:
        yield mesh


def version(label, weight=1):
    return {"labels": {"version": label}, "weight": weight}


@pytest.mark.parametrize("kind", ["grpc", "envoy"])
def test_clients_follow_the_policy(mesh, reader, kind):
    service, backend = f"app-{kind}", GRPCBackend if kind == "grpc" else HTTPBackend
    client = mesh.grpc(reader) if kind == "grpc" else mesh.envoy(reader)
    a = mesh.backend(backend, service, "a", labels={"version": "v1"}, zone="east")
    mesh.backend(backend, service, "b", labels={"version": "v1"}, zone="west")
    v2 = "2.0+é, a=b|100%"
    mesh.backend(backend, service, "canary", labels={"version": v2}, address="localhost")
    wait_for(client, service, {"a", "b", "canary"})

    hang = "/test.Backend/Hang" if kind == "grpc" else "/Hang"
    routes = [
        {"headers": {"x-canary": "1"}, "split": [version(v2)]},
        {"path_prefix": hang, "timeout_ms": 50},
    ]
    mesh.policy(service, split=[version("v1", 90), version(v2, 10)], routes=routes)
    wait_for(client, service, {"canary"}, headers={"x-canary": "1"})
    wait_for(client, service, {"a", "b", "canary"})
    outcomes = client.requests(service, 600)
    # The mean is 60 and the standard deviation 7.3; an even spread would give 200.
    assert 18 <= outcomes["canary"] <= 110 and set(outcomes) == {"a", "b", "canary"}, outcomes
    assert client.requests(service, path="/Hang") == {"DEADLINE_EXCEEDED" if kind == "grpc" else 504: 1}

    # The rest takes the share of a subset whose instances all drain.
    mesh.change(service, "canary", draining=True)
    wait_for(client, service, {"a", "b"}, count=100)

    a.is_failing = True
    wait_for(client, service, {"b", "UNAVAILABLE" if kind == "grpc" else 503})
    # In one locality gRPC takes turns, so that one of its retries reaches b.
    mesh.register(service, "a", a.port, labels={"version": "v1"}, zone="west")
    mesh.policy(service, retries={"attempts": 3, "on": ["5xx", "unavailable"], "backoff_ms": 1})

    # A client may reach only b at first, while it connects to a again.
    def is_retried():
        before = a.count
        return set(client.requests(service, 20)) == {"b"} and a.count > before

    wait_until(is_retried, "the failing instance's requests to be retried")

    mesh.policy(service, outlier_ejection={"interval_ms": 200, "minimum_requests": 1, "ejection_ms": 600_000})

    def is_ejected():
        before = a.count
        return set(client.requests(service, 20)) == {"b"} and a.count == before

    wait_until(is_ejected, "the failing instance to be ejected")
    for node in reader.cluster.running:
        assert not re.search(f"rejected its configuration.* client_id={kind} ", node.log)


def test_sidecars_admit_only_allowed_callers(mesh, tenants, acme):
    application = mesh.enter_context(HTTPBackend("orders"))
    mesh.policy("orders", mtls={"allowed_callers": ["web"]})
    tenants.allow("acme/orders", "--service", "orders", "--operation", "write")
    sidecar = mesh.sidecar(tenants.certificate("acme/orders"), "orders", application.port)
    web = mesh.envoy(acme, "--service", "web")
    mesh.register("orders", "a", sidecar.inbound)
    wait_for(web, "orders", {"spiffe://acme.martlet/service/web"}, count=1, path="/Caller")
    assert web.requests("orders", port=sidecar.inbound) == {None: 1}, "plain text was accepted"

    mesh.policy("orders", mtls={"allowed_callers": ["billing"]})
    wait_for(web, "orders", {403}, count=1)

    # The sidecar has a valid certificate, but not that of this service.
    mesh.policy("payments", mtls={})
    mesh.register("payments", "a", sidecar.inbound)
    wait_until(
        lambda: web.requests("payments") and web.statistic("cluster.payments.ssl.fail_verify_san"),
        "the wrong identity to be rejected",
    )
    assert web.requests("payments") == {503: 1}
    assert web.statistic("update_rejected") + sidecar.statistic("update_rejected") == 0


def test_certificates_need_write_access(mesh, tenants, acme, reader, tmp_path):
    assert mesh.stream(reader, metadata={"service": "app-x"}).subscribe(
        "secret", "martlet/identity"
    ).failure() == (
        "PERMISSION_DENIED",
        "permission denied: write on service app-x",
    )
    assert AdminAPI.of(reader).status("POST", "services/app-x/certificate") == 403

    mesh.policy("app-x")
    acme.cli("service", "certificate", "app-x", "--dir", tmp_path, role="http-tls")
    certificate, key = tmp_path / "service.pem", tmp_path / "service.key"
    run("openssl", "verify", "-x509_strict", "-CAfile", tmp_path / "trust-bundle.pem", certificate)
    assert (
        "URI:spiffe://acme.martlet/service/app-x\n"
        in run("openssl", "x509", "-text", "-in", certificate).stdout
    )
    assert key.stat().st_mode & 0o777 == 0o600
    assert "PRIVATE" not in (tmp_path / "trust-bundle.pem").read_text()

    other = wait_until(
        lambda: AdminAPI.of(tenants.root).post("services/app-x/certificate", None), ignore=Exception
    )
    assert other["spiffe_id"] == "spiffe://default.martlet/service/app-x"
    assert other["trust_bundle"] != (tmp_path / "trust-bundle.pem").read_text()


def test_a_stream_sees_only_what_its_acls_allow(mesh, tenants, acme):
    mesh.register("open", "a", 1001)
    mesh.register("closed", "a", 1002)
    rule = ["--service", "open", "--operation", "read"]
    user = tenants.create_user("acme/bob")
    tenants.allow("acme/bob", *rule)
    assert set(mesh.stream(user).subscribe("cluster").next().resources) == {"open"}
    stream = mesh.stream(user).subscribe("endpoint", "open", "closed")
    found = {name: endpoint_ports(each) for name, each in stream.next().resources.items()}
    assert found == {"open": [1001], "closed": []}
    assert (
        endpoint_ports(mesh.stream(tenants.root).subscribe("endpoint", "open").next().resources["open"]) == []
    )

    tenants.admin.cli("acl", "remove", "--tenant", "acme", "--allow", "bob", *rule)
    assert endpoint_ports(stream.next().resources["open"]) == []
    tenants.admin.cli("user", "delete", "acme/bob")
    assert stream.failure()[0] in ("UNAUTHENTICATED", "RESOURCE_EXHAUSTED")


def test_invalid_streams_are_rejected(mesh, tenants, acme):
    def failure(**options):
        return mesh.stream(acme, **options).subscribe("cluster").failure()

    assert failure(authorization="")[0] == "UNAUTHENTICATED"
    assert failure(authorization=basic("acme/nobody", "wrong"))[0] == "UNAUTHENTICATED"
    assert failure(path=ADS.replace("Stream", "Delta"))[0] == "UNIMPLEMENTED"
    assert failure(metadata={"servce": "a"}) == ("INVALID_ARGUMENT", "unknown node metadata martlet.servce")
    garbage = mesh.stream(acme)
    garbage.outgoing.put(b"\xff\xff")
    assert garbage.failure()[0] == "INVALID_ARGUMENT"


def test_streams_count_against_quotas_and_nacks_are_logged(mesh, tenants, acme):
    node, account = acme.cluster.running[0], tenants.certificate("acme/limited")
    tenants.admin.cli("quota", "set", "--tenant", "acme", "--for-user", "limited", "watches=1")
    tenants.sync()
    with Mesh(acme, mesh.folder) as inner:
        inner.stream(account).subscribe("listener", "web").next(error="a reason\nof the client")
        assert mesh.stream(account).subscribe("cluster").failure()[0] == "RESOURCE_EXHAUSTED"
        line = wait_until(lambda: re.search(r".*rejected its configuration.*", node.log), "the NACK")[0]
        assert " client_id=test-client " in line and "of the client" in line
        metrics = Samples(node.get("/metrics")[1])
        assert metrics.sum("martlet_xds_nacks_total", type="listener") == 1
        assert metrics.sum("martlet_xds_streams") >= 1
    wait_until(lambda: mesh.stream(account).subscribe("cluster").next(), "the quota", ignore=Exception)


def test_the_manuals_bootstrap_files_are_valid(acme, tmp_path):
    identity = acme.ca.issue("manual")
    for name, source in {
        "ca.pem": acme.ca.cert,
        "client.pem": identity.cert,
        "client.key": identity.key,
    }.items():
        (tmp_path / name).symlink_to(source)
    text = re.sub(r"\w+\.example\.com", "localhost", (ROOT / "docs/services/xds.md").read_text())
    commands = [step.command for step in steps(text.replace("10.0.0.7", "127.0.0.1"))]
    commands = [shlex.split(command) for command in commands if " bootstrap " in command]
    assert len(commands) >= 4
    for _, *words, _, file in commands:
        document = json.loads(run(MARTLET, *words, cwd=tmp_path).stdout)
        (tmp_path / file).write_text(json.dumps(document))
        if "envoy" in words:
            run(ENVOY, "--mode", "validate", "-c", tmp_path / file)
        else:
            assert document["xds_servers"]


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("grpc --user alice", "cannot send a password"),
        ("grpc --outbound 127.0.0.1:1", "only to Envoy"),
        ("envoy --inbound 127.0.0.1:1", "service, inbound and application together"),
        ("envoy --upstream db=example.com:1", "expected SERVICE=IP:PORT"),
    ],
)
def test_bootstrap_rejects_invalid_options(words, message):
    done = run(
        MARTLET, "service", "bootstrap", *words.split(), "--xds", f"localhost:{free_port()}", check=False
    )
    assert (done.returncode, done.stdout) == (64, "") and message in done.stderr, done.stderr
