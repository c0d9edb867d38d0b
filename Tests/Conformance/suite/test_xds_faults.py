"""The slower xDS tests: expiry, rotation, failover, TCP, tokens and gRPC servers."""

import shlex
import signal
import socket
import threading
from collections import Counter
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness import ROOT, Authority, Process, free_port, run, wait_until
from harness.admin import console_url
from harness.discovery import service_process
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.runbook import steps
from harness.xds import Envoy, GRPCBackend, HTTPBackend, Mesh, wait_for, with_xds

pytestmark = pytest.mark.faults

LIFETIME_SECONDS = 8


@pytest.fixture(scope="module")
def signing_key(tmp_path_factory):
    return SigningKey(tmp_path_factory.mktemp("oidc"), "key", "ES256")


@pytest.fixture(scope="module")
def tenants(make_module_cluster, signing_key):
    keys = signing_key.path.with_name("jwks.json")
    keys.write_text(key_set(signing_key))
    flags = ["--xds-certificate-lifetime", f"{LIFETIME_SECONDS}s", *oidc_flags(keys)]
    return with_xds(make_module_cluster(3, secured=True, start=False, flags=flags)).degrade()


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


@pytest.fixture(scope="module")
def certified(tenants, acme):
    """The tenant's admin with a certificate, as gRPC needs."""
    return tenants.certificate("acme/admin")


@pytest.fixture
def mesh(acme, tmp_path):
    with Mesh(acme, tmp_path) as mesh:
        yield mesh


def start(mesh, account, kind, *flags, **options):
    """A client, and the class of the backends that it can call."""
    if kind == "grpc":
        return mesh.grpc(account, *flags, **options), GRPCBackend
    return mesh.envoy(account, *flags, **options), HTTPBackend


@contextmanager
def traffic(client, service):
    """Send requests for as long as the block runs, and count their outcomes."""
    outcomes, done = Counter(), threading.Event()

    def send():
        while not done.is_set():
            outcomes.update(client.requests(service, 10))

    thread = threading.Thread(target=send)
    thread.start()
    try:
        yield outcomes
    finally:
        done.set()
        thread.join()


both_clients = pytest.mark.parametrize("kind", ["grpc", "envoy"])


@both_clients
def test_an_instance_without_heartbeats_stops_getting_traffic(mesh, acme, certified, kind):
    """The server stays up, so only its expiry can stop the traffic."""
    client, backend = start(mesh, certified, kind)
    service, doomed = f"expiry-{kind}", mesh.enter_context(backend("doomed"))
    mesh.backend(backend, service, "stable")
    words = ["run", service, "--address", f"127.0.0.1:{doomed.port}", "--ttl", "3s"]
    registrar = mesh.enter_context(service_process(acme, mesh.path("run.log"), *words))
    wait_for(client, service, {"stable", "doomed"})
    registrar.kill()
    wait_for(client, service, {"stable"}, count=100)


@both_clients
def test_weights_and_zones(mesh, certified, kind):
    service = f"weights-{kind}"
    (client, backend), (local, _) = (
        start(mesh, certified, kind),
        start(mesh, certified, kind, "--prefer-zone", "b"),
    )
    mesh.backend(backend, service, "heavy", zone="a", weight=800)
    mesh.backend(backend, service, "light", zone="a", weight=100)
    mesh.backend(backend, service, "near", zone="b", weight=100)
    wait_for(client, service, {"heavy", "light", "near"}, count=100)
    outcomes = client.requests(service, 2000)
    assert 110 <= outcomes["light"] <= 290 and 110 <= outcomes["near"] <= 290, outcomes
    wait_for(local, service, {"near"}, count=100)
    mesh.change(service, "near", draining=True)
    wait_for(local, service, {"heavy", "light"}, count=100)


