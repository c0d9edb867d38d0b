"""`martlet bench`, workload files and `martlet plan`."""

import json
import signal
from collections import Counter
from types import SimpleNamespace

import pytest
from confluent_kafka import KafkaException

from harness import MARTLET, ROOT, Process, consume, create_topic, run, wait_until
from harness.kafka import ask_leader
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.tenants import Tenants

MIXED = """
duration: 3s
rate: 100
bursts: {rate: 250, every: 1500ms, length: 500ms}
connections: 2
operations: {put: 40, txn: 10, get: 25, range: 5, produce: 20}
keys:
  count: 50
  distribution: {type: hotspot, hot: 10%, traffic: 80%}
  value-size: {min: 3000, max: 5000}
  range-limit: 3
  watchers: 2
topics:
  - {name: events, partitions: 4, distribution: zipfian, value-size: 1000, batch-records: 5, groups: 1}
"""

# Another rate, mix, distribution and size, with deletes and without readers.
OTHER = """
duration: 2s
rate: 250
connections: 2
operations: {put: 35, get: 15, delete: 1, produce: 49}
keys: {count: 30, distribution: sequential, value-size: 6000}
topics:
  - {name: events, partitions: 2, value-size: 3000, batch-records: 2}
"""


def write(folder, text):
    path = folder / f"workload-{len(list(folder.glob('workload-*')))}.yaml"
    path.write_text(text)
    return path


def bench(account, workload, *flags, **options):
    # A node that is down comes first, as it may in a user's list.
    down = account.cluster.nodes[-1]
    ports = ["--endpoints", account.address("etcd", down), "--kafka-endpoints", account.bootstrap]
    return account.cli("bench", "run", workload, *ports, "--keyspace", "scratch", *flags, **options)


def plan(workload, result, *flags, **options):
    return run(MARTLET, "plan", workload, "--bench", result, *flags, **options)


def topics_and_groups(account, prefix):
    def names(admin):
        groups = admin.list_consumer_groups(request_timeout=30).result()
        if groups.errors:
            raise KafkaException(groups.errors[0])
        return [*admin.list_topics(timeout=30).topics, *(group.group_id for group in groups.valid)]

    return [name for name in ask_leader(account, names) if name.startswith(prefix)]


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """The usual degraded cluster, which also accepts OIDC tokens and has the keyspace `scratch`."""
    cluster = make_module_cluster(3, secured=True, start=False)
    key = SigningKey(cluster.folder, "ed", "EdDSA")
    (cluster.folder / "jwks.json").write_text(key_set(key))
    (cluster.folder / "token").write_text(key.token("root"))
    for node in cluster.nodes:
        node.flags += oidc_flags(cluster.folder / "jwks.json")
    tenants = Tenants(cluster)
    tenants.admin.cli("keyspace", "create", "scratch")
    return tenants.degrade()


@pytest.fixture(scope="module")
def measured(tenants, tmp_path_factory):
    """A run of MIXED with a password, whose data is kept."""
    folder = tmp_path_factory.mktemp("measured")
    workload, path = write(folder, MIXED), folder / "result.json"
    path.write_text(bench(tenants.root, workload, "--keep", "-o", "json").stdout)
    return SimpleNamespace(workload=workload, path=path, result=json.loads(path.read_text()))


def test_the_mix_and_the_distributions_arrive(tenants, measured):
    result, operations = measured.result, measured.result["operations"]
    done = {name: operation["completed"] for name, operation in operations.items()}
    repeated = sum(operation["retries"] for operation in operations.values())
    # 100 per second for two seconds, and 250 for one.
    assert (result["errors"], result["completed"]) == (0, pytest.approx(450, rel=0.15))
    shares = {name: count / result["completed"] for name, count in done.items()}
    assert shares == pytest.approx(dict(put=0.4, txn=0.1, get=0.25, range=0.05, produce=0.2), abs=0.06)

    keys = tenants.admin.etcd(keyspace="scratch").prefix(result["key_prefix"].encode())
    writes = [key.version - 1 for key in keys]
    assert len(keys) == 50 and {len(key.key) for key in keys} == {32}
    assert all(3000 <= len(key.value) <= 5000 for key in keys)
    assert 0 <= sum(writes) - done["put"] - done["txn"] <= repeated + 50
    assert sum(writes[:5]) / sum(writes) == pytest.approx(0.8, abs=0.12)

    records = consume(tenants.root, result["topic_prefix"] + "events")
    assert 0 <= len(records) - 5 * done["produce"] <= 5 * repeated
    assert {len(record.value()) for record in records} == {1000}
    partitions = Counter(record.partition() for record in records)
    assert [partitions[number] / len(records) for number in range(4)] == pytest.approx(
        [0.48, 0.24, 0.16, 0.12], abs=0.17
    )

    assert result["deliveries"]["watch"]["completed"] >= 2 * (done["put"] + done["txn"])
    assert result["deliveries"]["consume"]["completed"] >= 5 * done["produce"]
    for row in [*operations.values(), *result["deliveries"].values()]:
        assert 0 < row["latency_ms"]["p50"] <= row["latency_ms"]["p99"] <= row["latency_ms"]["max"]
    usage = {node["name"]: node["usage"] for node in result["nodes"]}
    assert usage.pop("n3") is None
    assert all(node["cpu_seconds"] > 0 and node["memory_bytes"] > 0 for node in usage.values())


