"""Restores that resume, identifiers that are not reused, and backups of a cluster that is partly offline."""

import itertools
import json
import os
import signal
from contextlib import closing, suppress

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from harness import consume, create_topic, produce, run, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.cluster import MARTLET
from harness.consumers import commit_offset, committed_offset
from harness.damage import flip_record
from harness.mistakes import MISTAKES, Mistakes, Operation, advice
from harness.moments import next_second
from harness.regions import commit
from harness.schemas import avro
from harness.share import drain
from harness.system import Process

OPEN = ["--admin-api", "anonymous"]
SYSTEM = ("__martlet_schemas", "__martlet_flags")
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    return tmp_path_factory.mktemp("store")


@pytest.fixture(scope="module")
def site(make_module_cluster, store):
    return make_module_cluster(1, flags=[*OPEN, "--backup-store", store])


def command(cluster, *words):
    endpoints = ",".join(node.http for node in cluster.running)
    return [MARTLET, "backup", *words, "-o", "json", "--endpoints", endpoints, "--timeout", "30"]


def backup(cluster, *words):
    return json.loads(run(*command(cluster, *words)).stdout)


def failure(cluster, *words):
    done = run(*command(cluster, *words), check=False)
    assert done.returncode == 1, done.stdout + done.stderr
    return done.stderr


def resume_as_advised(output):
    step = advice(output)[-1]
    assert step.startswith("martlet backup resume"), output
    run("bash", "-c", step.replace("martlet", str(MARTLET), 1))
    return step.split()[3]


def values(cluster, topic):
    return [message.value() for message in consume(cluster, topic)]


def value(cluster, keyspace):
    return cluster.cli("kv", "get", "k", "--values-only", "--keyspace", keyspace).stdout.strip()


def write(cluster, names, text):
    """Write to the topic and the keyspace of each name."""
    for name in names:
        produce(cluster, name, [f"{text} {name}"])
        cluster.cli("kv", "put", "k", f"{text} {name}", "--keyspace", name)


def create(cluster, *names):
    for name in names:
        create_topic(cluster, name)
        cluster.cli("keyspace", "create", name)
    write(cluster, names, "good")


def test_a_failed_replace_resumes_and_keeps_what_was_written_to_finished_items(site, store):
    create(site, "early", "late")
    saved = backup(site, "create")["id"]
    write(site, ["early", "late"], "bad")
    objects = {path: path.read_bytes() for path in (store / "backups/data" / saved).iterdir()}
    for path, data in objects.items():
        path.write_bytes(data.replace(b"good late", b"gone late"))
    assert "wrong checksum" in failure(site, "verify", saved)
    output = failure(site, "restore", saved, "--replace")
    for path, data in objects.items():
        path.write_bytes(data)
    assert "topic late" in backup(site, "verify", saved)["resources"]
    assert "verify" in [job["kind"] for job in backup(site, "jobs")]
    assert "needs the backup's ID" in run(*command(site, "delete", "latest"), check=False).stderr
    assert "may not have replaced" in failure(site, "restore", saved, "--skip-existing")
    assert "a restore of it is unfinished" in failure(site, "delete", saved)
    write(site, ["early"], "new")
    job = resume_as_advised(output)
    assert (values(site, "late"), value(site, "late")) == ([b"good late"], "good late")
    assert (values(site, "early"), value(site, "early")) == ([b"good early", b"new early"], "new early")
    assert [each["state"] for each in backup(site, "jobs") if each["id"] == job] == ["succeeded"]
    backup(site, "delete", saved)
    assert "no such backup" in failure(site, "delete", saved)


