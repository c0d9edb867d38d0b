"""The same random operations to both systems: every answer must be equal, and so must HashKV.

Only ids, terms and seconds are left out. Watches of several kinds run all the while, and see what
is written; others begin in the past.
"""

import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import etcd3.etcdrpc as rpc

from harness.scenarios import launch
from operations import MARK, Generator, may_hold_two_mistakes
from raw import Stubs, answer
from sorting import in_fixed_order

NOPUT, NODELETE = rpc.WatchCreateRequest.NOPUT, rpc.WatchCreateRequest.NODELETE
DIFFERENCES_SHOWN_MAX = 5

# The last writes of a run. Each watch sees one of them as its last event.
LAST = [("put", b"a"), ("put", b"b/2"), ("put", b"key/01"), ("put", b"\xff"), ("delete", b"b/2")]
PUT_A, _, PUT_KEY, PUT_FF, DELETE_B = range(len(LAST))

# What is watched from the beginning, with the last write that it sees.
WATCHES = [
    (DELETE_B, rpc.WatchCreateRequest(key=b"\0", range_end=b"\0", prev_kv=True)),
    (PUT_KEY, rpc.WatchCreateRequest(key=b"key/", range_end=b"key0")),
    (PUT_A, rpc.WatchCreateRequest(key=b"a", filters=[NODELETE])),
    (DELETE_B, rpc.WatchCreateRequest(key=b"b", range_end=b"c", prev_kv=True, filters=[NOPUT])),
    (DELETE_B, rpc.WatchCreateRequest(key=b"b/2", range_end=b"\0")),
    (PUT_FF, rpc.WatchCreateRequest(key=b"\xff", prev_kv=True)),
    (PUT_KEY, rpc.WatchCreateRequest(key=b"key/01", range_end=b"key/07", filters=[NODELETE])),
]


class Watched:
    """The events of one watch: revision and bytes of each, and how its stream went on."""

    def __init__(self, stubs, request):
        self.events = []
        self.is_created = threading.Event()
        self.compact_revision = 0
        self.is_cancelled = False
        self.splits = 0
        self.done = threading.Event()
        self.call = stubs.watch.Watch(self.requests(request))
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def requests(self, request):
        yield rpc.WatchRequest(create_request=request)
        self.done.wait()

    def read(self):
        try:
            for response in self.call:
                self.take(response)
        except Exception:  # the end of the stream is told by close() or by what is missing
            pass

    def take(self, response):
        if response.events and self.events:
            # A revision's events come in one response.
            self.splits += response.events[0].kv.mod_revision == self.events[-1][0]
        for event in response.events:
            self.events.append((event.kv.mod_revision, event.SerializeToString()))
        self.compact_revision = response.compact_revision or self.compact_revision
        self.is_cancelled = self.is_cancelled or response.canceled
        if response.created:
            self.is_created.set()

    def wait_revision(self, revision, seconds=10):
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline and not self.is_cancelled:
            if self.events and self.events[-1][0] >= revision:
                return
            time.sleep(0.002)

    def close(self):
        self.done.set()
        self.call.cancel()
        self.reader.join(5)


class Client:
    """Calls go to the nodes in turn: all of them must give the one linearizable answer."""

    def __init__(self, cluster):
        self.stubs = [Stubs(endpoint) for endpoint in cluster.etcd_addresses]
        self.turn = 0
        self.watched = []

    def ask(self, name, request):
        """A message, (code, text) of a refusal, or for several calls the list of their answers."""
        self.turn += 1
        stubs = self.stubs[self.turn % len(self.stubs)]
        is_empty = name == "txn" and "request_" not in str(request)
        is_local = getattr(request, "serializable", False)
        if is_empty or is_local or name in ("hash", "leases", "time to live", "alarms"):
            # Answered from local state: a follower may not have applied the latest yet, and a
            # linearizable read before it waits for that.
            answer(stubs.kv.Range, rpc.RangeRequest(key=b"a"))
        if name == "watch the past":
            return self.watch_the_past(stubs, request)
        if name == "brief lease":
            granted = answer(stubs.lease.LeaseGrant, request)
            return [granted, answer(stubs.lease.LeaseRevoke, rpc.LeaseRevokeRequest(ID=request.ID))]
        return without_times(name, answer(call_named(stubs, name), request))

    def watch_the_past(self, stubs, request):
        """Two writes that the watch has to reach, and all that it sees on its way."""
        written = [
            answer(stubs.kv.Put, rpc.PutRequest(key=MARK, value=b"mark")),
            answer(stubs.kv.DeleteRange, rpc.DeleteRangeRequest(key=MARK)),
        ]
        last = written[0] if NODELETE in request.filters else written[1]
        watched = Watched(stubs, request)
        watched.wait_revision(last.header.revision, 60)
        watched.close()
        return [*written, watched.events, watched.compact_revision, watched.splits]

    def watch(self, request):
        """Begins a watch that goes on; returns once the server says that it is there."""
        watched = Watched(self.stubs[len(self.watched) % len(self.stubs)], request)
        if not watched.is_created.wait(10):
            raise RuntimeError("a watch was not created within 10 s")
        self.watched.append(watched)

    def close(self):
        for watched in self.watched:
            watched.close()
        for stubs in self.stubs:
            stubs.close()