def test_a_plan_predicts_the_bytes_of_another_load(tenants, measured, tmp_path):
    workload = write(tmp_path, OTHER)
    result = json.loads(bench(tenants.admin, workload, "-o", "json").stdout)
    planned = json.loads(plan(workload, measured.path, "--nodes", 3, "--after", "2s", "-o", "json").stdout)
    scenario = next(each for each in planned["scenarios"] if each["running_nodes"] == 2 and not each["burst"])
    predicted, usage = scenario["mean_node"], [node["usage"] for node in result["nodes"] if node["usage"]]
    # Totals do not depend on how fast the machine is.
    seconds = result["completed"] / 250
    for name in ("journal", "peer_received", "peer_sent", "client_received", "client_sent"):
        # The nodes also count what they queue for the one that is down, which a plan leaves out.
        counted = "peer_received" if name == "peer_sent" else name
        mean = sum(node[f"{counted}_bytes"] for node in usage) / 2
        assert predicted[f"{name}_bytes_per_second"] * seconds == pytest.approx(mean, rel=0.25), name
    assert predicted["record_bytes"] == pytest.approx(result["topic_bytes"] / 2, rel=0.2)
    preloaded = 30 * (32 + 6000 + 240)
    assert predicted["keyspace_bytes"] - preloaded == pytest.approx(result["keyspace_growth_bytes"], rel=0.2)
    warnings = " ".join(planned["warnings"])
    assert "the mix differs" in warnings and "only 2 of 3 nodes" in warnings

    # The second run has deleted its own data, and nothing of the first.
    etcd = tenants.admin.etcd(keyspace="scratch")
    assert not etcd.prefix(result["key_prefix"].encode())
    assert len(etcd.prefix(measured.result["key_prefix"].encode())) == 50
    wait_until(lambda: not topics_and_groups(tenants.root, result["topic_prefix"]), "the topic to be deleted")
    assert len(topics_and_groups(tenants.root, measured.result["topic_prefix"])) == 2


def test_plans_of_the_examples_and_bad_input(measured, tmp_path):
    examples = sorted((ROOT / "Deploy" / "workloads").glob("*.yaml"))
    assert examples
    for example in examples:
        assert "Limiting resource: " in plan(example, measured.path, check=False).stdout
    huge = write(tmp_path, "rate: 10\noperations: {put: 1}\nkeys: {count: 1_000_000_000}")
    done = plan(huge, measured.path, check=False)
    assert done.returncode == 1 and "more nodes do not divide a keyspace" in done.stdout

    typo = write(tmp_path, "operations: {put: 1}\nkeys:\n  cuont: 5\n")
    for done, message in [
        (plan(typo, measured.path, check=False), f"{typo}:3: unknown field 'keys.cuont'"),
        (plan(measured.workload, measured.workload, check=False), "is not a benchmark result"),
        (plan(write(tmp_path, "operations: {put: 1}"), measured.path, check=False), "has no rate"),
        (plan(measured.workload, measured.path, "--nodes", 2, check=False), "--nodes 2 is too few"),
    ]:
        assert done.returncode == 64 and message in done.stderr, done.stderr


