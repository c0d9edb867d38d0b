"""`martlet recover` merges survivors: by docs/operations/recovery.md, and under an operator's mistakes."""

import json
import os
import shlex
import shutil
import signal

import pytest
from confluent_kafka import Producer
from confluent_kafka.admin import AdminClient, NewTopic

from harness import MARTLET, consume, create_topic, produce, run, wait_until
from harness.consumers import commit_offset, committed_offset
from harness.damage import flip_byte, flip_record
from harness.diagnosis import doctor, read_bundle, wait_for_check
from harness.machines import NODES, Machines, guide
from harness.mistakes import SERVICE_UID, Shell
from harness.system import find_paths
from test_damage import COPIED, FLAGS, REFERENCED, fill, marker, values

PAGE = "recovery"
ACCEPT = ("--accept", "missing-members")
KEY = "--encryption-key-file"


def command(node, *words):
    return [node.binary, "recover", *node.command[2:], *words]


def refusal(node, *words):
    done = run(*command(node, *words), check=False)
    assert (done.returncode, "\nfix: " in done.stderr) == (1, True), done.stderr
    return done.stderr


def stage(node):
    return json.loads((node.data / "node.json").read_text()).get("forced")


def create_on(node, topic):
    """A topic whose only replica is on the node."""
    (broker,) = (number for number, each in node.cluster.brokers().items() if each is node)
    admin = AdminClient(node.cluster.kafka_config())
    admin.create_topics([NewTopic(topic, 1, replica_assignment=[[broker]])])[topic].result(90)


def begin_transaction(cluster, value):
    producer = Producer(cluster.kafka_config({"transactional.id": "payer"}))
    producer.init_transactions(90)
    producer.begin_transaction()
    producer.produce("late", value)
    assert producer.flush(90) == 0
    return producer


def test_each_group_comes_from_its_best_survivor(make_cluster):
    cluster = make_cluster(3, secured=True, start=False)
    stale, fresh, lost = cluster.nodes
    for shards, node in enumerate(cluster.nodes, 1):
        (node.folder / "key").write_text(os.urandom(32).hex())
        node.flags += [KEY, node.folder / "key", "--shards", str(shards)]
    cluster.start()
    create_topic(cluster, "orders")
    create_on(stale, "own")
    create_on(fresh, "foreign")
    for topic in ("orders", "own", "foreign"):
        produce(cluster, topic, [b"old"])
    stale.stop()
    cluster.wait_for_brokers()
    missed = [b"%d" % number for number in range(500)]
    produce(cluster, "orders", missed)
    create_topic(cluster, "late", replicas=2)
    commit_offset(cluster, "billing", "orders", 7)
    begin_transaction(cluster, b"aborted")
    revision = cluster.etcd().put(b"key", b"missed").header.revision
    lost.kill()
    fresh.kill()

    source = ("--from", fresh.data)
    assert "wrong key" in refusal(stale, *source, *ACCEPT)
    keys = (KEY, fresh.folder / "key", "--new-key-file", stale.folder / "key")
    run(MARTLET, "encryption", "rewrap", "--data-dir", fresh.data, *keys)
    assert "partition foreign/0" in refusal(stale, *ACCEPT)
    assert "the data of n3 was not compared" in refusal(stale, *source)
    plan = json.loads(run(*command(stale, *source, "--dry-run", "-o", "json")).stdout)
    kept = {group["name"]: (group["kept"]["node"], group["unknown"]) for group in plan["groups"]}
    assert kept["partition own/0"] == ("n1", [])
    assert kept["partition orders/0"] == kept["cluster metadata"] == ("n2", ["n3"])
    assert stage(stale) is None

    run(*command(stale, *source, *ACCEPT))
    stale.start()
    assert values(cluster, "orders") == [b"old", *missed]
    assert values(cluster, "own") == values(cluster, "foreign") == [b"old"]
    assert committed_offset(cluster, "billing", "orders") == 7
    assert cluster.etcd().get(b"key") == b"missed"
    assert cluster.etcd().put(b"key", b"new").header.revision > revision + 10**9
    begin_transaction(cluster, b"committed").commit_transaction(90)
    wait_until(lambda: values(cluster, "late") == [b"committed"], "the transaction's markers")