@both_clients
def test_no_request_fails_while_routes_change(mesh, certified, kind):
    client, backend = start(mesh, certified, kind)
    service = f"rollout-{kind}"
    for number in range(3):
        mesh.backend(backend, service, f"v{number}", labels={"version": f"v{number}"})
    wait_for(client, service, {"v0", "v1", "v2"})
    with traffic(client, service) as outcomes:

        def wait_for_more(name):
            before = outcomes[name]
            wait_until(lambda: outcomes[name] > before + 20, f"traffic to {name}", interval=0.01)

        for number in range(18):
            label = f"v{number % 3}"
            mesh.policy(service, split=[{"labels": {"version": label}, "weight": 1}])
            wait_for_more(label)
        mesh.policy(service, split=[{"labels": {"version": label}, "weight": 1} for label in ("v0", "v1")])
        for _ in range(6):
            wait_for_more("v1")
            mesh.change(service, "v1", draining=True)
            wait_for_more("v0")
            mesh.change(service, "v1", draining=False)
    assert set(outcomes) == {"v0", "v1", "v2"}, outcomes


def test_certificates_rotate_under_load_until_access_is_revoked(mesh, tenants, acme):
    rule = ["--service", "client", "--operation", "write"]
    tenants.allow("acme/client", *rule)
    tenants.allow("acme/client", "--service", "rotating", "--operation", "read")
    mesh.policy("rotating", mtls={"allowed_callers": ["client"]})
    sidecar = mesh.sidecar(acme, "rotating", mesh.enter_context(HTTPBackend("a")).port)
    client = mesh.envoy(tenants.certificate("acme/client"), "--service", "client")
    mesh.register("rotating", "a", sidecar.inbound)
    wait_for(client, "rotating", {"a"})
    serials = set()

    def has_rotated():
        chains = [chain for each in client.report("/certs")["certificates"] for chain in each["cert_chain"]]
        serials.update(chain["serial_number"] for chain in chains if "spiffe" in str(chain))
        # The sidecar closes connections after one lifetime, so these handshakes used later certificates.
        return len(serials) >= 4 and sidecar.statistic("ssl.handshake") >= 3

    with traffic(client, "rotating") as outcomes:
        wait_until(has_rotated, "three rotations")
    assert set(outcomes) == {"a"}, outcomes

    tenants.admin.cli("acl", "remove", "--tenant", "acme", "--allow", "client", *rule)
    wait_for(client, "rotating", {503})
    assert "permission denied: write on service client" in client.log


def test_an_admin_can_replace_the_ca(mesh, tenants, tmp_path):
    """This is also the fixture of the stored format: certificates and one key, in PEM."""
    admin = tenants.create_tenant("own-ca")
    own = mesh.enter_context(Mesh(admin, tmp_path))
    own.policy("web")
    old, new = Authority(tmp_path, "old"), Authority(tmp_path, "new")

    def store(*files):
        text = "".join(Path(file).read_text() for file in files)
        own.api.put("keyspaces/__martlet_services/key", {"value": {"data": text}}, key="xds/ca")

    for signer in (old, new):
        store(old.cert, new.cert, signer.key)
        admin.cli("service", "certificate", "web", "--dir", tmp_path, role="http-tls")
        run("openssl", "verify", "-no_check_time", "-CAfile", signer.cert, tmp_path / "service.pem")
        assert (tmp_path / "trust-bundle.pem").read_text().count("BEGIN") == 2
    store(new.cert)
    assert (
        "xds/ca"
        in admin.cli("service", "certificate", "web", "--dir", tmp_path, role="http-tls", check=False).stderr
    )


