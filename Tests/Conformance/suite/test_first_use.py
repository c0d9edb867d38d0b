"""What a new user meets first: the Redis port, the local node, denials, and Prometheus."""

import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest
import yaml

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.admin import with_admin_api
from harness.cache import add_listeners
from harness.kube import CHART, SET_IMAGE, program
from harness.network import Network
from harness.prometheus import Prometheus
from test_cli_errors import COMMANDS, EXTRA, FILES, options, required


@pytest.fixture
def network(tmp_path):
    with Network(tmp_path / "network.log") as network:
        yield network


@contextmanager
def dev_node(network, folder, *flags):
    (folder / "node.log").unlink(missing_ok=True)
    with Process(network.command(MARTLET, "start", "--dev", *flags, cwd=folder), folder / "node.log") as node:
        wait_until(lambda: "Ready." in node.log, "the banner")
        yield node


def test_every_deployment_with_a_kafka_port_has_a_redis_port():
    files = run("git", "ls-files", "Deploy", "Packaging", "Dockerfile", "compose.yaml", cwd=ROOT).stdout
    # KEDA's example is a Kafka client, and the chart's notes take the port from its helpers.
    texts = {name: (ROOT / name).read_text() for name in files.split() if not re.search("keda|NOTES", name)}
    serving = {name for name, text in texts.items() if re.search(r"\b9092\b", text)}
    assert len(serving) >= 10
    assert {name for name in serving if not re.search(r"\b6379\b", texts[name])} == set()


@pytest.mark.parametrize(
    ("values", "ports"),
    [
        ("replicas=3", [6379]),
        ("config.resp=", []),
        ("config.resp=0.0.0.0:7000", [7000]),
        ("allowInsecure=true,auth.enabled=false", []),
    ],
)
def test_the_chart_serves_redis_by_default_only_with_logins(values, ports):
    flags = SET_IMAGE, f"--set={values}", f"--kubeconfig={os.devnull}", "--show-only=templates/services.yaml"
    for service in yaml.safe_load_all(run(program("helm"), "template", "martlet", CHART, *flags).stdout):
        assert [port["port"] for port in service["spec"]["ports"] if port["name"] == "resp"] == ports


def test_a_dev_node_leaves_the_port_to_a_running_redis(network, tmp_path):
    with Process(
        network.command("redis-server", "--save", "", cwd=tmp_path), tmp_path / "redis.log"
    ) as redis:
        wait_until(lambda: "Ready to accept" in redis.log, "Redis")
        network.run("redis-cli", "set", "other", "value")
        network.run("redis-cli", "save")
        network.run("redis-cli", "del", "other")
        with dev_node(network, tmp_path) as node:
            assert "cannot listen on 127.0.0.1:6379" in node.log and "redis-cli" not in node.log
        named = network.run(
            MARTLET, "start", "--dev", "--resp=:6379", f"--data-dir={tmp_path}/d", check=False
        )
        assert named.returncode == 1 and "cannot listen on 127.0.0.1:6379" in named.stderr
        with dev_node(network, tmp_path, "--resp=:6380"):
            network.run(MARTLET, "cache", "import", tmp_path / "dump.rdb", "--yes")
            assert network.run("redis-cli", "-p", 6380, "get", "other").stdout == "value\n"
        assert network.run("redis-cli", "dbsize").stdout == "0\n"


def test_backups_are_read_from_the_local_node(network, tmp_path):
    with dev_node(network, tmp_path):
        backup = re.search(r"\d{8}-\d{6}-\w{8}", network.run(MARTLET, "backup", "create").stdout)[0]
        for command in ("list", "show latest", "verify latest"):
            done = network.run(MARTLET, "backup", *command.split())
            assert backup in done.stdout + done.stderr


