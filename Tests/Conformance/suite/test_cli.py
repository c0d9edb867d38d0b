"""The client commands: contexts, output formats, confirmations, input files and connection errors."""

import json
import os
import pty
import select
import shlex
import stat
import subprocess
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness import (
    MARTLET,
    PASSWORD,
    USER,
    Authority,
    create_topic,
    free_port,
    produce,
    rpc,
    run,
    wait_until,
)
from harness.system import environment


def martlet(*words, env=None, **options):
    return run(MARTLET, *words, env={"MARTLET_PASSWORD": ""} | (env or {}), check=False, **options)


def as_json(cluster, *words):
    return json.loads(cluster.cli(*words, "-o", "json").stdout)


def assert_error(done, code, *fragments):
    assert (done.returncode, done.stdout) == (code, ""), done.stderr
    assert [line[:6] for line in done.stderr.splitlines()] == ["error:", "cause:", "fix:  "], done.stderr
    assert all(fragment in done.stderr for fragment in fragments), done.stderr
    assert "start --dev" not in done.stderr


def pipe(cluster, data, *words):
    """Run a command with bytes on standard input."""
    command = [str(word) for word in cluster.cli_command(*words)]
    env = environment({"MARTLET_PASSWORD": PASSWORD})
    return subprocess.run(command, input=data, capture_output=True, env=env, timeout=120)


def records(cluster, topic):
    return [json.loads(line) for line in cluster.cli("consume", topic, "-o", "json").stdout.splitlines()]


@contextmanager
def on_terminal(cluster, *words):
    """Yield the process, a function that waits for text on its terminal, and one that types a line."""
    controller, terminal = pty.openpty()
    command = [str(word) for word in cluster.cli_command(*words)]
    env = environment({"MARTLET_PASSWORD": PASSWORD, "TERM": "xterm"})
    process = subprocess.Popen(command, stdin=terminal, stdout=subprocess.PIPE, stderr=terminal, env=env)
    shown = bytearray()

    def has(text):
        if select.select([controller], [], [], 0)[0]:
            shown.extend(os.read(controller, 65536))
        return text.encode() in shown

    try:
        yield (
            process,
            lambda text: wait_until(lambda: has(text), repr(text)),
            lambda line: os.write(controller, line.encode() + b"\n"),
        )
    finally:
        process.kill()
        process.communicate()
        os.close(controller)
        os.close(terminal)


@pytest.fixture
def contexts(tmp_path):
    """Runs a command in a home directory of its own."""
    env = {"HOME": str(tmp_path), "XDG_CONFIG_HOME": "", "MARTLET_CONTEXTS": ""}
    return lambda *words, cwd=None, **more: martlet(*words, env=env | more, cwd=cwd)


def test_a_context_serves_both_ports(degraded, single, contexts, tmp_path, name):
    (tmp_path / "password").write_text(PASSWORD + "\r\n", encoding="utf-16")
    down_first = degraded.nodes[::-1]
    created = contexts(
        "context", "create", "prod", "--cacert", degraded.ca.cert, "--user", USER,
        "--etcd-endpoints", ",".join(node.etcd for node in down_first),
        "--kafka-endpoints", ",".join(node.kafka for node in down_first),
        "--password-file", "password", cwd=tmp_path,
    )  # fmt: skip
    assert created.returncode == 0, created.stderr
    file = tmp_path / ".config/martlet/contexts.yaml"
    assert stat.S_IMODE(file.stat().st_mode) == 0o600

    assert contexts("kv", "put", name, "v").stdout == "OK\n"
    assert degraded.etcdctl("get", name, "--print-value-only").stdout == "v\n"
    assert contexts("topic", "create", name, "-p", "2", "-r", "2", "--timeout", "30").returncode == 0
    assert contexts("produce", name, "-p", "1", "x", "--timeout", "30").returncode == 0
    assert contexts("consume", name, "-p", "1").stdout == "x\n"

    status = contexts("cluster", "status", "-o", "json")
    rows = {row["name"]: row for row in json.loads(status.stdout)}
    assert (status.returncode, rows["n3"]["role"]) == (2, "unreachable")
    assert all(rows[node.name]["broker_id"] == broker for broker, node in degraded.brokers().items())

    # The plaintext node has no such Kafka user, so a login would fail.
    other = contexts("topic", "list", "--endpoints", single.bootstrap)
    assert (other.returncode, "ignoring its cacert, user" in other.stderr) == (0, True)

    # The keyspace applies to keys, and not to commands about the whole cluster.
    assert contexts("keyspace", "create", name).returncode == 0
    assert contexts("context", "set", "--keyspace", name).returncode == 0
    assert contexts("kv", "put", "k", "v").stdout == "OK\n"
    assert degraded.etcd(keyspace=name).kv.Range(rpc.RangeRequest(key=b"k")).count == 1
    assert USER in contexts("user", "list").stdout


