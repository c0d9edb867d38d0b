"""The provider under OpenTofu, on three nodes with TLS and authentication, one of them down.

test_terraform_faults.py has the slower cases.
"""

import json
import os
import re
import shlex
import shutil

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, ConfigResource

from harness import PASSWORD, ROOT, consume, produce, wait_until
from harness.admin import AdminAPI, with_admin_api
from harness.kafka import wait_for_leaders
from harness.opentofu import REQUIREMENTS, TOFU, Installation, endpoints, provider_block
from harness.tenants import Account

pytestmark = pytest.mark.skipif(not TOFU, reason="OpenTofu is not installed")

PAGE = (ROOT / "docs/operations/terraform.md").read_text()
EXAMPLE = re.search(r"```hcl\n(.*?)```", PAGE, re.S)[1].replace('= "admin"', '= "root"', 1)
IMPORTS = [shlex.split(line)[2:] for line in PAGE.splitlines() if line.startswith("tofu import ")]


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    return with_admin_api(make_module_cluster(3, secured=True, start=False)).degrade()


@pytest.fixture(scope="module")
def tofu(tmp_path_factory):
    folder = tmp_path_factory.mktemp("tofu")
    yield Installation(folder)
    shutil.rmtree(folder)


def topic_settings(account, topic):
    admin = AdminClient(account.kafka_config())
    [future] = admin.describe_configs([ConfigResource("topic", topic)]).values()
    return {name: entry.value for name, entry in future.result(60).items() if not entry.is_default}


def test_the_manuals_example_from_apply_to_destroy(tenants, tofu, tmp_path):
    def example(folder):
        env = {
            "MARTLET_PASSWORD": PASSWORD,
            "TF_VAR_billing_password": "first-secret",
            "TF_VAR_endpoints": json.dumps(endpoints(tenants.cluster)),
        }
        workspace = tofu.workspace(tmp_path / folder, EXAMPLE, env)
        shutil.copy(tenants.cluster.ca.cert, workspace.folder / "ca.pem")
        return workspace

    api, workspace = AdminAPI.of(tenants.root), example("created")
    output = workspace.apply()
    assert "8 added" in output and "first-secret" not in output + json.dumps(workspace.state)
    workspace.assert_converged()
    tenants.sync()
    admin = tenants.certificate("acme/admin")
    billing = Account(tenants.cluster, "acme/billing", "first-secret")
    wait_for_leaders(AdminClient(admin.kafka_config()), "orders")
    produce(billing, "orders", [b"one"])
    admin.etcd(keyspace="config").put(b"a", b"1")
    assert topic_settings(admin, "orders") == {"retention.ms": "604800000"}
    acme = api.get("tenants/acme")
    assert (acme["quotas"], acme["user_quotas"]) == ({"storage": 10 << 30}, {"*": {"request-rate": 500}})

    imported = example("imported")
    assert "tofu import martlet_tenant.LABEL 'acme'" in imported.apply(code=1)
    blocks = "".join(f'import {{\n to = {to}\n id = "{id}"\n}}\n' for to, id in IMPORTS)
    assert "8 imported, 0 added, 0 changed, 0 destroyed" in imported.write(EXAMPLE + blocks).apply()
    assert imported.state == workspace.state
    imported.assert_converged()

    output = workspace.edit("partitions = 3", "partitions = 2").apply(code=1)
    assert "The partition count can only be increased" in output

    # Drift of every type, together with changes of the configuration.
    api.patch("tenants/acme", {"admins": ["admin", "intruder"]})
    api.patch("tenants/acme/quotas", {"storage": 1 << 30})
    api.patch("tenants/acme/quotas", {"request-rate": None}, user="*")
    api.patch("topics/orders", {"settings": {"segment.bytes": "5000000"}}, tenant="acme")
    api.patch("users/acme%2Fbilling", {"password": "changed-outside"})
    api.delete("keyspaces/acme%2Fconfig")
    tenants.sync()
    workspace.edit("partitions = 2", "partitions = 4").edit('["read", "write"]', '["read"]')
    assert workspace.actions("apply") == {
        "martlet_tenant.acme": "update",
        "martlet_quota.acme": "update",
        "martlet_quota.each_user": "create",
        "martlet_keyspace.config": "create",
        "martlet_topic.orders": "update",
        "martlet_user.billing": "update",
        "martlet_acl.billing_orders": "update",
    }
    workspace.assert_converged()
    tenants.sync()
    assert api.get("tenants/acme") == acme | {"partitions": 4, "acls": 2}
    assert topic_settings(admin, "orders") == {"retention.ms": "604800000"}
    wait_until(lambda: len(wait_for_leaders(AdminClient(admin.kafka_config()), "orders")) == 4)
    assert [m.value() for m in consume(billing, "orders", {"group.id": "billing-1"})] == [b"one"]
    with pytest.raises(KafkaException, match="TOPIC_AUTHORIZATION_FAILED"):
        produce(billing, "orders", [b"two"], {"enable.idempotence": False})

    output = workspace.apply("-destroy")
    assert "8 destroyed" in output and "This plan deletes topic acme/orders" in output
    tenants.sync()
    assert api.status("GET", "tenants/acme") == 404


