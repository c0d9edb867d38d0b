"""The schema registry and topic validation, on three nodes with TLS and authentication, with one down."""

import json
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaError
from playwright.sync_api import expect

from harness import ROOT, consume, create_topic, produce, wait_until
from harness.admin import AdminAPI, console_url, with_admin_api
from harness.console import Console, chromium
from harness.runbook import section, steps
from harness.schemas import (
    ORDER,
    TOPICS,
    VALIDATED,
    Registry,
    avro,
    decoded,
    framed,
    rejection,
    schema_cli,
    serializers_round_trip,
)
from harness.tenants import Account


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(3, secured=True, start=False)).degrade()


@pytest.fixture(scope="module")
def acme(tenants):
    return tenants.create_tenant("acme")


@pytest.fixture(scope="module")
def nodes(tenants, acme):
    """The admin's registry on each running node."""
    return [Registry(acme, node) for node in tenants.cluster.running]


@pytest.fixture(scope="module")
def round_trip(acme):
    return serializers_round_trip(acme)


@pytest.mark.parametrize("kind", TOPICS)
def test_confluent_serializers_round_trip_and_consume_decodes_their_records(round_trip, acme, kind):
    assert round_trip[kind] == ORDER
    record = json.loads(decoded(acme, TOPICS[kind], "-o", "json").stdout)
    assert (record["key"], record["value"]) == ("1", ORDER)
    assert (
        record["value_schema_id"] == Registry(acme)("GET", f"/subjects/{TOPICS[kind]}-value/versions/1")["id"]
    )


def test_consume_prints_what_it_cannot_decode_unchanged(nodes, acme, name):
    schema_id = nodes[0].register(name, avro(text="string"))
    records = [framed(schema_id, b"\x04hi"), b"plain", framed(schema_id, b"\x7e"), framed(0x7F000000)]
    produce(acme, create_topic(acme, name), records)
    done = decoded(acme, name)
    assert done.stdout.encode() == b"\n".join([b'{"text":"hi"}', *records[1:], b""])
    assert done.stderr.count("warning: cannot decode") == 2
    assert acme.cli("consume", name).stdout.encode() == b"\n".join([*records, b""])


def test_versions_errors_and_deletes_follow_confluent(nodes, name):
    one, other = nodes
    subject = f"/subjects/{name}"
    first = one.register(name, avro("Life", id="long"))
    status, error = other.send(
        "POST", f"{subject}/versions", breaking := avro("Life", id="long", note="string")
    )
    assert status == error["error_code"] == 409 and "READER_FIELD_MISSING_DEFAULT_VALUE" in error["message"]
    verdict = other("POST", f"/compatibility{subject}/versions/latest?verbose=true", breaking)
    assert not verdict["is_compatible"] and "{oldSchemaVersion: 1}" in verdict["messages"]
    assert other("GET", f"/config/{name}") == 40408
    assert one("PUT", f"/config/{name}", {"compatibility": "FORWARD"}) == {"compatibility": "FORWARD"}
    assert other("POST", f"/compatibility{subject}/versions", breaking) == {"is_compatible": True}
    second = other.register(name, breaking)
    assert one("POST", subject, breaking)["version"] == 2
    assert one("GET", f"/schemas/ids/{second}/versions") == [{"subject": name, "version": 2}]
    assert [each["id"] for each in one("GET", f"/schemas?subjectPrefix={name}&latestOnly=true")] == [second]

    user = avro("User", life="Life") | {"references": [{"name": "Life", "subject": name, "version": 1}]}
    referrer = one.register(f"{name}%2Fuser", user)
    assert other("GET", f"{subject}/versions/1/referencedby") == [referrer]
    for method, path, body, expected in [
        ("GET", "/subjects/missing/versions", None, 40401),
        ("GET", f"{subject}/versions/3", None, 40402),
        ("GET", f"{subject}/versions/0", None, 42202),
        ("GET", "/schemas/ids/999999", None, 40403),
        ("POST", subject, avro("Unknown"), 40403),
        ("POST", f"{subject}/versions", {"schema": "{"}, 42201),
        ("POST", f"{subject}/versions", {"schema": 1}, 400),
        ("POST", f"{subject}/versions", {"schema": " " * (1 << 20) + '"int"'}, 42209),
        (
            "POST",
            f"{subject}/versions",
            breaking | {"ruleSet": {"domainRules": [{"name": "encrypt"}]}},
            42210,
        ),
        ("PUT", "/config", {"compatibility": "SIDEWAYS"}, 42203),
        ("PUT", "/mode", {"mode": "SIDEWAYS"}, 42204),
        ("PUT", "/mode", {"mode": "IMPORT"}, 42205),
        ("DELETE", subject, None, 42206),
        ("DELETE", f"{subject}?permanent=ture", None, 400),
        ("DELETE", f"{subject}/versions/2?permanent=true", None, 40407),
        ("DELETE", f"{subject}/versions/latest", None, 2),
        ("DELETE", f"{subject}/versions/2", None, 40406),
        ("GET", f"{subject}/versions?deleted=true", None, [1, 2]),
        ("GET", f"/schemas/ids/{second}/schema", None, json.loads(breaking["schema"])),
        ("DELETE", f"{subject}/versions/2?permanent=true", None, 2),
        ("GET", f"/schemas/ids/{second}", None, 40403),
        ("GET", f"/schemas/ids/{first}/subjects", None, [name]),
    ]:
        assert other(method, path, body) == expected, (method, path)


