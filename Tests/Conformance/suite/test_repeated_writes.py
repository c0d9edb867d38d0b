"""However often a write is repeated, a node stays within --memory, and its memory and disk level off.

The sweep repeats every row of the access matrix that is not known to be a read, so it covers new operations.
Its requests are small and keep their names, so a few rounds fill no budget and show only steep growth;
SWEEP_ROUNDS sets how many there are. The floods send enough to fill their budgets.
"""

import itertools
import json
import os
import re
import struct
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pytest
from kafka.record.default_records import DefaultRecordBatchBuilder

from access.exchanges import EXCHANGES, KAFKA_FIELDS, Kafka
from access.kafka_codec import APIS
from access.repeats import repeater
from exhaust_counts import limit_users
from exhaust_ports import POLICY_VIOLATION, commit_offset, settled, string
from harness import create_topic, wait_until
from harness.admin import AdminAPI, APIError, with_admin_api
from harness.batch_admin import add_users
from harness.diagnosis import wait_for_check
from harness.file_faults import FileFaults
from harness.share import configure
from test_access_matrix import Site, table
from test_key_memory import OPEN_API, status_mib

MEMORY_MIB = 128
ROUNDS = int(os.environ.get("SWEEP_ROUNDS", "6"))
FLAGS = ["--memory", f"{MEMORY_MIB}MiB", "--shards", "1"]
# The journal grows and shrinks by whole files.
JOURNAL_FILE_MIB = 64
PARTITION_STATE_BYTES = MEMORY_MIB << 17
LOAD_IN_PROGRESS, NOT_AVAILABLE, STORAGE_ERROR, REGISTRY_TIMEOUT = 14, 15, 56, 50002
READS = re.compile(
    r"^GET |^grpc\.|^Sasl|^ApiVersions|^Fetch|/evaluate|/(range|rangestream|leader)$"
    r"|describe|list|watch|observe|snapshot|status|hash|get$",
    re.IGNORECASE,
)


