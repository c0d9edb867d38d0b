"""`martlet doctor`, `top` and `debug bundle`; each check meets its fault on real nodes.

The tests of the shared cluster take it from healthy to one node down to no quorum, so their order matters.
test_diagnosis_faults.py has the faults that take longer.
"""

import json
import resource
import shutil
import stat
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

import grpc
import pytest
from confluent_kafka import Producer

from harness import MARTLET, create_topic, free_port, produce, run, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.certificates import issue_between
from harness.diagnosis import (
    TOLERANT,
    Faults,
    doctor,
    parse_checks,
    read_bundle,
    wait_for_check,
    wait_for_checks,
)
from harness.mounts import small_disk, use_small_disk

CHECKS = [
    "connection", "quorum", "replication", "fsync", "disk", "descriptors", "clock-skew", "certificates",
    "version-skew", "hanging-transactions", "hot-partitions", "open-access", "deletion", "memory",
    "keyspaces", "storage-quotas", "min-isr", "integrity", "overload", "connections", "key-service",
    "backups", "tiering", "mirrors", "queues", "write-back", "audit", "moves", "addresses", "replica-limit",
]  # fmt: skip
MIB = 1 << 20
PROXY_PASSWORD = "canary-in-a-setting"


@pytest.fixture(scope="module")
def faults(tmp_path_factory):
    return Faults(tmp_path_factory.mktemp("faults"))


@pytest.fixture(scope="module")
def healthy(make_module_cluster, faults):
    """Three nodes that require authentication; `shim` controls n2's disk and clock."""
    flags = ["--discovery-proxy", f"http://user:{PROXY_PASSWORD}@localhost"]
    cluster = make_module_cluster(3, secured=True, start=False, flags=flags)
    cluster.nodes[0].flags += ["--slow-request-threshold", "1ms"]
    shim = faults.install(cluster.nodes[1])
    tenants = with_admin_api(cluster)
    tenants.shim = shim
    return tenants


@pytest.fixture(scope="module")
def tenants(healthy):
    return healthy.degrade()


@pytest.fixture(scope="module")
def acme(tenants):
    account = tenants.create_tenant("acme")
    create_topic(account, "orders", 4, 2)
    return account


@contextmanager
def skewed_load(account):
    """Write to partition 2 of `orders`, and to the default keyspace."""
    producer, client, stop = Producer(account.kafka_config()), account.etcd(), threading.Event()

    def write():
        while not stop.wait(0.02):
            producer.produce("orders", bytes(5_000), partition=2)
            producer.flush(30)
            with suppress(grpc.RpcError):
                client.put(b"key", bytes(100))

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def test_a_healthy_cluster_passes_every_check(healthy):
    def passes():
        done = healthy.root.cli("doctor", *TOLERANT)
        return [line.split()[:2] for line in done.stdout.splitlines()]

    rows = wait_until(passes, "a healthy cluster", ignore=AssertionError)
    assert rows == [["CHECK", "STATUS"], *([name, "ok"] for name in CHECKS), [], [str(len(CHECKS)), "ok"]]


def test_a_node_down(tenants):
    expected = {
        "quorum": ("warning", "n3 is down; one more failure loses the quorum"),
        "replication": ("warning", "under-replicated"),
        "disk": ("ok", "(not checked: n3)"),
    }
    checks = wait_for_checks(tenants.admin, expected, TOLERANT)
    assert list(checks) == CHECKS
    assert "recovery.md#failed-node" in checks["quorum"]["fix"]


def test_only_admins_are_told(tenants, acme, tmp_path):
    admin, bob = tenants.certificate("acme/admin"), tenants.certificate("acme/bob")
    for account, words in ((admin, ["doctor"]), (admin, ["debug", "bundle"]), (bob, ["top"])):
        done = account.cli(*words, check=False, cwd=tmp_path)
        assert (done.returncode, done.stdout) == (77, ""), done.stderr
    assert tenants.cluster.cli("doctor", login=False, check=False).returncode == 77
    assert list(tmp_path.iterdir()) == []
    client = acme.etcd()
    collect = client.channel.unary_unary("/martlet.v1.Diagnostics/CollectReports")
    with pytest.raises(grpc.RpcError, match="permission denied"):
        collect(b"\n\x07traffic\n\x08settings", metadata=client.metadata, timeout=60)


def test_a_wrong_clock_few_descriptors_and_an_expiring_certificate(tenants):
    node = tenants.cluster.nodes[1]
    for new, old in zip(issue_between(tenants.cluster.ca, "old", -86_400, 3_000), node.identity, strict=True):
        shutil.copyfile(new, old)
    pid = node.process.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)

    def lower_limit():
        limit = len(list(Path(f"/proc/{pid}/fd").iterdir())) * 3 // 2
        resource.prlimit(pid, resource.RLIMIT_NOFILE, (limit, limits[1]))

    expected = {
        "clock-skew": ("warning", "ahead of n1"),
        "descriptors": ("warning", "open files"),
        "certificates": ("critical", f"n2: {node.identity.cert} expires in"),
    }
    tenants.shim.realtime_offset_ns = 20 * 10**9
    try:
        checks = wait_for_checks(tenants.admin, expected, before=lower_limit)
    finally:
        tenants.shim.realtime_offset_ns = 0
        resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)
    assert "n2: " in checks["descriptors"]["finding"]


