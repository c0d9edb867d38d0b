"""Share groups with the Java and librdkafka share consumers, on three nodes with TLS and authentication."""

import json
import re
import subprocess
from contextlib import closing

import pytest
from confluent_kafka import AcknowledgeType, KafkaException

from harness import consume, create_topic, produce, wait_until
from harness.admin import with_admin_api
from harness.diagnosis import wait_for_check
from harness.share import configure, describe, drain, queue, share_consumer, take


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """All three nodes run until the Java test kills one."""
    cluster = make_module_cluster(3, secured=True, start=False)
    for node in cluster.nodes:
        node.flags += ["--backup-store", cluster.folder / "store"]
    return with_admin_api(cluster)


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


def test_java_share_consumers_outlive_their_leader(tenants, acme, java, name):
    cluster = tenants.cluster
    brokers = cluster.brokers()
    command = java.command("ShareGroups", acme.java_properties(), name)
    with (
        open(cluster.folder / "java.log", "w+") as log,
        subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True
        ) as client,
    ):
        try:
            lines = []
            for line in client.stdout:
                lines.append(line)
                if line.startswith("kill "):
                    brokers[int(line.split()[1])].kill()
                    print(file=client.stdin, flush=True)
            log.seek(0)
            assert client.wait() == 0, "".join(lines) + log.read()[-8000:]
        finally:
            client.kill()
    assert len(cluster.running) == 2
    cluster.wait_for_brokers()


@pytest.mark.long
def test_the_first_jobs_of_an_added_partition_are_counted_and_delivered(acme, name):
    create_topic(acme, name, replicas=2)
    produce(acme, name, [b"before"])
    configure(acme, name, {"share.auto.offset.reset": "latest"})
    assert queue(acme, "consume", name, name).stdout == ""
    acme.cli("topic", "set", name, "--partitions", "2", "--yes")
    for partition in (0, 1):
        produce(acme, name, [b"%d" % partition] * 2, partition=partition)
    assert [each["lag"] for each in describe(acme, name)["partitions"]] == [2, 2]
    assert sorted(drain(acme, name, name, 4)) == [(b"0", 1), (b"0", 1), (b"1", 1), (b"1", 1)]


@pytest.mark.long
@pytest.mark.parametrize("loss", ["deny-everyone", "deny-author", "delete-author"])
def test_dead_letters_wait_while_their_author_may_not_write_them(tenants, acme, name, loss):
    dead = create_topic(acme, f"{name}-dead", replicas=2)
    produce(acme, create_topic(acme, name, replicas=2), [b"job"])
    author = tenants.create_user(f"acme/{loss}")
    tenants.allow(author.login, "--operation", "all", "--group", name, "--topic", dead)
    configure(author, name, {"errors.deadletterqueue.topic.name": dead})
    rule = ["--deny", "*" if loss == "deny-everyone" else loss, "--operation", "write", "--topic", dead]
    if loss == "delete-author":
        acme.cli("user", "delete", loss, "--yes")
    else:
        acme.cli("acl", "add", *rule)

    def failures():
        pages = "".join(node.get("/metrics")[1] for node in tenants.cluster.running)
        return sum(map(int, re.findall(r"^martlet_share_dead_letter_failures_total (\d+)", pages, re.M)))

    before = failures()
    queue(acme, "consume", name, name, "--ack", "reject")
    wait_until(lambda: failures() >= before + 2, "attempts to write the letter")
    assert consume(acme, dead) == []
    assert any(
        "may not write its dead letters" in line and dead in line
        for node in tenants.cluster.running
        for line in node.log.splitlines()
    )
    assert describe(acme, name)["lag"] == 1
    wait_for_check(tenants.admin, "queues", "warning", f"queue {name} wait")
    plan = queue(acme, "delete", name, "--dry-run")
    assert "1 unfinished records, including any dead letters" in plan.stdout + plan.stderr
    if loss == "delete-author":
        queue(acme, "settings", name, f"errors.deadletterqueue.topic.name={dead}")
    else:
        acme.cli("acl", "remove", *rule, "--yes")
    assert wait_until(lambda: consume(acme, dead), "the dead letter")[0].value() == b"job"
    wait_until(lambda: describe(acme, name)["lag"] == 0, "the letter to be archived")
    wait_for_check(tenants.admin, "queues", "ok")


def test_a_restored_group_continues_at_its_first_unfinished_record(tenants, acme, name):
    create_topic(acme, name, replicas=2)
    produce(acme, name, [b"0", b"1", b"2", b"3"])
    worker = tenants.create_user("acme/worker")
    tenants.allow("acme/worker", "--consumer", "--topic", name, "--group", name)
    tenants.allow("acme/worker", "--operation", "alter-configs", "--group", name)
    configure(worker, name, {"share.delivery.count.limit": "3"})
    with pytest.raises(KafkaException, match="TOPIC_AUTHORIZATION_FAILED"):
        configure(worker, name, {"errors.deadletterqueue.topic.name": name})
    with closing(share_consumer(worker, name, name)) as consumer:
        take(consumer, 4, lambda value: AcknowledgeType.RELEASE if value == b"2" else AcknowledgeType.ACCEPT)

    def backup(*words):
        node = tenants.cluster.running[0]
        return tenants.root.cli("backup", *words, "-o", "json", role="http-tls", node=node).stdout

    backup_id = json.loads(backup("create"))["id"]
    backup("restore", backup_id, "--topic", f"acme/{name}", "--as", "copy")
    assert drain(acme, name, "copy", 2) == [(b"2", 1), (b"3", 1)]


@pytest.mark.long
def test_a_restore_keeps_the_author_of_dead_letters(tenants, name):
    owner = tenants.create_tenant("initech")
    dead = create_topic(owner, "dead", replicas=2)
    produce(owner, create_topic(owner, name, replicas=2), [b"job"])
    setting = "errors.deadletterqueue.topic.name"
    configure(owner, name, {setting: dead})
    # This rule would hold the letters of an unknown author.
    owner.cli("acl", "add", "--deny", "bob", "--operation", "write", "--topic", dead)

    def backup(*words):
        node = tenants.cluster.running[0]
        return tenants.root.cli("backup", *words, "-o", "json", role="http-tls", node=node).stdout

    backup_id = json.loads(backup("create"))["id"]
    tenants.admin.cli("tenant", "delete", "initech", "--yes")
    tenants.admin.cli("trash", "purge", "initech", "--yes")
    backup("restore", backup_id, "--tenant", "initech", "--accept=old-access")
    tenants.sync()
    queue(owner, "consume", name, name, "--ack", "reject")
    assert wait_until(lambda: consume(owner, dead), "the dead letter")[0].value() == b"job"