class Usage:
    """A node's memory and disk after each round of the same work, in MiB."""

    def __init__(self, node):
        self.node, self.memory, self.disk = node, [], []

    def sample(self):
        """Segments are left out: retention bounds them, including those of the audit log."""
        self.memory.append(status_mib(self.node, "RssAnon"))
        blocks = 0
        for folder, _, names in os.walk(self.node.data):
            for name in names if "segments" not in folder else ():
                with suppress(FileNotFoundError):
                    blocks += os.stat(f"{folder}/{name}").st_blocks
        self.disk.append(blocks >> 11)

    def check(self):
        """The last third may exceed the earlier peak by less than one budget, or by one journal file."""
        print(f"memory {self.memory}, disk {self.disk}")
        assert max(self.memory) <= MEMORY_MIB
        for samples, slack in (self.memory, MEMORY_MIB // 8), (self.disk, JOURNAL_FILE_MIB + 16):
            assert max(samples) < max(samples[: len(samples) * 2 // 3]) + slack


def writes(front):
    for row in table(front):
        if front == "cache":
            if "i" in row.metered or row.operation == "SCRIPT":
                yield row
        elif not READS.search(row.operation):
            # Each InitProducerId raises the epoch.
            yield row._replace(
                body=row.body.replace("$producerId", "$producerId, producerEpoch: $producerEpoch")
            )


def cpu_ticks(node):
    return sum(map(int, Path(f"/proc/{node.process.pid}/stat").read_text().split()[13:15]))


def repeat(site, front, row, token):
    """Return the first answer. Costly requests, such as logins, are repeated less often than cheap ones."""
    with EXCHANGES[front](site, row, token) as exchange:
        (answer, send), end = repeater(exchange), cpu_ticks(site.node) + 4
        for count in [2, 8, 32] + [64] * 30:
            if cpu_ticks(site.node) < end:
                send(count)
        assert not exchange.refuses(answer), row
        return answer


@pytest.mark.long
@pytest.mark.timeout(150 * ROUNDS)
@pytest.mark.parametrize("front", EXCHANGES)
def test_every_write_levels_off(make_cluster, monkeypatch, front):
    monkeypatch.setattr(Kafka, "remembered", (*Kafka.remembered, "producerEpoch"))
    site = Site(make_cluster(1, secured=True, start=False, flags=FLAGS))
    site.create_tenant(front)
    usage, rows, unreached = Usage(site.node), list(writes(front)), {}
    for number in range(ROUNDS):
        tokens = site.admin_tokens(front)
        for row in rows:
            answer = repeat(site, front, row, tokens[row.caller])
            if number == 0 and answer != row.answer:
                unreached[row.operation] = answer
        usage.sample()
    usage.check()
    assert unreached == {}


def request(operation, **fields):
    return APIS[operation].frame(KAFKA_FIELDS | fields)


def ask(connection, operation, frame=None, **fields):
    """Return the response's numeric fields by name, and its highest error code as "error"."""
    connection.socket.sendall(frame or request(operation, **fields))
    numbers = APIS[operation].numbers(connection.read_frame())
    error = max(value for _, kind, value in numbers if kind == "error")
    return {name: value for name, _, value in numbers} | {"error": error}


def succeed(connection, operation, **fields):
    def attempt():
        response = ask(connection, operation, **fields)
        return response["error"] == 0 and response

    return wait_until(attempt, operation)


def produce(number, producer=-1, size=1):
    sequence = min(producer, 0)
    batch = DefaultRecordBatchBuilder(2, 0, False, producer, sequence, sequence, 1 << 20)
    batch.append(0, None, None, bytes(size), [])
    return request("Produce", acks=-1, index=number % PARTITIONS, records=bytes(batch.build()))


def commit(group, metadata):
    offsets = b"".join(struct.pack(">iq", index, 1) + string(metadata) for index in range(PARTITIONS))
    body = struct.pack(">hhih", 8, 2, 0, 0) + string(group) + struct.pack(">ihqi", -1, 0, -1, 1)
    body += string("t") + struct.pack(">i", PARTITIONS) + offsets
    return struct.pack(">i", len(body)) + body


def same(make):
    return lambda: itertools.cycle(map(make, range(64)))


def distinct(make):
    return lambda: map(make, itertools.count())


def init_producer(number):
    return request("InitProducerId", transactionalId=f"{number}{'x' * 2_000}", transactionTimeoutMs=60_000)


def set_retention(number):
    return request("AlterConfigs", name="retention.ms", value=str(900_000 + number))


PARTITIONS = 32
# The operation, its requests, how many are sent, and the error that the budget must cause, if any.
FLOODS = {
    "same-offsets": ("OffsetCommit", same(lambda n: commit(f"g{n % 16}", "m" * 2_000)), 2_304, 0),
    "new-groups": ("OffsetCommit", distinct(lambda n: commit(f"g{n}", "")), 20_000, POLICY_VIOLATION),
    "same-transactional-ids": ("InitProducerId", same(init_producer), 40_000, 0),
    "new-transactional-ids": ("InitProducerId", distinct(init_producer), 15_000, POLICY_VIOLATION),
    "topic-settings": ("AlterConfigs", same(set_retention), 150_000, 0),
    "tiny-batches": ("Produce", same(produce), 300_000, 0),
    "duplicate-batches": ("Produce", same(lambda n: produce(n, n, 30_000)), 12_000, 0),
    "new-producers": ("Produce", distinct(lambda n: produce(n, n)), 100_000, STORAGE_ERROR),
}


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "flood", [pytest.param(name, marks=() if name == "same-offsets" else pytest.mark.long) for name in FLOODS]
)
def test_a_flood_levels_off(make_cluster, flood):
    operation, make, count, error = FLOODS[flood]
    cluster = make_cluster(1, flags=FLAGS)
    create_topic(cluster, "t", PARTITIONS)
    usage, requests, codes = Usage(cluster.nodes[0]), make(), Counter()
    with cluster.raw_kafka() as connection:
        for letter in "abcdefghijklmnop":
            assert settled(lambda *_, name=letter: commit_offset(connection, name, 0), connection, 0) == 0
        for _ in range(12):
            for _ in range(count // 12 // 64):
                connection.socket.sendall(b"".join(itertools.islice(requests, 64)))
                *_, last = (connection.read_frame() for _ in range(64))
                codes.update(value for _, kind, value in APIS[operation].numbers(last) if kind == "error")
            usage.sample()
        # A full budget leaves what exists usable.
        assert commit_offset(connection, "a", 0) == 0
    usage.check()
    assert set(codes) == {0, error}
    if error:
        use = "partitions' producers" if error == STORAGE_ERROR else "a coordinator's groups"
        wait_for_check(cluster, "memory", "critical", use)


@pytest.mark.long
@pytest.mark.timeout(600)
def test_markers_of_transactions_without_records_fit_the_budget(make_cluster):
    cluster, width = make_cluster(1, flags=FLAGS), 256
    create_topic(cluster, "t", width)
    partitions = struct.pack(">i", 1) + string("t") + struct.pack(f">i{width}i", width, *range(width))
    with cluster.raw_kafka() as connection:
        for number in range(300):
            name = f"x{number}"
            started = succeed(connection, "InitProducerId", transactionalId=name, transactionTimeoutMs=60_000)
            producer = {key: started[key] for key in ("producerId", "producerEpoch")}
            body = string(name) + struct.pack(">qh", *producer.values()) + partitions
            if code := int.from_bytes(connection.call_bytes(24, 0, body)[-2:], "big"):
                break
            succeed(connection, "EndTxn", transactionalId=name, **producer)
    assert cluster.nodes[0].metric("martlet_partition_state_bytes") <= PARTITION_STATE_BYTES + 256
    assert code == LOAD_IN_PROGRESS


def acquire(connection, group):
    """Lock what the group may have. Return the count, and a request that accepts every other record."""
    member = {"groupId": group, "memberId": "m"}

    def join():
        return ask(connection, "ShareGroupHeartbeat", subscribedTopicNames="t", **member).get("topicId")

    fields = member | {"topicId": wait_until(join, "an assignment"), "forgottenTopics": []}

    def fetch():
        response = ask(connection, "ShareFetch", maxRecords=10_000, acknowledgementBatches=[], **fields)
        return response.get("lastOffset")

    count = wait_until(fetch, "records") + 1
    batch = {"shareSessionEpoch": 1, "lastOffset": count - 1, "acknowledgeTypes": 1}
    frame = request("ShareAcknowledge", **fields, **batch)
    # The codec writes lists of one element. This one is followed by the tags of four structures.
    length = bytes([count + 1] if count < 127 else [(count + 1) & 127 | 128, (count + 1) >> 7])
    body = frame[4:-6] + length + bytes(1 + offset % 2 for offset in range(count)) + bytes(4)
    return count, struct.pack(">i", len(body)) + body


@pytest.mark.long
def test_acknowledgements_that_split_locks_fit_the_budget(make_cluster):
    cluster = make_cluster(1, flags=FLAGS)
    create_topic(cluster, "t")
    batch = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    for offset in range(10_000):
        batch.append(offset, None, None, b"", [])
    settings = {"share.auto.offset.reset": "earliest", "share.partition.max.record.locks": "10000"}
    groups = [f"g{number}" for number in range(32)]
    for group in groups:
        configure(cluster, group, settings | {"share.record.lock.duration.ms": "60000"})
    with cluster.raw_kafka() as connection:
        succeed(connection, "Produce", acks=-1, records=bytes(batch.build()))
        counts, frames = zip(*(acquire(connection, group) for group in groups), strict=True)
        assert {ask(connection, "ShareAcknowledge", frame)["error"] for frame in frames} == {0}
    assert cluster.nodes[0].metric("martlet_partition_state_bytes") <= PARTITION_STATE_BYTES
    assert counts[0] == 10_000 > counts[-1]


@pytest.mark.long
@pytest.mark.timeout(600)
def test_users_fill_their_budget_but_not_that_of_revocations(make_cluster):
    root = with_admin_api(make_cluster(1, secured=True, start=False, flags=FLAGS)).root
    api, full = AdminAPI.of(root), "bytes of users, memberships and quotas; delete some"
    members = {"members": [f"{number}".ljust(250, "x") for number in range(1_000)]}
    for number in range(9):
        api.put(f"user-groups/g{number}", members)
    with root.raw_kafka() as kafka:
        batches = ([f"u{batch}-{index}" for index in range(100)] for batch in range(40))
        assert any(full in str(add_users(kafka, names)) for names in batches)
        assert full in str(limit_users(kafka, ["a", "b", "c"]))
    with pytest.raises(APIError, match=full):
        api.put("user-groups/late", members)
    wait_for_check(root, "memory", "warning", "users")
    api.post("revocations", {"id": f"token-5-{'0' * 32}"})
    api.put("user-groups/g0", {"members": []})
    api.put("user-groups/late", {"members": ["u"]})


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_flood_waits_while_snapshots_fail(make_cluster):
    cluster = make_cluster(1, start=False, flags=FLAGS)
    node = cluster.nodes[0]
    faults = FileFaults(node.folder, Path(node.data, "shard-0/groups"))
    node.env |= faults.env
    cluster.start()
    create_topic(cluster, "t", PARTITIONS)
    usage, codes = Usage(node), Counter()

    def is_idle():
        faults.trace("EIO")
        time.sleep(2)
        return faults.calls == 0

    with cluster.raw_kafka() as connection:
        for letter in "abcdefghijklmnop":
            assert settled(lambda *_, name=letter: commit_offset(connection, name, 0), connection, 0) == 0
        # A fault in a snapshot that is already being published would stop the node.
        wait_until(is_idle, "the first snapshots")
        faults.fail_at_random(seed=1, rate=1, faults=["EIO"])
        frames = [commit(letter, "m" * 2_000) for letter in "abcdefghijklmnop"]
        for _ in range(12):
            codes.update(ask(connection, "OffsetCommit", frame)["error"] for frame in frames * 12)
            usage.sample()
        usage.check()
        assert set(codes) == {0, NOT_AVAILABLE}
        wait_for_check(cluster, "memory", "warning", "wait for a snapshot")
        assert ask(connection, "DeleteGroups", groups="a", groupIds="a")["error"] == 0
        faults.stop()
        wait_until(lambda: ask(connection, "OffsetCommit", frames[1])["error"] == 0, "a commit")


# Texts of about 400 kB, which take as much memory as possible when they are parsed.
SCHEMAS = {
    "AVRO": json.dumps({"type": "fixed", "name": "f", "size": 1, "x": [[[[0]]]] * 50_000}).replace(" ", ""),
    "JSON": json.dumps({"items": [{"items": {}}] * 30_000}).replace(" ", ""),
    "PROTOBUF": "".join(f"message M{n}{{}}" for n in range(25_000)),
}


@pytest.mark.long
@pytest.mark.parametrize("kind", SCHEMAS)
def test_concurrent_schemas_wait_for_memory(make_cluster, kind):
    node = make_cluster(1, flags=[*FLAGS, *OPEN_API]).nodes[0]

    def post(path, **body):
        headers = {"Content-Type": "application/json"}
        return AdminAPI(f"http://{node.http}").send("POST", path, json.dumps(body), headers)

    def compare(text):
        return post("/compatibility/subjects/s/versions", schema=text, schemaType=kind)

    wait_until(lambda: post("/subjects/s/versions", schema='"int"')[0] == 200, "the registry")
    with ThreadPoolExecutor(4) as pool:
        bodies = [json.loads(body) for *_, body in pool.map(compare, [SCHEMAS[kind]] * 4)]
    # On a slow machine, the last ones run out of time.
    assert {body.get("error_code") for body in bodies} - {REGISTRY_TIMEOUT} == {None}
    peak = status_mib(node, "VmHWM") - status_mib(node, "RssFile")
    print(f"peak memory {peak}")
    assert peak <= MEMORY_MIB
    assert b"raise --memory" in compare(" " * 600_000)[2]