def call_named(stubs, name):
    if name == "keep alive":
        return lambda asked, timeout: next(
            stubs.lease.LeaseKeepAlive(iter([asked]), timeout=timeout))
    return {
        "put": stubs.kv.Put, "range": stubs.kv.Range, "delete": stubs.kv.DeleteRange,
        "txn": stubs.kv.Txn, "compact": stubs.kv.Compact, "grant": stubs.lease.LeaseGrant,
        "revoke": stubs.lease.LeaseRevoke, "time to live": stubs.lease.LeaseTimeToLive,
        "leases": stubs.lease.LeaseLeases, "hash": stubs.maintenance.HashKV,
        "alarms": stubs.maintenance.Alarm,
    }[name]


def without_times(name, got):
    if isinstance(got, tuple):
        return got
    got.DiscardUnknownFields()  # what later releases add to 3.5's messages
    if name == "time to live" and got.TTL > 0:
        # Seconds pass between the two systems' answers.
        got.TTL = 1 if got.grantedTTL - got.TTL < 120 else got.TTL
        got.keys[:] = sorted(got.keys)
    if name == "leases":
        ids = sorted(lease.ID for lease in got.leases)
        del got.leases[:]
        got.leases.extend(rpc.LeaseStatus(ID=number) for number in ids)
    return got


def outcome_of(answered):
    if isinstance(answered, list):
        return ", ".join(outcome_of(one) for one in answered[:2])
    return answered[1] if isinstance(answered, tuple) else "ok"


def revision_after(answered, before):
    messages = [one for one in (answered if isinstance(answered, list) else [answered])]
    return max([before, *(one.header.revision for one in messages if hasattr(one, "header"))])


def are_alike(request, a, b):
    if isinstance(a, tuple) and isinstance(b, tuple) and isinstance(request, rpc.TxnRequest):
        return a == b or may_hold_two_mistakes(request)
    return a == b or in_fixed_order(request, a) == in_fixed_order(request, b)


def operate(checks, name, ours, theirs, generator, count):
    """Sends `count` operations to both; how often each call had which outcome."""
    differing = 0
    calls = {}
    with ThreadPoolExecutor(2) as at_once:
        for number in range(count):
            call, request = generator.next()
            a, b = at_once.map(lambda client: client.ask(call, request), (ours, theirs))
            calls[call, outcome_of(b)] = calls.get((call, outcome_of(b)), 0) + 1
            if not are_alike(request, a, b):
                differing += 1
                if differing <= DIFFERENCES_SHOWN_MAX:
                    checks.check(
                        f"{name}: operation {number}, {call}", False,
                        f"{request}\nours:\n{a}\ntheirs:\n{b}"[:8000],
                    )
            generator.revision = revision_after(b, generator.revision)
            if call == "compact" and not isinstance(b, tuple):
                generator.compacted = request.revision
    checks.check(f"{name}: {count} operations answered alike", differing == 0, f"{differing} differ")
    return calls


