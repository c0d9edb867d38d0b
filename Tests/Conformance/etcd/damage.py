"""Bits flip on a stopped node's disk: it starts, is repaired by the others, and serves again.

Once in the journal, once in a snapshot; afterwards all nodes hold the same, and the repaired node's
vote counts. A node that is alone refuses to start, with a sentence. A record that is damaged on all
nodes stops its group alone, with an error that says so. A node whose disk was wiped or put back is
refused. What rots in a running node's cold files is found and written anew.
"""

import random
import re
import shutil
import signal
import subprocess

import etcd3.etcdrpc as rpc
import grpc

from harness import MARTLET
from harness.scenarios import eventually, launch
from membership import members

PREFIX = b"damage/"
MIB = 1 << 20
RECORD = b"a record that is damaged on every node"


def compare(checks, system):
    if system != "martlet":
        print("        etcd has no such repair: its node must be removed and added anew")
        return
    _journal_and_snapshot(checks)
    _everywhere(checks)
    _one_keyspace(checks)
    _exchanged(checks)
    _at_rest(checks)
    _alone(checks)


def _journal_and_snapshot(checks):
    chance = random.Random(1)
    with launch("martlet", 3) as cluster:
        put(cluster.nodes, 300, b"x" * 1024)
        node = follower(cluster)
        node.stop()
        flip(chance, journals(node)[0], used=300 * 1024)
        put([other for other in cluster.nodes if other is not node], 50, b"y" * 1024)
        repaired(checks, cluster, node, "journal")

        # The repaired node is needed for a majority now.
        leader = cluster.leader()
        leader.stop()
        rest = [other for other in cluster.nodes if other is not leader]
        cluster.wait_readable(rest)
        put(rest, 10, b"z")
        checks.equal("damage: a repaired node votes and counts", stored(rest[1], b"z"), 10)
        leader.start(wait=False)
        cluster.wait_readable([leader])

        put(cluster.nodes, 280, b"s" * MIB, keys=8)
        node = follower(cluster)
        snapshot = eventually(lambda: next(iter(sorted(node.folder.rglob("groups/2/**/*.snap"))), None), 60)
        if checks.check("damage: a snapshot was taken", bool(snapshot)):
            node.stop()
            snapshot = sorted(node.folder.rglob("groups/2/**/*.snap"))[-1]
            flip_snapshots(snapshot)
            repaired(checks, cluster, node, "snapshot")


def _everywhere(checks):
    """The same record is damaged on each node: the keyspace stands still, the control group does not."""
    with launch("martlet", 3) as cluster:
        # A new cluster's keyspace may serve a second before its control group has a leader. Until
        # then the others know a disk only in their memory, and they are restarted below (docs/design/membership.md).
        checks.check("damage: the control group knows every disk",
                     eventually(lambda: all(is_registered(cluster, node) for node in cluster.nodes)))
        put(cluster.nodes, 20, b"before")
        put(cluster.nodes, 1, RECORD)
        put(cluster.nodes, 20, b"after")
        node = cluster.nodes[0]
        hurt_everywhere(checks, cluster, "the same record")
        checks.equal("damage: one group stands still", metric_of(node, "martlet_groups_halted"), 1)
        checks.equal("damage: no other group is damaged", metric_of(node, "martlet_groups_damaged"), 1)
        with grpc.insecure_channel(node.etcd) as channel:
            kv = rpc.KVStub(channel)
            for name, call in [
                ("write", lambda: kv.Put(rpc.PutRequest(key=b"k", value=b"v"), timeout=5)),
                ("read", lambda: kv.Range(rpc.RangeRequest(key=b"k"), timeout=5)),
            ]:
                code, text = refusal(call)
                checks.equal(f"damage: a {name} is refused", code, grpc.StatusCode.UNAVAILABLE)
                checks.check(f"damage: the {name}'s error says why, and what to do",
                             "is halted" in text and "recovery.md#damaged-data" in text, text)
            # By the control group, through its leader: this client does not know `linearizable`.
            request = rpc.MemberListRequest.FromString(b"\x08\x01")
            members = rpc.ClusterStub(channel).MemberList(request, timeout=10).members
            checks.equal("damage: the control group serves", len(members), 3)
        checks.check("damage: the log says that the group stands still",
                     "the group is halted" in node.log, node.log)


