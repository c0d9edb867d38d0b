"""Every command reports each common mistake as error, cause and fix, with the documented exit code.

The cases come from the binary's command table. One command of each group runs by default.
"""

import json
import re
import socket

import pytest

from harness import MARTLET, ROOT, run
from harness.mock_http import MockServer

USAGE, UNAVAILABLE = 64, 69


def leaves(command, path=()):
    for child in command.get("subcommands", []):
        yield from leaves(child, (*path, child["commandName"]))
    if not command.get("subcommands") and path != ("help",):
        yield " ".join(path), command["arguments"]


COMMANDS = dict(leaves(json.loads(run(MARTLET, "--experimental-dump-help").stdout)["command"]))
SAMPLED = {"start", "kv txn", "topic delete", "cluster drain", "backup show", "flag get", "mirror status"}

FILES = {
    "apply": "tenants: []",
    "diff": "tenants: []",
    "flag apply": '{"flags": {}}',
    "service policy set": '{"dns": true}',
    "cache import": "REDIS0009\xff" + "\0" * 8,
    "schema register": '"string"',
    "schema check": '"string"',
    "schema import": '{"subject": "a", "version": 1, "id": 1, "schema": "\\"string\\""}',
}
# Valid values of required arguments, by their names; others take "1".
VALUES = {
    "file": "file", "name": "a", "first-last": "1-2", "host:port": "127.0.0.1:1", "peer": "127.0.0.1:1",
    "host:port,...": "127.0.0.1:1", "name=value": "write-rate=1MB", "settings": "a=1",
    "sql": "select * from a",
}  # fmt: skip
# What a command needs beyond its grammar before it connects.
EXTRA = {
    "kv put": "1",
    "keyspace set": "--replicas 3",
    "topic set": "a=1",
    "produce": "1",
    "user set-group": "a",
    "tenant update": "--admin a",
    "acl add": "--allow a --producer --topic a",
    "acl remove": "--allow a",
    "cluster secure": "--status",
    "trash purge": "--all",
    "schema get": "a",
    "schema register": "--type avro",
    "schema check": "--type avro",
}
# Arguments that replace the required ones.
ARGUMENTS = {"quota remove": ["write-rate"], "bench run": [ROOT / "Deploy/workloads/coordination.yaml"]}
WITHOUT_CONNECTION_ERROR = {
    "service run": "waits for the cluster",
    "mirror run": "waits for the clusters",
    "doctor": "reports it as a failed check",
    "object-store recover": "connects only after it has found the topic in a store",
}
INPUT = {"kv txn": "\n\n\n"}


def spelling(argument):
    name = argument["preferredName"]
    return ("--" if name["kind"] == "long" else "-") + name["name"]


def options(command):
    return {spelling(each): each for each in COMMANDS[command] if each["kind"] == "option"}


def required(command):
    words = []
    for argument in COMMANDS[command]:
        if not argument["isOptional"]:
            words += [spelling(argument)] if argument["kind"] == "option" else []
            words += argument.get("allValues", [VALUES.get(argument["valueName"], "1")])[:1]
    return ARGUMENTS.get(command, words)


def mistakes(command):
    """Yield each mistake that the command allows: its name, its words, and a part of its message."""
    declared = options(command)
    yield "unknown-flag", [*required(command), "--no-such-flag"], "no-such-flag"
    if required(command):
        yield "missing-argument", [], "missing expected argument"
    if option := next(iter(declared), None):
        yield "missing-value", [*required(command), option], option.lstrip("-")
    if option := next((each for each in ("--output", "--timeout") if each in declared), None):
        yield "bad-value", [*required(command), option, "no\nvalue"], "no\\nvalue"
    connects = "--timeout" in declared and any(each.endswith("endpoints") for each in declared)
    if connects and command not in WITHOUT_CONNECTION_ERROR:
        yield "unreachable", [*required(command), *EXTRA.get(command, "").split()], "127.0.0.1"


def cases():
    for command in COMMANDS:
        marks = [] if command in SAMPLED else [pytest.mark.long]
        for mistake, words, fragment in mistakes(command):
            name = f"{command.replace(' ', '-')}-{mistake}"
            yield pytest.param(command, mistake, words, fragment, marks=marks, id=name)


@pytest.fixture(scope="module")
def closed_port():
    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{reserved.getsockname()[1]}"


@pytest.mark.parametrize(("command", "mistake", "words", "fragment"), list(cases()))
def test_an_error_has_one_style(command, mistake, words, fragment, closed_port, tmp_path):
    if command in FILES:
        (tmp_path / "file").write_text(FILES[command], encoding="latin-1")
    if mistake == "unreachable":
        declared = options(command)
        names = [each for each in declared if each.endswith("endpoints")]
        words = [*words, *(f"{each}={closed_port}" for each in names), "--timeout=1"]
    done = run(
        MARTLET, *command.split(), *words, check=False, cwd=tmp_path, input=INPUT.get(command, "a\n"),
        env={"MARTLET_ENDPOINTS": closed_port}, timeout=30,
    )  # fmt: skip
    assert (done.returncode, done.stdout) == (UNAVAILABLE if mistake == "unreachable" else USAGE, ""), done
    lines = [line for line in done.stderr.splitlines() if not re.match(r"note: |(\S+ )?warning\b", line)]
    assert [line[:7] for line in lines] == ["error: ", "cause: ", "fix:   "], done.stderr
    assert all(line[7:].strip() and not line.endswith(".") for line in lines), done.stderr
    assert not lines[0][7].isupper() and fragment in done.stderr, done.stderr


@pytest.mark.parametrize(("outcome", "code"), [("unknown", 124), ("not_executed", UNAVAILABLE)])
def test_a_change_that_may_have_been_made_is_not_a_plain_failure(outcome, code):
    def answer(request):
        request.protocol_version, request.close_connection = "HTTP/1.1", False
        if request.path.endswith("/session"):
            return 200, {"state": "anonymous", "login_methods": [], "node": "n1", "version": "9.0.0"}
        return 503, {"code": "unavailable", "message": "request timed out", "outcome": outcome}

    with MockServer(answer) as node:
        for command, expected in [
            ("cache set k v", code),
            ("backup create", code),
            ("cache get k", UNAVAILABLE),
        ]:
            done = run(MARTLET, *command.split(), "--endpoints", node.url, check=False)
            assert "request timed out" in done.stderr
            assert (done.returncode, "may still be applied" in done.stderr) == (expected, expected == 124), (
                command
            )
