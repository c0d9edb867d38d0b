"""Whatever a target lacks stops a switch to it, until it is copied or accepted."""

import json
import os
from contextlib import ExitStack

import grpc
import pytest
from confluent_kafka.admin import AdminClient, NewPartitions

from harness.admin import AdminAPI
from harness.etcd import rpc
from harness.kafka import create_topic, produce
from harness.mirror import Operator, side
from harness.mistakes import MISTAKES, WRONG_SETTINGS, Mistakes, Operation
from harness.regions import commit, committed, group, keys, next_message, producer_id, records, setting
from harness.system import wait_until
from ports import free_port

long = pytest.mark.long
ADMIN_API = ["--admin-api", "anonymous"]


class Switch(ExitStack):
    """A mirror of the topic `orders` and of all keyspaces, which has caught up."""

    def __init__(self, east, west, operator, *flags):
        super().__init__()
        self.east, self.west, self.operator, self.flags = east, west, operator, flags
        self.target = side("target", west)
        self.both = (*side("source", east), *self.target, "--timeout=30")
        produce(east, create_topic(east, "orders"), [b"one", b"two"])
        for value in range(10):
            east.etcd().put(b"key", b"%d" % value)
        self.resume()

    def resume(self):
        self.mirror = self.operator.start(*self.both, "--topics=*", "--keyspaces=*", *self.flags)
        self.operator.catch_up(*self.both)

    def run(self, *words):
        return self.operator.cli("mirror", *words, check=False)

    def join_on_target(self):
        member = self.enter_context(group(self.west, "billing"))
        member.subscribe([create_topic(self.west, "local")])
        wait_until(lambda: member.poll(0.1) or member.assignment(), "the member")
        commit(self.east, "billing", "orders", 1)

    def grow(self):
        admin = AdminClient(self.east.kafka_config())
        admin.create_partitions([NewPartitions("orders", 2)])["orders"].result(60)


def register(cluster, kind):
    """Register a primitive Avro schema, and return its ID."""
    (file := cluster.folder / "schema.avsc").write_text(json.dumps(kind))
    return json.loads(cluster.cli("schema", "register", kind, file, "-o", "json").stdout)["id"]


@pytest.fixture
def operator(tmp_path):
    with Operator(tmp_path) as operator:
        yield operator


@pytest.fixture
def make_switch(make_cluster, operator):
    return lambda *flags: Switch(*(make_cluster(1, flags=ADMIN_API) for _ in range(2)), operator, *flags)


# How each kind of item comes to be missing, and the risk that names it.
MISSING = {
    "topic": (lambda s: create_topic(s.east, "new"), "uncopied-data"),
    "partition": (Switch.grow, "uncopied-data"),
    "record": (lambda s: produce(s.east, "orders", [b"three"]), "uncopied-data"),
    "setting": (lambda s: s.east.cli("topic", "set", "orders", "retention.ms=-1"), "differing-copy"),
    "offset": (lambda s: commit(s.east, "idle", "orders", 1), "uncopied-groups"),
    "active-group": (Switch.join_on_target, "uncopied-groups"),
    "queue": (lambda s: s.east.cli("queue", "reset", "jobs", "--topic=orders", "--to=1"), "uncopied-groups"),
    "keyspace": (lambda s: s.east.cli("keyspace", "create", "new"), "uncopied-data"),
    "largest-value": (lambda s: s.east.etcd().put(b"large", bytes((3 << 19) - 20)), "uncopied-data"),
    "deletion": (lambda s: s.east.etcd().kv.DeleteRange(rpc.DeleteRangeRequest(key=b"key")), "uncopied-data"),
    "schema": (lambda s: register(s.east, "int"), "uncopied-data"),
}