def _one_keyspace(checks):
    """Damaged on all nodes: whoever replaces a node hears which one it is, and can once it is dropped."""
    with launch("martlet", 3) as cluster:
        node = cluster.nodes[0]

        def martlet(*words):
            command = [str(MARTLET), *words, "--endpoints", node.etcd]
            return subprocess.run(command, capture_output=True, text=True, timeout=60)

        martlet("keyspace", "create", "two")
        martlet("kv", "put", "a", RECORD.decode(), "--keyspace", "two")
        put(cluster.nodes, 20, b"after")
        hurt_everywhere(checks, cluster, "a keyspace")
        new = cluster.new_node()
        run = martlet("cluster", "replace", "n3", new.peer)
        checks.check("damage: a replacement is refused while the node's copy may be needed",
                     run.returncode == 1 and "keyspace two" in run.stderr, run.stderr)
        run = martlet("cluster", "replace", "n3", new.peer, "--accept", "damaged-replicas")
        checks.check("damage: whoever replaces a node hears which keyspace takes nobody in",
                     run.returncode == 1 and "the keyspace two is halted" in run.stderr
                     and "martlet keyspace drop two" in run.stderr, (run.stdout, run.stderr))
        martlet("keyspace", "drop", "two", "--yes")
        martlet("trash", "purge", "--all", "--yes")
        new.start(wait=False)
        run = martlet("cluster", "replace", "n3", new.peer)
        checks.check("damage: and goes on once it is dropped and purged",
                     run.returncode == 0 and "removed n3" in run.stdout, (run.stdout, run.stderr))


def hurt_everywhere(checks, cluster, what):
    """The record is damaged on each node while all are down; its group stands still then."""
    for node in cluster.nodes:
        node.stop()
    hurt = [hurt_record(node, RECORD) for node in cluster.nodes]
    checks.equal(f"damage: {what} is damaged on all nodes", hurt, [True] * 3)
    for node in cluster.nodes:
        node.start(wait=False)
    eventually(lambda: metric_of(cluster.nodes[0], "martlet_groups_halted") == 1, 60)


def hurt_record(node, value):
    """One bit of each copy of the value in the node's journal."""
    hurt = False
    for path in journals(node):
        with open(path, "r+b") as file:
            content = file.read()
            place = content.find(value)
            while place >= 0:
                hurt = True
                file.seek(place + 3)
                file.write(bytes([content[place + 3] ^ 1]))
                place = content.find(value, place + 1)
    return hurt


def refusal(call):
    try:
        call()
    except grpc.RpcError as error:
        return error.code(), error.details()
    return grpc.StatusCode.OK, ""


def metric_of(node, name):
    """Zero as long as the node does not answer."""
    try:
        return node.metric(name)
    except OSError:
        return -1


def _exchanged(checks):
    """A disk that was put back to an older copy, or wiped: its node is refused, and stops."""
    with launch("martlet", 3) as cluster:
        # A new cluster's keyspace may serve a second before its control group has a leader. Until
        # then the others know a disk only in their memory, and they are restarted below (docs/design/membership.md).
        checks.check("damage: the control group knows every disk",
                     eventually(lambda: all(is_registered(cluster, node) for node in cluster.nodes)))
        put(cluster.nodes, 20, b"before")
        node = follower(cluster)
        rest = [other for other in cluster.nodes if other is not node]
        node.stop()
        copy = node.folder / "copy"
        shutil.copytree(node.data, copy)
        node.start(wait=False)
        cluster.wait_readable([node])
        checks.check("damage: a node with its own disk takes part again", node.is_running)
        put(cluster.nodes, 50, b"behind the copy")
        node.stop(signal.SIGKILL)
        shutil.rmtree(node.data)
        shutil.copytree(copy, node.data)
        refused(checks, node, "rolled back")
        # Nobody else knows any more what the disk has forgotten, but its own directory does.
        for other in rest:
            other.stop()
        for other in rest:
            other.start(wait=False)
        cluster.wait_readable(rest)
        refused(checks, node, "rolled back")
        shutil.rmtree(node.data)
        refused(checks, node, "wiped")
        put(rest, 10, b"after")
        checks.equal("damage: the others go on without the node", stored(rest[1], b"after"), 10)
        admitted(checks, cluster, node, rest)