def test_managing_contexts(contexts, tmp_path):
    def create(number):
        return contexts("context", "create", f"c{number}", "--etcd-endpoints", f"localhost:{number}")

    with ThreadPoolExecutor() as pool:
        assert [done.returncode for done in pool.map(create, range(1, 6))] == [0] * 5
    assert len(json.loads(contexts("context", "list", "-o", "json").stdout)) == 5
    assert_error(create(1), 1, "already exists")

    link, target = tmp_path / ".config/martlet/contexts.yaml", tmp_path / "dotfile"
    link.rename(target)
    link.symlink_to(target)
    contexts("context", "use", "c2")
    assert link.is_symlink()
    assert contexts("context", "current").stdout == "c2\n"
    assert contexts("context", "current", MARTLET_CONTEXT="c3").stdout == "c3\n"
    shown = json.loads(contexts("context", "show", "-o", "json").stdout)
    assert shown == {"name": "c2", "current": True, "etcd_endpoints": ["localhost:2"]}
    contexts("context", "set", "--etcd-endpoints", unused := f"127.0.0.1:{free_port()}")
    assert_error(contexts("topic", "list"), 69, f"cannot connect to {unused}")
    assert_error(contexts("context", "set", "--etcd-endpoints", "nowhere"), 64, "nowhere:2379")

    assert contexts("context", "delete", "c2", "--dry-run").stdout == "would delete context c2\n"
    assert contexts("context", "delete", "c2").returncode == 0
    assert_error(contexts("context", "current"), 1, "no current context")


def test_connection_errors_name_their_cause(degraded, single, tmp_path):
    node, plain = degraded.nodes[0], single.nodes[0]
    ca, wrong_ca = ("--cacert", degraded.ca.cert), ("--cacert", Authority(tmp_path).cert)
    (tmp_path / "empty.pem").touch()
    cases = []
    for command, role, other, other_name in (
        (("kv", "get", "a"), "etcd", "kafka", "a Kafka port"),
        (("topic", "list"), "kafka", "etcd", "an etcd port"),
    ):
        secure = getattr(node, role)
        for flags, code, text in (
            ((secure,), 69, "requires TLS"),
            ((getattr(plain, role), *ca), 69, "does not use TLS"),
            ((secure, *wrong_ca), 69, "is not trusted"),
            ((f"127.0.0.1:{node.ports[role]}", *ca), 69, "is not valid for '127.0.0.1'"),
            ((secure, "--cacert", tmp_path / "empty.pem"), 64, "empty.pem"),
            ((getattr(plain, other), *ca), 69, other_name),
            ((getattr(node, other), *ca), 77, "requires a login"),
            ((node.http,), 69, "requires TLS"),
            ((f"127.0.0.1:{free_port()}",), 69, "Connection refused"),
            ((secure, *ca), 77, "requires a login"),
            ((secure, *ca, "--user", USER), 77, f"authentication failed for user {USER}"),
        ):
            cases.append(((*command, "--endpoints", *flags), code, text))
    with ThreadPoolExecutor(4) as pool:
        results = pool.map(lambda case: martlet(*case[0], env={"MARTLET_PASSWORD": "wrong"}), cases)
    for done, (_, code, text) in zip(results, cases, strict=True):
        assert_error(done, code, text)

    status = degraded.cli("cluster", "status", login=False, check=False)
    assert (status.returncode, status.stdout.count("unreachable")) == (77, 1)
    watch = degraded.cli("kv", "watch", "a", login=False, check=False)
    assert_error(watch, 77, "requires a login")