@pytest.mark.parametrize(
    ("kinds", "flags"),
    [
        pytest.param(("topic", "largest-value"), (), id="short"),
        pytest.param(MISSING, (), marks=long, id="all"),
        pytest.param(MISSING, ("--translate-offsets", "--keep-revisions"), marks=long, id="translated"),
    ],
)
def test_each_missing_item_stops_a_switch_until_it_is_copied(make_switch, kinds, flags):
    switch = make_switch(*flags)
    for kind in kinds:
        cause, risk = MISSING[kind]
        switch.mirror.stop()
        with switch:
            cause(switch)
            assert switch.run("status", *switch.both, "--wait=0").returncode == 124, kind
            for flag, code in (("--dry-run", 0), ("--yes", 1)):
                done = switch.run("promote", *switch.both, flag)
                assert (done.returncode, f"--accept {risk}" in done.stderr) == (code, True), (kind, done)
        switch.resume()
    switch.operator.cli("mirror", "promote", *switch.both)
    assert produce(switch.west, "orders", [b"next"], partition=0)[0].offset() <= 3
    assert keys(switch.west.etcd()) == keys(switch.east.etcd())
    last = switch.east.etcd().kv.Range(rpc.RangeRequest(key=b"key")).header.revision
    assert last < switch.west.etcd().put(b"key", b"").header.revision < last + 100


@pytest.mark.parametrize("flags", [(), pytest.param(("--keep-revisions",), marks=long)])
def test_an_unread_source_needs_a_failover_and_its_identifiers_are_skipped(make_switch, flags):
    switch = make_switch(*flags)
    for name, offset in (("behind", 1), ("current", 2)):
        commit(switch.east, name, "orders", offset)
    switch.operator.catch_up(*switch.both)
    switch.mirror.stop()
    position = produce(switch.east, "orders", [b"lost"] * 5)[-1].offset() + 1
    lost = switch.east.etcd().put(b"key", b"lost").header.revision
    kafka = side("source", switch.east)[0]
    for source in ((), (kafka,), (kafka, f"--source-etcd-endpoints=127.0.0.1:{free_port()}")):
        refused = switch.run("promote", *source, *switch.target, "--yes", "--accept=uncopied-data")
        assert (refused.returncode, "--accept failover" in refused.stderr) == (1, True), refused.stderr
    assert "--accept unselected-data" in switch.run("promote", kafka, switch.target[0]).stderr
    assert setting(switch.west, "orders", "import.source")
    switch.operator.fail_over(*switch.target)
    switch.west.nodes[0].kill()
    switch.west.start()
    target = switch.west.etcd()
    assert target.put(b"other", b"").header.revision > lost
    assert target.get(b"key") == b"9"
    with pytest.raises(grpc.RpcError, match="compacted"):
        target.get(b"key", revision=lost)
    first = produce(switch.west, "orders", [b"new"])[0].offset()
    assert first >= position
    assert [committed(switch.west, name, "orders") for name in ("behind", "current")] == [1, first]
    commit(switch.west, "external", "orders", position)
    assert next_message(switch.west, "external", "orders").value() == b"new"
    assert [record[4] for record in records(switch.west, "orders")] == [b"one", b"two", b"new"]


@long
@pytest.mark.parametrize("flags", [(), ("--keep-revisions",)])
def test_a_failover_repeats_no_schema_id_or_producer_id(make_switch, flags):
    switch = make_switch(*flags)
    copied = register(switch.east, "int")
    switch.operator.catch_up(*switch.both)
    switch.mirror.stop()
    lost = register(switch.east, "long")
    switch.operator.fail_over(*switch.target)
    assert register(switch.west, "int") == copied
    assert register(switch.west, "string") > lost
    for config in ({"enable.idempotence": True}, {"transactional.id": "app"}):
        assert producer_id(switch.east, config) != producer_id(switch.west, config)


@long
@pytest.mark.parametrize("flags", [(), ("--translate-offsets", "--keep-revisions")])
def test_a_repeated_promotion_compares_what_is_promoted(make_switch, flags):
    switch = make_switch(*flags)
    for _ in range(2):
        switch.operator.cli("mirror", "promote", *switch.both)
    for cluster in (switch.east, switch.west):
        produce(cluster, "orders", [b"late"])
        cluster.etcd().put(b"key", b"late")
    done = switch.run("promote", *switch.both)
    assert done.returncode == 1
    assert "offsets not copied: 1" in done.stderr and "revisions not copied: 1" in done.stderr
    switch.operator.cli("mirror", "promote", *switch.both, "--accept", "uncopied-data")