def is_registered(cluster, node):
    """A member has its clients' URL from the same record that names its disk."""
    return "clientURLs" in members(cluster.nodes[0]).get(f"http://{node.peer}", {})


def admitted(checks, cluster, old, rest):
    """A new member in the place of the one that is refused; its vote counts."""
    new = cluster.new_node()
    command = [str(MARTLET), "cluster", "replace", old.name, new.peer,
               "--endpoints", rest[0].etcd]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as run:
        eventually(lambda: f"http://{new.peer}" in members(rest[0]))
        new.start(wait=False)
        text, error = run.communicate(timeout=60)
    checks.equal("damage: a new member takes the place of the refused one", run.returncode, 0)
    checks.check("damage: and the refused one is removed", "removed" in text, (text, error))
    # Its vote counts in each group, as the command has waited for that.
    rest[1].stop()
    put([rest[0], new], 10, b"with the new member")
    checks.equal("damage: the new member votes and counts", stored(new, b"with the new member"), 10)


def refused(checks, node, what):
    logged = len(node.log)
    node.start(wait=False)
    eventually(lambda: not node.is_running, seconds=30)
    checks.check(f"damage: a node whose disk was {what} stops", not node.is_running)
    checks.equal(f"damage: with the code for it ({what})", node.process.poll(), 3)
    log = node.log[logged:]
    checks.check(f"damage: and says why, and what to do ({what})",
                 what in log and "martlet cluster replace" in log, log)
    node.stop()


def _at_rest(checks):
    """Bits rot in a running node's cold files: they are found and written anew without a restart."""
    chance = random.Random(3)
    with launch("martlet", 3) as cluster:
        put(cluster.nodes, 400, b"x" * 8192)
        node = follower(cluster)
        cold = journals(node)[0]
        checks.check("damage: the first journal file is cold", len(journals(node)) > 1)
        flip(chance, cold, used=900 * 1024)
        eventually(lambda: node.metric("martlet_scrub_damages_total") > 0, 60)
        eventually(lambda: not cold.exists(), 60)
        checks.check("damage: a running node lets a rotten journal file go", not cold.exists(),
                     node.log)
        checks.check("damage: and counts it", node.metric("martlet_scrub_damages_total") > 0)
        checks.check("damage: the log says so", "scrubber found corrupt data" in node.log, node.log)

        found = node.metric("martlet_scrub_damages_total")
        # A routine snapshot may replace the file before the scrubber reaches it.
        for _ in range(3):
            snapshot = max(node.folder.rglob("groups/2/**/*.snap"))
            try:
                rotten = flip_snapshots(snapshot)
            except FileNotFoundError:
                continue
            is_replaced = eventually(lambda: not starts_with(snapshot, rotten), 60)
            is_counted = eventually(lambda: node.metric("martlet_scrub_damages_total") > found, 5)
            if is_counted or not is_replaced:
                break
        checks.check("damage: a running node writes a rotten snapshot anew", is_replaced, node.log)
        checks.check("damage: and counts that", is_counted)
        checks.check("damage: what is read again is counted",
                     node.metric("martlet_scrub_bytes_total") > 0)

        logged = len(node.log)
        node.stop()
        node.start(wait=False)
        cluster.wait_readable([node])
        checks.equal("damage: a restart finds nothing damaged",
                     "found corrupt data on disk" in node.log[logged:], False)
        same(checks, cluster, "after rot at rest")


