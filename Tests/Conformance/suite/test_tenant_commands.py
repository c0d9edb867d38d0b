"""`martlet cluster secure`, `tenant`, `acl` and `quota`, with a node down."""

import json
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
from confluent_kafka.admin import (
    AclBinding,
    AclBindingFilter,
    AclOperation,
    AclPermissionType,
    AdminClient,
    ResourcePatternType,
    ResourceType,
)

from harness import MARTLET, consume, rpc, run, wait_until
from harness.kafka import wait_for_leaders


def assert_error(done, code, text):
    assert (done.returncode, text in done.stderr, "\nfix:" in done.stderr) == (code, True, True), done.stderr


def fails(account, code, text, line):
    assert_error(account.cli(*line.split(), check=False), code, text)


def show(account, line):
    return json.loads(account.cli(*line.split(), "-o", "json").stdout)


@pytest.fixture(scope="module")
def acme(tenants):
    tenants.admin.cli("tenant", "create", "globex")
    tenants.create_tenant("acme", "--quota", "partitions=2")
    return tenants.certificate("acme/admin")


def test_a_tenants_admin_stays_within_its_tenant(acme):
    assert [tenant["name"] for tenant in show(acme, "tenant list")] == ["acme"]
    errors = {acme.cli("tenant", "describe", name, check=False).stderr for name in ("globex", "missing")}
    assert len(errors) == 1 and "permission denied" in errors.pop()
    for line in (
        "quota set --for-user bob watches=5 --tenant globex",
        "tenant describe globex",
        "keyspace create globex/x",
    ):
        fails(acme, 77, "an admin of the tenant 'default'", line)
    for line in (
        "quota remove partitions",
        "tenant update acme --all-regions",
        "tenant suspend acme",
        "tenant delete acme",
        "acl list --tenant default",
        "user delete globex/admin",
        "cluster secure --status",
    ):
        fails(acme, 77, "permission denied", line)
    fails(acme, 1, "quota of 2 partitions", "topic create wide -p 3")
    assert show(acme, "quota set --for-user * watches=5") == [
        {"tenant": "acme", "user": None, "quota": "partitions", "limit": 2},
        {"tenant": "acme", "user": "*", "quota": "watches", "limit": 5},
    ]


def test_a_cluster_admin_uses_qualified_names(tenants, acme, name):
    admin = tenants.admin
    acme.cli("keyspace", "create", name)
    assert {keyspace["name"] for keyspace in show(acme, "keyspace list")} == {"default", name}
    assert {"acme/default", f"acme/{name}"} <= {each["name"] for each in show(admin, "keyspace list")}
    assert [user["user"] for user in show(acme, "user list")] == ["admin"]
    grant = f"acl add --allow acme/carol --operation read --keyspace acme/{name}"
    fails(admin, 1, "--tenant acme", grant)
    [acl] = show(admin, f"{grant} --tenant acme")
    assert (acl["user"], acl["resource_name"]) == ("carol", name)
    assert show(admin, f"{grant} --tenant acme") == []
    tenants.sync()
    carol = tenants.certificate("acme/carol")
    wait_until(lambda: carol.cli("kv", "get", "a", "--keyspace", name), "a leader", ignore=AssertionError)
    admin.cli("keyspace", "drop", f"acme/{name}")
    fails(admin, 1, "permanent", "keyspace drop acme/default --dry-run")
    assert show(admin, "tenant delete acme --dry-run")["deleted"] is False
    assert show(admin, "tenant describe acme")["keyspaces"] == 1


def test_kafka_clients_share_the_acls(tenants, acme, name):
    client = AdminClient(acme.kafka_config())
    pattern, allow = ResourcePatternType.PREFIXED, AclPermissionType.ALLOW
    binding = AclBinding(ResourceType.TOPIC, name, pattern, "User:dave", "*", AclOperation.WRITE, allow)
    client.create_acls([binding])[binding].result(60)
    assert [(acl["operation"], acl["pattern"]) for acl in show(acme, "acl list --allow dave")] == [
        ("write", "prefixed")
    ]
    acme.cli("topic", "create", f"{name}-1")
    tenants.sync()
    tenants.certificate("acme/dave").cli("produce", f"{name}-1", "one")
    assert [message.value() for message in consume(acme, f"{name}-1")] == [b"one"]
    acme.cli("acl", "remove", "--topic", name, "--prefix")
    tenants.sync()
    everything = AclBindingFilter(
        ResourceType.ANY, None, ResourcePatternType.ANY, "User:dave", None, AclOperation.ANY, allow
    )
    assert client.describe_acls(everything).result(60) == []


