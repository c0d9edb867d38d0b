"""Stored text reaches a terminal and the log with its control characters escaped, and a pipe unchanged."""

import json
import os
import pty
import re
import select
import subprocess
from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness import create_topic, free_port, produce, wait_until
from harness.system import environment
from test_cli_errors import COMMANDS, options

# A window title, a cleared screen, a carriage return, the 8-bit CSI and a right-to-left override.
TEXT = "a\x1b]0;title\x07\x1b[2J\rb\x9b2J\u202ez"
CONTROL = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]")
# The progress line is the CLI's own.
OWN = re.compile("\r\x1b\\[K|\r(?=\n)")

# Commands that show stored text. `@` stands for it.
READERS = [
    "kv get @", "kv watch a --prefix --rev 1", "kv history @", "kv deleted a", "kv txn",
    "consume t", "consume t --format %k%s%h", "queue consume q t --ack release -n 1", "group list",
    "group describe @", "query select*from(t)", "cache get @", "cache keys", "flag get f", "flag evaluate f",
    "flag history", "schema get s", "acl list", "export",
]  # fmt: skip


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    flags = ["--log-level", "debug", "--admin-api", "anonymous", "--resp", f"127.0.0.1:{free_port()}"]
    cluster = make_module_cluster(1, flags=flags)
    for key in (TEXT, TEXT + "deleted"):
        cluster.cli("kv", "put", key, TEXT)
    cluster.cli("kv", "del", TEXT + "deleted")
    create_topic(cluster, "t", 1, 1)
    produce(cluster, "t", [(TEXT, TEXT)] * 9, headers=[(TEXT, TEXT)])
    with closing(Consumer(cluster.kafka_config({"group.id": TEXT, "client.id": TEXT}))) as consumer:
        consumer.commit(offsets=[TopicPartition("t", 0, 0)], asynchronous=False)
    cluster.cli("cache", "set", TEXT, TEXT)
    flags = {"flags": {"f": {"state": "ENABLED", "variants": {"on": TEXT}, "defaultVariant": "on"}}}
    cluster.cli("flag", "apply", "-f", "-", "-m", "a\u202ez", input=json.dumps(flags))
    schema = json.dumps({"type": "string", "description": TEXT})
    cluster.cli("schema", "register", "s", "-", "--type", "json", input=schema)
    cluster.cli("acl", "add", "--allow", "eve", "--operation", "read", "--group", TEXT + "other")
    return cluster


def on_terminal(cluster, words):
    """What a terminal receives until the command ends, or has shown the text and waits for more."""
    controller, terminal = pty.openpty()
    command = [str(word) for word in cluster.cli_command(*words)]
    streams = {"stdin": subprocess.PIPE, "stdout": terminal, "stderr": terminal}
    shown = bytearray()

    def has_ended():
        is_running = process.poll() is None
        while select.select([controller], [], [], 0)[0]:
            shown.extend(os.read(controller, 65536))
        return not is_running or ("watch" in words and b"2J" in shown and shown.endswith(b"\n"))

    with subprocess.Popen(command, env=environment({"TERM": "xterm"}), **streams) as process:
        try:
            process.stdin.write(b"\nget a --prefix\n\n\n")
            process.stdin.close()
            wait_until(has_ended, " ".join(words), interval=0.01)
            assert not process.returncode, shown
        finally:
            process.kill()
            os.close(controller)
            os.close(terminal)
    return OWN.sub("", shown.decode())


@pytest.mark.parametrize("line", READERS)
def test_a_terminal_gets_no_control_character(cluster, line):
    words = [TEXT if word == "@" else word for word in line.split()]
    command = next(name for name in COMMANDS if f"{line} ".startswith(f"{name} "))
    formats = [] if "--format" in words else options(command).get("--output", {}).get("allValues", [])
    screens = [on_terminal(cluster, words + flags) for flags in [[], *(["-o", each] for each in formats)]]
    assert [screen for screen in screens if CONTROL.search(screen)] == []
    assert any("202e" in screen.lower() for screen in screens), screens


@pytest.mark.parametrize("line", ["kv get @ --values-only", "consume t -n 1", "cache get @"])
def test_a_pipe_gets_the_exact_bytes(cluster, line):
    command = cluster.cli_command(*[TEXT if word == "@" else word for word in line.split()])
    piped = subprocess.run(command, env=environment(), capture_output=True, check=True, timeout=60).stdout
    assert piped.removesuffix(b"\n") == TEXT.encode()


def test_errors_and_the_log_have_no_control_character(cluster):
    done = cluster.cli("group", "describe", TEXT + "x", check=False)
    assert "\\x1b]0;title" in done.stderr and not CONTROL.search(done.stderr)
    assert not CONTROL.search(cluster.nodes[0].process.log_path.read_bytes().decode())
