"""The client commands with unwritable output, unreadable input, and arguments that are not UTF-8."""

import json
import os
import subprocess

import pytest

from harness import MARTLET, create_topic, produce, run, wait_until
from harness.cache import add_listeners
from harness.system import environment

DATA = b"caf\xe9 \xc3\xa9\xff"
ROLES = {"kv": "etcd", "cache": "http", "service": "http", "flag": "http"}

# Without a redirection, standard output is a pipe that has no reader.
broken_outputs = pytest.mark.parametrize(("redirection", "code"), [(">/dev/full", 1), (">&-", 1), ("", 141)])


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    cluster = make_module_cluster(1, start=False, flags=["--admin-api", "anonymous"])
    add_listeners(cluster.nodes[0])
    cluster.start()
    return cluster


def martlet(cluster, *words, redirection="", stdout=subprocess.PIPE):
    port = cluster.nodes[0].ports[ROLES.get(words[0], "kafka")]
    flags = [] if "version" in words else ["--endpoints", f"{cluster.host}:{port}", "--timeout", "30"]
    command = ["sh", "-c", f'"$@" {redirection}; exit $?', "sh", cluster.binary, *flags, *words]
    command = ["timeout", "-s", "KILL", "60", *command]
    env = environment({"DATA": os.fsdecode(DATA)})
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE, env=env)


def output(cluster, *words):
    done = martlet(cluster, *words)
    assert done.returncode == 0, done.stderr
    return done.stdout


def assert_unwritten(cluster, redirection, code, *words):
    reader, writer = os.pipe()
    os.close(reader)
    with open(writer, "wb") as pipe:
        done = martlet(cluster, *words, redirection=redirection, stdout=pipe)
    assert done.returncode == code, (words, done.stderr)
    assert b"cannot write to standard output" in done.stderr if code == 1 else not done.stderr


@broken_outputs
@pytest.mark.long
def test_unwritten_records_stay_in_their_group_and_queue(cluster, name, redirection, code):
    create_topic(cluster, name, 1)
    produce(cluster, name, [b"record"] * 20)
    for words in ["consume", name], ["query", "SELECT 1", "-o", "csv"]:
        assert_unwritten(cluster, redirection, code if redirection else 0, *words)
    assert_unwritten(cluster, redirection, code, "consume", name, "--group", name)
    assert output(cluster, "consume", name, "--group", name) == b"record\n" * 20

    output(cluster, "queue", "reset", f"q{name}", "--topic", name, "--to", "start")
    take = ["queue", "consume", f"q{name}", name, "--follow", "-n", "20", "-o", "json"]
    assert_unwritten(cluster, redirection, code, *take)
    counts = [json.loads(line)["delivery_count"] for line in output(cluster, *take).splitlines()]
    assert sorted(counts) == [1] * 19 + [2]


@broken_outputs
def test_unwritten_output_fails_any_command(cluster, redirection, code):
    output(cluster, "kv", "put", "large", "x" * 20_000)
    for words in (
        ["version"],
        ["version", "--help"],
        ["kv", "get", "large"],
        ["kv", "get", "large", "-o", "json"],
        ["kv", "watch", "large", "--rev", "1"],
        ["service", "watch", "web"],
        ["flag", "watch"],
    ):
        assert_unwritten(cluster, redirection, code, *words)


@pytest.mark.parametrize("redirection", ["</", "<&-"])
def test_a_read_error_is_not_the_end_of_input(cluster, name, redirection):
    create_topic(cluster, name, 1)
    for words in (["produce", name], ["query", "-"]):
        done = martlet(cluster, *words, redirection=redirection)
        assert done.returncode == 64 and b"cannot read standard input" in done.stderr, done.stderr


def test_keys_and_values_keep_their_bytes(cluster):
    for key in (DATA, DATA + b"\xff", DATA[:-2] + b"\xaa", b"\xff\xff"):
        output(cluster, "kv", "put", key, DATA)
    assert output(cluster, "kv", "get", DATA) == (DATA + b"\n") * 2
    assert output(cluster, "kv", "del", DATA, "--prefix") == b"2\n"
    assert output(cluster, "kv", "get", b"\xff", "--prefix", "--keys-only") == b"\xff\xff\n"

    wait_until(lambda: martlet(cluster, "cache", "set", DATA, DATA).returncode == 0, "the cache")
    assert output(cluster, "cache", "keys").decode() == "caf\\xe9 é\\xff\n"
    assert output(cluster, "cache", "get", DATA) == DATA + b"\n"
    assert output(cluster, "cache", "delete", DATA) == b"deleted 1 key\n"


def test_records_keep_their_bytes(cluster, name):
    create_topic(cluster, name, 1)
    output(cluster, "produce", name, DATA, b"--record-key=\xfe", "-H", b"\xfd=\xfc")
    output(cluster, "produce", name, b"\xe9\xa7v", "--key-separator", b"\xa7")
    printed = output(cluster, "consume", name, "--format", b"%k\xb7%v %h\\0ab")
    assert printed == b"\xfe\xb7" + DATA + b" \xfd=\xfc\0ab\xe9\xb7v \0ab"


def test_a_child_gets_its_arguments_and_environment_unchanged(cluster):
    child = ["sh", "-c", 'printf %s "$0$DATA"', DATA]
    assert output(cluster, "service", "run", "child", "--address", "127.0.0.1:1", "--", *child) == DATA * 2


def test_other_arguments_must_be_text(cluster):
    for words in (
        [DATA],
        ["topic", "create", DATA],
        ["produce", DATA, DATA],
        ["consume", "t", "--group", DATA],
        ["kv", "put", "k", DATA, b"--cacert=" + DATA],
    ):
        done = martlet(cluster, *words)
        assert done.returncode == 64 and b"\\xff' is not valid UTF-8" in done.stderr, done.stderr


@pytest.mark.parametrize("variable", ["MARTLET_DATA_DIR", "ETCD_DATA_DIR"])
def test_a_variable_that_is_not_utf8_is_reported(variable):
    done = run(MARTLET, "config", "show", env={variable: os.fsdecode(DATA)}, check=False)
    assert f"{variable} is not valid UTF-8" in done.stderr


def test_a_password_that_is_not_utf8_is_rejected(cluster):
    words = ["kv", "get", "a", "--user", "bob", "--endpoints", cluster.nodes[0].etcd]
    done = run(MARTLET, *words, env={"MARTLET_PASSWORD": os.fsdecode(DATA)}, check=False)
    assert "password is not valid UTF-8" in done.stderr
