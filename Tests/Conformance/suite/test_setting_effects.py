"""A setting is applied or rejected, whichever front sets it.

SettingSweepTests sweeps the topic, cluster and group settings, and PolicySweepTests a service's policy.
"""

import json
import re
from pathlib import Path

import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource

from harness import create_topic
from harness.admin import AdminAPI, APIError
from harness.tables import tables

TESTS = Path(__file__).parents[2]

# The test that observes the effect of each setting of a keyspace, a tenant and the schema registry.
EFFECTS = {
    "keyspace replicas": "test_cluster_commands.py test_keyspace_placement",
    "keyspace regions": "test_cluster_commands.py test_keyspace_placement",
    "keyspace leader_region": "test_cluster_commands.py test_keyspace_placement",
    "tenant admins": "test_tenant_commands.py test_a_tenants_admin_stays_within_its_tenant",
    "tenant regions": "TenancyTests.swift aTenantsDataStaysInItsRegions",
    "tenant suspended": "IdentityTests.swift everySessionOfAnUnavailableTenantCloses",
    "quota request-rate": "TenantQuotaTests.swift requestsAreLimitedButRenewalsAndAdministrationGoOn",
    "quota write-rate": "QuotaTests.swift aWriteQuotaHoldsAcrossConnectionsAndShards",
    "quota read-rate": "QuotaTests.swift aReadQuotaLimitsTheSizeAndRateOfFetches",
    "quota connections": "QuotaTests.swift connectionsAboveTheQuotaAreClosedUntilOneEnds",
    "quota watches": "TenantQuotaTests.swift aCancelledWatchFreesItsPermit",
    "quota storage": "QuotaTests.swift theStorageQuotaStopsWritesUntilDataIsDeleted",
    "quota partitions": "QuotaTests.swift thePartitionQuotaCountsAllTopics",
    "quota keyspaces": "TenancyTests.swift countQuotasApplyInLogOrder",
    "registry compatibility": "test_schema_registry.py test_the_commands_of_the_manual",
    "registry normalize": (
        "test_schema_lookup.py test_normalizing_keeps_the_message_indexes_of_each_serializer"
    ),
    "registry validateNewSchemas": (
        "test_schema_lookup.py test_settings_and_parameters_are_applied_or_rejected"
    ),
    "registry mode": "RegistryTests.swift aReadOnlyRegistryStillFindsWhatIsRegistered",
}


@pytest.fixture(scope="module")
def single(make_module_cluster):
    return make_module_cluster(1, flags=["--admin-api", "anonymous"])


@pytest.fixture
def api(single):
    return AdminAPI(f"http://{single.nodes[0].http}")


def test_each_keyspace_tenant_and_registry_setting_has_a_test(api):
    document = api.get("openapi.json")
    schemas = document["components"]["schemas"]
    update = document["paths"]["/tenants/{name}"]["patch"]["requestBody"]["content"]["application/json"]
    accepted = {
        "keyspace": set(schemas["KeyspaceResource"]["properties"]) - {"name"},
        "tenant": schemas[update["schema"]["$ref"].rpartition("/")[2]]["properties"],
        "quota": schemas["QuotaName"]["enum"],
        "registry": tables()["registry_settings"],
    }
    assert {f"{kind} {name}" for kind, names in accepted.items() for name in names} == set(EFFECTS)
    for file, test in map(str.split, EFFECTS.values()):
        assert any(re.search(rf"(def|func) {test}\(", path.read_text()) for path in TESTS.rglob(file)), test


@pytest.mark.parametrize(
    ("method", "path", "body"),
    [
        ("POST", "topics", {"name": "a", "retention": 1}),
        ("POST", "keyspaces", {"name": "a", "region": "eu"}),
        ("POST", "tenants", {"name": "a", "region": "eu"}),
        ("PUT", "services/a/policy", {"mtls": {"allowed_caller": ["web"]}}),
    ],
)
def test_an_unknown_field_is_rejected(api, method, path, body):
    with pytest.raises(APIError, match="is unknown"):
        api.call(method, path, body)


@pytest.mark.parametrize(
    ("setting", "value"),
    [
        ("file.delete.delay.ms", "3600000"),
        ("file.delete.ms", "1"),
        ("segment.jitter.ms", "3600000"),
        ("max.message.bytes", "2000000000"),
    ],
)
def test_every_front_rejects_a_topic_setting_without_effect(single, api, name, tmp_path, setting, value):
    new, settings = f"{name}-new", {setting: value}
    create_topic(single, name)
    admin = AdminClient(single.kafka_config())
    entry = ConfigEntry(setting, value, incremental_operation=AlterConfigOpType.SET)
    for futures in (
        admin.alter_configs([ConfigResource("topic", name, settings)]),
        admin.incremental_alter_configs([ConfigResource("topic", name, incremental_configs=[entry])]),
    ):
        with pytest.raises(KafkaException, match=setting):
            next(iter(futures.values())).result(60)
    with pytest.raises(KafkaException, match=setting):
        create_topic(single, new, config=settings)
    with pytest.raises(APIError, match=setting):
        api.post("topics", {"name": new, "settings": settings})
    with pytest.raises(APIError, match=setting):
        api.patch(f"topics/{name}", {"settings": settings})
    for verb, topic in (("create", new), ("set", name)):
        manifest = tmp_path / f"{verb}.json"
        manifest.write_text(json.dumps({"topics": [{"name": topic, "settings": settings}]}))
        for words in (("topic", verb, topic, f"{setting}={value}"), ("apply", "-f", manifest, "--yes")):
            result = single.cli(*words, check=False)
            assert result.returncode != 0
            assert setting in result.stdout + result.stderr
    assert new not in admin.list_topics(timeout=60).topics


@pytest.mark.parametrize("wider", [{}, {"mtls": {}}])
def test_a_policy_admits_more_callers_only_on_purpose(api, wider):
    narrow = {"allowed_callers": ["web"]}
    api.put("services/vault/policy", {"mtls": narrow})
    with pytest.raises(APIError, match="wider-access"):
        api.put("services/vault/policy", wider)
    assert api.get("services/vault")["policy"]["mtls"] == narrow
    api.put("services/vault/policy", wider, accept="wider-access")
    assert api.get("services/vault")["policy"].get("mtls") == wider.get("mtls")
