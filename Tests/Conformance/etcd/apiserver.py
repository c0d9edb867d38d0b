"""What kube-apiserver's storage asks of etcd, call by call, of both systems.

The requests are those of `client/v3/kubernetes` and of apiserver's `storage/etcd3`: transactions on
one key's mod_revision, lists in pages, the compactor's transaction, and watches with previous
values, progress and `hasleader`. A reflector keeps a copy by list and watch while others write.
"""

import queue
import signal
import threading
import time

import etcd3.etcdrpc as rpc
import grpc

import observed
from harness.scenarios import at_once, launch
from observed import Observed
from raw import Stubs, answer, without_ids

HAS_LEADER = (("hasleader", "true"),)
PROGRESS = rpc.WatchRequest.FromString(b"\x1a\x00")  # progress_request, newer than the stubs
COMPACT_REV_KEY = b"compact_rev_key"
PODS = b"/registry/pods/"


def end_of(prefix):
    return prefix[:-1] + bytes([prefix[-1] + 1])


class Storage:
    """The calls of the client that apiserver uses; each goes to the next node."""

    def __init__(self, cluster):
        self.stubs = [Stubs(endpoint) for endpoint in cluster.etcd_addresses]
        self.turn = 0

    @property
    def next(self):
        self.turn += 1
        return self.stubs[self.turn % len(self.stubs)]

    def get(self, key, revision=0):
        return answer(self.next.kv.Range, rpc.RangeRequest(key=key, limit=1, revision=revision))

    def list(self, prefix, limit=0, revision=0, start=None, **options):
        request = rpc.RangeRequest(
            key=start or prefix, range_end=end_of(prefix), limit=limit, revision=revision, **options)
        return answer(self.next.kv.Range, request)

    def pages(self, prefix, limit, revision=0):
        """All keys, page by page at the first page's revision, and how each said what is left."""
        found, remaining, start = [], [], None
        while True:
            page = self.list(prefix, limit, revision, start)
            found += page.kvs
            revision = revision or page.header.revision
            remaining.append(page.count - len(page.kvs))
            if remaining[-1] == 0:  # apiserver's `hasMore = len(kvs) < count`
                return found, remaining, revision
            start = page.kvs[-1].key + b"\0"

    def put(self, key, value, expected, lease=0):
        """Create with `expected` 0, else an update; on failure tells what is there."""
        put = rpc.PutRequest(key=key, value=value, lease=lease)
        return self.optimistic(key, expected, rpc.RequestOp(request_put=put))

    def delete(self, key, expected):
        delete = rpc.DeleteRangeRequest(key=key)
        return self.optimistic(key, expected, rpc.RequestOp(request_delete_range=delete))

    def optimistic(self, key, expected, change):
        is_unchanged = rpc.Compare(
            key=key, target=rpc.Compare.MOD, result=rpc.Compare.EQUAL, mod_revision=expected)
        read = rpc.RequestOp(request_range=rpc.RangeRequest(key=key))
        return answer(self.next.kv.Txn, rpc.TxnRequest(
            compare=[is_unchanged], success=[change], failure=[read]))

    def update(self, key, change):
        """GuaranteedUpdate: again with what is there, until nobody came between."""
        current = self.get(key).kvs[0]
        while True:
            done = self.put(key, change(current.value), current.mod_revision)
            if done.succeeded:
                return done
            current = done.responses[0].response_range.kvs[0]

    def compact_once(self, version, revision):
        """The compactor's turn: only who finds the version it knows may compact."""
        is_mine = rpc.Compare(
            key=COMPACT_REV_KEY, target=rpc.Compare.VERSION, result=rpc.Compare.EQUAL,
            version=version)
        put = rpc.PutRequest(key=COMPACT_REV_KEY, value=b"%d" % revision)
        read = rpc.RangeRequest(key=COMPACT_REV_KEY)
        done = answer(self.next.kv.Txn, rpc.TxnRequest(
            compare=[is_mine], success=[rpc.RequestOp(request_put=put)],
            failure=[rpc.RequestOp(request_range=read)]))
        if not done.succeeded:
            return "not mine", done.responses[0].response_range.kvs[0].version
        if revision == 0:
            return "first", version + 1
        compacted = answer(self.next.kv.Compact, rpc.CompactionRequest(revision=revision))
        return compacted if isinstance(compacted, tuple) else ("compacted", version + 1)

    def watch(self, prefix, revision):
        return Watching(self.next, rpc.WatchCreateRequest(
            key=prefix, range_end=end_of(prefix), start_revision=revision + 1, prev_kv=True,
            progress_notify=True))

    def close(self):
        for stubs in self.stubs:
            stubs.close()


