"""Topics, records and groups on the command line, held beside kcat, which reads and writes the same."""

import json
import signal
import subprocess
import threading
import time
from pathlib import Path

from programs import PYTHON
from harness import MARTLET, free_address
from harness.scenarios import launch
from kcat import kcat

MEMBER = Path(__file__).with_name("member_client.py")


def compare(checks, kafka, run, refused):
    """`run` and `refused` are those of command_line.py."""

    def martlet(*words, given=b""):
        return run(*words, "--endpoints", kafka, given=given)

    def equal(name, outcome, wanted, note=""):
        checks.check(f"command line, {name}", outcome == (wanted, note, 0), outcome)

    _topics(checks, martlet, refused, equal)
    _records(checks, martlet, refused, equal, kafka)
    _groups(checks, martlet, refused, equal, kafka)
    equal("a topic is deleted", martlet("topic", "delete", "copy"), b"deleted topic copy\n",
          f"note: to undo this, see 'martlet trash list --endpoints {kafka}'\n")
    refused(checks, "and gone", martlet("topic", "describe", "copy"), "there is no topic 'copy'", 1)
    refused(checks, "no node of Kafka's", run("topic", "list", "--endpoints", free_address()),
            "cannot connect to", 69)


def _topics(checks, martlet, refused, equal):
    create = ["topic", "create", "orders", "--partitions", "3"]
    equal("a topic could be created", martlet(*create, "--dry-run"), b"topic orders could be created\n")
    equal("a topic is created", martlet(*create, "--set", "retention.ms=3600000"),
          b"created topic orders: 3 partitions on 1 node each\n")
    refused(checks, "a topic twice", martlet(*create), "topic 'orders' already exists", 1)
    refused(checks, "a misspelt setting", martlet("topic", "create", "x", "--set", "retention.m=1"),
            "'retention.m' is not a topic setting: did you mean 'retention.ms'?", 1)
    refused(checks, "a misspelt topic", martlet("topic", "describe", "ordres"),
            "there is no topic 'ordres'", 1, "martlet topic describe orders")
    refused(checks, "a misspelt verb", martlet("topic", "lsit"), "'martlet topic lsit'", 64, "list")
    # Both verbs take settings with --set and without.
    equal("a topic is changed by --set", martlet("topic", "alter", "orders", "--set", "retention.ms=7200000"),
          b"changed topic orders\n")
    equal("a topic could have settings", martlet("topic", "create", "x", "retention.ms=1", "--dry-run"),
          b"topic x could be created\n")
    equal("a topic is changed", martlet("topic", "set", "orders", "retention.ms=", "--partitions", "4"),
          b"changed topic orders\n")
    equal("a change is told as YAML", martlet("topic", "alter", "orders", "retention.ms=", "-o", "yaml"),
          b"name: orders\nchanged: true\n")
    preview = json.loads(martlet("topic", "delete", "orders", "--dry-run", "-o", "json")[0])
    checks.equal("command line, a dry run has its plan", preview.pop("plan")["action"], "delete topic orders")
    checks.equal("command line, a deletion is told as JSON", preview,
                 {"name": "orders", "deleted": False, "partitions": 4, "records": 0})
    listed = json.loads(martlet("topic", "list", "-o", "json")[0])
    checks.equal("command line, topics are listed",
                 [(each["name"], each["partitions"]) for each in listed], [("orders", 4)])
    described = json.loads(martlet("topic", "describe", "orders", "-o", "json")[0])
    settings = {each["name"]: each["is_default"] for each in described["settings"]}
    checks.check("command line, a topic is described", settings.get("retention.ms") is True, described)