def test_tcp_services_check_callers_in_the_handshake(mesh, acme):
    mesh.policy("db", protocol="tcp", mtls={"allowed_callers": ["api"]})
    sidecar = mesh.sidecar(acme, "db", mesh.enter_context(HTTPBackend("db")).port)
    mesh.register("db", "a", sidecar.inbound)
    ports = {name: free_port() for name in ("api", "other")}
    clients = {
        name: mesh.envoy(acme, "--service", name, "--upstream", f"db=127.0.0.1:{port}")
        for name, port in ports.items()
    }
    wait_for(clients["api"], "any-host", {"db"}, port=ports["api"])

    def is_rejected(name):
        before = sidecar.statistic("ssl.fail_verify_san")
        outcomes = clients[name].requests("any-host", port=ports[name])
        return outcomes == {None: 1} and sidecar.statistic("ssl.fail_verify_san") > before

    wait_until(lambda: is_rejected("other"), "the other caller to be rejected")
    mesh.policy("db", protocol="tcp", mtls={"allowed_callers": []})
    wait_until(lambda: is_rejected("api"), "every caller to be rejected")


def test_grpc_uses_mutual_tls_with_servers_and_sidecars(mesh, acme, certified):
    def peer(service):
        folder = mesh.path(service)
        mesh.enter_context(
            service_process(acme, mesh.path("renew.log"), "certificate", service, "--dir", folder, "--renew")
        )
        wait_until((folder / "service.pem").exists, "the certificate")
        return mesh.grpc(certified, "--service", service, "--certificate-dir", folder), folder / "service.pem"

    mesh.policy("ledger", protocol="grpc", mtls={"allowed_callers": ["teller"]})
    (server, _), (teller, certificate), (stranger, _) = peer("ledger"), peer("teller"), peer("stranger")
    port = server.serve("proxyless")
    mesh.register("ledger", "proxyless", port)
    sidecar = mesh.sidecar(acme, "ledger", mesh.enter_context(GRPCBackend("proxied")).port)
    mesh.register("ledger", "proxied", sidecar.inbound)
    wait_for(teller, "ledger", {"proxyless", "proxied"})
    wait_for(stranger, "ledger", {"PERMISSION_DENIED"})

    mesh.policy("vault", protocol="grpc", mtls={})
    mesh.register("vault", "impostor", port)
    wait_for(teller, "vault", {"UNAVAILABLE"}, count=1)
    wait_until(lambda: teller.requests("vault") and "SAN" in teller.log, "the wrong identity to be rejected")

    versions = set()
    wait_until(lambda: versions.add(certificate.read_text()) or len(versions) > 3, "three renewals")
    mesh.register("ledger", "proxyless", server.serve("restarted"))
    wait_for(teller, "ledger", {"restarted", "proxied"})


def test_tokens_work_until_they_expire(mesh, acme, signing_key):
    mesh.backend(GRPCBackend, "tokens", "a")
    file = mesh.path("token")
    file.write_text(signing_key.token("admin", "acme"))
    client = mesh.grpc(acme, "--token-file", file, env={"GRPC_EXPERIMENTAL_XDS_BOOTSTRAP_CALL_CREDS": "true"})
    wait_for(client, "tokens", {"a"})
    token = signing_key.token("admin", "acme", lifetime=5)
    stream = mesh.stream(acme, authorization=f"Bearer {token}").subscribe("cluster")
    assert "tokens" in stream.next().resources
    assert stream.failure() == ("UNAUTHENTICATED", "the token is invalid or has expired")


def test_a_running_instance_picks_up_a_new_token(mesh, acme, signing_key):
    mesh.policy("renewed")
    file, old = mesh.path("token"), signing_key.token("admin", "acme", lifetime=10)
    file.write_text(old)
    login = ["--endpoints", console_url(acme.cluster.running[0]), "--cacert", acme.ca.cert]
    words = ["run", "renewed", "--address", "127.0.0.1:9", "--id", "a", "--ttl", "2s", "--token-file", file]
    with Process([acme.cluster.binary, "service", *words, *login], mesh.path("log")) as process:
        wait_until(lambda: "registered instance" in process.log, "the registration")
        file.write_text(signing_key.token("admin", "acme"))
        header = {"Authorization": f"Bearer {old}"}
        wait_until(lambda: mesh.api.send("GET", "/api/v1/services", None, header)[0] == 401, "the expiry")
        mesh.api.status("DELETE", "services/renewed/instances/a")
        wait_until(lambda: mesh.api.get("services/renewed")["instances"], "a new registration")