@long
def test_no_mistake_in_the_source_flags_fails_over(make_switch):
    switch = make_switch()
    mistakes = [[flag] for flag in side("source", switch.east)]
    for flag in ("--source", "--source-endpoints", "--source-kafka-endpoints", "--source-etcd-endpoints"):
        mistakes += [[flag], [flag, ""], [f"{flag}="]]
    for words in mistakes:
        assert switch.run("promote", *words, *switch.target, "--yes").returncode != 0, words
    assert setting(switch.west, "orders", "import.source")
    assert "--accept failover" in switch.run("promote", *switch.target, "--dry-run").stderr


@long
def test_a_failover_names_what_never_got_a_copy(make_switch):
    switch = make_switch()
    for cluster in (switch.west, switch.east):
        create_topic(cluster, "taken")
        cluster.cli("keyspace", "create", "taken")
        cluster.cli("kv", "put", "k", "v", "--keyspace", "taken")
    text = "cannot copy keyspace 'taken' and 1 more"
    wait_until(lambda: text in switch.run("promote", *switch.target, "--dry-run").stderr, text, interval=1)


@long
def test_a_selection_that_is_too_long_to_store_hides_nothing(make_switch):
    switch = make_switch("--exclude-topics", "x" * 2000)
    switch.mirror.stop()
    create_topic(switch.east, "new")
    refused = switch.run("promote", *switch.both)
    assert "--topics and --keyspaces" in refused.stderr and "topic 'new'" in refused.stderr


@long
@pytest.mark.parametrize("flags", [(), ("--keep-revisions",)])
def test_a_blocked_copy_is_recorded_until_its_fix_is_applied(make_cluster, operator, flags):
    east, west = make_cluster(1, flags=["--max-request-bytes", "8MiB"]), make_cluster(1, flags=ADMIN_API)
    switch, node = Switch(east, west, operator, *flags), west.nodes[0]

    def states():
        return [copy["state"] for copy in AdminAPI(f"http://{node.http}").items("mirrors")]

    east.etcd().put(b"large", bytes(6 << 20))
    east.cli("topic", "delete", "orders", "--yes")
    create_topic(east, "orders")
    wait_until(lambda: states() == ["blocked"] * 2, "both records", interval=0.3)
    for sides in (switch.target, switch.both):
        done = switch.run("status", *sides)
        assert (done.returncode, "raise its --max-request-bytes" in done.stderr) == (2, True), done.stderr
    west.cli("topic", "delete", "orders", "--yes")
    node.stop()
    node.flags += ["--max-request-bytes", "9MiB"]
    west.start()
    operator.catch_up(*switch.both)
    wait_until(lambda: states() == ["mirrored"] * 2, "the records to be cleared", interval=0.3)


@long
@pytest.mark.parametrize("flags", [(), ("--keep-revisions",)])
def test_a_copy_that_does_not_fit_says_how_to_start_again(make_cluster, operator, flags):
    east, west = make_cluster(1), make_cluster(1, flags=["--memory", "128MiB"])
    east.cli("keyspace", "create", "data")
    switch, source = Switch(east, west, operator, *flags), east.etcd(keyspace="data")
    for number in range(60):
        source.put((b"k/%02d" % number).ljust(1 << 20), b"")
    wait_until(lambda: "drop and purge the copy" in switch.run("status", *switch.both).stderr, "advice")
    source.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"k/", range_end=b"k/59"))
    source.put(b"later", b"value")
    east.cli("keyspace", "compact", "data", "--yes")
    west.cli("keyspace", "drop", "data", "--yes")
    # The full node may have purged it already.
    west.cli("trash", "purge", "data", "--yes", check=False)
    wait_until(lambda: switch.run("status", *switch.both, "--wait=5").returncode == 0, "the new copy")
    assert west.etcd(keyspace="data").get(b"later") == b"value"