class Watching:
    """One watch on a stream of its own, which asks for a leader."""

    def __init__(self, stubs, create):
        self.requests = queue.Queue()
        self.responses = []
        self.ended = None
        self.call = stubs.watch.Watch(iter(self.requests.get, None), metadata=HAS_LEADER)
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()
        self.requests.put(rpc.WatchRequest(create_request=create))

    def read(self):
        try:
            for response in self.call:
                self.responses.append(without_ids(response))
        except grpc.RpcError as error:
            self.ended = error.code().name, error.details()

    def ask_progress(self):
        self.requests.put(PROGRESS)

    def wait(self, holds, seconds=10):
        deadline = time.monotonic() + seconds
        while not holds(self) and self.ended is None and time.monotonic() < deadline:
            time.sleep(0.005)
        return holds(self)

    @property
    def is_created(self):
        return any(response.created for response in self.responses)

    @property
    def events(self):
        return [event for response in self.responses for event in response.events]

    def wait_revision(self, revision):
        return self.wait(lambda watch: any(e.kv.mod_revision >= revision for e in watch.events))

    @property
    def bookmarks(self):
        """The revisions of progress responses, in order."""
        return [
            response.header.revision for response in self.responses
            if not response.events and not response.created and not response.canceled
        ]

    def close(self):
        self.requests.put(None)
        self.call.cancel()
        self.reader.join(5)


def objects(storage, seen):
    """Create, read, update and delete, each with and without somebody between."""
    key = PODS + b"default/a"
    seen.note("health", storage.get(b"/registry/health"))
    seen.note("get of nothing", storage.get(key))
    created = storage.put(key, b"one", 0)
    seen.note("create", created)
    seen.note("create what exists", storage.put(key, b"two", 0))
    revision = created.header.revision
    updated = storage.put(key, b"two", revision)
    seen.note("update", updated)
    seen.note("update of what has changed", storage.put(key, b"three", revision))
    seen.note("get at a revision", storage.get(key, revision))
    seen.note("delete of what has changed", storage.delete(key, revision))
    seen.note("delete", storage.delete(key, updated.header.revision))
    seen.note("delete of nothing", storage.delete(key, updated.header.revision))
    seen.note("update of nothing", storage.put(key, b"four", updated.header.revision))
    seen.note("create again", storage.put(key, b"five", 0))


def leases(storage, seen):
    """Events live on leases that are used for many keys."""
    granted = answer(storage.next.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=3600))
    keys = [b"/registry/events/default/%d" % number for number in range(3)]
    written = [storage.put(key, b"event", 0, granted.ID) for key in keys]
    seen.note("puts", [done.succeeded for done in written])
    kept = storage.list(b"/registry/events/")
    seen.note("listed", [(pair.key, pair.lease == granted.ID) for pair in kept.kvs])
    unknown = storage.put(b"/registry/events/default/x", b"event", 0, 1)
    seen.note("a lease that is gone", unknown)
    brief = answer(storage.next.lease.LeaseGrant, rpc.LeaseGrantRequest(TTL=1))
    watch = storage.watch(b"/registry/brief/", kept.header.revision)
    done = storage.put(b"/registry/brief/a", b"event", 0, brief.ID)
    seen.note("deleted in time", watch.wait_revision(done.header.revision + 1))
    watch.close()
    seen.note("as an event", [(event.type, event.kv.key, event.prev_kv.value) for event in watch.events])


def lists(storage, seen):
    """Pages at one revision, counts, and what apiserver takes from them."""
    for number in range(57):
        storage.put(PODS + b"many/%03d" % number, b"pod %d" % number, 0)
    prefix = PODS + b"many/"
    found, remaining, revision = storage.pages(prefix, 10)
    seen.note("in pages", ([pair.key for pair in found], remaining, revision))
    first = storage.list(prefix, 10)
    seen.note("one page", first)
    storage.delete(found[20].key, found[20].mod_revision)
    storage.put(PODS + b"many/0005", b"between", 0)
    second = storage.list(prefix, 10, revision, first.kvs[-1].key + b"\0")
    seen.note("the next page is as of the first", second)
    seen.note("all at once", storage.list(prefix))
    seen.note("counted", storage.list(prefix, count_only=True))
    seen.note("counted in the past", storage.list(prefix, count_only=True, revision=revision))
    seen.note("keys only", storage.list(prefix, limit=3, keys_only=True))
    seen.note("a page of exactly all", storage.list(PODS + b"default/", limit=1))
    seen.note("nothing there", storage.list(b"/registry/nothing/", limit=500))
    seen.note("a future revision", storage.list(prefix, revision=revision + 1_000_000))


