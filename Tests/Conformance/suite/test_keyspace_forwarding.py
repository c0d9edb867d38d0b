"""Six nodes: a keyspace is on five of them, and the sixth serves it by forwarding.

One node is also only a Raft learner in the control group and the default keyspace.
"""

import json
import queue
import signal
import time
from types import SimpleNamespace

import grpc
import pytest

from harness import PASSWORD, USER, EtcdClient, Process, etcd_program, rpc, run, wait_until
from harness.gateway import b64, fetch
from harness.mounts import mount_privately

FORWARDED = "martlet_forwarded_calls_total"


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """Clients log in with the certificate of `root`, unless they send a token."""
    cluster = make_module_cluster(6, secured=True, client_certs=True, start=False)
    for node in cluster.nodes:
        node.identity = cluster.ca.issue(node.name, cluster.sans + ",DNS:*.keyspace.localhost")
    cluster.start()
    # Replicas stay where they are created, until a test moves them.
    wait_until(lambda: cluster.cli("cluster", "rebalance", "--pause"), "placement", ignore=AssertionError)
    return cluster


@pytest.fixture
def keyspace(cluster, name):
    """A keyspace with authentication, and the node without a replica."""
    create = ("keyspace", "create", name, "--replicas", "5")
    wait_until(lambda: cluster.cli(*create), "placement to be enabled", ignore=AssertionError)
    for node in cluster.nodes:
        wait_until(lambda node=node: is_ready(node, name), f"the keyspace to be ready on {node}")
    replicas = listed(cluster, name)["replicas"]
    (origin,) = (node for node in cluster.nodes if node.name not in replicas)
    auth = cluster.etcd(origin, name).auth
    auth.UserAdd(rpc.AuthUserAddRequest(name=USER, password=PASSWORD))
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user=USER, role="root"))
    auth.AuthEnable(rpc.AuthEnableRequest())
    yield SimpleNamespace(name=name, origin=origin)
    for node in cluster.nodes:
        if not node.is_running:
            node.start()
    cluster.cli("keyspace", "drop", name)


def is_ready(node, keyspace):
    return gateway(node, keyspace, "/readyz")[0] == 200


def gateway(node, keyspace, path, body=None, token=None):
    headers = {"Martlet-Keyspace": keyspace} | ({"Authorization": token} if token else {})
    return fetch(node, path, body, headers)


def listed(cluster, keyspace, node=None):
    summaries = json.loads(cluster.cli("keyspace", "list", "-o", "json", node=node).stdout)
    return next(summary for summary in summaries if summary["name"] == keyspace)


def status(client):
    return client.maintenance.Status(rpc.StatusRequest())


def leader(cluster, keyspace):
    def leads(node):
        reported = status(cluster.etcd(node, keyspace))
        return reported.leader == reported.header.member_id

    return wait_until(lambda: next(filter(leads, cluster.running), None), "a leader", ignore=grpc.RpcError)


def code_of(call, *arguments):
    with pytest.raises(grpc.RpcError) as failure:
        call(*arguments)
    return failure.value.code()


def watch(client, key, start_revision=0):
    create = rpc.WatchCreateRequest(key=key, start_revision=start_revision)
    responses = client.watch.Watch(iter([rpc.WatchRequest(create_request=create)]), timeout=200)
    created = next(responses)
    assert created.created and not created.canceled
    return responses


def put(client, key, value):
    """Write through a leader change or a move, which may leave a write with an unknown outcome."""
    return wait_until(lambda: client.put(key, value), "a put", ignore=grpc.RpcError)


def etcdctl_command(cluster, keyspace, node):
    """etcdctl, with a private /etc/hosts in which NAME.keyspace.localhost resolves."""
    host = f"{keyspace}.keyspace.localhost"
    hosts = cluster.folder / f"hosts-{keyspace}"
    hosts.write_text(f"127.0.0.1 localhost {host}\n")
    client = SimpleNamespace()
    mount_privately(client, ["--bind", hosts, "/etc/hosts"])
    cert, key = cluster.client_identity
    flags = ["--endpoints", f"https://{host}:{node.ports['etcd']}", "--cacert", cluster.ca.cert]
    flags += ["--cert", cert, "--key", key, "--dial-timeout=30s", "--command-timeout=30s"]
    return [*client.wrapper, etcd_program("etcdctl"), *flags]