def test_concurrent_registrations_through_two_nodes_agree(nodes, name):
    """Each schema is sent to both nodes at once, and only one of two conflicting schemas can win."""
    schemas = [avro("Race", **{f"field{number}": ("int", 0)}) for number in range(8)]
    rivals = [avro("Rival", id="long"), avro("Rival", id="string")]
    with ThreadPoolExecutor(18) as pool:
        pairs = [[pool.submit(node.register, name, schema) for node in nodes] for schema in schemas]
        path = f"/subjects/{name}-rival/versions"
        outcomes = [
            pool.submit(node.send, "POST", path, rival) for node, rival in zip(nodes, rivals, strict=True)
        ]
    ids = [[each.result() for each in pair] for pair in pairs]
    assert all(one == other for one, other in ids) and len({one for one, _ in ids}) == len(schemas)
    assert nodes[0]("GET", f"/subjects/{name}/versions") == list(range(1, len(schemas) + 1))
    assert sorted(outcome.result()[0] for outcome in outcomes) == [200, 409]


def test_a_topic_accepts_only_its_registered_schemas(nodes, tenants, acme, name):
    create_topic(acme, name, config=VALIDATED)
    foreign = nodes[0].register(f"{name}-other", avro("Foreign"))
    assert rejection(acme, name, [b"plain"]) == KafkaError.INVALID_RECORD
    assert (
        rejection(acme, name, [framed(foreign, bytes(999))], **{"compression.type": "zstd"})
        == KafkaError.INVALID_RECORD
    )
    # One of the two nodes is not the partition's leader.
    for number, node in enumerate(nodes):
        schema_id = node.register(f"{name}-value", avro(**{f"field{number}": ("int", 0)}))
        produce(acme, name, [framed(schema_id, b"\2"), (b"tombstone", None)])
    assert len(consume(acme, name)) == 4
    assert sum(node.metric("martlet_schema_rejected_batches_total") for node in tenants.cluster.running) >= 2


def test_acls_guard_subjects_and_ids_and_denials_are_audited(nodes, tenants):
    shared = nodes[0].register("team-public", avro("Public"))
    secret = nodes[0].register("hr-salaries", avro("Salary"))
    account = tenants.create_user("acme/bob")
    tenants.allow("acme/bob", "--subject", "team-", "--prefix", "--operation", "read,write,alter-configs")
    bob = Registry(account)
    assert (
        bob("GET", "/subjects") == ["team-public"]
        and "Public" in bob("GET", f"/schemas/ids/{shared}")["schema"]
    )
    assert [each["subject"] for each in bob("GET", "/schemas")] == ["team-public"]
    leak = avro("Leak", it="Salary") | {
        "references": [{"name": "Salary", "subject": "hr-salaries", "version": 1}]
    }
    for method, path, body in [
        ("GET", f"/schemas/ids/{secret}", None),
        ("GET", f"/schemas/ids/{secret}/subjects", None),
        ("GET", "/subjects/hr-salaries/versions/1", None),
        ("GET", "/subjects/hr-missing/versions/1", None),
        ("POST", "/subjects/team-leak/versions", leak),
        ("POST", "/subjects/hr-salaries/versions", avro("Salary")),
        ("DELETE", "/subjects/team-public", None),
        ("PUT", "/config", {"compatibility": "NONE"}),
        ("PUT", "/mode/team-new", {"mode": "IMPORT"}),
    ]:
        assert bob(method, path, body) == 40301, (method, path)
    assert Registry(Account(tenants.cluster, "acme/bob", "wrong"))("GET", "/subjects") == 401
    assert Registry(tenants.root)("GET", f"/schemas/ids/{shared}") == 40403

    def audited():
        lines = tenants.admin.cli("audit", "list", "-o", "json", role="kafka").stdout.splitlines()
        events = {(each["action"], each.get("resource"), each["outcome"]) for each in map(json.loads, lines)}
        registered = ("RegisterSchema", f"subject hr-salaries version 1 id {secret}", "succeeded")
        return {registered, ("Read", f"any subject with schema {secret}", "denied")} <= events

    wait_until(audited, "the audit records")