def _alone(checks):
    with launch("martlet", 1) as cluster:
        node = cluster.nodes[0]
        put(cluster.nodes, 50, b"x" * 1024)
        node.stop()
        flip(random.Random(2), journals(node)[0], used=50 * 1024)
        node.start(wait=False)
        eventually(lambda: not node.is_running, 60)
        checks.check("damage: a node that is alone refuses to start", not node.is_running)
        checks.check("damage: and says where to read on", "recovery.md#damaged-data" in node.log, node.log)


def repaired(checks, cluster, node, what):
    """Starts the node, and waits until it is whole; restarts it, and it still is."""
    logged = len(node.log)
    node.start(wait=False)
    cluster.wait_readable([node])
    if what == "journal":
        eventually(lambda: node.metric("martlet_groups_repaired_total") > 0, 60)
        checks.check("damage: the journal is repaired",
                     node.metric("martlet_groups_repaired_total") > 0, node.log[logged:])
    # In place of a snapshot the node's own log will do, where it reaches back so far.
    eventually(lambda: node.metric("martlet_groups_damaged") == 0, 60)
    checks.equal(f"damage: no group is damaged any more ({what})",
                 node.metric("martlet_groups_damaged"), 0)
    checks.check(f"damage: the log says what was damaged ({what})",
                 "found corrupt data on disk" in node.log[logged:], node.log[logged:])
    same(checks, cluster, f"after the repair of the {what}")
    node.stop()
    node.start(wait=False)
    cluster.wait_readable([node])
    checks.equal(f"damage: nothing is left to be repaired ({what})",
                 node.metric("martlet_groups_damaged"), 0)
    same(checks, cluster, f"after another restart ({what})")


def same(checks, cluster, when):
    found = []
    for node in cluster.nodes:
        with grpc.insecure_channel(node.etcd) as channel:
            rpc.KVStub(channel).Range(rpc.RangeRequest(key=b"k"), timeout=20)
            answer = rpc.MaintenanceStub(channel).HashKV(rpc.HashKVRequest(), timeout=60)
            found.append((answer.hash, answer.header.revision))
    checks.equal(f"damage: HashKV is the same on all nodes {when}", len(set(found)), 1)


def flip(chance, path, used):
    """One bit each in some places of the first two thirds of what is used of a file."""
    with open(path, "r+b") as file:
        for _ in range(5):
            place = chance.randrange(min(4096, used // 3), used * 2 // 3)
            file.seek(place)
            byte = file.read(1)[0]
            file.seek(place)
            file.write(bytes([byte ^ 1 << chance.randrange(8)]))


def flip_snapshots(path):
    """Flips a bit of each snapshot in a file, not of the padding between them; returns the file's bytes."""
    with open(path, "r+b") as file:
        content = bytearray(file.read())
        for start in [match.start() for match in re.finditer(b"MRTLSNAP", content)]:
            # The smallest snapshot is longer than this.
            content[start + 100] ^= 1
        file.seek(0)
        file.write(content)
    return content


def starts_with(path, content):
    try:
        return path.read_bytes().startswith(content)
    except FileNotFoundError:
        return False


def journals(node):
    return sorted(node.folder.rglob("journal/journal-*"))


def follower(cluster):
    leader = cluster.leader()
    return next(node for node in cluster.nodes if node is not leader)


def stored(node, value):
    """How many of the keys that `put` writes hold this value, by a linearizable read."""
    prefix = PREFIX + b"%d/" % len(value)
    with grpc.insecure_channel(node.etcd) as channel:
        found = rpc.KVStub(channel).Range(rpc.RangeRequest(key=prefix, range_end=prefix + b"~"), timeout=20)
    return sum(pair.value == value for pair in found.kvs)


def put(nodes, count, value, keys=None):
    with grpc.insecure_channel(nodes[0].etcd) as channel:
        stub = rpc.KVStub(channel)
        for number in range(count):
            key = PREFIX + b"%d/%06d" % (len(value), number % (keys or count))
            stub.Put(rpc.PutRequest(key=key, value=value), timeout=20)