def test_client_certificate_errors(make_cluster, tmp_path):
    cluster = make_cluster(1, secured=True, client_certs=True)
    get = ("kv", "get", "a", "--endpoints", cluster.endpoints)
    assert_error(martlet(*get, "--cacert", cluster.ca.cert), 77, "requires a client certificate")
    cert, key = Authority(tmp_path).issue("stranger")
    rejected = martlet(*get, "--cacert", cluster.ca.cert, "--cert", cert, "--key", key)
    assert_error(rejected, 77, "rejected the client certificate")

    (folder := tmp_path / "authorities").mkdir()
    (folder / "ca.pem").write_bytes(Path(cluster.ca.cert).read_bytes())
    run("openssl", "rehash", folder)
    cert, key = cluster.client_identity
    assert martlet(*get, "--cacert", folder, "--cert", cert, "--key", key).returncode == 0


def test_an_unsecured_cluster_names_the_guide_to_its_admin_api(single):
    done = single.cli("backup", "create", check=False)
    assert_error(done, 77, "docs/operations/secure.md")
    assert "acl list" not in done.stderr
    assert_error(single.cli("flag", "list", check=False), 77, "docs/operations/secure.md")


def test_repeated_flags(single):
    unused = f"127.0.0.1:{free_port()}"
    done = martlet("kv", "get", "a", "--endpoints", single.endpoints, "--endpoints", unused)
    assert (done.returncode, done.stderr) == (0, "")
    done = single.cli("topic", "list", "-o", "yaml", "--output", "json")
    assert done.stderr == "warning: --output was given 2 times; using the last value\n"
    assert isinstance(json.loads(done.stdout), list)


def test_lease_ids(degraded, name):
    def attach(text):
        degraded.cli("kv", "put", name, "v", "--lease", text)
        return as_json(degraded, "kv", "get", name)["kvs"][0]["lease"]

    printed = degraded.etcdctl("lease", "grant", "600").stdout.split()[1]
    assert attach(printed) == attach(str(int(printed, 16))) == printed
    leases = degraded.etcd().lease
    leases.LeaseGrant(rpc.LeaseGrantRequest(ID=0x77, TTL=600))
    assert attach("0000000000000077") == "0000000000000077"
    leases.LeaseGrant(rpc.LeaseGrantRequest(ID=77, TTL=600))
    assert attach("0000000000000077") == attach("77") == "000000000000004d"


def test_the_empty_prefix(single, name):
    single.cli("keyspace", "create", name)
    for key in ("a", "é"):
        single.cli("kv", "put", key, "v", "--keyspace", name)
    everything = ("", "--prefix", "--keyspace", name)
    assert single.cli("kv", "get", *everything, "--keys-only").stdout == "a\né\n"
    assert_error(single.cli("kv", "del", *everything, check=False), 64, "--yes")
    assert single.cli("kv", "del", *everything, "--dry-run").stdout == "would delete 2 keys\n"
    assert single.cli("kv", "del", *everything, "--yes").stdout == "2\n"