@pytest.mark.long
def test_mistakes_lose_nothing(make_cluster, tmp_path):
    (tmp_path / "key").write_text(os.urandom(32).hex())
    cluster = make_cluster(5, flags=[KEY, tmp_path / "key", "--record-memory-bytes", "8MiB"], start=False)
    own, other, *lost = cluster.nodes
    for node in cluster.nodes:
        node.flags += ["--region", "west" if node in (own, lost[0]) else "east"]
    cluster.start()
    create_topic(cluster, "orders", replicas=5)
    create_on(other, "foreign")
    far = ("keyspace", "create", "far", "--replicas", "3", "--regions", "east")
    wait_until(lambda: cluster.cli(*far), ignore=AssertionError)
    records = [os.urandom(100_000) for _ in range(300)]
    produce(cluster, "orders", records[:150])
    own.stop()
    produce(cluster, "orders", records[150:])
    produce(cluster, "foreign", records)
    cluster.etcd(other, "far").put(b"key", b"placed")
    wait_until(lambda: other.metric("martlet_groups_awake") == 0, "all groups to be idle")
    assert "can form a quorum" in refusal(own)
    for node in lost:
        node.kill()
    accept = (*ACCEPT, "--accept", "lost-groups", "--accept", "region-rules")
    words = ("--from", other.data, *accept)
    assert "discard the data of other survivors" in refusal(own, *accept)
    assert "is in use" in refusal(own, *words)
    other.stop()
    assert find_paths(other.data, "*.log"), "the test needs segments"

    stranger = make_cluster(2).nodes[1]
    stranger.stop()
    partial = shutil.copytree(other.data, tmp_path / "partial", ignore=shutil.ignore_patterns("journal-*"))
    for path, text in (
        (tmp_path / "typo", "no node.json"),
        (own.data, "the same node"),
        (stranger.data, "another cluster"),
        (partial, "copy the whole data directory again"),
    ):
        assert text in refusal(own, "--from", path, *accept)
    assert "outside the regions of keyspace far" in refusal(own, "--from", other.data)
    (other.data / "objects").mkdir(exist_ok=True)
    (other.data / "objects/tiered").write_text("records")
    assert "--accept tiered-records" in refusal(own, *words)
    (own.data / "objects").mkdir(exist_ok=True)
    (own.data / "objects/tiered").write_text("rec")
    assert "--accept tiered-records" in refusal(own, *words)
    shutil.copytree(other.data / "objects", own.data / "objects", dirs_exist_ok=True)
    shell = Shell(tmp_path / "shell", MARTLET, {"--endpoints": own.etcd})
    line = shlex.join(map(str, command(own, *words)))
    assert shell.on_terminal(f"{line} 2>&1 | cat", "no\n")[0] == 1
    assert stage(own) is None

    owner = os.geteuid() or SERVICE_UID
    run("chown", "-R", str(owner), own.data)
    known = set(find_paths(own.data, "*.log"))
    shell.interrupt(line, lambda: stage(own) and set(find_paths(own.data, "*.log")) - known, signal.SIGKILL)
    assert stage(own) == "merging"
    assert "is not finished" in run(*own.command, check=False).stderr
    assert "--accept better-copies" in refusal(own, *accept)
    shell.run(line)
    assert "an earlier run has finished" in shell.run(line).stderr
    assert {path.lstat().st_uid for path in find_paths(own.data, "*")} == {owner}

    for _ in range(2):
        own.start()
        assert values(cluster, "orders") == values(cluster, "foreign") == records
        assert cluster.etcd(own, "far").get(b"key") == b"placed"
        own.kill()
    assert "has left that cluster" in refusal(own, *words)


