"""Directories of manifests, values that the cluster normalizes, and `martlet export`."""

import re
import struct

import pytest
import yaml

from harness import run
from harness.admin import AdminAPI, with_admin_api
from harness.tenants import Account

ACME = """
tenants:
  - name: acme
    admins: [acme/ann, ann]
    regions: [eu, eu]
    quotas: {partitions: 3, write-rate: 1MiB/s}
    user-quotas: {acme/ann: {watches: 5}, "*": {watches: 2}, idle: {}}
    users: [{name: ann, password-env: SECRET}, {name: "no", password-env: SECRET}]
    keyspaces: [{name: pinned, regions: [eu], leader-region: eu}, {name: free, regions: []}]
    acls:
      - {allow: "User:acme/no", operations: [read, READ], topic-prefix: acme/0, host: "::1"}
      - {deny: "Group:a", operations: [alter], cluster: true}
      - {allow: "no", operations: [all], user: ann}
    topics:
      - {name: 007, replicas: 1, settings: {placement.regions: "", cleanup.policy: "compact , delete"}}
      - {name: pinned, settings: {placement.regions: eu, retention.ms: 7d, preallocate: "False"}}
      - {name: auto, settings: {replication.factor: auto, segment.bytes: 1e6}}
"""


def start(make):
    return with_admin_api(make(1, secured=True, start=False, flags=["--region", "eu"]))


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return start(make_module_cluster)