@pytest.mark.long
def test_destructive_commands_preview_and_ask(degraded, name):
    degraded.cli("kv", "put", name, "v")
    degraded.cli("keyspace", "create", name)
    degraded.cli("user", "create", name, input="secret\n")
    create_topic(degraded, name, 1, 2)
    reset = ("group", "reset", name, "-t", name, "--to", "start")
    degraded.cli(*reset)
    commands = [
        (("cluster", "remove", "n3"), None),
        (("cluster", "replace", "n3", f"localhost:{free_port()}"), None),
        (("topic", "set", name, "retention.ms=1000000"), "y"),
        (("cluster", "config", "set", "log.retention.hours=100", "--accept=retention"), "y"),
        (reset, "y"),
        (("kv", "del", name), "y"),
        (("user", "delete", name), "yes"),
        (("keyspace", "drop", name), name),
        (("group", "delete", name), name),
        (("topic", "delete", name), name),
    ]
    for words, answer in commands:
        assert all(value is not True for value in as_json(degraded, *words, "--dry-run").values())
        for line, code in [("n", 1)] + ([(answer, 0)] if answer else []):
            with on_terminal(degraded, *words) as (process, expect, type_line):
                expect("to confirm: " if answer == name else "[y/N] ")
                type_line(line)
                assert process.wait(60) == code, words
                if words[0] == "kv" and code == 0:
                    assert process.stdout.read() == b"1\n"
    assert len(json.loads(degraded.etcdctl("member", "list", "-w", "json").stdout)["members"]) == 3
    for words in (("user", "delete"), ("keyspace", "drop"), ("group", "delete"), ("topic", "delete")):
        assert_error(degraded.cli(*words, name, "--dry-run", check=False), 1, name)


def test_the_dry_run_of_a_removal_checks_the_quorum(degraded):
    assert "no quorum" in degraded.cli("cluster", "remove", "n2", "--dry-run", check=False).stderr
    degraded.cli("cluster", "replace", "n2", f"localhost:{free_port()}", "--dry-run")


def test_progress_appears_only_on_a_terminal(single):
    bench = ("bench", "kv", "--rate", "10", "-o", "json", "--duration")
    with on_terminal(single, *bench, "60") as (_, expect, _):
        expect("running the benchmark")
    done = single.cli(*bench, "0.8")
    assert json.loads(done.stdout)["errors"] == 0
    assert done.stderr == ""
    assert "debug build" not in single.nodes[0].log


def test_structured_output(single, tmp_path, name):
    file = tmp_path / "snapshot"
    revision = as_json(single, "kv", "put", name, "v")["revision"]
    assert as_json(single, "snapshot", "save", file)["bytes"] == file.stat().st_size
    assert json.loads(martlet("snapshot", "status", file, "-o", "json").stdout)["revision"] == revision
    restored = martlet("snapshot", "restore", file, "--data-dir", tmp_path / "data", "-o", "yaml")
    assert f"revision: {revision}\n" in restored.stdout
    assert as_json(single, "cluster", "transfer-leader", "n1")["transferred"] is False
    assert json.loads(martlet("version", "-o", "json").stdout)["version"] in martlet("version").stdout
    with on_terminal(single, "kv", "watch", name, "--rev", revision, "-o", "json") as (process, _, _):
        assert select.select([process.stdout], [], [], 60)[0]
        event = json.loads(process.stdout.readline())
    assert (event["type"], event["value"], event["mod_revision"]) == ("PUT", "v", revision)


def test_control_characters_are_escaped(single, name):
    text, escaped = "a\nb\x1b[31m\x9b\u202e", r"a\nb\x1b[31m\u009b\u202e"
    create_topic(single, name, 1, 1)
    produce(single, name, [text.encode()])
    with closing(Consumer(single.kafka_config({"group.id": text}))) as consumer:
        consumer.commit(offsets=[TopicPartition(name, 0, 0)], asynchronous=False)
    single.cli("kv", "put", name, text)
    for words in (("group", "list"), ("group", "describe", text), ("consume", name), ("kv", "get", name)):
        assert escaped in single.cli(*words, "-o", "table").stdout
    assert text in [group["name"] for group in as_json(single, "group", "list")]
    assert_error(single.cli("group", "describe", text + "x", check=False), 1, escaped)
    assert r"b\x1b[31m" in martlet("version", "-o", text).stderr


