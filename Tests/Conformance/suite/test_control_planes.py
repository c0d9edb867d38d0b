"""Two Kubernetes control planes are tenants, each over several keyspaces; see docs/operations/tenants.md."""

from contextlib import ExitStack
from types import SimpleNamespace

import pytest

from harness import wait_until
from harness.kubernetes import HTTP_ERRORS, KUBE_APISERVER, APIServer
from harness.mounts import mount_privately
from harness.tenants import Tenants
from harness.values import value

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(900),
    pytest.mark.skipif(not KUBE_APISERVER, reason="kube-apiserver is not installed"),
]

RESOURCES = {"events": "/events", "leases": "coordination.k8s.io/leases", "configmaps": "/configmaps"}
HOSTS = {keyspace: f"{keyspace}.keyspace.martlet.localhost" for keyspace in RESOURCES}
CORE = "/api/v1/namespaces/default"
LEASES = "/apis/coordination.k8s.io/v1/namespaces/default/leases"


def start_api_server(account, wrapper):
    ports = [account.port("etcd", node) for node in account.cluster.nodes]
    overrides = (
        resource + "#" + ";".join(f"https://{HOSTS[keyspace]}:{port}" for port in ports)
        for keyspace, resource in RESOURCES.items()
    )
    return APIServer(account, {"etcd-servers-overrides": ",".join(overrides)}, wrapper)


def send(server, method, path, name, **fields):
    body = {"metadata": {"name": name}, **fields}
    wait_until(lambda: server.call(method, path, body)[0] in (200, 201, 409), path, ignore=HTTP_ERRORS)


def content(tenant, number):
    return {"owner": tenant, "bytes": value(number).hex()}


def test_resource_kinds_in_keyspaces_of_two_tenants(make_cluster, tmp_path):
    (hosts := tmp_path / "hosts").write_text(f"127.0.0.1 localhost {' '.join(HOSTS.values())}\n")
    mount_privately(resolver := SimpleNamespace(), ["--bind", hosts, "/etc/hosts"])
    cluster = make_cluster(3, secured=True, start=False, flags=["--value-cache-bytes", "64KiB"])
    for node in cluster.nodes:
        node.identity = cluster.ca.issue(node.name, "DNS:localhost,DNS:*.keyspace.martlet.localhost")
    tenants, accounts, servers = Tenants(cluster), {}, {}
    with ExitStack() as stack:
        for tenant in ("acme", "globex"):
            tenants.create_tenant(tenant, "--admin", "kube-apiserver")
            for keyspace in RESOURCES:
                tenants.admin.cli("keyspace", "create", f"{tenant}/{keyspace}")
            accounts[tenant] = account = tenants.certificate(f"{tenant}/kube-apiserver")
            servers[tenant] = server = stack.enter_context(start_api_server(account, resolver.wrapper))
            server.wait_ready()
            send(server, "POST", f"{CORE}/events", tenant, involvedObject={"namespace": "default"})
            send(server, "POST", LEASES, tenant)
            for number in range(40):
                send(server, "POST", f"{CORE}/configmaps", f"map-{number:02}", data=content(tenant, number))

        tenants.degrade()
        for tenant, server in servers.items():
            listed = [each["data"] for each in server.list(f"{CORE}/configmaps")]
            assert listed == [content(tenant, number) for number in range(40)]
            version = server.get(f"{CORE}/configmaps?limit=1")["metadata"]["resourceVersion"]
            send(server, "PUT", f"{CORE}/configmaps/map-00", "map-00", data={"owner": "changed"})
            (event,) = server.watch(f"{CORE}/configmaps", version)
            assert (event["type"], event["object"]["data"]) == ("MODIFIED", {"owner": "changed"})
            assert [each["metadata"]["name"] for each in server.list(LEASES)] == [tenant]

    def kinds(account, keyspace):
        stored = account.etcd(keyspace=keyspace).prefix(b"/registry/", keys_only=True)
        return {each.key.decode().split("/")[2] for each in stored}

    assert sum(node.metric("martlet_value_reads_total") for node in cluster.running) > 0
    for account in accounts.values():
        assert [kinds(account, keyspace) for keyspace in RESOURCES] == [{kind} for kind in RESOURCES]
        assert kinds(account, "default") & {"namespaces", *RESOURCES} == {"namespaces"}
    assert not kinds(tenants.admin, "default")