def _records(checks, martlet, refused, equal, kafka):
    lines = b"".join(b"k%d:value %d\n" % (number % 50, number) for number in range(1000))
    equal("lines become records", martlet("produce", "orders", "--key-separator", ":", given=lines),
          b"wrote 1000 records to orders, 4 partitions\n")
    _, read, _ = kcat(kafka, "-C", "-t", "orders", "-e", "-q", "-f", "%k:%s\n")
    checks.equal("command line, kcat reads them",
                 sorted(read.splitlines()), sorted(lines.decode().splitlines()))
    # Of one key all in one partition, in their order; Java's clients choose the same.
    consumed = martlet("consume", "orders", "--format", r"%p %k:%v\n")[0].splitlines()
    places = {}
    for line in consumed:
        partition, record = line.split(b" ", 1)
        key, value = record.split(b":")
        places.setdefault(key, []).append((partition, int(value.split()[1])))
    checks.check("command line, records of a key keep their order", len(consumed) == 1000 and all(
        len({partition for partition, _ in found}) == 1 and found == sorted(found, key=lambda f: f[1])
        for found in places.values()), places)
    martlet("topic", "create", "copy")
    kcat(kafka, "-P", "-t", "copy", "-k", "a", "-H", "h=1", stdin=b"from kcat\n")
    record = json.loads(martlet("consume", "copy", "-o", "json")[0])
    checks.equal("command line, what kcat writes is read",
                 (record["key"], record["value"], record["headers"], record["offset"]),
                 ("a", "from kcat", [{"name": "h", "value": "1"}], 0))
    everything = martlet("consume", "orders", "-o", "json")[0]
    equal("what is consumed can be produced", martlet("produce", "copy", "--input", "json", given=everything),
          b"wrote 1000 records to copy, 1 partition\n")
    for codec in ("gzip", "snappy", "lz4", "zstd"):
        martlet("topic", "create", codec)
        martlet("produce", codec, "--compression", codec, given=lines)
        _, read, _ = kcat(kafka, "-C", "-t", codec, "-e", "-q", "-f", "%s\\n")
        checks.equal(f"command line, what is compressed by {codec} is read by kcat", read.encode(), lines)
        kcat(kafka, "-P", "-t", codec, "-z", codec, stdin=lines)
        outcome = martlet("consume", codec, "--from", "1000")
        checks.equal("command line, and what kcat compresses is read", outcome, (lines, "", 0))
        martlet("topic", "delete", codec)
    equal("arguments are records", martlet("produce", "copy", "one", "two"),
          b"wrote 2 records to copy, 1 partition\n")
    equal("the last ones", martlet("consume", "copy", "--from", "-2"), b"one\ntwo\n")
    equal("some from a place on", martlet("consume", "copy", "--from", "1001", "-n", "1"), b"one\n")
    equal("those of a time to come", martlet("consume", "copy", "--from", "2100-01-01"), b"")
    refused(checks, "a record too large", martlet("produce", "copy", given=b"x" * 2_000_000),
            "1 record rejected", 1)
    refused(checks, "a misspelt topic to read", martlet("consume", "cpoy"), "no topic 'cpoy'", 1, "copy")
    refused(checks, "a line that is no record", martlet("produce", "copy", "--input", "json", given=b"x\n"),
            "line 1: not a JSON object", 64)


def _groups(checks, martlet, refused, equal, kafka):
    consume = ["consume", "copy", "--group", "g1", "--format", "%o\\n"]
    first = martlet(*consume, "-n", "1000")
    second = martlet(*consume)
    checks.equal("command line, a group goes on where it was", (
        first[0].split(), second[0].split()),
        ([b"%d" % n for n in range(1000)], [b"%d" % n for n in range(1000, 1003)]))
    described = json.loads(martlet("group", "describe", "g1", "-o", "json")[0])
    checks.equal("command line, a group without lag",
                 (described["state"], [each["lag"] for each in described["partitions"]]), ("Empty", [0]))
    table = martlet("group", "reset", "g1", "--topic", "copy", "--to", "-3", "--dry-run")[0]
    checks.equal("command line, a reset is shown", table.split()[-3:], [b"0", b"1003", b"1000"])
    equal("which changes nothing", martlet(*consume), b"")
    martlet("group", "reset", "g1", "--topic", "copy", "--to", "-3")
    equal("a group is reset", martlet(*consume), b"1000\n1001\n1002\n")
    refused(checks, "a partition that is not there",
            martlet("group", "reset", "g1", "--topic", "copy", "--to", "start", "--partition", "9"),
            "topic 'copy' has no partition 9", 1, "martlet topic describe copy")
    _members(checks, martlet, refused, kafka)
    _consumer_protocol(checks, martlet, refused, kafka)
    listed = json.loads(martlet("group", "list", "-o", "json")[0])
    checks.equal("command line, groups are listed", sorted(each["name"] for each in listed), ["g1", "new", "shared"])
    equal("a group is deleted", martlet("group", "delete", "g1"), b"deleted group g1\n")
    refused(checks, "a group that is gone", martlet("group", "describe", "g1"), "there is no group 'g1'", 1)