def test_a_deleted_topic_is_restored_from_latest_up_to_a_time(site):
    create_topic(site, "timed", config={"retention.ms": "-1", "min.insync.replicas": "3"})
    produce(site, "timed", [b"2" * 100, b"1" * 100], {"compression.type": "zstd"})
    moment = next_second()
    produce(site, "timed", [b"3" * 100, b"1" * 100], timestamp=1000)
    with closing(Consumer(site.kafka_config({"group.id": "timer"}))) as consumer:
        consumer.commit(offsets=[TopicPartition("timed", 0, 4)], asynchronous=False)
        saved = backup(site, "create")["id"]
        (item,) = (each for each in backup(site, "show", "latest")["items"] if each["name"] == "timed")
        assert (item["kind"], item["partitions"], item["groups"]) == ("topic", 1, 1)
        site.cli("topic", "delete", "timed", "--yes")
        backup(site, "create")
        result = backup(site, "restore", "latest", "--topic", "timed", "--to", moment)
        position = consumer.committed([TopicPartition("timed", 0)], 60)[0].offset
    assert (result["id"], values(site, "timed")) == (saved, [b"2" * 100, b"1" * 100])
    assert produce(site, "timed", [b"next"])[0].offset() == position > 4
    described = site.cli("topic", "describe", "timed").stdout
    assert "min.insync.replicas" in described and "restored.by" not in described
    (job,) = (each for each in backup(site, "jobs") if each["id"] == result["job"])
    assert job["bytes"] == job["expected_bytes"] == item["bytes"]


def test_groups_that_the_backup_lacks_keep_their_positions(site):
    def move(name, offset):
        commit_offset(site, name, "work", offset)
        site.cli("queue", "reset", f"{name}-queue", "--topic=work", f"--to={offset}", "--yes")

    def check(*names):
        (new,) = produce(site, "work", [b"new"])
        expected = {"unstarted": 0, "behind": 1, "ahead": new.offset(), "martlet-mirror-status": None}
        assert {name: committed_offset(site, name, "work") for name in expected} == expected
        for name in names:
            assert api.get(f"queues/{name}-queue")["partitions"][0]["start_offset"] == expected[name]

    api = AdminAPI(f"http://{site.nodes[0].http}")
    produce(site, create_topic(site, "work"), [b"a", b"b"])
    move("unstarted", 0)
    restore = ("restore", backup(site, "create")["id"], "--topic", "work")
    produce(site, "work", [b"lost"])
    for name, offset in (("unstarted", 3), ("behind", 1), ("ahead", 3)):
        move(name, offset)
    commit_offset(site, "martlet-mirror-status", "work", 1)
    api.patch("topics/work", {"partitions": 2})
    with closing(Consumer(site.kafka_config({"group.id": "ahead", "enable.auto.commit": False}))) as consumer:
        consumer.subscribe(["work"])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment(), "the assignment")
        consumer.commit(offsets=[TopicPartition("work", 1, 0)], asynchronous=False)
        assert "has members" in failure(site, *restore, "--replace")
    assert "ahead, ahead-queue, behind, behind-queue" in run(*command(site, *restore, "--replace")).stdout
    check("unstarted", "behind", "ahead")
    assert [value for value, _ in drain(site, "ahead-queue", "work", 1)] == [b"new"]
    site.cli("topic", "delete", "work", "--yes")
    backup(site, *restore)
    check("unstarted")


def register(cluster, subject):
    """Register a new schema that is compatible with the others, and return the answer."""
    schema = json.dumps(avro(**{f"f{next(NUMBERS)}": ("int", 0)}))
    api, headers = AdminAPI(f"http://{cluster.nodes[0].http}"), {"Content-Type": "application/json"}
    return json.loads(api.send("POST", f"/subjects/{subject}/versions", schema, headers)[2])


def service_identifiers(cluster):
    """Issue schema IDs and flag versions, more of them than seconds pass."""
    api, issued = AdminAPI(f"http://{cluster.nodes[0].http}"), []
    for number in itertools.islice(NUMBERS, 10):
        flag = {"state": "ENABLED", "variants": {"v": number}, "defaultVariant": "v"}
        version = api.put("flag-sets/app", {"flags": {"f": flag}})["version"]
        issued.append((register(cluster, f"s{number}")["id"], version))
    assert [last - first for first, last in zip(issued[0], issued[-1], strict=True)] == [9, 9]
    return {each for pair in issued for each in zip(("schema", "flags"), pair, strict=True)}


