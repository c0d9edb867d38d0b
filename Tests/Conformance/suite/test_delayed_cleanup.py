"""Work that a frozen node finishes late must not undo what a retry has achieved."""

import json
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from http.client import HTTPConnection

import pytest

from harness import rpc, wait_until
from harness.admin import AdminAPI
from harness.gateway import b64, fetch


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    return make_module_cluster(3, flags=["--admin-api", "anonymous"])


@contextmanager
def frozen(*nodes):
    try:
        for node in nodes:
            node.process.freeze()
        yield
    finally:
        for node in nodes:
            node.process.send_signal(signal.SIGCONT)


@pytest.mark.parametrize("path", ["/v3/lock/lock", "/v3/election/campaign"])
def test_an_abandoned_call_leaves_the_key_of_its_retry(cluster, name, path):
    healthy = cluster.leader()
    victim = next(node for node in cluster.nodes if node is not healthy)
    etcd, prefix = cluster.etcd(healthy), f"{name}/".encode()
    first, second, witness = (etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID for _ in range(3))

    def body(lease):
        return {"name": b64(name), "lease": str(lease)}

    def leases():
        return {entry.lease for entry in etcd.prefix(prefix)}

    def enter(connection, lease):
        connection.request("POST", path, json.dumps(body(lease)))
        wait_until(lambda: lease in leases(), "the waiter's key")

    assert fetch(healthy, path, body(first))[0] == 200
    with closing(HTTPConnection(victim.etcd)) as abandoned, closing(HTTPConnection(victim.etcd)) as other:
        enter(abandoned, second)
        enter(other, witness)
        with frozen(victim):
            abandoned.close()
            other.close()
            etcd.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=first))
            assert fetch(healthy, path, body(second))[0] == 200
    wait_until(lambda: witness not in leases(), "the cleanup of the call without a retry")
    cluster.etcd(victim).put(b"after the cleanups", b"")
    assert leases() == {second}


def test_a_delayed_registration_does_not_replace_another(cluster):
    api = AdminAPI(f"http://{cluster.nodes[0].http}")

    def register(session):
        body = {"address": "127.0.0.1", "port": 80, "ttl_seconds": 300, "session": session}
        return api.status("PUT", "services/web/instances/one", body)

    wait_until(lambda: register("first") == 200, "the catalogue")
    with ThreadPoolExecutor() as pool, frozen(*cluster.nodes[1:]):
        statuses = pool.map(register, ["second", "third"])
        time.sleep(3)  # The fault: both requests become older than a second.
    assert 503 in list(statuses)
    wait_until(lambda: register("third") == 200, "the retry")
