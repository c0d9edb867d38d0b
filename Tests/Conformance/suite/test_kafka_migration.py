"""`martlet mirror preflight` and `import-acls`, with a Martlet node in Kafka's place."""

import json

import pytest

from harness import create_topic, run


@pytest.fixture
def sides(make_cluster):
    return make_cluster(1), make_cluster(1)


def mirror(sides, *words, code=0):
    source, target = sides
    flags = ["--source-kafka-endpoints", source.bootstrap, "--target-kafka-endpoints", target.bootstrap]
    done = run(source.binary, "mirror", *words, *flags, "-o", "json", check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return json.loads(done.stdout)


def test_the_preflight_tells_blockers_differences_and_failed_checks_apart(sides):
    source, target = sides

    def findings(*words, code):
        report = mirror(sides, "preflight", *words, code=code)
        return {
            (f["severity"], f["kind"], name): f["message"] for f in report["findings"] for name in f["names"]
        }

    create_topic(source, "plain", config={"retention.ms": "-1"})
    create_topic(source, "strict", config={"min.insync.replicas": "2"})
    source.cli("cluster", "config", "set", "num.partitions=7")
    source.cli("user", "create", "bob", input="secret\n")
    found = findings(code=0)
    assert {key[2] for key in found} == {"strict", "num.partitions", "bob", "*"}
    assert found["difference", "topic", "strict"] == "min.insync.replicas changes from '2' to '1'"
    assert json.loads(target.cli("topic", "list", "-o", "json").stdout) == []

    create_topic(target, "plain")
    source.cli("acl", "add", "--allow", "*", "--operation", "read", "--topic", "strict")
    assert {key for key in findings("--topics", "*,typo", code=2) if key[0] != "difference"} == {
        ("blocker", "topic", "plain"),
        ("blocker", "topic", "typo"),
        ("blocker", "acl", "allow User:* read on topic strict"),
        ("unknown", "topic", "strict"),
    }


def test_imported_acls_grant_no_more_than_the_sources(sides):
    source, target = sides

    def states(*words, code=2):
        return [rule["state"] for rule in mirror(sides, "import-acls", *words, code=code)["acls"]]

    for user in ("CN=bob", "O=Acme"):
        source.cli("user", "create", user, input="secret\n")
    source.cli("acl", "add", "--allow", "*", "--operation", "all", "--cluster")
    for permission, user in (("--allow", "CN=bob"), ("--allow", "ann"), ("--deny", "O=Acme")):
        source.cli("acl", "add", permission, user, "--operation", "read", "--topic", "o", "--prefix")

    assert states() == ["skipped", "skipped", "missing", "skipped"]
    mapped = ("--user", "bob=User:CN=bob", "--user", "eve=O=Acme")
    assert states(*mapped, "--dry-run") == ["skipped", "missing", "missing", "missing"]
    assert states("--accept=wider-access") == ["skipped", "skipped", "imported", "skipped"]
    assert states(*mapped, "--include-admins", code=0) == ["imported", "present", "imported", "imported"]
    assert "eve deny read topic o prefixed *" in " ".join(target.cli("acl", "list").stdout.split())