def test_every_member_serves_the_default_keyspace(cluster):
    for node in cluster.nodes:
        cluster.etcdctl("put", "member", node.name, node=node)
        assert cluster.etcdctl("get", "member", "--print-value-only", node=node).stdout == node.name + "\n"
        (endpoint,) = json.loads(cluster.etcdctl("endpoint", "status", "-w", "json", node=node).stdout)
        members = json.loads(cluster.etcdctl("member", "list", "-w", "json", node=node).stdout)["members"]
        (standby,) = (member["name"] for member in members if member.get("isLearner"))
        assert endpoint["Status"].get("isLearner", False) == (standby == node.name)
        assert node.get("/readyz")[0] == 200


def test_a_node_without_a_replica_serves_every_api(cluster, keyspace):
    name, origin = keyspace.name, keyspace.origin
    client, direct = cluster.etcd(origin, name), cluster.etcd(leader(cluster, name), name)
    before = origin.metric(FORWARDED)

    events = watch(client, b"big/0")
    values = [bytes([n]) * 1_000_000 for n in range(4)]
    for n, value in enumerate(values):
        client.put(b"big/%d" % n, value)
    assert next(events).events[0].kv.value == values[0]
    assert [found.value for found in client.prefix(b"big/")] == values
    assert origin.metric(FORWARDED) > before

    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    renewals = client.lease.LeaseKeepAlive(iter([rpc.LeaseKeepAliveRequest(ID=lease)] * 100))
    assert [renewal.TTL for renewal in renewals] == [600] * 100
    write = rpc.RequestOp(request_put=rpc.PutRequest(key=b"leased", value=b"v", lease=lease))
    assert client.kv.Txn(rpc.TxnRequest(success=[write])).succeeded
    assert direct.get(b"leased") == b"v"
    client.lease.LeaseRevoke(rpc.LeaseRevokeRequest(ID=lease))
    assert direct.get(b"leased") is None

    assert status(client).header.member_id == status(cluster.etcd(origin)).header.member_id
    revision = status(direct).header.revision
    hashes = {c.maintenance.HashKV(rpc.HashKVRequest(revision=revision)).hash for c in (client, direct)}
    assert len(hashes) == 1
    assert sum(len(part.blob) for part in client.maintenance.Snapshot(rpc.SnapshotRequest())) > 4_000_000
    assert len(client.cluster.MemberList(rpc.MemberListRequest()).members) == 6
    wait_until(lambda: listed(cluster, name, origin)["revision"] == revision, "the holder's revision")

    alarm = {"memberID": status(direct).header.member_id, "alarm": rpc.CORRUPT}
    client.maintenance.Alarm(rpc.AlarmRequest(action=rpc.AlarmRequest.ACTIVATE, **alarm))
    wait_until(lambda: "CORRUPT" in gateway(origin, name, "/readyz")[1], "the alarm in /readyz")
    assert gateway(origin, name, "/livez")[0] == origin.get("/readyz")[0] == 200
    client.maintenance.Alarm(rpc.AlarmRequest(action=rpc.AlarmRequest.DEACTIVATE, **alarm))

    token = client.login(USER, PASSWORD)
    code, text = gateway(origin, name, "/v3/lock/lock", {"name": b64("lock")}, token)
    assert code == 200, text
    assert len(direct.prefix(b"lock/")) == 1
    assert gateway(origin, name, "/v3/lock/unlock", {"key": json.loads(text)["key"]}, token)[0] == 200
    assert direct.prefix(b"lock/") == []


def test_the_holder_authorizes_tokens_and_certificates(cluster, keyspace):
    name, origin = keyspace.name, keyspace.origin
    root = cluster.etcd(origin, name)
    root.auth.UserAdd(rpc.AuthUserAddRequest(name="ann", password="a"))
    root.auth.RoleAdd(rpc.AuthRoleAddRequest(name="own"))
    permission = {"permType": "READWRITE", "key": b"ann"}
    root.auth.RoleGrantPermission(rpc.AuthRoleGrantPermissionRequest(name="own", perm=permission))
    root.auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="ann", role="own"))

    by_token, elsewhere = cluster.etcd(origin, name), cluster.etcd(leader(cluster, name), name)
    elsewhere.metadata.append(("token", by_token.login("ann", "a")))
    with EtcdClient(origin.etcd, cluster.ca.cert, cluster.ca.issue("ann"), name) as by_certificate:
        for ann in by_token, elsewhere, by_certificate:
            ann.put(b"ann", b"v")
            assert code_of(ann.get, b"other") == grpc.StatusCode.PERMISSION_DENIED
            assert code_of(ann.auth.UserList, rpc.AuthUserListRequest()) == grpc.StatusCode.PERMISSION_DENIED
    with EtcdClient(origin.etcd, cluster.ca.cert, cluster.ca.issue("nobody"), name) as stranger:
        assert code_of(stranger.get, b"ann") == grpc.StatusCode.INVALID_ARGUMENT
        stranger.metadata.append(("token", "2.0.00"))
        assert code_of(stranger.get, b"ann") == grpc.StatusCode.UNAUTHENTICATED