def test_a_hanging_transaction(tenants, acme):
    create_topic(acme, "payments", 1, 2)
    config = {"transactional.id": "stuck", "transaction.timeout.ms": 900_000}
    producer = Producer(acme.kafka_config(config))
    producer.init_transactions(120)
    producer.begin_transaction()
    # The records' own time must not matter.
    producer.produce("payments", b"one", timestamp=1)
    assert producer.flush(120) == 0
    name, flags = "hanging-transactions", ("--max-transaction-idle", "100ms")
    wait_for_check(tenants.admin, name, "ok")
    check = wait_for_check(tenants.admin, name, "critical", "acme/payments/0 is blocked", flags)[name]
    assert "tenant acme" in check["fix"]
    assert check["fix"].endswith("abort --topic payments --partition 0 --start-offset 0")
    producer.abort_transaction(120)
    wait_for_check(tenants.admin, name, "ok", flags=flags)


def test_a_hot_partition_and_top(tenants, acme):
    def top(account):
        def attempt():
            report = json.loads(account.cli("top", "--interval", "500ms", "-o", "json").stdout)
            is_busy = report["partitions"] and report["keyspaces"][0]["bytes_in"] > 0
            return is_busy and report["missing_nodes"] == ["n3"] and report

        return wait_until(attempt, "traffic")

    create_topic(tenants.root, "others", 1, 2)
    produce(tenants.root, "others", [b"one"])
    with skewed_load(acme):
        flags = ("--min-hot-rate", "1KiB")
        wait_for_check(tenants.admin, "hot-partitions", "warning", "acme/orders/2 takes", flags)
        whole, own = top(tenants.admin), top(acme)
        wait_until(lambda: "acme/orders/2" in tenants.admin.cli("top", "--interval", "0.5").stdout, "a table")

    assert [tenant["name"] for tenant in whole["tenants"]] == ["acme", "default"]
    assert [node["name"] for node in whole["nodes"]] == ["n1", "n2"]
    assert (whole["partitions"][0]["topic"], whole["partitions"][0]["partition"]) == ("acme/orders", 2)
    assert whole["keyspaces"][0]["name"] == "acme/default"
    hot = whole["partitions"][0]
    assert 4_000 < hot["bytes_in"] / hot["requests"] < 6_500

    assert [tenant["name"] for tenant in own["tenants"]] == ["acme"]
    assert own["tenants"][0]["usage"]["keyspaces"] == 1
    assert [partition["topic"] for partition in own["partitions"]] == ["orders"]
    assert ([keyspace["name"] for keyspace in own["keyspaces"]], own["nodes"]) == (["default"], [])


def test_slow_syncs(tenants):
    client = tenants.root.etcd()

    def write():
        for _ in range(3):
            with suppress(grpc.RpcError):
                client.put(b"key", b"slow")

    def is_found():
        write()
        check = doctor(tenants.admin)["fsync"]
        return check["status"] in ("warning", "critical") and "n2: " in check["finding"]

    tenants.shim.sync_delay_ns = 150 * 10**6
    try:
        wait_until(is_found, "slow syncs", 180)
    finally:
        tenants.shim.sync_delay_ns = 0


def test_a_bundle(tenants, acme, tmp_path):
    acme.etcd().put(b"canary-key", b"canary-value")
    produce(acme, "orders", [(b"canary-key", b"canary-value")])

    def collect():
        done = tenants.root.cli("debug", "bundle", "-o", "json", cwd=tmp_path, check=False)
        result = json.loads(done.stdout)
        assert (done.returncode, result["complete"]) == (2, False)
        missing = [each["what"] for each in result["missing"] if "older event" not in each["what"]]
        return missing == ["n3"] and tmp_path / result["file"]

    path = wait_until(collect, "a bundle of n1 and n2")
    assert stat.S_IMODE(path.stat().st_mode) == 0o600
    assert run("tar", "-tzf", path).stderr == ""
    files = read_bundle(path)
    manifest = json.loads(files.pop("manifest.json"))
    assert manifest["files"] == sorted(files)
    assert {"what": "n3", "reason": "it is down or unreachable"} in manifest["missing"]
    per_node = ("groups.json", "host.json", "metrics.txt", "settings.json", "transactions.json")
    assert set(files) == {
        "doctor.json", "health.json", "members.json", "moves.json", "slow-requests.json", "timeline.jsonl",
        "traffic.json", *(f"nodes/{node}/{file}" for node in ("n1", "n2") for file in per_node),
    }  # fmt: skip
    assert [name for name, text in files.items() if "canary" in text or acme.password in text] == []

    events = [json.loads(line) for line in files["timeline.jsonl"].splitlines()]
    assert [event["time_ms"] for event in events] == sorted(event["time_ms"] for event in events)
    seen = {(event["node"], event["message"], event["fields"].get("peer_name")) for event in events}
    for node in ("n1", "n2"):
        assert {(node, "started", None), (node, "lost connection to peer", "n3")} <= seen
    assert any(event["fields"].get("group_name") == "acme/orders/0" for event in events)
    assert {request["node"] for request in json.loads(files["slow-requests.json"])} >= {"n1"}

    settings = {row["name"]: row for row in json.loads(files["nodes/n2/settings.json"])}
    assert settings["name"] == {"name": "name", "value": "n2", "origin": "flag --name"}
    assert settings["discovery-proxy"]["value"] == "[redacted]"
    control = json.loads(files["nodes/n2/groups.json"])[0]
    assert (control["name"], sorted(control["voters"])) == ("control group", ["n1", "n2", "n3"])
    assert "etcd_server_has_leader" in files["nodes/n2/metrics.txt"]

    before = path.read_bytes()
    done = tenants.root.cli("debug", "bundle", path, check=False)
    assert (done.returncode, "File exists" in done.stderr, path.read_bytes()) == (1, True, before)