def compare_watches(checks, name, ours, theirs, last_revisions):
    for index, (mine, other) in enumerate(zip(ours.watched, theirs.watched)):
        for watched in (mine, other):
            watched.wait_revision(last_revisions[WATCHES[index][0]])
        pairs = zip(mine.events, other.events)
        checks.check(
            f"{name}: watch {index} saw the same {len(other.events)} events",
            mine.events == other.events,
            next((f"ours {x}\ntheirs {y}" for x, y in pairs if x != y), "")
            + f"ours {len(mine.events)}, theirs {len(other.events)}",
        )
        order = [revision for revision, _ in mine.events]
        checks.check(
            f"{name}: watch {index} in order, revisions whole",
            order == sorted(order) and mine.splits == 0, f"{mine.splits} revisions split")


def compare_run(checks, name, ours, theirs, generator, count):
    for _, request in WATCHES:
        ours.watch(request)
        theirs.watch(request)
    calls = operate(checks, name, ours, theirs, generator, count)
    for (call, outcome), times in sorted(calls.items()):
        print(f"        {times:5} {call}: {outcome}")
    revisions = []
    for call, key in LAST:
        last = rpc.PutRequest(key=key) if call == "put" else rpc.DeleteRangeRequest(key=key)
        a, b = ours.ask(call, last), theirs.ask(call, last)
        checks.equal(f"{name}: the last {call} of {key}", a, b)
        revisions.append(b.header.revision)
    compare_watches(checks, name, ours, theirs, revisions)
    compare_contents(checks, name, ours, theirs, generator)


def compare_contents(checks, name, ours, theirs, generator):
    hashes = [ours.ask("hash", rpc.HashKVRequest()) for _ in ours.stubs]
    expected = theirs.ask("hash", rpc.HashKVRequest())
    for index, got in enumerate(hashes):
        checks.equal(f"{name}: HashKV of node {index + 1}", got, expected)
    everything = rpc.RangeRequest(key=b"\0", range_end=b"\0")
    checks.equal(
        f"{name}: all keys", ours.ask("range", everything), theirs.ask("range", everything))
    past = range(max(1, generator.compacted + 1), generator.revision, 97)
    differing = [
        revision for revision in past
        for request in (rpc.HashKVRequest(revision=revision),)
        if ours.ask("hash", request) != theirs.ask("hash", request)
    ]
    checks.check(f"{name}: HashKV at {len(past)} revisions", not differing, differing[:10])


def compare_recovery(checks, name, clusters, generator, count):
    """All nodes of both systems are killed at once, and go on where they were."""
    for cluster in clusters:
        for node in cluster.nodes:
            node.stop(signal.SIGKILL)
        cluster.boot()
    ours, theirs = (Client(cluster) for cluster in clusters)
    try:
        compare_contents(checks, f"{name}, killed and restarted", ours, theirs, generator)
        operate(checks, f"{name}, after that", ours, theirs, generator, count)
        compare_contents(checks, f"{name}, after that", ours, theirs, generator)
    finally:
        ours.close()
        theirs.close()


def compare(checks, system, seed, count, has_tiny_cache=False):
    flags = ["--value-cache-bytes", "1KiB"] if has_tiny_cache and system == "martlet" else []
    total = 0
    for nodes in (1, 3):
        for is_wide in (nodes == 1,) if has_tiny_cache else (False, True):
            with launch(system, nodes, flags) as our_cluster, launch("etcd") as their_cluster:
                ours, theirs = Client(our_cluster), Client(their_cluster)
                name = f"differential, {nodes} nodes, {'many' if is_wide else 'few'} keys"
                # etcd 3.5.1's own members diverge when a transaction writes and then fails on a
                # read of a future revision (etcd-io/etcd#18667); one node alone answers right.
                reads_past = not (system == "etcd" and nodes == 3)
                generator = Generator(seed + is_wide, is_wide, reads_past)
                try:
                    compare_run(checks, name, ours, theirs, generator, count)
                finally:
                    ours.close()
                    theirs.close()
                if flags:
                    reads = sum(node.metric("martlet_value_reads_total") for node in our_cluster.nodes)
                    checks.check(f"{name}: values were read from files", reads > 0)
                clusters = our_cluster, their_cluster
                compare_recovery(checks, name, clusters, generator, count // 10)
                total += count + count // 10
    print(f"{total} operations compared", flush=True)