@pytest.mark.long
def test_status_compares_the_survivors(make_cluster):
    cluster = make_cluster(4, secured=True)
    stale, fresh, *lost = cluster.nodes
    create_topic(cluster, "orders", replicas=4)
    create_on(stale, "own")
    produce(cluster, "own", [b"old"])
    assert "BEHIND" not in cluster.cli("cluster", "status").stdout
    stale.stop()
    produce(cluster, "orders", [b"missed"])
    for node in (*lost, fresh):
        node.kill()
    for node in (stale, fresh):
        node.start(wait=False)

    def compared():
        done = cluster.cli("cluster", "status", "-o", "json", check=False)
        return "the logs of n3, n4 were not compared" in done.stderr and done

    done = wait_until(compared, "both survivors to answer")
    lags = {
        (row["name"], lag["group"], lag["best_member"])
        for row in json.loads(done.stdout)
        for lag in row["groups_behind"] or []
    }
    assert lags >= {("n2", "own/0", "n1"), ("n1", "orders/0", "n2")}
    assert done.returncode == 2
    cluster.cli("debug", "bundle", cluster.folder / "bundle", check=False)
    files = read_bundle(cluster.folder / "bundle")
    assert files.get("nodes/n1/metrics.txt") and files.get("nodes/n2/metrics.txt")
    assert "not checked: n3, n4" in doctor(cluster)["disk"]["finding"]


@pytest.fixture(scope="module", params=[COPIED, REFERENCED])
def stopped(make_module_cluster, request):
    """The records of a stopped cluster in which n1 has missed the second half."""
    cluster = make_module_cluster(3, flags=FLAGS)
    records = fill(cluster, "orders", request.param)
    cluster.nodes[0].stop()
    missed = [marker(len(records) + number) + os.urandom(request.param) for number in range(len(records))]
    produce(cluster, "orders", missed, {"batch.num.messages": 1})
    for node in cluster.nodes[1:]:
        node.kill()
    for node in cluster.nodes:
        run("cp", "-a", node.data, node.folder / "saved")
    return cluster, records + missed


@pytest.fixture
def survivors(stopped):
    cluster, _ = stopped
    yield stopped
    for node in cluster.running:
        node.kill()
    for node in cluster.nodes:
        shutil.rmtree(node.data)
        run("cp", "-a", node.folder / "saved", node.data)


@pytest.mark.long
@pytest.mark.parametrize("place", [0, 1], ids=["on-stale", "on-fresh"])
@pytest.mark.parametrize("damage", ["own-flipped", "both-flipped", "own-deleted", "other-deleted"])
def test_survivors_repair_each_other(survivors, place, damage):
    cluster, records = survivors
    own, other, third = cluster.nodes[place], cluster.nodes[1 - place], cluster.nodes[2]
    words = ("--from", other.data, *ACCEPT)
    if damage.endswith("deleted"):
        min(find_paths((own if damage == "own-deleted" else other).data, "segments/*.log")).unlink()
        # Only the damaged copies together have all records.
        flip_record(third, marker(30))
        words += ("--from", third.data)
    else:
        flip_record(own, marker(20))
    if damage == "both-flipped":
        flip_record(other, marker(30))
    run(*command(own, *words))
    own.start()
    assert values(cluster, "orders") == records


@pytest.mark.long
def test_damage_on_all_survivors_costs_only_its_records(survivors):
    cluster, records = survivors
    own, other, _ = cluster.nodes
    for node in (own, other):
        flip_record(node, marker(20))
    words = ("--from", other.data, *ACCEPT)
    assert "copy is left of partition orders/0" in refusal(own, *words)
    run(*command(own, *words, "--accept", "incomplete-groups"))
    own.start()
    wait_for_check(cluster, "integrity", "critical", "orders")
    cluster.cli("topic", "accept-loss", "orders", "--partition", "0", "--offsets", "20-20")
    assert values(cluster, "orders") == records[:20] + records[21:]


@pytest.mark.long
@pytest.mark.parametrize("stopped", [COPIED], indirect=True)
def test_a_failed_transfer_is_repeated(survivors):
    """The segment outgrows a limit on file sizes, which the journal stays below."""
    cluster, records = survivors
    own, other, _ = cluster.nodes
    line = command(own, "--from", other.data, *ACCEPT)
    done = run("env", "--ignore-signal=XFSZ", "prlimit", "--fsize=20000000", *line, check=False)
    assert done.returncode == 1 and "cannot copy 1 of the partitions" in done.stderr, done.stderr
    assert "is not finished" in run(*own.command, check=False).stderr
    run(*line)
    own.start()
    assert values(cluster, "orders") == records


