"""Finding out what is full and making room: sizes, compaction, alarms, leases, trimming and units."""

import json
import os
import pty
import re
import signal
import socket
import subprocess
import time

import pytest

from harness import consume, create_topic, produce, rpc, run, wait_until
from harness.admin import AdminAPI

QUOTA = 1 << 20
ANONYMOUS = ["--admin-api", "anonymous"]


@pytest.fixture(scope="module")
def single(make_module_cluster):
    units = ["--quota-backend-bytes", "1MiB", "--auto-compaction-retention", "7d", "--auth-token-ttl", "5m"]
    return make_module_cluster(1, flags=ANONYMOUS + units)


def api(cluster):
    return AdminAPI(f"http://{cluster.nodes[0].http}")


def show(cluster, line, code=0):
    done = cluster.cli(*line.split(), "-o", "json", check=False)
    assert done.returncode == code, done.stderr
    return json.loads(done.stdout)


def failure(cluster, line, code=1):
    done = cluster.cli(*line.split(), check=False)
    assert done.returncode == code, done
    return done.stderr


def decline(cluster, line):
    """Answer the command's question on a terminal with no."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, b"n\n")
        done = subprocess.run(cluster.cli_command(*line.split()), stdin=theirs, stderr=theirs, timeout=60)
        assert done.returncode == 1 and b"[y/N]" in os.read(ours, 4096)
    finally:
        os.close(ours)
        os.close(theirs)


def named(rows, name):
    return next(row for row in rows if row["name"] == name)


def test_a_full_keyspace_is_compacted_and_accepts_writes_again(single):
    single.cli("keyspace", "create", "full")
    client, value = single.etcd(keyspace="full"), "v" * 100_000
    for _ in range(10):
        client.put(b"k", value.encode())
    assert "martlet keyspace compact" in failure(single, f"kv put k {value} --keyspace full")
    for selection in ("", "--keyspace full"):
        (row,) = show(single, f"alarm list {selection}", code=2)
        assert (row["keyspace"], row["alarm"], row["quota_bytes"]) == ("full", "NOSPACE", QUOTA)
    for rows in (show(single, "keyspace list"), api(single).get("keyspaces")["items"]):
        row = named(rows, "full")
        assert row["alarms"] == ["NOSPACE"] and 1_000_000 < row["bytes"] < row["quota_bytes"] == QUOTA

    assert "raise the alarm again" in failure(single, "alarm clear --keyspace full --dry-run", code=0)
    assert not show(single, "keyspace compact full --dry-run")["compacted"]
    decline(single, "keyspace compact full")
    decline(single, "alarm clear --keyspace full")
    assert "future" in failure(single, "keyspace compact full --revision 12")
    assert "different" in failure(single, "keyspace compact full --keyspace other", code=64)
    assert client.kv.Range(rpc.RangeRequest(key=b"k", revision=2)).count == 1

    result = show(single, "keyspace compact full --keep 1")
    assert (result["revision"], result["bytes"] // 100_000) == (10, 2)
    assert not show(single, "keyspace compact full --revision 10")["compacted"]
    assert show(single, "alarm clear --keyspace full")["alarms"] == ["NOSPACE"]
    assert show(single, "alarm list") == []
    client.put(b"k", value.encode())


def test_the_alarm_stays_while_the_keyspace_exceeds_a_lowered_quota(make_cluster):
    cluster = make_cluster(1)
    cluster.etcd().put(b"big", bytes(QUOTA))
    cluster.nodes[0].stop()
    cluster.nodes[0].flags += ["--quota-backend-bytes", "1MiB"]
    cluster.start()
    assert "space exceeded" in failure(cluster, "kv put k v")
    assert "is still full" in failure(cluster, "alarm clear")
    assert [row["alarm"] for row in show(cluster, "alarm list", code=2)] == ["NOSPACE"]
    for line in ("kv del big", "keyspace compact default", "alarm clear", "kv put k v"):
        show(cluster, line)


def test_a_corruption_alarm_is_cleared_only_on_request(single):
    for member in (1, 2):
        single.etcd().maintenance.Alarm(rpc.AlarmRequest(action="ACTIVATE", memberID=member, alarm="CORRUPT"))
    assert "--corrupt" in failure(single, "alarm clear")
    assert show(single, "alarm clear --corrupt")["alarms"] == ["CORRUPT"]
    single.etcd().put(b"k", b"v")


def test_leases_are_listed_described_and_revoked(single):
    client = single.etcd()
    for lease in (0x10, 10):
        client.lease.LeaseGrant(rpc.LeaseGrantRequest(ID=lease, TTL=3600))
    for key in (b"\x1b[2J", b"\xff"):
        client.kv.Put(rpc.PutRequest(key=key, lease=0x10))
    other, held = "000000000000000a", "0000000000000010"
    rows = [(row["id"], row["ttl_seconds"], row["key_count"]) for row in show(single, "lease list")]
    assert rows == [(other, 3600, 0), (held, 3600, 2)]
    assert not show(single, f"lease revoke {held} --dry-run")["revoked"]
    decline(single, f"lease revoke {held}")
    assert show(single, f"lease describe {held}")["keys"] == [{"key": "\x1b[2J"}, {"key_base64": "/w=="}]
    assert single.cli("lease", "describe", held).stdout.endswith("\\x1b[2J\n\\xff\n")
    assert show(single, f"lease revoke {held}")["revoked"]
    assert [row["id"] for row in show(single, "lease list")] == [other]
    assert "there is no lease" in failure(single, f"lease describe {held}")


def test_a_topic_is_trimmed_and_shrinks(single):
    def size():
        return named(show(single, "topic list"), "log")["bytes"]

    create_topic(single, "log", 2, config={"retention.ms": "-1"})
    assert size() == 0
    old = int((time.time() - 8 * 86_400) * 1000)
    for partition in (0, 1):
        produce(single, "log", [bytes(100_000)] * 2, partition=partition, timestamp=old)
    produce(single, "log", [b"a", b"b"], partition=0)
    assert size() // 100_000 == named(api(single).get("topics")["items"], "log")["disk_bytes"] // 100_000 == 4
    for topic in (show(single, "topic describe log"), api(single).get("topics/log")):
        assert [partition["bytes"] // 100_000 for partition in topic["partitions"]] == [2, 2]

    assert "needs --partition" in failure(single, "topic trim log --before 1", code=64)
    assert "past the end" in failure(single, "topic trim log --before 5 -p 0", code=64)
    assert "in the future" in failure(single, "topic trim log --before 2206-01-01", code=64)
    decline(single, "topic trim log --before end")
    for flags, count in (("99999d", 0), ("7d --dry-run", 4), ("7d", 4), ("7d", 0), ("3 -p 0", 1)):
        assert show(single, f"topic trim log --before {flags}")["records"] == count
    assert [message.value() for message in consume(single, "log")] == [b"b"]
    wait_until(lambda: size() < 300_000, "the space to be freed")

    create_topic(single, "table", config={"cleanup.policy": "compact"})
    assert "only compacted" in failure(single, "topic trim table --before end --dry-run")


def test_consume_names_the_offsets_that_a_trim_deleted(single):
    def read(flags):
        done = single.cli("consume", "cut", *flags.split())
        return done.stdout.split(), re.findall(r"skipped offsets (.*) of partition 0", done.stderr)

    create_topic(single, "cut")
    produce(single, "cut", [b"a", b"b", b"c", b"d", b"e"])
    for group in ("first", "second"):
        assert read(f"--group {group} -n 1") == (["a"], [])
    show(single, "topic trim cut --before 3 -p 0")
    assert read("--group first") == (["d", "e"], ["1 to 2"])
    assert read("--from 0") == (["d", "e"], ["0 to 2"])
    assert read("") == (["d", "e"], [])
    show(single, "topic trim cut --before end")
    assert read("--group second") == ([], ["1 to 4"])
    assert read("--group first") == ([], [])


def test_settings_take_units_and_store_numbers(single):
    topic = {
        "name": "units",
        "settings": {"retention.ms": "1w", "retention.bytes": "10GiB", "segment.ms": "5"},
    }
    for count in (1, 0):
        assert len(api(single).post("apply", {"tenants": [{"topics": [topic]}]})["changes"]) == count
    stored = show(single, "topic describe units --timeout 1m30s")["settings"]
    assert [int(named(stored, name)["value"]) for name in topic["settings"]] == [604_800_000, 10 << 30, 5]
    assert failure(single, "topic set units retention.ms=8d", code=0) == ""
    assert "to 129600000 deletes" in failure(single, "topic set units retention.ms=1.5d", code=0)
    for value in ("ms=10GiB", "ms=1M", "ms=0.5ms", "ms=99999999999d", "bytes=5m"):
        assert "such as" in failure(single, f"topic set units retention.{value}")

    show(single, "cluster config set log.retention.hours=30d")
    assert named(show(single, "cluster config list"), "log.retention.hours")["value"] == "720"
    assert "whole hours" in failure(single, "cluster config set log.retention.hours=90m")
    assert "such as 30s" in failure(single, "topic list --timeout 5x", code=64)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        flags = ["--endpoints", f"127.0.0.1:{silent.getsockname()[1]}", "--timeout", "500ms"]
        assert "within 1 s" in run(single.binary, "kv", "get", "k", *flags, check=False).stderr

    settings = {"share.record.lock.duration.ms": "45s", "share.auto.offset.reset": "by_duration:1d"}
    single.cli("queue", "settings", "jobs", *map("=".join, settings.items()))
    stored = show(single, "queue settings jobs")
    assert [named(stored, name)["value"] for name in settings] == ["45000", "by_duration:PT86400S"]


@pytest.mark.long
def test_the_sizes_of_a_stopped_node_are_unknown(make_cluster):
    cluster = make_cluster(3, flags=ANONYMOUS)
    create_topic(cluster, "scattered", 3, 1)
    produce(cluster, create_topic(cluster, "copied", 1, 3), [bytes(100_000)])
    wait_until(
        lambda: (named(show(cluster, "topic list"), "copied")["disk_bytes"] or 0) > 300_000, "3 copies"
    )
    assert "on 3 nodes each" in cluster.cli("topic", "create", "pair", "-r", "2").stdout
    cluster.nodes[2].stop()
    for rows in (show(cluster, "topic list"), api(cluster).get("topics")["items"]):
        assert named(rows, "scattered").get("bytes") is named(rows, "copied").get("disk_bytes") is None
    for rows in (show(cluster, "cluster status", code=2), api(cluster).get("nodes")["items"]):
        live = named(rows, "n1")
        assert live["disk_used_bytes"] + live["disk_free_bytes"] == live["disk_total_bytes"] > 0
        assert named(rows, "n3").get("disk_used_bytes") is None


@pytest.mark.long
def test_a_topic_that_is_still_electing_says_so(make_cluster):
    cluster = make_cluster(3, flags=["--election-timeout", "10s"])
    assert not show(cluster, "topic create prompt")["electing"]

    def is_reported(node):
        """The frozen node is not yet known to be down; if it leads the metadata, the creation fails."""
        other = next(each for each in cluster.nodes if each is not node)
        node.process.freeze()
        try:
            words = f"topic create t{time.time_ns()} -p 6 -r 1 --timeout 3s -o json".split()
            done = cluster.cli(*words, node=other, check=False)
        finally:
            node.process.send_signal(signal.SIGCONT)
        return "still electing" in done.stderr and json.loads(done.stdout)["electing"]

    wait_until(lambda: any(map(is_reported, cluster.nodes)), "a creation that ends before its elections")