def test_input_files_as_editors_save_them(degraded, name):
    create_topic(degraded, name, 1, 2)
    for flags, text in (
        (("--input", "json"), '{"key":"a","value":"é"}\r\n\r\n{"key":"b","value":""}'),
        (("--key-separator", r"\t"), "a\té\r\nb\t\r\n"),
    ):
        for encoding in ("utf-8-sig", "utf-16"):
            assert pipe(degraded, text.encode(encoding), "produce", name, *flags).returncode == 0
    assert [(r["key"], r["value"]) for r in records(degraded, name)] == [("a", "é"), ("b", "")] * 4

    raw = b"\xff\xfea\r\n\xef\xbb\xbf\r\n"
    pipe(degraded, raw, "produce", name, "--raw")
    assert pipe(degraded, b"", "consume", name, "--from", "8").stdout == raw

    assert pipe(degraded, "sécret\r\n".encode("utf-16"), "user", "create", name).returncode == 0
    degraded.raw_kafka(login=False).login(name, "sécret")


def test_an_invalid_line_stops_the_input_after_the_valid_ones(single, name):
    create_topic(single, name, 1, 1)
    lines = '{"value":"a"}\n\n{"key":"k","value":null}\n{"key":"a","payload":"b"}\n{"value":"c"}\n'
    done = single.cli("produce", name, "--input", "json", input=lines, check=False)
    assert_error(done, 64, "line 4: unknown field 'payload'", "2 records were written")
    assert [record["value"] for record in records(single, name)] == ["a", None]


def test_a_file_with_an_invalid_line_writes_nothing(single, name, tmp_path):
    create_topic(single, name, 1, 1)
    command = shlex.join(map(str, single.cli_command("produce", name, "--input", "json")))
    path, valid = tmp_path / "records.jsonl", '{"key":"k","value":"a"}\n' * 5000
    path.write_text(valid + '{"key":"k"}\n')
    assert_error(run("sh", "-c", f"{command} <{path}", check=False), 64, "line 5001: missing field 'value'")
    assert records(single, name) == []
    path.write_text("a line that the shell consumes\n" + valid)
    run("sh", "-c", f"(read line; {command}) <{path}")
    assert len(records(single, name)) == 5000


def test_options_before_the_command_and_unknown_options(single, name):
    martlet("--endpoints", single.bootstrap, "topic", "create", name, "--replication-factor", "1")
    listed = martlet(f"--endpoints={single.bootstrap}", "-o", "json", "topic", "list").stdout
    assert name in [topic["name"] for topic in json.loads(listed)]
    mistyped = single.cli("topic", "create", name, "--partition", "3", check=False)
    assert_error(mistyped, 64, "unknown option '--partition'", "'--partitions'")


@pytest.mark.long
def test_a_node_joins_a_cluster_whose_client_ports_have_another_ca(make_cluster):
    cluster = make_cluster(3, secured=True, start=False)
    peers = Authority(cluster.folder, "peers")

    def use_peer_ca(node):
        cert, key = peers.issue(f"peer-{node.name}")
        node.flags += ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-ca-file", peers.cert]

    for node in cluster.nodes:
        use_peer_ca(node)
    first, second, third = cluster.start().nodes
    duplicate = cluster.cli("cluster", "add", "--learner", f"http://{second.peer}", check=False)
    assert "Peer URLs already exists" in duplicate.stderr
    new = cluster.new_node()
    use_peer_ca(new)
    added = as_json(cluster, "cluster", "add", "--learner", new.peer)
    assert added["peer_url"] == f"https://{new.peer}"
    third.kill()
    first.wait_ready()

    new.start(wait=False)
    assert new.process.wait(60) == 1
    assert "give --join their peer addresses" in new.log
    words = added["start_command"].split()
    new.membership = words[words.index("--join") :][:2]
    new.start(wait=False)
    wait_until(lambda: cluster.cli("cluster", "promote", added["id"]), "the promotion", ignore=AssertionError)
    cluster.etcdctl("put", "key", "value", node=new)
