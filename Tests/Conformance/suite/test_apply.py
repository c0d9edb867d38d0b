"""`martlet apply` and `diff` on three nodes with TLS and authentication, one of them down."""

import json
import re
import socket

import pytest

from harness import consume, create_topic, produce, run
from harness.admin import AdminAPI, with_admin_api
from harness.runbook import steps
from harness.system import ROOT
from harness.tenants import Account

PAGE = (ROOT / "docs/operations/apply.md").read_text()
EXAMPLE = re.search(r"```yaml\n(.*?)```", PAGE, re.S)[1]


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(3, secured=True, start=False)).degrade()


@pytest.fixture
def martlet(tenants, tmp_path):
    """Runs a command on a file with this text. The first endpoint is the node that is down."""

    def run_command(command, text, *flags, account=tenants.root, code=0, env=None):
        (tmp_path / "cluster.yaml").write_text(text)
        role = "http-mtls" if account.client_identity else "http-tls"
        endpoints = ",".join(f"localhost:{node.ports[role]}" for node in reversed(tenants.cluster.nodes))
        connection = account.connection_flags("etcd")[2:]
        done = run(
            *(tenants.cluster.binary, command, "-f", tmp_path / "cluster.yaml", *flags),
            *("--endpoints", endpoints, *connection),
            env=account.env | (env or {}),
            check=False,
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done.stdout + done.stderr

    return run_command


def test_the_manuals_example_gives_working_tenants_and_is_idempotent(tenants, martlet, tmp_path):
    (tmp_path / "secrets").mkdir()
    (tmp_path / "secrets/admin.txt").write_text("first\n")
    env = {"BILLING_PASSWORD": "second"}
    [diff] = [step for step in steps(PAGE) if step.command.startswith("martlet diff")]
    assert diff.matches(martlet("diff", EXAMPLE, code=2, env=env))
    assert AdminAPI.of(tenants.root).status("GET", "tenants/acme") == 404
    output = martlet("apply", EXAMPLE, env=env)
    assert "first" not in output and "second" not in output
    assert martlet("diff", EXAMPLE, "--prune", env=env) == "no changes\n"

    tenants.sync()
    admin, billing = (
        Account(tenants.cluster, "acme/admin", "first"),
        Account(tenants.cluster, "acme/billing", "second"),
    )
    produce(admin, "orders", [b"one"])
    assert [m.value() for m in consume(billing, "orders", {"group.id": "billing-1"})] == [b"one"]
    admin.etcd(keyspace="config").put(b"a", b"1")

    changed = EXAMPLE.replace("partitions: 6", "partitions: 7").replace(
        "retention.ms: 604800000", "retention.bytes: 5000000"
    )
    changed = changed.replace("storage: 10GiB", "storage: 20GiB")
    output = martlet("apply", changed, "--accept=retention", "-o", "json", env={"BILLING_PASSWORD": "third"})
    changes = json.JSONDecoder().raw_decode(output)[0]["changes"]
    assert [(c["kind"], [(f["name"], f["from"], f["to"]) for f in c["fields"]]) for c in changes] == [
        ("quotas", [("storage", str(10 << 30), str(20 << 30))]),
        ("user", [("password", "(old)", "(new)")]),
        (
            "topic",
            [
                ("partitions", "6", "7"),
                ("retention.bytes", None, "5000000"),
                ("retention.ms", "604800000", None),
            ],
        ),
    ]
    assert martlet("diff", changed, env={"BILLING_PASSWORD": "third"}) == "no changes\n"


def test_only_prune_deletes_and_only_what_the_file_manages(tenants, martlet):
    admin = tenants.create_tenant("pruned")
    api = AdminAPI.of(admin)
    tenants.create_user("pruned/old")
    for topic in ("kept", "old"):
        create_topic(admin, topic)
    api.post("keyspaces", {"name": "unmanaged"})
    tenants.sync()
    text = "topics:\n  - name: kept\nusers: []\n"
    assert martlet("apply", text, account=admin) == "no changes\n"
    deletions = "- user pruned/old\n- topic pruned/old\n"
    assert martlet("apply", text, "--prune", "--dry-run", account=admin).startswith(deletions)

    request = {"tenants": [{"topics": [{"name": "kept"}]}], "prune": True}
    plan = api.post("apply", request | {"dry_run": True})["plan_id"]
    api.post("topics", {"name": "unseen"})
    assert api.status("POST", "apply", request | {"plan_id": plan}) == 409
    api.delete("topics/unseen")
    tenants.sync()

    assert martlet("apply", text, "--prune", account=admin).startswith(deletions)
    tenants.sync()
    assert [[item["name"] for item in api.items(kind)] for kind in ("topics", "users", "keyspaces")] == [
        ["kept"],
        ["admin"],
        ["default", "unmanaged"],
    ]
    # A cluster admin also lists other tenants' resources, and the system's topics.
    everything = "topics: []\nusers: []\nkeyspaces: []\n"
    assert martlet("diff", everything, "--prune", account=tenants.admin) == "no changes\n"


def test_a_pruned_user_keeps_the_rules_that_the_file_has(tenants, martlet):
    admin = tenants.create_tenant("regranted")
    tenants.create_user("regranted/old")
    kept = "acls:\n  - {allow: old, operations: [read], topic: kept}\n"
    martlet("apply", kept + "  - {allow: old, operations: [read], topic: other}\n", account=admin)
    martlet("apply", kept + "users: []\n", "--prune", account=admin)
    api = AdminAPI.of(admin)
    assert [user["name"] for user in api.items("users")] == ["admin"]
    assert [(acl["user"], acl["resource_name"]) for acl in api.items("acls")] == [("old", "kept")]
    assert martlet("diff", kept + "users: []\n", "--prune", account=admin) == "no changes\n"


def test_the_callers_own_password_is_changed_last(tenants, martlet):
    admin = tenants.create_tenant("rotated")
    text = "users: [{name: admin, password-env: NEW}]\ntopics: [{name: late}]\n"
    martlet("apply", text, account=admin, env={"NEW": "another-password"})
    tenants.sync()
    renewed = Account(tenants.cluster, admin.login, "another-password")
    assert martlet("diff", text, account=renewed, env={"NEW": "another-password"}) == "no changes\n"


def test_the_requested_number_of_replicas_is_compared(tenants, martlet):
    admin = tenants.create_tenant("counted")
    for fields in "replicas: 2", "settings: {replication.factor: auto}", "settings: {replication.factor: 2}":
        text = f"topics: [{{name: t, {fields}}}]"
        assert "topic counted/t" in martlet("apply", text, account=admin)
        assert martlet("diff", text, account=admin) == "no changes\n"


@pytest.mark.long
def test_a_file_that_cannot_be_applied_changes_nothing(tenants, martlet):
    admin = tenants.create_tenant("strict")
    create_topic(admin, "wide", 2)
    tenants.sync()
    first = "tenants:\n  - name: untouched\n  - name: strict\n    keyspaces: [{name: new}]\n"
    for rest, code, message in [
        ("    topics: [{name: wide, partitions: 1}]\n", 1, "can only be increased"),
        ("    topics: [{name: a, settings: {retention.ms: soon}}]\n", 1, "cannot create topic a"),
        ("    users: [{name: a}]\n", 1, "needs a password"),
        ("    topcs: []\n", 64, "cluster.yaml:5: unknown field"),
        ("  - name: newer\n    topics: [{name: a, settings: {no.such: 1}}]\n", 1, "cannot create topic a"),
    ]:
        assert message in martlet("apply", first + rest, code=code)
    for rest, code, message in [
        ("    regions: [eu west]\n", 64, "invalid regions"),
        ("  - {name: newer, admins: [strict/a]}\n", 1, "belongs to tenant strict"),
        ("    admins: ['*']\n", 64, "cannot be an admin"),
        ("    cache-prefixes: [{prefix: a, mode: durable, leader-region: eu west}]\n", 64, "invalid regions"),
        ("  - name: newer\n    keyspaces: [{name: b, regions: [eu west]}]\n", 64, "invalid regions"),
    ]:
        assert message in martlet("diff", first + rest, code=code)
    acl = "acls: [{allow: %s, operations: [read], topic: %s}]"
    two_partitions = "cache-prefixes: [{prefix: a, mode: durable, partitions: 2}]"
    for tenant, message in [
        ("newer, admins: [untouched/a]", "belongs to tenant untouched"),
        ("newer, user-quotas: {untouched/a: {request-rate: 5}}", "belongs to tenant untouched"),
        ("newer, " + acl % ("untouched/a", "t"), "belongs to tenant untouched"),
        ("newer, " + acl % ("a", "untouched/t"), "no topic can be named"),
        ("newer, cache-prefixes: [{prefix: a, mode: durable, regions: [nowhere]}]", "nowhere"),
        ("newer, cache-prefixes: [{prefix: '', mode: durable, regions: [nowhere]}]", "nowhere"),
        ("newer, keyspaces: [{name: a, regions: [nowhere]}]", "nowhere"),
        ("newer, topics: [{name: a.b}, {name: a_b}]", "collides with topic 'a.b'"),
        ("default, topics: [{name: a.b}, {name: a_b}]", "collides with topic 'a.b'"),
        ("newer, topics: [{name: __consumer_offsets}]", "is reserved"),
        ("newer, quotas: {partitions: 1}, topics: [{name: a, partitions: 1}, {name: b}]", "create topic b"),
        ("newer, quotas: {keyspaces: 2}, keyspaces: [{name: a}, {name: b}]", "create keyspace b"),
        ("newer, quotas: {keyspaces: 2}, " + two_partitions, "create cache-prefix a"),
    ]:
        for command in ("diff", "apply"):
            assert message in martlet(command, first + f"  - {{name: {tenant}}}\n", code=1), tenant
    assert "only a cluster admin" in martlet("apply", first, account=admin, code=77)
    root = AdminAPI.of(tenants.root)
    assert root.status("GET", "tenants/untouched") == 404 and root.get("tenants/strict")["keyspaces"] == 1
    wrong = Account(tenants.cluster, "root", "wrong")
    assert "authentication failed" in martlet("diff", first, account=wrong, code=77)


def test_an_admin_is_stored_without_kafkas_prefix(tenants, martlet):
    root, text = AdminAPI.of(tenants.root), "tenants: [{name: prefixed, admins: ['User:a']}]\n"
    root.post("tenants", {"name": "prefixed", "admins": ["User:a"]})
    tenants.sync()
    assert root.get("tenants/prefixed")["admins"] == ["a"]
    assert martlet("diff", text) == "no changes\n"


def test_the_commands_take_the_values_that_a_file_does(tenants, tmp_path):
    admin = tenants.create_tenant("agreed")
    create_topic(admin, "t", 2)
    admin.cli("topic", "set", "t", "--partitions", "2", "--yes")
    (tmp_path / "long").write_text("x" * 1025)
    for words in [
        ("topic", "create", "u", "--partitions=-1"),
        ("topic", "create", "u", "--replicas=-1"),
        ("user", "create", "u", "--new-password-file", tmp_path / "long"),
    ]:
        assert admin.cli(*words, check=False).returncode == 64, words


def test_diff_rejects_a_file_that_takes_the_callers_admin_role(tenants, martlet):
    lockout = "you would no longer be a cluster admin"
    for command in ("diff", "apply"):
        assert lockout in martlet(command, "admins: [successor]\n", code=1)
    assert "1 to update" in martlet("diff", "admins: [root, successor]\n", code=2)

    tenants.allow("deputy", "--operation", "alter", "--cluster")
    deputy = tenants.certificate("deputy")
    assert lockout in martlet("diff", "acls: []\n", "--prune", account=deputy, code=1)
    denial = "acls: [{deny: '*', operations: [all], cluster: true}]\n"
    assert lockout in martlet("diff", denial, account=deputy, code=1)
    assert "1 to delete" in martlet("diff", "acls: []\n", "--prune", code=2)

    admin = tenants.create_tenant("leaving")
    denied = martlet("diff", "admins: [successor]\n", account=admin, code=77)
    assert "only a cluster admin" in denied and "an admin of the tenant 'default'" in denied
    denied = martlet("diff", "tenants: [{name: default}]\n", account=admin, code=77)
    assert "another tenant" in denied and "deny rule" not in denied


def test_a_deny_rule_against_the_caller_is_not_answered_with_a_grant(tenants, martlet):
    tenants.create_tenant("denied")
    tenants.allow("denied/deputy", "--operation", "alter", "--cluster")
    text = (
        "acls: [{deny: deputy, operations: [all], cluster: true}, {allow: z, operations: [read], topic: z}]"
    )
    output = martlet("apply", text, account=tenants.certificate("denied/deputy"), code=77)
    assert "one that the file adds" in output and "acl add" not in output


def test_a_number_out_of_range_is_not_called_malformed(martlet):
    assert "use a value in that range" in martlet("diff", "topics: [{name: t, replicas: 0}]", code=64)
    assert "expected 3 or 5" in martlet("diff", "keyspaces: [{name: k, replicas: 0}]", code=64)


def test_malformed_regions_are_an_invalid_request(tenants):
    api = AdminAPI.of(tenants.root)
    assert api.status("POST", "tenants", {"name": "lost", "regions": ["eu west"]}) == 400
    assert api.status("PATCH", "tenants/default", {"regions": ["eu west"]}) == 400


def test_a_client_that_expects_100_continue_gets_it_before_it_sends_the_body(tenants):
    api, body = AdminAPI.of(tenants.root), b'{"tenants": []}'
    host, port = tenants.cluster.host, tenants.cluster.running[0].ports["http-tls"]
    head = (
        f"POST /api/v1/apply HTTP/1.1\r\nHost: {host}\r\nAuthorization: {api.headers['Authorization']}\r\n"
        f"Content-Type: application/json\r\nContent-Length: {len(body)}\r\nExpect: 100-continue\r\n\r\n"
    )
    with api.tls.wrap_socket(socket.create_connection((host, port), 30), server_hostname=host) as connection:
        responses = connection.makefile("rb")
        connection.sendall(head.encode())
        assert [responses.readline(), responses.readline()] == [b"HTTP/1.1 100 Continue\r\n", b"\r\n"]
        connection.sendall(body)
        assert responses.readline() == b"HTTP/1.1 200 OK\r\n"