@pytest.mark.long
def test_every_command_looks_for_the_local_node(network, tmp_path):
    """No node runs, so a command must fail as it does when it is given that node's address."""

    def exit_code(command, *flags):
        (folder := tmp_path / command).mkdir(exist_ok=True)
        (folder / "file").write_text(FILES.get(command, ""))
        words = [*command.split(), "--timeout=1", *flags, *required(command), *EXTRA.get(command, "").split()]
        env = {"MARTLET_CONTEXTS": str(folder / "contexts")}
        try:
            line = network.command(MARTLET, *words, cwd=folder)
            return run(*line, check=False, env=env, input="a\n", timeout=5).returncode
        except subprocess.TimeoutExpired:
            return "waits"

    def differs(command):
        plain = exit_code(command)
        return plain not in (69, "waits") and plain != exit_code(command, "--endpoints=127.0.0.1:2379")

    clients = [name for name in COMMANDS if {"--endpoints", "--context", "--timeout"} <= set(options(name))]
    assert len(clients) > 100
    assert exit_code("mirror status") == 69
    with ThreadPoolExecutor(4) as pool:
        assert [name for name, found in zip(clients, pool.map(differs, clients), strict=True) if found] == []


@pytest.fixture(scope="module")
def site(make_module_cluster):
    cluster = make_module_cluster(1, secured=True, start=False)
    add_listeners(cluster.nodes[0])
    return with_admin_api(cluster)


@pytest.mark.parametrize(
    "command",
    [
        "kv get key",
        "kv put key value",
        "kv del key",
        "produce -k key orders first",
        "consume orders --group=billing",
        "topic create other",
        "topic describe orders",
        "topic set orders retention.ms=-1",
        "keyspace create other",
        "query 'SELECT * FROM orders'",
        "acl list",
    ],
)
def test_a_denial_prints_the_grant_that_lifts_it(site, name, command):
    admin = site.create_tenant(name)
    admin.cli("topic", "create", "orders")
    user = site.create_user(f"{name}/bob")
    follow_hint(user.cli(*shlex.split(command), check=False), admin)
    site.sync()
    user.cli(*shlex.split(command))


def follow_hint(denied, admin):
    """Run the grants that a denied command printed."""
    assert denied.returncode == 77 and "the command needs" in denied.stderr, denied.stderr
    grants = re.search("can grant it: (.*)", denied.stderr)[1].split(" && ")
    for grant in grants:
        run(MARTLET, *shlex.split(grant)[1:], "--user", admin.login, env=admin.env)


@pytest.mark.parametrize(
    ("words", "text"),
    [
        (["kv", "get", "it's a@$key"], ""),
        (["kv", "del", "--prefix", "it", "--yes"], ""),
        (["kv", "txn"], 'value("a") = "1"\n\nput b 1\n\nget c1 c5\n\n'),
        (["query", "SELECT * FROM keys WHERE key = 'a'"], ""),
        (["bench", "kv", "--count=2", "--op=txn"], ""),
        (["bench", "kv", "--count=2", "--op=range", "--prepare"], ""),
    ],
)
def test_the_grant_for_keys_covers_no_others(site, name, words, text):
    admin = site.create_tenant(name)
    user = site.create_user(f"{name}/bob")
    follow_hint(user.cli(*words, input=text, check=False), admin)
    site.sync()
    user.cli(*words, input=text)
    assert user.cli("kv", "get", "secret", check=False).returncode == 77


@pytest.mark.parametrize(("op", "other"), [("produce", "consume"), ("consume", "produce")])
def test_the_grant_for_bench_stream_covers_one_operation(site, name, op, other):
    admin = site.create_tenant(name)
    admin.cli("topic", "create", "orders")
    user = site.create_user(f"{name}/bob")
    bench = "bench", "stream", "orders", "--count=1", "--op"
    admin.cli(*bench, "produce")
    follow_hint(user.cli(*bench, op, check=False), admin)
    site.sync()
    user.cli(*bench, op)
    follow_hint(user.cli(*bench, other, check=False), admin)