def test_a_tenant_measures_through_the_http_ports(tenants, tmp_path):
    acme = tenants.create_tenant("acme")
    workload = write(tmp_path, "duration: 200ms\nconcurrency: 2\noperations: {put: 1}\nkeys: {count: 5}")
    done = acme.cli("bench", "run", workload)
    assert "closed loop" in done.stdout and "HTTP 403" in done.stderr and "--metrics" in done.stderr
    ports = ",".join(node.http for node in tenants.cluster.nodes)
    result = json.loads(acme.cli("bench", "run", workload, "--metrics", ports, "-o", "json").stdout)
    assert [bool(node["usage"]) for node in result["nodes"]] == [True, True, False]
    assert not acme.etcd().prefix(b"bench/")
    assert tenants.certificate("acme/nobody").cli("bench", "run", workload, check=False).returncode == 77


def test_passwords_certificates_tokens_and_contexts(tenants, tmp_path, name):
    cluster, root = tenants.cluster, tenants.root
    kv = ("bench", "kv", "--count", 6, "--connections", 2, "-o", "json")
    for account in (root, tenants.admin):
        assert json.loads(account.cli(*kv, "--keyspace", "scratch").stdout)["answered"] == 6

    env = {"MARTLET_CONTEXTS": str(tmp_path / "contexts")}
    settings = ["--etcd-endpoints", root.endpoints, "--cacert", cluster.ca.cert, "--keyspace", "scratch"]
    settings += ["--kafka-endpoints", root.bootstrap]
    run(MARTLET, "context", "create", "test", *settings, env=env)
    command = (MARTLET, *kv, "--context", "test", "--timeout", 30)
    assert run(*command, env=env, check=False).returncode == 77
    token = ("--token-file", cluster.folder / "token")
    run(*command, *token, env=env)
    assert [key.version for key in tenants.admin.etcd(keyspace="scratch").prefix(b"bench/0")] == [18]
    workload = write(tmp_path, OTHER.replace("2s", "200ms"))
    done = run(MARTLET, "bench", "run", workload, *command[-4:], *token, "-o", "json", env=env)
    assert sum(bool(node["usage"]) for node in json.loads(done.stdout)["nodes"]) == 2

    create_topic(root, name)
    for account in (root, tenants.admin):
        account.cli("bench", "stream", name, "--count", 8, "--batch-records", 4)
    assert len(consume(root, name)) >= 16


@pytest.mark.long
def test_a_run_survives_the_leader_and_cleans_up_after_a_signal(make_cluster, tmp_path):
    cluster = make_cluster(3)
    # With a connection to every node, one of them breaks.
    text = MIXED.replace("duration: 3s", "duration: 10m").replace("connections: 2", "connections: 3")
    workload = write(tmp_path, text)
    command = cluster.cli_command("bench", "run", workload, "--brokers", cluster.bootstrap, "-o", "json")
    leader = cluster.leader()
    survivor = next(node for node in cluster.nodes if node is not leader)

    def wait_for_puts(count):
        wait_until(lambda: survivor.metric("etcd_mvcc_put_total") > count, "the benchmark's puts")

    with (tmp_path / "out").open("w") as out, Process(command, tmp_path / "log", stdout=out) as process:
        wait_for_puts(130)
        leader.kill()
        wait_for_puts(survivor.metric("etcd_mvcc_put_total") + 60)
        assert process.stop(signal.SIGINT, timeout=120) == 0, process.log + (tmp_path / "out").read_text()
    result = json.loads((tmp_path / "out").read_text())
    # The client may fail over without a retry of the benchmark's own, so their number says nothing.
    assert result["errors"] == 0
    assert [node["name"] for node in result["nodes"] if not node["usage"]] == [leader.name]
    assert not cluster.etcd().prefix(b"bench/")
    cluster.wait_for_brokers()
    wait_until(lambda: not topics_and_groups(cluster, "bench-"), "the clean-up", ignore=KafkaException)


def test_a_signal_during_the_setup_gives_no_result(tenants, tmp_path):
    workload = write(tmp_path, "operations: {put: 1}\nkeys: {count: 1_000_000}")
    flags = tenants.admin.connection_flags("etcd")
    etcd = tenants.admin.etcd()
    with Process([MARTLET, "bench", "run", workload, *flags], tmp_path / "log") as process:
        wait_until(lambda: etcd.prefix(b"bench/", limit=1), "the first keys")
        assert process.stop(signal.SIGINT, timeout=120) == 130, process.log
        assert "there is no result" in process.log
    assert not etcd.prefix(b"bench/")