def test_forwarding_fails_over_when_the_holder_is_killed(cluster, keyspace):
    name, origin = keyspace.name, keyspace.origin
    client = cluster.etcd(origin, name)
    client.login(USER, PASSWORD)
    events = watch(client, b"k")
    revision = client.put(b"k", b"before").header.revision
    assert next(events).events[0].kv.value == b"before"

    # The origin has chosen the leader, unless leadership has moved since; then the watch just goes on.
    leader(cluster, name).kill()
    put(client, b"k", b"after")
    try:
        response = next(events)
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.UNAVAILABLE
        response = next(watch(client, b"k", revision + 1))
    assert (response.events[0].kv.mod_revision, response.events[0].kv.value) == (revision + 1, b"after")
    wait_until(lambda: is_ready(origin, name), "the keyspace to be ready on the origin")
    for node in cluster.running:
        node.wait_ready()


@pytest.mark.long
def test_a_forwarded_watch_outlasts_a_long_election(cluster, keyspace):
    name, origin = keyspace.name, keyspace.origin
    client, holder = cluster.etcd(origin, name), leader(cluster, name)
    events = watch(client, b"k")
    successor, *paused = (node for node in cluster.nodes if node not in (origin, holder))
    target = status(cluster.etcd(successor, name)).header.member_id
    cluster.etcd(holder, name).maintenance.MoveLeader(rpc.MoveLeaderRequest(targetID=target))
    try:
        for node in paused:
            node.process.freeze()
        # The successor steps down, and the origin remembers it for longer than this.
        time.sleep(6)
    finally:
        for node in paused:
            node.process.send_signal(signal.SIGCONT)
    put(client, b"k", b"v")
    assert next(events).events[0].kv.value == b"v"


def test_watches_and_leases_continue_when_the_keyspace_moves(cluster, keyspace):
    name, holder = keyspace.name, leader(cluster, keyspace.name)
    client, writer = cluster.etcd(holder, name), cluster.etcd(keyspace.origin, name)
    client.login(USER, PASSWORD)
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    first = client.put(b"leased", b"v", lease=lease).header.revision + 1
    events, requests = watch(client, b"idle"), queue.SimpleQueue()
    renewals = client.lease.LeaseKeepAlive(iter(requests.get, None), timeout=200)
    requests.put(rpc.LeaseKeepAliveRequest(ID=lease))
    assert next(renewals).TTL == 600

    etcdctl = etcdctl_command(cluster, name, holder)
    command = [*etcdctl, "watch", "k", f"--rev={first}", "-w", "json"]
    with Process(command, cluster.folder / f"{name}.log") as watcher:

        def seen():
            lines = [line for line in watcher.log.split("\n")[:-1] if line.startswith('{"Header"')]
            return [event["kv"]["mod_revision"] for line in lines for event in json.loads(line)["Events"]]

        def write_until_moved():
            for each in (writer, client) * 5:
                each.put(b"k", b"v")
            return holder.name not in listed(cluster, name)["replicas"]

        put(writer, b"k", b"v")
        wait_until(seen, "etcdctl to watch")
        cluster.cli("cluster", "drain", holder.name, "--no-wait")
        cluster.cli("cluster", "rebalance", "--resume")
        wait_until(write_until_moved, "the replica to move", 120)
        cluster.cli("cluster", "rebalance", "--wait", "100")
        last = put(writer, b"k", b"v").header.revision
        wait_until(lambda: seen()[-1] >= last, "etcdctl to catch up")
        assert seen() == list(range(first, last + 1))

    # The same streams go on through the former holder, which now forwards them.
    revision = writer.put(b"idle", b"v").header.revision
    assert next(events).events[0].kv.mod_revision == revision
    requests.put(rpc.LeaseKeepAliveRequest(ID=lease))
    requests.put(None)
    assert [response.TTL for response in renewals] == [600]

    before = holder.metric(FORWARDED)
    renew = [*etcdctl, "lease", "keep-alive", "--once", f"{lease:x}"]
    assert "TTL(600)" in wait_until(lambda: run(*renew), "a renewal", ignore=AssertionError).stdout
    assert wait_until(lambda: client.get(b"leased"), "a read", ignore=grpc.RpcError) == b"v"
    assert holder.metric(FORWARDED) > before
    cluster.cli("cluster", "undrain", holder.name)