def test_the_admin_api(tenants, acme, tmp_path):
    admin, own = AdminAPI.of(tenants.admin), AdminAPI.of(acme)
    for path in ("diagnostics", "events", "slow-requests", "debug-bundle"):
        assert own.status("GET", path) == 403
    [tenant] = wait_until(lambda: own.get("traffic", limit=1)["tenants"], "a sample")
    assert tenant["name"] == "acme"
    for path in ("events", "slow-requests"):
        items = wait_until(lambda path=path: admin.get(path, limit=2)["items"], path)
        assert len(items) == 2
        assert items[0]["time_ms"] >= items[1]["time_ms"]
    assert [check["name"] for check in admin.get("diagnostics")["checks"]] == CHECKS[1:]
    status, headers, data = admin.send("GET", "/api/v1/debug-bundle")
    assert (status, headers["Content-Type"]) == (200, "application/gzip")
    (tmp_path / "bundle").write_bytes(data)
    assert "doctor.json" in read_bundle(tmp_path / "bundle")


def test_no_quorum(tenants):
    tenants.cluster.nodes[1].kill()
    expected = {
        "quorum": ("critical", "n1 has no quorum: n2, n3 are down"),
        "replication": ("critical", "leaderless"),
        "disk": ("ok", "n1: "),
    }
    assert "recovery.md#lost-quorum" in wait_for_checks(tenants.admin, expected, TOLERANT)["quorum"]["fix"]


@pytest.mark.long
def test_a_disk_that_fills_up(make_cluster):
    cluster = make_cluster(1, start=False)
    use_small_disk(cluster.nodes[0], 48)
    cluster.start()
    checks = wait_for_check(cluster, "disk", "ok", "of 48.0 MiB free")
    assert checks["open-access"]["finding"] == "the node listens on loopback only"
    disk = small_disk(cluster.nodes[0])
    # The reserve is 9.6 MiB.
    for status, free, text in (("warning", 13 * MIB, "reserved"), ("critical", 6 * MIB, "rejected")):
        (disk / status).write_bytes(bytes(shutil.disk_usage(disk).free - free))
        wait_for_check(cluster, "disk", status, text)


def test_nothing_listens():
    done = run(MARTLET, "doctor", "-o", "json", "--endpoints", f"127.0.0.1:{free_port()}", check=False)
    [check] = parse_checks(done).values()
    assert (check["name"], check["status"]) == ("connection", "critical")
    assert "Connection refused" in check["finding"]


def test_a_machine_without_a_node(tmp_path, faults):
    def check(*flags, wrapper=(), env=None):
        command = [*wrapper, MARTLET, "doctor", "-o", "json", "--data-dir", data / "new" / "node", *flags]
        return parse_checks(run(*command, check=False, env=env))

    (data := tmp_path / "data").mkdir()
    checks = check(*TOLERANT)
    assert list(checks) == ["local-fsync", "local-disk", "local-descriptors"]
    assert checks["local-disk"]["status"] == "ok"
    assert checks["local-fsync"]["status"] == "ok" or "tmpfs" in checks["local-fsync"]["finding"]

    shim = faults.shim(tmp_path)
    shim.sync_delay_ns = 6 * 10**6
    limited = ["sh", "-c", 'ulimit -n 256 && exec "$@"', "sh"]
    checks = check("--max-fsync", "1ms", "--min-disk-free", "100", wrapper=limited, env=shim.environment)
    assert [check["status"] for check in checks.values()] == ["critical", "warning", "warning"]
    assert list(data.iterdir()) == []


@pytest.mark.parametrize(
    "words",
    [
        ["doctor", "--data-dir", Path(__file__)],
        ["doctor", "--data-dir", ""],
        ["doctor", "--max-fsync", "100"],
        ["doctor", "--min-disk-free", "nan"],
        ["doctor", "--min-hot-rate", "1M"],
        ["top", "--interval", "0"],
        ["top", "--limit", "0"],
        ["top", "--sort", "name"],
    ],
    ids=lambda words: words[1],
)
def test_invalid_options(words):
    done = run(MARTLET, *words, "--endpoints", f"127.0.0.1:{free_port()}", check=False)
    assert (done.returncode, done.stdout) == (64, "")
    assert words[1] in done.stderr