@long
@pytest.mark.parametrize("flags", [(), ("--translate-offsets",)])
def test_records_from_before_a_stricter_setting_are_copied(make_switch, flags):
    switch = make_switch(*flags)
    switch.mirror.stop()
    values = [os.urandom(500_000), b"without a key"]
    stricter = {"max.message.bytes": "100000", "cleanup.policy": "compact"}
    produce(switch.east, create_topic(switch.east, "strict"), values)
    switch.east.cli("topic", "set", "strict", *map("=".join, stricter.items()), "--accept=retention")
    switch.resume()
    switch.mirror.stop()
    switch.operator.cli("mirror", "promote", *switch.both)
    assert [record[4] for record in records(switch.west, "strict")] == values
    assert {name: setting(switch.west, "strict", name) for name in stricter} == stricter


@long
def test_long_leased_keys_are_copied_and_promoted(make_switch):
    switch = make_switch()
    source = switch.east.etcd()
    lease = source.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    puts = [rpc.PutRequest(key=b"%05d" % number * 5000, lease=lease) for number in range(60)]
    source.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
    switch.operator.catch_up(*switch.both)
    switch.operator.cli("mirror", "promote", *switch.both)
    request = rpc.LeaseTimeToLiveRequest(ID=lease, keys=True)
    assert len(switch.west.etcd().lease.LeaseTimeToLive(request).keys) == len(puts)


@long
def test_a_promotion_that_has_only_fenced_the_mirror_can_be_repeated(make_switch):
    switch = make_switch()
    touch = rpc.PutRequest(key=b"__martlet_mirror/checkpoint", ignore_value=True)
    puts = (touch, rpc.PutRequest(key=b"__martlet_mirror/fence"))
    switch.west.etcd().kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
    assert "a promotion was interrupted" in switch.run("status", *switch.target).stderr
    switch.operator.cli("mirror", "promote", *switch.both)
    switch.west.etcd().put(b"key", b"writable")


@pytest.fixture(scope="module")
def mistakes(make_module_cluster):
    with Mistakes(make_module_cluster(3, secured=True, start=False)) as mistakes:
        yield mistakes


@long
@pytest.mark.parametrize("mistake", MISTAKES)
@pytest.mark.parametrize("role", ["source", "target"])
def test_a_migration_under_a_mistake(mistakes, make_cluster, operator, role, mistake):
    name, plain, shell = f"{role}-{mistake}", make_cluster(1), mistakes.shell
    other = "target" if role == "source" else "source"
    clients = {
        role: lambda *words: shell.run(" ".join(["martlet", *words, "--timeout=30"])),
        other: plain.cli,
    }
    sides = (f"--{role}=test", *side(other, plain))
    selection = (*sides, f"--topics={name}", f"--keyspaces={name}", "--accept=wider-access,users,acls")
    for words in (
        f"topic create {name}",
        f"produce {name} one",
        f"keyspace create {name}",
        f"kv put key one --keyspace {name}",
        f"acl add --allow bob --operation read --group {name}",
    ):
        clients["source"](*words.split())
    operator.env = shell.env
    with operator.start(*selection):
        operator.catch_up(*selection)

    def states():
        report = operator.status(*(word for word in selection if not word.startswith("--source")))
        return [copy["state"] for copy in report["topics"] + report["keyspaces"]]

    def has_acl():
        return name in clients["target"]("acl", "list").stdout

    with mistakes.outage(mistake):
        for operation in (
            Operation(f"martlet mirror promote {' '.join(selection)}", states, ["promoted"] * 2),
            Operation(f"martlet mirror import-acls {' '.join(sides)}", has_acl, True),
        ):
            mistakes.check(mistake, operation)
            assert mistake not in WRONG_SETTINGS or operation.state() != operation.done