def watches(storage, seen):
    prefix = PODS + b"watched/"
    start = storage.get(prefix).header.revision
    watch = storage.watch(prefix, start)
    watch.wait(lambda watch: watch.is_created)
    created = storage.put(prefix + b"a", b"1", 0)
    updated = storage.put(prefix + b"a", b"2", created.header.revision)
    storage.put(PODS + b"elsewhere", b"1", 0)
    deleted = storage.delete(prefix + b"a", updated.header.revision)
    watch.wait_revision(deleted.header.revision)
    again = storage.watch(prefix, created.header.revision)
    again.wait_revision(deleted.header.revision)
    seen.note("live", watch.events)
    seen.note("from a revision on", again.events)
    watch.ask_progress()
    watch.wait(lambda watch: watch.bookmarks)
    seen.note("progress", watch.bookmarks)
    for one in (watch, again):
        one.close()
    later = storage.watch(prefix, deleted.header.revision + 2)
    later.wait(lambda watch: watch.is_created)
    revisions = [storage.put(prefix + b"b%d" % n, b"1", 0).header.revision for n in range(5)]
    later.wait_revision(revisions[-1])
    seen.note("from a future revision", later.events)
    later.close()


def compaction(storage, seen):
    """Two apiservers compact in turn; what was compacted is told as 410 Gone."""
    prefix = PODS + b"many/"
    watch = storage.watch(COMPACT_REV_KEY, storage.get(COMPACT_REV_KEY).header.revision)
    revision = storage.list(prefix, 5).header.revision
    seen.note("the first turn", storage.compact_once(0, 0))
    seen.note("the other knows no better", storage.compact_once(0, revision))
    seen.note("the second turn", storage.compact_once(1, revision))
    seen.note("the other comes late", storage.compact_once(1, revision))
    seen.note("compacted once more", storage.compact_once(2, revision))
    watch.wait(lambda watch: len(watch.events) >= 3)
    seen.note("the key is watched", [(e.kv.version, e.kv.value) for e in watch.events])
    watch.close()
    seen.note("a list before it", storage.list(prefix, 5, revision - 1))
    seen.note("a get before it", storage.get(prefix + b"001", revision - 1))
    seen.note("a list at it", storage.list(prefix, 2, revision))
    gone = storage.watch(prefix, revision - 3)
    gone.wait(lambda watch: any(response.canceled for response in watch.responses))
    seen.note("a watch before it", gone.responses)
    gone.close()


def status(storage, seen):
    """apiserver parses the version and uses progress requests from 3.4.31, 3.5.13 and 3.6 on."""
    found = answer(storage.next.maintenance.Status, rpc.StatusRequest())
    seen.note("size", found.dbSize > 0)
    seen.note("version", len([int(part) for part in found.version.split(".")]))
    alarms = answer(storage.next.maintenance.Alarm, rpc.AlarmRequest())
    seen.note("alarms", list(alarms.alarms))


PARTS = (objects, leases, lists, watches, compaction, status)


def exercise(cluster):
    seen = Observed()
    storage = Storage(cluster)
    for part in PARTS:
        seen.part(part.__name__, part, storage, seen)
    storage.close()
    return seen.seen


class Reflector:
    """A copy of all objects under a prefix: a list in pages, then what the watch says."""

    def __init__(self, storage, prefix):
        found, _, revision = storage.pages(prefix, 50)
        self.copy = {pair.key: (pair.mod_revision, pair.value) for pair in found}
        self.watch = storage.watch(prefix, revision)
        self.listed = revision

    def settled(self, revision):
        """The copy once the watch has told that it has reached this revision."""
        self.watch.ask_progress()
        # A watch that begins after the newest revision is told no progress.
        seconds = 10 if revision > self.listed else 1
        self.watch.wait(lambda watch: any(mark >= revision for mark in watch.bookmarks), seconds)
        for event in self.watch.events:
            if event.type == 1:
                self.copy.pop(event.kv.key, None)
            else:
                self.copy[event.kv.key] = event.kv.mod_revision, event.kv.value
        return self.copy

    def broken_promises(self):
        """What breaks etcd's promises about watches, as sentences."""
        wrong, last, mark = [], 0, 0
        for response in self.watch.responses:
            revisions = [event.kv.mod_revision for event in response.events]
            if revisions != sorted(revisions) or (revisions and revisions[0] <= last):
                wrong.append(f"{revisions} after {last}")
            if revisions and revisions[0] <= mark:
                wrong.append(f"{revisions[0]} after progress at {mark}")
            last = revisions[-1] if revisions else last
            if not response.events and not response.created:
                mark = response.header.revision
        return wrong