def test_a_tenants_admin_with_a_certificate_and_values_that_are_unknown_in_the_plan(tenants, tofu, tmp_path):
    admin = tenants.create_tenant("team")
    resources = """
        resource "terraform_data" "later" { input = { name = "events", count = 2, ms = 60000 } }
        resource "martlet_topic" "t" {
          name       = "team-${terraform_data.later.output.name}"
          partitions = terraform_data.later.output.count
          settings   = { "retention.ms" = terraform_data.later.output.ms, "cleanup.policy" = "delete" }
        }
        resource "martlet_user" "u" {
          name     = terraform_data.later.output.name
          password = terraform_data.later.id
        }
        resource "martlet_acl" "a" {
          user          = martlet_user.u.name
          operations    = ["describe"]
          resource_type = "cluster"
        }
    """
    workspace = tofu.workspace(tmp_path, provider_block(tenants.certificate("team/admin")) + resources)
    workspace.apply()
    workspace.assert_converged()
    assert workspace.state["martlet_topic.t"] == {
        "accept": None,
        "id": "team/team-events",
        "tenant": "team",
        "name": "team-events",
        "partitions": 2,
        "replicas": 3,
        "settings": {"cleanup.policy": "delete", "retention.ms": "60000"},
    }
    tenants.sync()
    assert topic_settings(admin, "team-events") == {"cleanup.policy": "delete", "retention.ms": "60000"}
    # The name stays the same, but the plan cannot know that, and must not replace the topic.
    output = workspace.edit("count = 2", "count = 3").apply(code=1)
    assert "The name of topic team/team-events is not known yet" in output


def test_validate_rejects_invalid_resources_without_a_cluster(tofu, tmp_path):
    acl = 'user = "u"\noperations = ["read"]\n'
    cases = [
        ("tenant", 'name = "Acme"', "invalid tenant name 'Acme'"),
        ("tenant", 'name = "a"\nadmins = ["a/bob"]', "without the prefix 'a/'"),
        ("topic", 'name = "a b"', "invalid topic name 'a b'"),
        ("topic", 'name = "a"\npartitions = 1.5', "partitions must be a whole number"),
        ("topic", 'name = "a"\nsettings = { a = null }', "settings must not contain null"),
        ("topic", 'name = "a"\nsettings = { "replication.factor" = 3 }', "Use the attribute replicas"),
        ("keyspace", 'name = "a"\nreplicas = 4', "replicas must be 3 or 5"),
        ("user", 'name = "a/b"', "invalid user name 'a/b'"),
        ("user", 'name = "a"\npassword = ""', "a password has 1 to"),
        ("quota", 'user = "u"', "The quota has no limit"),
        ("quota", 'user = "u"\nstorage = 1', "cannot be set for a user"),
        ("quota", "watches = 1e30", "watches must be a whole number"),
        ("acl", acl + 'resource_type = "topic"', "Give a name, or * for all"),
        ("acl", acl + 'resource_type = "queue"', "Expected one of topic, group"),
        ("acl", 'user = "u"\noperations = []\nresource_type = "cluster"', "Expected one or more of all"),
    ]
    text = "".join(f'resource "martlet_{c[0]}" "r{n}" {{\n{c[1]}\n}}\n' for n, c in enumerate(cases))
    output = tofu.workspace(tmp_path, REQUIREMENTS + text).run("validate", code=1)
    assert [message for _, _, message in cases if message not in output] == []


def reference_table(title, block):
    lines = [
        f"## {title}",
        "",
        block["description"],
        "",
        "| Attribute | Type | Use | Meaning |",
        "|---" * 4 + "|",
    ]
    for name, attribute in sorted(block["attributes"].items(), key=lambda item: "required" not in item[1]):
        kind = (
            attribute["type"] if isinstance(attribute["type"], str) else "{}({})".format(*attribute["type"])
        )
        use = [
            "required" if "required" in attribute else "optional" if "optional" in attribute else "read-only"
        ]
        use += [flag.replace("_", "-") for flag in ("sensitive", "write_only") if attribute.get(flag)]
        lines.append(f"| `{name}` | {kind} | {', '.join(use)} | {attribute['description']} |")
    return "\n".join(lines) + "\n"


def test_the_reference_is_the_providers_schema(tofu, tmp_path):
    schema = tofu.workspace(tmp_path).schema()
    sections = [("Provider", schema["provider"]), *schema["resource_schemas"].items()]
    tables = "\n".join(reference_table(title, section["block"]) for title, section in sections)
    page = ROOT / "docs/reference/terraform.md"
    expected = page.read_text().partition("## ")[0] + tables
    if os.environ.get("DOCS_REWRITE") == "1":
        page.write_text(expected)
    assert page.read_text() == expected
