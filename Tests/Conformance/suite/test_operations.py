"""Administrative operations: their audit, their bounds, and a node without a Kafka listener."""

import struct
from functools import partial

import pytest
from confluent_kafka.admin import (
    AclBindingFilter,
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
)

from harness import wait_until
from harness.admin import AdminAPI, APIError, with_admin_api
from harness.batch_admin import add_users, errors, read_acl
from harness.cluster import Node


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(1, secured=True, start=False))


def wait_for_audit(tenants, action, texts):
    def is_complete():
        lines = tenants.root.cli("audit", "list", "-o", "json", role="kafka").stdout.splitlines()
        log = "".join(line for line in lines if f'"{action}"' in line and '"succeeded"' in line)
        return all(text in log for text in texts)

    wait_until(is_complete, f"every item of {action} in the audit log", ignore=AssertionError)


def acls_of(user):
    return AclBindingFilter("ANY", None, "ANY", f"User:{user}", None, "ANY", "ANY")


@pytest.mark.parametrize("count", [40, 1000])
def test_every_created_and_deleted_acl_is_audited(tenants, count):
    names = [f"t{count}-{index}" for index in range(count)]
    texts = [f"allow bob read on topic {name} from *" for name in names]
    assert not errors(tenants.root, "create_acls", [read_acl(name) for name in names])
    assert not errors(tenants.root, "delete_acls", [acls_of("bob")])
    for action in ("CreateACLs", "DeleteACLs"):
        wait_for_audit(tenants, action, texts)


def test_many_filters_delete_exactly_their_acls_unless_they_match_too_much(tenants):
    account = tenants.create_tenant("filters")
    assert not errors(account, "create_acls", [read_acl(f"t{i}", user=f"u{i % 10}") for i in range(100)])
    match_all = struct.pack(">bhbhhbb", 1, -1, 1, -1, -1, 1, 1)
    with account.raw_kafka() as kafka:
        assert b"too many ACLs" in kafka.call_bytes(31, 1, struct.pack(">i", 1000) + match_all * 1000)
    client = AdminClient(account.kafka_config())
    deleted = client.delete_acls([acls_of(f"u{index}") for index in range(9)])
    assert [len(future.result()) for future in deleted.values()] == [10] * 9
    assert [acl["user"] for acl in AdminAPI.of(account).items("acls")] == ["u9"] * 10


@pytest.mark.parametrize("topic", ["__martlet_audit", "__martlet_usage"])
def test_only_an_admin_shortens_a_system_topic(tenants, topic):
    user = tenants.create_user(f"ci{topic}")
    tenants.allow(user.login, "--topic", "*", "--operation", "all")
    tenants.allow(user.login, "--cluster", "--operation", "alter-configs")
    root, path = AdminAPI.of(tenants.root), f"topics/{topic}"
    wait_until(lambda: root.get(path), "the topic", ignore=APIError)
    assert AdminAPI.of(user).status("PATCH", path, {"settings": {"retention.ms": "1"}}) == 403
    assert AdminAPI.of(user).status("DELETE", path) == 403
    entry = ConfigEntry("retention.bytes", "1", incremental_operation=AlterConfigOpType.SET)
    (error,) = errors(
        user, "incremental_alter_configs", [ConfigResource("TOPIC", topic, incremental_configs=[entry])]
    )
    assert "only a cluster admin" in error

    root.patch(path, {"settings": {"retention.bytes": None}})
    inherited = user.cli(
        "cluster", "config", "set", "log.retention.bytes=1", "--accept=retention", role="kafka", check=False
    )
    assert "only a cluster admin" in inherited.stderr


def test_a_tenant_beyond_its_share_keeps_its_users_and_an_admin_can_add_more(tenants):
    hog, other = tenants.create_tenant("hog"), tenants.create_tenant("other")
    with hog.raw_kafka() as kafka:
        for batch in range(46):
            add_users(kafka, [f"u{batch}-{index}" for index in range(100)])
    api, user = AdminAPI.of(hog), {"name": "late", "password": "a-password"}
    assert 4400 < api.get("tenants/hog")["users"] <= 4500
    with pytest.raises(APIError, match="409.*share"):
        api.post("users", user)
    AdminAPI.of(other).post("users", user)
    AdminAPI.of(tenants.root).post("users", {**user, "name": "hog/late"})
    api.patch("users/late", {"password": "another-password"})
    api.delete("users/late")


def test_a_node_without_a_kafka_listener_serves_topics(make_cluster, monkeypatch):
    tenants = with_admin_api(make_cluster(3, secured=True, start=False))
    node = tenants.cluster.nodes[2]
    command = [*node.command, "--metrics-public-names"]
    for flag in ("--kafka", "--kafka-auth"):
        del command[command.index(flag) : command.index(flag) + 2]
    place = next(index for index, word in enumerate(command) if str(word).startswith("protocol=kafka"))
    del command[place - 1 : place + 1]
    monkeypatch.setattr(Node, "command", property(lambda _: command))
    node.restart()
    wait_until(lambda: len(tenants.cluster.brokers(tenants.cluster.nodes[0])) == 2, "the node to be unlisted")

    api = AdminAPI.of(tenants.root, node)
    api.post("topics", {"name": "orders", "replicas": 2})
    api.patch("topics/orders", {"partitions": 2, "settings": {"retention.ms": "86400000"}})
    wait_until(
        lambda: api.post("topics/orders/messages", {"value": {"data": "one"}}), "a leader", ignore=APIError
    )
    wait_until(lambda: api.get("topics/orders/messages")["items"], "the message", ignore=APIError)
    assert len(api.get("topics/orders")["partitions"]) == 2
    reset = {"topic": "orders", "to": "start"}
    wait_until(lambda: api.post("groups/readers/offsets", reset), "a coordinator", ignore=APIError)
    assert "readers" in str(api.get("groups")["items"]) and "orders" in str(api.get("groups/readers"))
    api.delete("groups/readers")
    api.delete("topics/orders")
    assert api.get("groups")["items"] == []
    for listing in ("cluster", "keyspaces", "topics", "queues", "users", "acls", "tenants", "connections"):
        assert api.status("GET", listing) == 200, listing
    wait_until(lambda: "DeleteTopics" in str(api.get("audit")), "the audit record", ignore=APIError)
    check_listings_of_other_nodes(tenants, node)


def check_listings_of_other_nodes(tenants, node):
    """What `node` must ask others for is authorized and metered for its caller."""
    root = AdminAPI.of(tenants.root, node)
    acme, nobody = (
        AdminAPI.of(account, node)
        for account in (tenants.create_tenant("acme"), tenants.create_user("acme/bob"))
    )

    def read(path):
        sample = 'martlet_tenant_requests_total{tenant="acme"}'
        before, answer = node.metric(sample), acme.get(path)
        wait_until(lambda: node.metric(sample) > before, f"the charge for {path}")
        return str(answer)

    acme.post("topics", {"name": "jobs", "replicas": 2})
    for kind in ("groups", "queues"):
        path, reset = f"{kind}/own-{kind}", {"topic": "jobs", "to": "start"}
        wait_until(partial(acme.post, f"{path}/offsets", reset), "a coordinator", ignore=APIError)
        assert f"own-{kind}" in read(kind) and "jobs" in read(path)
        assert nobody.items(kind) == root.items(kind) == [] and nobody.status("GET", path) == 403
    assert "jobs" in read("topics") and nobody.items("topics") == []
    assert read("traffic") and nobody.status("GET", "traffic") == 403
    for report in ("diagnostics", "events", "slow-requests"):
        assert (root.status("GET", report), acme.status("GET", report)) == (200, 403), report