@pytest.mark.long
def test_the_grants_for_bench_run_cover_only_its_prefix(site, name, tmp_path):
    admin = site.create_tenant(name)
    user = site.create_user(f"{name}/bob")
    (file := tmp_path / "workload.yaml").write_text(
        "duration: 200ms\nrate: 50\noperations: {put: 1, produce: 1}\nkeys: {count: 5}\n"
        "topics:\n  - {name: events, partitions: 1, groups: 1}\n"
    )
    bench = "bench", "run", file, "--prefix=load"
    follow_hint(user.cli(*bench, check=False), admin)
    site.sync()
    user.cli(*bench)
    for words in (["kv", "put", "loader", "v"], ["topic", "create", "loader"]):
        assert user.cli(*words, check=False).returncode == 77


def test_a_denied_import_prints_the_grant_that_lifts_it(site, name, tmp_path):
    admin = site.create_tenant(name)
    user = site.create_user(f"{name}/bob")
    (file := tmp_path / "dump.rdb").write_bytes(b"REDIS0009\xfe\0\0\1k\1v\xff" + bytes(8))
    load = "cache", "import", file, "--skip-existing", "--yes", "--accept=unverified-file"
    follow_hint(user.cli(*load, check=False), admin)
    site.sync()
    wait_until(lambda: user.cli(*load, check=False).returncode == 0, "the import")
    assert user.cli("cache", "flush", "--yes", check=False).returncode == 77


@pytest.mark.parametrize(
    "words",
    [
        ["cache", "delete", "*"],
        ["consume", "*"],
        ["topic", "delete", "*", "--yes"],
        ["kv", "put", "a*", "v"],
        ["kv", "put", "s\nx", "v"],
    ],
)
def test_no_grant_is_printed_that_would_cover_more_than_the_name(site, name, words):
    site.create_tenant(name)
    denied = site.create_user(f"{name}/bob").cli(*words, check=False)
    assert denied.returncode != 0 and "acl add" not in denied.stderr, denied.stderr


@pytest.mark.long
def test_every_denied_command_prints_a_grant_that_lifts_it(site, tmp_path):
    site.root.cli("topic", "create", "a")
    site.root.cli("topic", "create", "gone")
    site.root.cli("topic", "delete", "gone", "--yes")
    clients = [name for name in COMMANDS if {"--endpoints", "--context", "--timeout"} <= set(options(name))]
    endless = ("bench", "join", "service run")
    lines = [
        [*name.split(), *required(name), *EXTRA.get(name, "").split()]
        for name in clients
        if not name.startswith(endless)
    ]
    nobody = site.create_user("nobody-at-all")
    for words in lines:
        done = nobody.cli(*words, input="", check=False, cwd=tmp_path)
        assert done.returncode != 77 or "martlet acl add" in done.stderr, (words, done.stderr)
    for number, line in enumerate([
        "lease list", "keyspace compact --yes", "alarm clear", "queue settings a", "schema config a",
        "queue settings a errors.deadletterqueue.topic.name=a", "schema config a --compatibility none",
        "cache keys", "cache flush --yes", "audit list", "user list", "cluster status", "cluster config list",
        "backup jobs", "trash restore gone --yes",
    ]):  # fmt: skip
        user = site.create_user(f"user{number}")
        site.root.cli("acl", "add", "--allow", user.login, "--operation", "describe", "--topic", "gone")
        follow_hint(user.cli(*line.split(), check=False), site.root)
        site.sync()
        assert user.cli(*line.split(), check=False).returncode != 77, line


@pytest.mark.long
def test_prometheus_scrapes_with_a_password(site):
    scraper = site.create_user("prometheus")

    def status(login):
        flags = "-so", os.devnull, "-w", "%{http_code}", "--cacert", site.cluster.ca.cert, "-u", login
        return run("curl", *flags, f"https://{scraper.address('etcd')}/metrics").stdout

    assert [status("prometheus:wrong"), status("nobody:wrong")] == ["401", "401"]
    assert status(f"prometheus:{scraper.password}") == "403"
    site.root.cli("acl", "add", "--allow", "prometheus", "--cluster", "--operation", "describe")
    site.sync()
    with Prometheus(scraper) as prometheus:
        wait_until(lambda: prometheus.query("up") == [1], "a scrape")