@pytest.mark.parametrize(
    "events",
    [
        ["replace"],
        pytest.param(
            ["replace", "replace", "drop", "drop import", "drop restore", "drop"], marks=pytest.mark.long
        ),
    ],
)
def test_services_reuse_no_identifier_whatever_happens_to_their_keyspaces(site, tmp_path, events):
    seen = service_identifiers(site)
    saved = backup(site, "create")["id"]
    for name in SYSTEM:
        site.cli("snapshot", "save", tmp_path / name, "--keyspace", name)
    seen |= service_identifiers(site)
    for event in events:
        for name in SYSTEM:
            if "drop" in event:
                site.cli("keyspace", "drop", name, "--yes")
            if "import" in event:
                site.cli("keyspace", "import", name, tmp_path / name)
            elif event != "drop":
                backup(site, "restore", saved, "--keyspace", name, "--replace")
        issued = service_identifiers(site)
        assert not issued & seen, event
        seen |= issued


def test_a_replace_reuses_no_subject_version_and_no_revision_of_a_dropped_keyspace(site):
    def revision():
        return json.loads(site.cli("kv", "put", "k", "v", "--keyspace=again", "-o", "json").stdout)[
            "revision"
        ]

    site.cli("keyspace", "create", "again")
    register(site, "evolving")
    saved = backup(site, "create")["id"]
    lost_version, lost_revision = register(site, "evolving")["version"], max(revision() for _ in range(5))
    site.cli("keyspace", "drop", "again", "--yes")
    site.cli("keyspace", "create", "again")
    revision()
    for name in ("again", SYSTEM[0]):
        backup(site, "restore", saved, "--keyspace", name, "--replace")
    first, second, *new = (register(site, name)["version"] for name in ["evolving"] * 2 + ["new"] * 2)
    assert (first > lost_version, revision() > lost_revision) == (True, True)
    assert (second, new) == (first + 1, [1, 2])


def test_a_dropped_keyspace_returns_above_every_revision_that_it_issued(site, tmp_path):
    def put():
        return json.loads(site.cli("kv", "put", "k", "v", "--keyspace=gone", "-o", "json").stdout)["revision"]

    def put_after_restore(*flags):
        site.cli("keyspace", "drop", "gone", "--yes")
        backup(site, "restore", saved, "--keyspace", "gone", *flags)
        return put()

    site.cli("keyspace", "create", "gone")
    put()
    saved = backup(site, "create")["id"]
    lost = put()
    assert lost < put_after_restore() < put_after_restore() < put_after_restore("--as", "gone")
    assert put_after_restore("--keep-revisions") == put_after_restore("--bump-revision", "0") == lost

    file = str(tmp_path / "gone.snapshot")
    site.cli("snapshot", "save", file, "--keyspace=gone")
    site.cli("keyspace", "drop", "gone", "--yes")
    site.cli("keyspace", "import", "gone", file, f"--bump-revision={10**15}", "--mark-compacted")
    backup(site, "restore", saved, "--keyspace", "gone", "--replace", "--yes")
    assert put() > 10**15


@pytest.mark.long
def test_no_identifier_from_during_a_replace_is_reused(site, tmp_path):
    issued = [register(site, "busy")["id"]]
    saved = backup(site, "create")["id"]
    for _ in range(3):
        with Process(
            command(site, "restore", saved, "--keyspace", SYSTEM[0], "--replace"), tmp_path / "log"
        ) as cli:
            while cli.poll() is None:
                issued.append(register(site, f"busy{len(issued)}")["id"])
            assert cli.returncode == 0, cli.log
        issued.append(register(site, "busy")["id"])
    assert len(set(issued)) == len(issued)


@pytest.mark.long
def test_no_identifier_is_reused_around_the_trash(make_cluster):
    cluster = make_cluster(1, flags=OPEN)
    seen = service_identifiers(cluster)
    for words in (
        "keyspace drop {0} --yes",
        "trash restore {0} --rename-existing newer{1} --accept exposed-state,durable-data,old-access",
    ):
        for name in SYSTEM:
            cluster.cli(*words.format(name, next(NUMBERS)).split())
        issued = service_identifiers(cluster)
        assert not issued & seen, words
        seen |= issued