@pytest.mark.long
@pytest.mark.parametrize(("is_behind", "place"), [(False, 0), (True, 0), (True, 1)])
def test_an_encrypted_and_compacted_topic_is_repaired(make_cluster, tmp_path, is_behind, place):
    """One survivor may have missed the compaction."""
    (tmp_path / "key").write_text(os.urandom(32).hex())
    cluster = make_cluster(3, flags=[*FLAGS, KEY, tmp_path / "key"])
    own, other, _ = cluster.nodes
    cluster.cli("cluster", "config", "set", "log.retention.check.interval.ms=1000")
    create_topic(cluster, "orders")
    records = [(b"%d" % number, os.urandom(COPIED)) for number in range(2_000)]
    changes = [(key, b"new" if int(key) % 4 else None) for key, _ in records[::2]]
    produce(cluster, "orders", records, {"batch.num.messages": 1})
    wait_until(lambda: find_paths(other.data, "segments/*.log"), f"{other} to flush")
    if is_behind:
        other.stop()
    produce(cluster, "orders", changes)
    first = {node: min(find_paths(node.data, "segments/*.log")) for node in cluster.running}
    settings = ["cleanup.policy=compact", "min.cleanable.dirty.ratio=0", "segment.ms=1000"]
    cluster.cli("topic", "set", "orders", *settings, "max.compaction.lag.ms=1000", "--accept=retention")
    wait_until(lambda: not any(path.exists() for path in first.values()), "a compaction", 120)
    for node in cluster.running:
        node.kill()
    flip_byte(min(find_paths(own.data, "segments/*.log")), 200_000)
    flip_byte(min(find_paths(other.data, "segments/*.log")), 2_000_000)
    own, other = cluster.nodes[place], cluster.nodes[1 - place]
    assert "--accept incomplete-groups" in refusal(own, *ACCEPT)
    run(*command(own, "--from", other.data, *ACCEPT))
    own.start()
    assert {each.key(): each.value() for each in consume(cluster, "orders")} == dict(records + changes)


class ServiceMachines(Machines):
    def shell(self, command, machine="reader", **options):
        """The emulated service runs as the tests' user. Quotes keep `--timeout` off an offline command."""
        return super().shell(command.replace("-u martlet martlet", "'martlet'"), machine, **options)


def register_schema(machines, kind):
    machines.shell(f"echo '\"{kind}\"' >{kind}.avsc")
    done = machines.eventually(f"martlet schema register {kind} {kind}.avsc -o json")
    return json.loads(done.stdout)["id"]


@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_runbook_on_the_cluster_of_the_guides(tmp_path):
    with ServiceMachines(tmp_path) as machines:
        machines.bootstrap()
        machines.services["n1"].stop()
        machines.eventually("martlet kv put color green")
        machines.shell("martlet produce orders -k alice third")
        machines.services["n3"].stop(signal.SIGKILL)
        machines.services["n2"].stop()
        machines.start("n1")

        status, *reads = guide(PAGE, "Read from a survivor")
        assert machines.shell(status.command, check=False).returncode == 2
        for step in reads:
            machines.run_step(step)
        for heading in ("Collect the data", "Read the plan", "Force a new cluster"):
            machines.follow(PAGE, heading)
        for node in NODES[1:]:
            machines.follow(PAGE, "Add the other nodes", "n2", node)
        machines.follow(PAGE, "Finish")
        machines.follow(PAGE, "After a recovery")
        printed = guide(PAGE, "Lost quorum")
        assert [step for step in printed if (step.command, "") not in machines.followed] == [status]
        # The lost node might have begun a registry that the survivors never saw.
        assert register_schema(machines, "string") > 10_000

        machines.services["n1"].stop()
        assert machines.eventually("martlet kv get color --values-only").stdout == "green\n"
        assert machines.shell("martlet consume orders").stdout == "first\nsecond\nthird\n"