def martlet(account, *words, code=0, input=""):
    flags = ["--endpoints", account.address("http-tls"), *account.connection_flags("etcd")[2:]]
    env = account.env | {"SECRET": "hunter2"}
    done = run(account.cluster.binary, *words, *flags, env=env, input=input, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stderr if code else done.stdout


def converge(account, text):
    assert martlet(account, "apply", "--prune", "-f", "-", input=text) != "no changes\n"
    assert martlet(account, "diff", "--prune", "-f", "-", input=text) == "no changes\n"


def test_one_run_converges_while_the_tenants_limits_change(tenants):
    text = ACME.replace("acme", "growing")
    converge(tenants.root, text)
    converge(tenants.root, text.replace("[eu, eu]", "[]"))
    converge(tenants.root, text.replace("partitions: 3", "partitions: 4") + "      - name: more\n")
    both = "topics: [{name: t, replicas: 1, settings: {replication.factor: auto}}]"
    assert "differ" in martlet(tenants.root, "apply", "-f", "-", input=both, code=1)


def test_an_export_changes_nothing_here_and_recreates_the_state_elsewhere(tenants, make_cluster, tmp_path):
    converge(tenants.root, ACME)
    ann = Account(tenants.cluster, "acme/ann", "hunter2")
    own = martlet(ann, "export")
    assert own == martlet(tenants.root, "export", "--tenant", "acme")
    [acme] = yaml.safe_load(own)["tenants"]
    assert acme["topics"] == [
        {"name": "007", "partitions": 1, "replicas": 1, "settings": {"cleanup.policy": "compact,delete"}},
        {"name": "auto", "partitions": 1, "settings": {"segment.bytes": "1000000"}},
        {
            "name": "pinned",
            "partitions": 1,
            "settings": {"preallocate": "false", "retention.ms": "604800000"},
        },
    ]
    tenants.root.cli("cluster", "config", "set", "log.retention.hours=720")
    assert martlet(ann, "export") == own
    martlet(ann, "user", "set-group", "a", "no")
    ann.cli("queue", "settings", "q\ntopics: []", "share.record.lock.duration.ms=45s", role="kafka")
    ann.cli("topic", "set", "auto", "import.source=elsewhere")
    with ann.raw_kafka() as connection:
        entity = b"\0\0\0\1" * 2 + b"\0\x09client-id\0\3etl"
        connection.call_bytes(49, 0, entity + b"\0\0\0\1\0\x12consumer_byte_rate" + struct.pack(">dxx", 5000))
    AdminAPI.of(tenants.root).patch("tenants/acme", {"suspended": True})
    file = tmp_path / "cluster.yaml"
    file.write_text(text := martlet(tenants.root, "export"))
    assert "hunter2" not in text
    omitted = re.compile('# Omitted: "(.*)"\n')
    assert omitted.findall(text) == [
        "cluster setting log.retention.hours",
        "tenant acme: its suspension",
        "tenant acme: the members of user group a",
        "tenant acme: the quota of client ID etl",
        "tenant acme: the settings of group or queue q\\ntopics: []",
        "tenant acme: the mirror or restore into topic auto",
    ]
    assert martlet(tenants.root, "apply", "--prune", "-f", file) == "no changes\n"

    other = start(make_cluster)
    assert "needs a password" in martlet(other.root, "apply", "-f", file, code=1)
    for tenant in yaml.safe_load(text)["tenants"]:
        for user in tenant["users"]:
            (path := tmp_path / user["initial-password-file"]).parent.mkdir(parents=True, exist_ok=True)
            path.write_text("new\n")
    martlet(other.root, "apply", "-f", tmp_path)
    assert martlet(other.root, "export") == omitted.sub("", text)
    assert martlet(Account(other.cluster, "acme/ann", "new"), "export") == own
    assert (
        martlet(other.root, "diff", "-f", "-", input=ACME.replace(", password-env: SECRET", ""))
        == "no changes\n"
    )


def test_an_impossible_placement_is_found_before_the_first_change(tenants):
    converge(tenants.root, "tenants: [{name: placed, keyspaces: [{name: old}]}]")
    before = martlet(tenants.root, "export")
    for text, message in [
        ("{name: placed, keyspaces: [{name: a}, {name: b, replicas: 5}]}", "5 replicas need"),
        ("{name: placed, keyspaces: [{name: old, replicas: 3}]}", "3 replicas need"),
        ("{name: fresh, keyspaces: [{name: a, leader-region: mars}]}", "mars"),
        ("{name: fresh, regions: [eu], keyspaces: [{name: a, regions: [mars]}]}", "mars"),
        ("{name: placed, regions: [mars]}", "mars"),
    ]:
        manifest = f"tenants: [{text}]"
        for command in "diff", "apply":
            assert message in martlet(tenants.root, command, "-f", "-", input=manifest, code=1)
    assert martlet(tenants.root, "export") == before


def test_a_directory_is_applied_whole_or_not_at_all(tenants, tmp_path):
    admin = tenants.create_tenant("split")
    assert "no manifest" in martlet(admin, "apply", "-f", tmp_path, code=64)
    (tmp_path / "team").mkdir()
    (tmp_path / "team/loop").symlink_to(tmp_path)
    (tmp_path / "team/c.YML").write_text("topics: [{name: c}]\r\n", encoding="utf-16")
    for ignored in "README.md", ".ci.yaml":
        (tmp_path / ignored).write_text("not: a manifest")
    (tmp_path / "a.yaml").write_text(
        "---\n---\nx-wide: &w {partitions: 2}\ntopics: [{name: a, <<: *w}]\n---\ntopics: [{name: b}]\n---\n"
    )
    martlet(admin, "apply", "-f", tmp_path)
    (tmp_path / "team/c.YML").unlink()
    nested = "x-0: &a0 [x]\n" + "".join(f"x-{n + 1}: &a{n + 1} [{f'*a{n},' * 9}]\n" for n in range(9))
    for name, text, message in [
        ("c.yaml", "", "it is empty"),
        ("c.yaml", "{}\n---\ntopics: [", "invalid YAML"),
        ("c.yaml", "topics: [{name: b}]", "topic 'b' is declared twice"),
        ("c.yaml", nested, "aliases add more"),
        ("c.yaml.txt", "topics: [{name: c}]", "cannot tell"),
        ("linked", None, "cannot read"),
    ]:
        path = tmp_path / "team" / name
        path.symlink_to("missing") if text is None else path.write_text(text)
        assert message in martlet(admin, "apply", "--prune", "-f", tmp_path, code=64)
        path.unlink()
    topics = AdminAPI.of(admin).get("export")["tenants"][0]["topics"]
    assert {topic["name"]: topic["partitions"] for topic in topics} == {"a": 2, "b": 1, "c": 1}
    assert martlet(admin, "apply", "--prune", "-f", tmp_path).startswith("- topic split/c\n0 created")