@pytest.mark.long
def test_services_that_the_backup_lacks_reuse_no_identifier(make_cluster, tmp_path):
    old, new = (make_cluster(1, flags=[*OPEN, "--backup-store", tmp_path]) for _ in range(2))
    backup(old, "create")
    seen = service_identifiers(old)
    backup(new, "restore", "latest")
    assert not service_identifiers(new) & seen
    backup(new, "create")
    assert "several clusters" in failure(new, "restore", "latest", "--replace")


@pytest.mark.long
@pytest.mark.parametrize(("size", "victim"), [(1, "cli"), (1, "node"), (3, "node")])
def test_a_replace_that_is_killed_in_any_phase_resumes(make_cluster, s3, tmp_path, size, victim):
    """A single node restarts; one of three stays down."""
    proxy = s3.proxy()
    cluster = make_cluster(size, flags=[*OPEN, *proxy.flags(f"killed-{victim}{size}")])
    create(cluster, "orders")
    # Only the job knows the offsets of a newer group then.
    cluster.cli("cluster", "config", "set", "trash.retention.ms=0")
    saved = backup(cluster, "create")["id"]
    downloads, limit = [], 1000

    def rule(verb, path):
        if verb != "GET" or "/backups/data/" not in path:
            return "pass"
        downloads.append(path)
        return "stall" if len(downloads) >= limit else "pass"

    proxy.mode = rule
    backup(cluster, "restore", saved, "--replace")
    # The catalog, a keyspace and the topic.
    for limit in (1, len(downloads) - 1, len(downloads)):
        write(cluster, ["orders"], "bad")
        commit_offset(cluster, f"newer{limit}", "orders", 0)
        downloads.clear()
        proxy.mode = rule
        with Process(command(cluster, "restore", saved, "--replace"), tmp_path / f"{limit}.log") as cli:
            wait_until(lambda n=limit: len(downloads) >= n and advice(cli.log), "the download")
            if victim == "cli":
                os.kill(cli.pid, signal.SIGKILL)
            else:
                owner = backup(cluster, "jobs")[-1]["node"]
                next(node for node in cluster.nodes if node.name == owner).kill()
            proxy.mode = "pass"
            if size == 1:
                cluster.start()
            assert cli.wait(120) != 0
        if victim == "node":
            assert "may not have replaced" in failure(cluster, "restore", saved, "--skip-existing")
        resume_as_advised(cli.log)
        assert (values(cluster, "orders"), value(cluster, "orders")) == ([b"good orders"], "good orders")
        assert committed_offset(cluster, f"newer{limit}", "orders") == 0
        cluster.start()


@pytest.mark.long
def test_a_backup_leaves_out_keyspaces_without_a_quorum(make_cluster, tmp_path):
    cluster = make_cluster(5, flags=[*OPEN, "--backup-store", tmp_path])
    cluster.cli("cluster", "config", "set", "control.voters=5")
    for number in range(5):
        cluster.cli("keyspace", "create", f"small{number}", "--replicas", "3")
    for node in cluster.nodes[3:]:
        node.kill()
    assert "it lacks keyspace small" in failure(cluster, "create")
    assert "keyspace default" in backup(cluster, "verify", "latest")["resources"]


@pytest.mark.long
def test_a_backup_names_an_offline_topic_and_has_the_rest(make_cluster, tmp_path):
    cluster = make_cluster(3, flags=[*OPEN, "--backup-store", tmp_path])
    create(cluster, "safe")
    produce(cluster, create_topic(cluster, "lonely", 3, replicas=1), [b"only copy"])
    cluster.cli("queue", "reset", "jobs", "--topic=lonely", "--to=0")
    complete = backup(cluster, "create")["id"]
    cluster.nodes[2].kill()
    cluster.wait_for_brokers()
    output = failure(cluster, "create")
    assert "is incomplete" in output and "topic lonely" in output
    contents = backup(cluster, "show", "latest")
    assert {each["name"] for each in contents["items"] if each["omitted"]} == {"lonely"}
    assert [each["unavailable"] > 0 for each in backup(cluster, "list")] == [False, True]
    assert "--accept last-copy" in failure(cluster, "delete", complete)
    assert "--accept incomplete-backup" in failure(cluster, "restore", "latest", "--skip-existing")
    for topic, source, record in (("safe", contents["id"], b"good safe"), ("lonely", complete, b"only copy")):
        assert backup(cluster, "restore", "latest", "--topic", topic, "--as", f"{topic}2")["id"] == source
        assert values(cluster, f"{topic}2") == [record]


