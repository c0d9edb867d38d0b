"""Names are compared as bytes, and the hosts and principals of ACLs by their meaning."""

import base64
import json

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AclBinding, AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import MARTLET, create_topic, run
from harness.admin import AdminAPI, segment, with_admin_api
from harness.tenants import Account

KELVIN = "\u212aim"


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(1, secured=True, start=False))


def test_a_lookalike_is_another_user(tenants):
    root, kim = AdminAPI.of(tenants.root), tenants.create_user("Kim")
    admins = [tenants.root.login, "Kim"]
    root.patch("tenants/default", {"admins": admins})
    assert root.status("PATCH", "tenants/default", {"admins": [*admins, KELVIN]}) == 409
    assert root.status("PATCH", f"users/{segment(KELVIN)}", {"password": "other"}) == 409
    assert root.status("DELETE", f"users/{segment(KELVIN)}") == 404
    # The real user goes first, so that the login caches have its entry.
    accounts = [kim, Account(tenants.cluster, KELVIN, kim.password)]
    accounts += [tenants.certificate("Kim"), tenants.certificate(KELVIN)]
    assert [AdminAPI.of(each).status("GET", "tenants") for each in accounts] == [200, 401, 200, 403]
    puts = [each.etcdctl("put", "a", "1", check=False).returncode == 0 for each in accounts]
    assert puts == [True, False, True, False]


def test_invalid_utf8_is_not_repaired_into_a_name(tenants):
    user = tenants.create_user("a\ufffd")
    api = AdminAPI.of(user)
    api.headers = {"Authorization": "Basic " + base64.b64encode(b"a\xff:" + user.password.encode()).decode()}
    assert api.status("GET", "topics") == 401


def test_a_keyspace_user_is_not_changed_through_a_lookalike(tenants):
    tenants.root.etcdctl("user", "add", "Kai:secret")
    assert "not found" in tenants.root.etcdctl("user", "delete", "\u212aai", check=False).stderr
    tenants.root.etcdctl("user", "delete", "Kai")


def test_an_accepted_rule_matches(tenants, name):
    client, api = AdminClient(tenants.root.kafka_config()), AdminAPI.of(tenants.root)

    def add(user, host, permission):
        acl = AclBinding("TOPIC", name, "LITERAL", f"User:{user}", host, "WRITE", permission)
        client.create_acls([acl])[acl].result(60)

    create_topic(tenants.root, name)
    bob = tenants.certificate("bob")
    add("bob", "0:0:0:0:0:FFFF:7f00:1", "ALLOW")
    bob.cli("produce", name, "one")
    add("CN=bob, O=Acme", "*", "DENY")
    assert "authoriz" in bob.cli("produce", name, "two", check=False).stderr.lower()
    for user, host in ("CN=bob,O=Acme", "*"), ("bob", "10.0.0"):
        with pytest.raises(KafkaException, match="invalid ACL"):
            add(user, host, "ALLOW")
        acl = {
            "user": user,
            "host": host,
            "operation": "read",
            "resource_type": "topic",
            "resource_name": name,
        }
        assert api.status("PATCH", "acls", {"add": [acl]}) == 400
        assert api.status("POST", "apply", {"tenants": [{"acls": [acl]}]}) == 400
    assert api.patch("acls", {"remove": api.items("acls")})["removed"] == 2


def test_apply_sees_a_name_that_starts_with_a_combining_mark(tenants):
    api = AdminAPI.of(tenants.root)
    manifest = {"tenants": [{"name": "acme", "users": [{"name": "\u0301a", "password": "secret"}]}]}
    api.post("apply", manifest)
    assert api.post("apply", manifest)["changes"] == []
    smuggled = {"tenants": [{"users": [{"name": "acme/\u0301b", "password": "secret"}]}]}
    assert api.status("POST", "apply", smuggled) == 400


def test_a_backup_keeps_lookalike_groups_apart(make_cluster, tmp_path):
    flags = ["--backup-store", tmp_path, "--admin-api", "anonymous"]
    source, target = (make_cluster(1, flags=flags) for _ in range(2))
    setting, values = "consumer.session.timeout.ms", {"Kim": "50000", KELVIN: "55000"}
    writer, reader = (AdminClient(cluster.kafka_config()) for cluster in (source, target))
    for group, value in values.items():
        entry = ConfigEntry(setting, value, incremental_operation=AlterConfigOpType.SET)
        resource = ConfigResource("GROUP", group, incremental_configs=[entry])
        writer.incremental_alter_configs([resource])[resource].result(60)
    created = run(MARTLET, "backup", "create", "-o", "json", "--endpoints", source.nodes[0].http)
    run(MARTLET, "backup", "restore", json.loads(created.stdout)["id"], "--endpoints", target.nodes[0].http)
    found = reader.describe_configs([ConfigResource("GROUP", group) for group in values])
    assert {group.name: future.result(60)[setting].value for group, future in found.items()} == values