def write_pods(storage, number, count):
    """One writer: creates, updates and deletes, also of pods that other writers change."""
    counter = PODS + b"busy/counter"
    for turn in range(count):
        key = PODS + b"busy/%03d" % ((turn * 7 + number) % 60)
        held = storage.get(key).kvs
        if not held:
            storage.put(key, b"%d by %d" % (turn, number), 0)
        elif turn % 3 == 0:
            storage.delete(key, held[0].mod_revision)
        else:
            storage.put(key, b"%d by %d" % (turn, number), held[0].mod_revision)
        if turn % 5 == 0:
            storage.update(counter, lambda value: b"%d" % (int(value) + 1))


def compare_reflector(checks, name, cluster, writers=4, turns=200):
    """Reflectors that begin before, amid and after the writing hold what a list tells."""
    storage = Storage(cluster)
    storage.put(PODS + b"busy/counter", b"0", 0)
    reflectors = [Reflector(storage, PODS + b"busy/")]
    own = [Storage(cluster) for _ in range(writers)]
    threads = [
        threading.Thread(target=write_pods, args=(one, number, turns), daemon=True)
        for number, one in enumerate(own)
    ]
    for thread in threads:
        thread.start()
    reflectors[0].watch.wait(lambda watch: len(watch.events) > 100)
    reflectors.append(Reflector(storage, PODS + b"busy/"))
    while any(thread.is_alive() for thread in threads):
        for reflector in reflectors:
            reflector.watch.ask_progress()
        time.sleep(0.02)
    reflectors.append(Reflector(storage, PODS + b"busy/"))
    listed, _, revision = storage.pages(PODS + b"busy/", 7)
    truth = {pair.key: (pair.mod_revision, pair.value) for pair in listed}
    for index, reflector in enumerate(reflectors):
        held = reflector.settled(revision)
        wrong = sorted(held.items() ^ truth.items())
        checks.check(f"{name}: reflector {index} holds what a list tells", not wrong, wrong[:5])
        # etcd 3.5.1 may tell progress too early (etcd-io/etcd#15220), so it is not asked this.
        promises = reflector.broken_promises() if cluster.system != "etcd" else []
        checks.check(f"{name}: reflector {index}'s watch is as promised", not promises, promises[:5])
        reflector.watch.close()
    counted = int(truth[PODS + b"busy/counter"][1])
    expected = writers * len(range(0, turns, 5))
    checks.equal(f"{name}: no update is lost", counted, expected)
    for one in (storage, *own):
        one.close()


def leaderless(cluster):
    """What a node answers that has lost both others, with `hasleader` asked."""
    seen = Observed()
    survivor = cluster.nodes[0]
    stubs = Stubs(survivor.etcd)
    watch = Watching(stubs, rpc.WatchCreateRequest(key=b"a"))
    watch.wait(lambda watch: watch.is_created)
    for node in cluster.nodes[1:]:
        node.stop(signal.SIGKILL)
    watch.wait(lambda watch: watch.ended, seconds=20)
    seen.note("a watch that was there", watch.ended)
    later = Watching(stubs, rpc.WatchCreateRequest(key=b"a"))
    later.wait(lambda watch: watch.ended, seconds=20)
    seen.note("a new watch", later.ended)
    read = rpc.RangeRequest(key=b"a", serializable=True)
    for name, metadata in (("asked", HAS_LEADER), ("not asked", ())):
        got = answer(lambda request, timeout: stubs.kv.Range(
            request, timeout=timeout, metadata=metadata), read)
        seen.note(f"a serializable read, a leader {name}", got if isinstance(got, tuple) else "ok")
    for one in (watch, later):
        one.close()
    stubs.close()
    return seen.seen


def compare(checks, system):
    with launch("etcd") as cluster:
        theirs = exercise(cluster)
    for count in (1, 3):
        name = f"apiserver, {count} nodes"
        with launch(system, count) as cluster:
            observed.compare(checks, name, exercise(cluster), theirs)
            compare_reflector(checks, name, cluster)
            if system == "martlet":
                found = Storage(cluster).next.maintenance.Status(rpc.StatusRequest(), timeout=30)
                version = [int(part) for part in found.version.split(".")]
                checks.check(f"{name}: progress is asked for", version >= [3, 6, 0], version)
    with launch(system, 3) as ours, launch("etcd", 3) as theirs:
        observed.compare(checks, "apiserver, without a leader", *at_once(leaderless, (ours, theirs)))