@pytest.mark.long
@pytest.mark.parametrize("fault", ["commit", "coordinator"])
def test_topics_are_saved_beside_a_stuck_commit_or_an_offline_coordinator(make_cluster, tmp_path, fault):
    cluster = make_cluster(3 if fault == "commit" else 5, flags=[*OPEN, "--backup-store", tmp_path])
    size = len(cluster.nodes)
    produce(cluster, create_topic(cluster, "safe", replicas=size), [b"kept"])
    for number in range(5):
        commit(cluster, f"group{number}", "safe", 1)
    create_topic(cluster, "lonely", size, replicas=1)
    complete = backup(cluster, "create")["id"]
    producer = Producer(cluster.kafka_config({"transactional.id": "app"}))
    producer.init_transactions(60)
    producer.begin_transaction()
    for partition in range(size):
        producer.produce("lonely", b"stuck", partition=partition)
    assert producer.flush(60) == 0
    for node in cluster.nodes[size // 2 + 1 :]:
        node.kill()
    cluster.wait_for_brokers()
    if fault == "commit":
        with suppress(KafkaException):
            producer.commit_transaction(10)
    output = failure(cluster, "create")
    assert "topic lonely" in output and ("a consistent state" in output) == (fault == "coordinator")
    (item,) = (each for each in backup(cluster, "show", "latest")["items"] if each["name"] == "safe")
    assert item["groups"] >= (5 if fault == "commit" else 1)
    assert "--accept last-copy" in failure(cluster, "delete", complete)
    cluster.start()
    words = ("restore", "latest", "--topic", "safe", "--as", "copy")
    if fault == "coordinator":
        assert "--accept incomplete-backup" in failure(cluster, *words)
        words += ("--accept", "incomplete-backup")
    assert backup(cluster, *words)["id"] != complete
    assert values(cluster, "copy") == [b"kept"]


@pytest.mark.long
def test_a_backup_leaves_out_a_damaged_topic(make_cluster):
    cluster = make_cluster(1, flags=OPEN)
    (node,) = cluster.nodes
    create(cluster, "safe")
    produce(cluster, create_topic(cluster, "broken"), [b"to be damaged", *[os.urandom(500_000)] * 200])
    node.stop()
    flip_record(node, b"to be damaged")
    cluster.start()
    assert "it lacks topic broken\n" in failure(cluster, "create")
    backup(cluster, "restore", "latest", "--topic", "safe", "--as", "copy")
    assert values(cluster, "copy") == [b"good safe"]


@pytest.fixture(scope="module")
def mistakes(make_module_cluster, store):
    (store / "swept").mkdir()
    cluster = make_module_cluster(3, secured=True, start=False, flags=["--backup-store", store / "swept"])
    with Mistakes(cluster, with_admin_api) as started:
        yield started


@pytest.mark.long
@pytest.mark.parametrize("mistake", MISTAKES)
def test_restore_and_delete_under_each_mistake(mistakes, store, mistake):
    def martlet(words):
        return mistakes.shell.run(f"martlet {words}").stdout

    martlet("kv put k good")
    first, second = (json.loads(martlet("backup create -o json"))["id"] for _ in range(2))
    martlet("kv put k bad")
    folder, manifests = store / "swept", store / "swept/backups/manifests"
    with mistakes.outage(mistake):
        for operation in (
            Operation(
                f"martlet backup restore {first} --keyspace default --replace",
                lambda: martlet("kv get k --values-only"),
                "good\n",
            ),
            Operation(f"martlet backup delete {first}", (manifests / first).exists, False),
            Operation(
                f"martlet backup delete {second} --object-store {folder}",
                (manifests / second).exists,
                False,
                folder=folder if os.geteuid() == 0 else None,
            ),
        ):
            mistakes.check(mistake, operation)