def test_a_drain_survives_a_check_that_fails_before_the_next_heartbeat(mesh, acme):
    healthy = mesh.path("healthy")
    healthy.touch()
    words = ["run", "drained", "--address", "127.0.0.1:9", "--id", "a", "--ttl", "1h"]
    check = ["--check", f"test -e {healthy}", "--check-interval", "100ms"]
    with service_process(acme, mesh.path("log"), *words, *check) as process:
        wait_until(lambda: "registered instance" in process.log, "the registration")
        mesh.change("drained", "a", draining=True, weight=7)
        healthy.unlink()
        wait_until(lambda: not mesh.api.get("services/drained")["instances"], "the check to fail")
        healthy.touch()
        [instance] = wait_until(lambda: mesh.api.get("services/drained")["instances"], "the check to pass")
    assert (instance["draining"], instance["weight"]) == (True, 7)


def test_a_connection_without_a_stream_is_closed(acme):
    with socket.create_connection(("localhost", acme.port("xds")), timeout=120) as connection:
        assert connection.recv(1) == b""


def test_envoy_leaves_a_node_that_fails(make_cluster, tmp_path):
    tenants = with_xds(make_cluster(3, secured=True, start=False))
    nodes = tenants.cluster.nodes
    with Mesh(tenants.root, tmp_path) as mesh:
        mesh.backend(HTTPBackend, "web", "a")
        envoy = mesh.envoy(tenants.root)
        wait_for(envoy, "web", {"a"})
        serving = next(node for node in nodes if node.metric("martlet_xds_streams"))
        with traffic(envoy, "web") as outcomes:
            assert serving.stop() == 0
            with Mesh(tenants.root, tmp_path) as survivors:
                survivors.backend(HTTPBackend, "web", "b")
                wait_until(lambda: outcomes["b"], "the new instance to get traffic")
                survivors.change("web", "b", draining=True)
                wait_for(envoy, "web", {"a"})
        assert set(outcomes) == {"a", "b"}, outcomes

        alone, other = tenants.cluster.running
        stream = mesh.stream(tenants.root, alone).subscribe("cluster")
        stream.next()
        other.stop(signal.SIGKILL)
        assert stream.failure() == ("UNAVAILABLE", "this node cannot reach a majority of its cluster")
        assert envoy.requests("web", 10) == {"a": 10}


def test_the_manuals_quick_start(make_cluster, tmp_path):
    ports = {str(port): free_port() for port in (18000, 15001, 8000)}
    cluster = make_cluster(1, flags=["--xds", f"127.0.0.1:{ports['18000']}", "--admin-api", "anonymous"])
    node, text = cluster.nodes[0], (ROOT / "docs/services/xds.md").read_text()
    for written, port in ports.items():
        text = text.replace(f":{written}", f":{port}")
    script = tmp_path / "martlet"
    endpoint = f'[ "$2" = bootstrap ] || set -- "$@" --endpoints {node.http} --timeout 30'
    script.write_text(f'#!/bin/sh\n{endpoint}\nexec {shlex.quote(str(node.binary))} "$@"\n')
    script.chmod(0o755)
    with HTTPBackend("web", ports["8000"]):
        commands = [step.command for step in steps(text.split("\n## ")[1])]
        for command in commands:
            if command.startswith("martlet"):
                wait_until(
                    lambda c=command: run("sh", "-c", f"./{c}", cwd=tmp_path), command, ignore=AssertionError
                )
        with Envoy(tmp_path / "envoy.json", ports["15001"], None):
            wait_until(lambda: run("sh", "-c", commands[-1], check=False).stdout == "web", commands[-1])