def test_invalid_input_is_explained(tenants, acme):
    for code, text, line in (
        (64, "did you mean 'storage'", "quota set storag=1"),
        (64, "--topic a- --prefix", "acl add --deny bob --producer --topic a-*"),
        (64, "invalid regions", "tenant create lost --regions eu/west"),
        (64, "invalid regions", "tenant update acme --regions eu/west"),
        (1, "not to users", "quota set --for-user bob storage=1GiB"),
        (1, "invalid tenant name", "tenant create Acme"),
        (1, "log in as acme/USER", "kv get a --keyspace acme/default"),
        (1, "already exists", "tenant create acme"),
        (1, "does not exist", "tenant suspend missing"),
        (1, "permanent", "tenant delete default"),
        (1, "no ACL of tenant acme matches", "acl remove --tenant acme --allow nobody"),
    ):
        fails(tenants.admin, code, text, line)
    # An unset shell variable must not select the default tenant.
    assert tenants.admin.cli("acl", "list", "--tenant", "", check=False).returncode == 64
    added = acme.cli("acl", "add", "--deny", "eve", "--operation", "read", "--group", "a\x1b[2J")
    assert "a\\x1b[2J" in added.stdout


def test_a_read_beyond_a_connections_quota_is_rejected(tenants):
    admin, node = tenants.create_tenant("crowded", "--quota", "connections=1"), tenants.cluster.running[0]
    # A connection counts from its first request after the login, here Metadata.
    admin.raw_kafka(node).call_bytes(3, 1, bytes(4))
    for words in (("topic", "list"), ("query", "SELECT * FROM orders")):
        done = admin.cli(*words, node=node, role="kafka", check=False)
        assert_error(done, 69, "'connections' quota is used up")


@pytest.mark.long
def test_a_used_up_connections_quota_is_reported(tenants, name):
    tenants.admin.cli("tenant", "create", "initech", "--admin", "admin")
    tenants.sync()
    admin = tenants.certificate("initech/admin")
    admin.cli("topic", "create", name, "-p", "1")
    tenants.allow("initech/erin", "--topic", name, "--operation", "all")
    admin.cli("produce", name, "one")
    admin.cli("quota", "set", "--for-user", "erin", "connections=1")
    tenants.sync()
    client, brokers = AdminClient(admin.kafka_config()), tenants.cluster.brokers()
    erin = tenants.certificate("initech/erin")
    # Each command asks for metadata on one connection, and needs another one to the same node.
    # The producer has sent its batch when that is closed, so it cannot know the outcome.
    for code, words in ((124, ("produce", name, "two")), (1, ("consume", name))):

        def is_reported(code=code, words=words):
            leader = brokers[wait_for_leaders(client, name)[0].leader]
            flags = [*erin.connection_flags("kafka", leader), "--timeout", "2"]
            done = run(MARTLET, *words, *flags, check=False, timeout=25)
            return done.returncode == code and "'connections' quota is probably used up" in done.stderr

        # The node may not have released the previous command's connection yet, or may no longer lead.
        wait_until(is_reported, f"the error of {words[0]}")


def test_removing_an_unset_quota_says_so(acme):
    acme.cli("quota", "set", "--for-user", "frank", "watches=5")
    done = acme.cli("quota", "remove", "--for-user", "frank", "watches", "connections")
    assert done.stdout == "removed watches for user frank of tenant acme\n"
    assert "no connections quota was set for user frank" in done.stderr
    assert "removed nothing" in acme.cli("quota", "remove", "--for-user", "frank", "watches").stdout


def test_a_resume_is_audited_as_one(tenants, acme):
    for verb in ("suspend", "resume"):
        tenants.admin.cli("tenant", verb, "globex")

    def is_audited():
        lines = tenants.admin.cli("audit", "list", "-o", "json", role="kafka").stdout.splitlines()
        return {"SuspendTenant", "ResumeTenant"} <= {json.loads(line)["action"] for line in lines}

    wait_until(is_audited, "the audit records", ignore=AssertionError)


def test_guesses_for_a_keyspace_user_are_throttled(make_cluster):
    cluster = make_cluster(1, secured=True)
    authenticate = cluster.etcd(login=False).auth.Authenticate

    def guess(number):
        with pytest.raises(grpc.RpcError) as error:
            authenticate(rpc.AuthenticateRequest(name="root", password=f"guess {number}"))
        return error.value.details()

    with ThreadPoolExecutor(12) as pool:
        wait_until(lambda: "etcdserver: too many requests" in list(pool.map(guess, range(12))), "throttling")
    wait_until(lambda: cluster.etcdctl("get", "a"), "the right password to work", ignore=AssertionError)
