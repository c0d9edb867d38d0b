"""kcat, which is librdkafka 2.0.2 of Debian: records in and out, by each codec, in groups and in transactions."""

import json
import subprocess

from harness import MARTLET
from harness.scenarios import eventually, launch

SECONDS = 60


def kcat(brokers, *arguments, stdin=b""):
    done = subprocess.run(
        ["kcat", "-b", brokers, *arguments], input=stdin, capture_output=True, timeout=SECONDS)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def consume(brokers, topic, *arguments):
    """The records of a topic, up to its end, as kcat's JSON."""
    code, out, err = kcat(
        brokers, "-C", "-t", topic, "-e", "-q", "-J", "-o", "beginning", *arguments)
    if code != 0:
        raise RuntimeError(f"kcat ended with {code}: {err}")
    return [json.loads(line) for line in out.splitlines()]


def records(checks, title, brokers):
    for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
        topic = f"by-{codec}"
        sent = [f"{codec} {number} " + "x" * 100 for number in range(200)]
        code, _, err = kcat(
            brokers, "-P", "-t", topic, "-z", codec, "-K", "|", "-H", "kind=test",
            stdin="\n".join(f"k{place % 7}|{one}" for place, one in enumerate(sent)).encode())
        checks.equal(f"{title}: produce by {codec}", (code, err), (0, ""))
        found = consume(brokers, topic)
        checks.equal(f"{title}: what was sent by {codec}", [one["payload"] for one in found], sent)
        checks.equal(f"{title}: offsets by {codec}", [one["offset"] for one in found],
                     list(range(200)))
        checks.equal(f"{title}: headers and keys by {codec}",
                     {(one["key"], tuple(one["headers"])) for one in found},
                     {(f"k{number}", ("kind", "test")) for number in range(7)})


def offsets(checks, title, brokers):
    kcat(brokers, "-P", "-t", "offsets", stdin=b"\n".join(b"%d" % n for n in range(10)))
    for start, expected in (("3", 7), ("-2", 2), ("end", 0)):
        found = consume(brokers, "offsets", "-p", "0", "-o", start)
        checks.equal(f"{title}: from offset {start}", len(found), expected)
    for moment, expected in (("-1", "10"), ("-2", "0"), ("0", "0")):
        code, out, _ = kcat(brokers, "-Q", "-t", f"offsets:0:{moment}")
        checks.equal(f"{title}: the offset of time {moment}", (code, out.split()[-1:]),
                     (0, [expected]))


def groups(checks, title, brokers):
    kcat(brokers, "-P", "-t", "grouped", stdin=b"\n".join(b"%d" % n for n in range(20)))
    arguments = ("-G", "kcat-group", "-e", "-q", "-X", "auto.offset.reset=earliest", "grouped")
    code, out, err = kcat(brokers, *arguments)
    checks.equal(f"{title}: a group reads all", (code, out.split()), (0, [str(n) for n in range(20)]))
    kcat(brokers, "-P", "-t", "grouped", stdin=b"20\n21")
    code, out, err = kcat(brokers, *arguments)
    checks.equal(f"{title}: and goes on where it was", (code, out.split()), (0, ["20", "21"]))
    static = (*arguments, "-X", "group.instance.id=i1")
    had = []
    for number in (22, 23):
        kcat(brokers, "-P", "-t", "grouped", stdin=b"%d" % number)
        code, out, err = kcat(brokers, *static)
        checks.equal(f"{title}: a static member reads record {number}", (code, out.split()), (0, [str(number)]))
        had.append([each["instance"] for each in described(brokers, "kcat-group")["members"]])
    checks.equal(f"{title}: and stays a member while it is away", had, [["i1"], ["i1"]])


def described(brokers, group):
    """Empty if there is no such group yet."""
    done = subprocess.run(
        [str(MARTLET), "group", "describe", group, "-o", "json", "--endpoints", brokers],
        capture_output=True, timeout=SECONDS)
    return json.loads(done.stdout or "{}")


def producers(checks, title, brokers):
    sent = [f"{number}" for number in range(1000)]
    code, _, err = kcat(brokers, "-P", "-t", "idempotent", "-X", "enable.idempotence=true",
                        "-X", "batch.num.messages=50", stdin="\n".join(sent).encode())
    found = consume(brokers, "idempotent")
    checks.equal(f"{title}: an idempotent producer", (code, err, [one["payload"] for one in found]),
                 (0, "", sent))


def transactions(checks, title, brokers):
    """kcat commits at the end of its input; one that is killed leaves its transaction to the next to abort."""
    arguments = ("-P", "-t", "transacted", "-X", "transactional.id=kcat")
    checks.equal(f"{title}: a transaction", kcat(brokers, *arguments, stdin=b"first\n")[0], 0)
    with subprocess.Popen(["kcat", "-b", brokers, *arguments], stdin=subprocess.PIPE,
                          stderr=subprocess.DEVNULL) as doomed:
        # More than kcat gathers before it looks for lines.
        doomed.stdin.write(b"lost\n" * 2_000)
        doomed.stdin.flush()
        is_written = soon(lambda: len(consume(brokers, "transacted", "-X", "isolation.level=read_uncommitted")) > 1)
        doomed.kill()
    checks.check(f"{title}: one that is not ended has written", is_written)
    checks.equal(f"{title}: the next one", kcat(brokers, *arguments, stdin=b"last\n")[0], 0)
    checks.check(f"{title}: what is committed is read, and nothing else", soon(
        lambda: [one["payload"] for one in consume(brokers, "transacted")] == ["first", "last"]))


def rebalances(checks, title, brokers):
    subprocess.run([str(MARTLET), "topic", "create", "shared", "--partitions", "4", "--endpoints", brokers],
                   check=True, capture_output=True, timeout=SECONDS)

    def join():
        words = ["kcat", "-b", brokers, "-G", "sharing", "-q", "-X", "heartbeat.interval.ms=200", "shared"]
        return subprocess.Popen(words, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def share(*counts):
        def shares():
            owners = [each["member"] for each in described(brokers, "sharing").get("partitions", [])]
            return [owners.count(one) for one in set(owners) if one]

        return soon(lambda: shares() == list(counts))

    first, second = join(), join()
    try:
        checks.check(f"{title}: two members share the partitions", share(2, 2))
        second.terminate()
        checks.check(f"{title}: who is left has all", share(4))
    finally:
        for member in (first, second):
            member.kill()
            member.wait()


def soon(holds):
    return eventually(holds, SECONDS)


def listing(brokers, wanted):
    """What kcat lists, once it has what is wanted: nodes tell of themselves after they are ready."""
    soon(lambda: wanted in kcat(brokers, "-L")[1])
    return kcat(brokers, "-L")[1]


def compare(checks, _system):
    for count in (1, 3):
        title = f"kcat, {count} node" + ("s" if count > 1 else "")
        with launch("martlet", count) as cluster:
            brokers = ",".join(node.kafka for node in cluster.nodes)
            listed = listing(brokers, f"{count} brokers")
            checks.check(f"{title}: lists the brokers", f"{count} brokers" in listed, listed)
            records(checks, title, brokers)
            offsets(checks, title, brokers)
            groups(checks, title, brokers)
            rebalances(checks, title, brokers)
            producers(checks, title, brokers)
            transactions(checks, title, brokers)