def test_an_export_imports_with_its_ids_and_conflicts_change_nothing(round_trip, nodes, tenants, acme):
    nodes[0].register("retired", avro("Retired"))
    nodes[0]("DELETE", "/subjects/retired")
    export = schema_cli(acme, "export").stdout
    copy = tenants.create_tenant("copy")
    schema_cli(copy, "import", "-", input=export)
    assert schema_cli(copy, "export").stdout == export

    known = next(line for line in map(json.loads, export.splitlines()) if "id" in line)
    conflict = json.dumps({"subject": "new", "version": 1, "id": known["id"], "schema": '"int"'})
    done = schema_cli(copy, "import", "-", input=f"{json.dumps(known)}\n{conflict}\n", check=False)
    assert done.returncode == 1 and "already belongs to another schema" in done.stderr
    assert schema_cli(copy, "import", "-", input='{"subject": "cut"', check=False).returncode == 64
    registry = Registry(copy)
    assert (
        registry("GET", "/mode") == {"mode": "READWRITE"}
        and registry("GET", "/subjects/new/versions") == 40401
    )


def test_the_admin_api_decodes_only_with_schemas_that_the_caller_may_read(round_trip, tenants, acme):
    def message(account, **query):
        return AdminAPI.of(account).get(f"topics/{TOPICS['avro']}/messages", **query)["items"][0]

    assert "decoded_value" not in message(acme)
    assert json.loads(message(acme, decode="schema")["decoded_value"]["json"]["data"]) == ORDER
    carol = tenants.create_user("acme/carol")
    tenants.allow("acme/carol", "--topic", TOPICS["avro"], "--operation", "read")
    tenants.allow("acme/carol", "--subject", f"{TOPICS['avro']}-value", "--operation", "read")
    assert "its references" in message(carol, decode="schema")["decoded_value"]["error"]
    search = {"decode": "schema", "filter": '"city":"Tromsø"'}
    assert message(acme, **search)
    assert AdminAPI.of(carol).items(f"topics/{TOPICS['avro']}/messages", **search) == []
    assert [each["name"] for each in AdminAPI.of(carol).items("subjects")] == [f"{TOPICS['avro']}-value"]


@pytest.mark.long
def test_the_console_shows_subjects_and_decodes_messages(round_trip, nodes, tenants, acme):
    for fields in ({}, {"added": ("int", 0)}):
        nodes[0].register("evolving", avro("Evolving", **fields))
    with chromium() as browser, Console(browser, console_url(tenants.cluster.running[0])) as console:
        console.open("/subjects")
        console.log_in(acme)
        console.follow("evolving")
        expect(console.rows("Versions")).to_have_count(2)
        expect(console.main.locator(".diff ins").filter(has_text="added")).to_be_visible()
        console.open("/subjects/shop%2Faddress.proto")
        expect(console.main.locator("pre")).to_contain_text("message Address")
        expect(console.row("Referenced by", "orders-protobuf-value")).to_be_visible()
        assert not console.accessibility_violations()
        console.open(f"/topics/{TOPICS['avro']}")
        expect(console.row("Records", '"city":"Tromsø"')).to_be_visible()


def test_the_commands_of_the_manual(tenants, tmp_path):
    text = (ROOT / "docs" / "services" / "schemas.md").read_text()
    account = tenants.create_tenant("manual")
    (tmp_path / "order.avsc").write_text(text.split("```json\n")[1].split("```")[0])
    (tmp_path / "order-2.avsc").write_text(
        avro("shop.Order", item="string", cents="int", note="string")["schema"]
    )
    for step in steps(
        section(text, "Register and evolve a schema") + section(text, "Validate a topic's records")
    ):
        words = shlex.split(step.command)[1:]
        role = "http-tls" if words[0] == "schema" else "kafka"
        done = account.cli(*words, role=role, cwd=tmp_path, check=False)
        assert done.returncode == (2 if words[1] == "check" else 0), done.stderr
        assert not step.output or step.matches(done.stdout.replace("\n\n", "\n")), (
            f"{step.command}:\n{done.stdout}"
        )