def _members(checks, martlet, refused, kafka):
    """Two that follow share the partitions; Ctrl-C has them leave at once."""
    command = [str(MARTLET), "consume", "orders", "--group", "shared", "--follow", "--from", "end",
               "--endpoints", kafka]
    members = [subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) for _ in range(2)]
    try:
        deadline = time.monotonic() + 60
        owners = set()
        while time.monotonic() < deadline and len(owners - {None}) < 2:
            described = martlet("group", "describe", "shared", "-o", "json")[0] or b'{"partitions":[]}'
            owners = {each["member"] for each in json.loads(described)["partitions"]}
        checks.equal("command line, two members share the partitions", len(owners - {None}), 2)
        refused(checks, "a group in use", martlet("group", "delete", "shared"), "shared", 1)
        _is_not_reset(checks, martlet, refused, "shared", "2 members")
        martlet("produce", "orders", "--key-separator", ":",
                given=b"".join(b"%d:new %d\n" % (number, number) for number in range(100)))
        time.sleep(2)
    finally:
        for member in members:
            member.send_signal(signal.SIGINT)
        outcomes = [(*member.communicate(timeout=30), member.returncode) for member in members]
    lines = [outcome[0].splitlines() for outcome in outcomes]
    checks.check("command line, each reads its part of what comes",
                 sorted(lines[0] + lines[1]) == sorted(b"new %d" % n for n in range(100)) and all(lines),
                 [len(part) for part in lines])
    checks.equal("command line, Ctrl-C ends members in order", [each[1:] for each in outcomes], [(b"", 0)] * 2)


def _is_not_reset(checks, martlet, refused, group, members):
    for more in ([], ["--dry-run"]):
        refused(checks, " ".join(["a reset of a group in use", *more]),
                martlet("group", "reset", group, "--topic", "orders", "--to", "start", *more),
                f"group '{group}' has {members}", 1, "stop them first")


def _consumer_protocol(checks, martlet, refused, kafka):
    """A group whose assignments the cluster makes (KIP-848) is seen like any other."""
    member = subprocess.Popen([str(PYTHON), "-B", str(MEMBER), kafka, "new", "orders"],
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE)
    described = {}
    try:
        deadline = time.monotonic() + 60
        owners = []
        while time.monotonic() < deadline and (described.get("state"), len(owners)) != ("Stable", 4):
            described = json.loads(martlet("group", "describe", "new", "-o", "json")[0] or b"{}")
            owners = [each["member"] for each in described.get("partitions", []) if each["member"]]
        members = [each["id"] for each in described.get("members", [])]
        checks.check("command line, a group of the consumer protocol is described",
                     len(members) == 1 and owners == members * 4, described)
        _is_not_reset(checks, martlet, refused, "new", "1 member")
    finally:
        _, errors = member.communicate(timeout=30)
    checks.check("command line, its member leaves", member.returncode == 0, errors)
    reset = json.loads(martlet("group", "reset", "new", "--topic", "orders", "--to", "start", "-o", "json")[0])
    described = json.loads(martlet("group", "describe", "new", "-o", "json")[0])
    checks.equal("command line, and the group is reset",
                 (reset["changed"], described["state"], [each["committed"] for each in described["partitions"]]),
                 (True, "Empty", [0] * 4))


def kills(checks, run):
    """Nodes are killed while lines are written and read: each is there once, in its order."""
    lines = [b"%d %s" % (number, b"x" * 100) for number in range(30_000)]
    with launch("martlet", 3) as cluster:
        brokers = ["--endpoints", ",".join(node.kafka for node in cluster.nodes), "--timeout", "20"]
        checks.equal("command line, a topic for lines",
                     run("topic", "create", "lines", "--partitions", "1", *brokers)[1:], ("", 0))
        reader, writer = (
            subprocess.Popen([str(MARTLET), *words, *brokers], stdin=subprocess.PIPE,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            for words in (["consume", "lines", "--group", "g", "--follow", "-n", str(len(lines))],
                          ["produce", "lines"]))
        read = []
        gathering = threading.Thread(target=lambda: read.append(reader.communicate(timeout=120)))
        gathering.start()
        for turn, node in enumerate(cluster.nodes):
            part = lines[turn * 10_000:(turn + 1) * 10_000]
            try:
                writer.stdin.write(b"".join(line + b"\n" for line in part))
                writer.stdin.flush()
            except BrokenPipeError:
                raise RuntimeError(f"the writer ended: {writer.stderr.read()}") from None
            node.stop(signal.SIGKILL)
            time.sleep(1)
            node.start(wait=False)
            cluster.wait_readable([node])
        said, errors = writer.communicate(timeout=120)
        checks.equal("command line, every line is written while nodes are killed",
                     (said, errors), (b"wrote 30000 records to lines, 1 partition\n", b""))
        checks.check("command line, and is there once, in its order",
                     run("consume", "lines", *brokers)[0].splitlines() == lines)
        gathering.join()
        # Those that it read twice count, too, so it may end before the last ones.
        output, errors = read[0]
        found = output.splitlines()
        known = set(found)
        checks.check("command line, a group's member leaves none out",
                     known == set(lines[:len(known)]) and (len(found) == len(lines) or errors),
                     (len(found), len(known), errors))
