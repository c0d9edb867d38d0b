"""Quotas, usage and shares on the HTTP port."""

import socket
import uuid
from contextlib import ExitStack

import pytest

from budget_site import Site
from exhaust_services import begin, bodies, register
from harness import wait_until
from harness.admin import AdminAPI, with_admin_api


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    flags = ["--memory", "256MiB", "--usage-interval", "1s"]
    cluster = make_module_cluster(1, secured=True, start=False, flags=flags)
    cluster.nodes[0].wrapper = ["sh", "-c", 'ulimit -n 512 && exec "$@"', "sh"]
    return with_admin_api(cluster)


@pytest.fixture
def tenant():
    return f"t{uuid.uuid4().hex[:8]}"


@pytest.fixture
def owner(tenants, tenant):
    return tenants.create_tenant(tenant)


@pytest.fixture
def limit(tenants, tenant):
    return lambda quotas: AdminAPI.of(tenants.root).patch(f"tenants/{tenant}/quotas", quotas)


def test_reads_from_views_are_limited_and_billed(tenants, tenant, owner, limit):
    api = AdminAPI.of(owner)
    wait_until(lambda: register(api, "s", 100_000) == 200, "a schema")
    limit({"read-rate": 100})
    status, _, body = api.send("GET", "/schemas/ids/1")
    assert status == 200
    for path in ("/schemas/ids/1", "/api/v1/flag-sets", "/api/v1/services"):
        assert api.send("GET", path)[0] == 429

    def billed():
        lines = tenants.root.cli("tenant", "usage", tenant, "-o", "csv", role="kafka").stdout.split()
        return sum(int(line.split(",")[lines[0].split(",").index("bytes_out")]) for line in lines[1:])

    wait_until(lambda: len(body) <= billed() < len(body) + 1000, "the usage", ignore=AssertionError)


def test_a_full_tenant_frees_space_by_deleting_schemas(owner, limit):
    api = AdminAPI.of(owner)
    wait_until(lambda: register(api, "s", 50_000) == 200, "a schema")
    limit({"storage": 20_000})
    assert register(api, "next", 1) == 422
    assert api.send("GET", "/schemas/ids/1")[0] == 200
    for path in ("/subjects/s", "/subjects/s?permanent=true"):
        assert api.send("DELETE", path)[0] == 200
    wait_until(lambda: register(api, "next", 1) == 200, "the space")


def test_a_request_is_one_connection_of_its_caller(tenants, tenant, owner, limit):
    api = AdminAPI.of(owner)
    limit({"connections": 1})
    for path in ("topics", "groups", "keyspaces/default/keys", "flag-sets"):
        wait_until(lambda path=path: api.status("GET", path) == 200, path)
    with ExitStack() as stack:

        def is_rejected():
            begin(stack, owner, "POST /api/v1/topics", length=10)
            return b"quota of connections" in api.send("GET", "/api/v1/topics")[2]

        wait_until(is_rejected, "the quota")
        assert AdminAPI.of(tenants.root).status("GET", "topics", tenant=tenant) == 200


def test_unfinished_uploads_delay_only_their_tenant(tenants, owner):
    cluster = tenants.cluster
    with bodies(Site(tenants, cluster, cluster.nodes[0], owner, tenants.create_tenant("other"))) as check:
        check()


def test_probes_and_admins_get_through_idle_connections(tenants, tenant, owner):
    node = tenants.cluster.nodes[0]
    with ExitStack() as stack:
        for role in ["kafka"] * 400 + ["http"] * 400:
            stack.enter_context(socket.create_connection((tenants.cluster.host, node.ports[role]), 60))
        assert node.get("/livez")[0] == 200
        AdminAPI.of(tenants.root).patch(f"tenants/{tenant}", {"suspended": True})
