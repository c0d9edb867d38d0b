"""The rule for keys under no prefix: its creation, nested rules, upgrades and restores."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
import redis

from harness import MARTLET, wait_until
from harness.admin import AdminAPI
from harness.cache import UNAVAILABLE, cache_cli, client, settle, with_cache
from harness.durable import api_of, cache_of, martlet, partitions, start_durable, start_open

ACCEPT = ("--accept", "durable-data")
long = pytest.mark.long


def modes(api):
    return {each["prefix"]: each["mode"] for each in api.items("cache/prefixes")}


def eventually(call, *arguments):
    return wait_until(lambda: [call(*arguments)], str(arguments), ignore=UNAVAILABLE)[0]


def back_up(cluster):
    return json.loads(martlet(cluster, "backup", "create", "-o", "json").stdout)["id"]


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """Three secured and encrypted nodes, of which one is down."""
    cluster = make_module_cluster(3, secured=True, start=False)
    key = cluster.folder / "wrapping.key"
    key.write_text(os.urandom(32).hex())
    for node in cluster.nodes:
        node.flags += ["--encryption-key-file", key]
    tenants = with_cache(cluster).degrade()
    settle(tenants)
    return tenants


@pytest.fixture
def tenant(name):
    return "t" + name[-6:]


@pytest.fixture
def owner(tenants, tenant):
    return tenants.create_tenant(tenant)


def test_the_first_commands_create_one_partition_despite_the_quota(tenants, tenant, owner):
    tenants.admin.cli("quota", "set", "--tenant", tenant, "keyspaces=1")
    api = AdminAPI.of(owner)
    assert (modes(api), api.get("cache")["keys"], partitions(api)) == ({"": "durable"}, 0, [])
    caches = [client(owner, node) for node in tenants.cluster.running]
    with ThreadPoolExecutor() as pool:
        assert all(pool.map(lambda cache: eventually(cache.set, f"key{id(cache)}", 1), caches))
    (rule,) = api.items("cache/prefixes")
    assert (rule["partitions"], rule["clearable"], rule["keys"]) == (1, True, 2)
    assert [len(row["nodes"]) for row in partitions(api)] == [3]
    assert "__martlet_durable" not in owner.cli("keyspace", "list").stdout + str(api.items("keyspaces"))
    assert "cache_prefixes" not in api.get("export")["tenants"][0]
    pruning = {"tenants": [{"name": tenant, "cache_prefixes": []}], "prune": True}
    assert api.post("apply", pruning)["changes"] == []
    assert api.status("DELETE", "cache/prefix", prefix="", accept="durable-data") == 409
    assert caches[0].flushall() and caches[1].dbsize() == 0


def test_the_longest_prefix_decides_and_every_key_is_counted(owner):
    api, cache = AdminAPI.of(owner), client(owner)
    for prefix, mode in [("a:", "volatile"), ("a:b:", "write-through"), ("a:b:c:", "durable")]:
        cache_cli(owner, "prefix", "set", prefix, "--mode", mode)
    keys = ["1", "a:1", "a:b:1", "a:b:c:1"]
    for key in keys:
        eventually(cache.set, key, key)
    client(owner, db=1).set("a:b:2", "volatile in this database")
    entry = cache.xadd("events", {"kind": "paid"}).decode()
    assert [each.key for each in owner.etcd().prefix(b"a:")] == [b"a:b:1"]
    counts = {each["prefix"]: each.get("keys") for each in api.items("cache/prefixes")}
    assert counts == {"": 2, "a:": None, "a:b:": None, "a:b:c:": 1}
    status = json.loads(cache_cli(owner, "status", "-o", "json").stdout)
    assert status["keys"] == sum(node["keys"] for node in status["nodes"]) == 6
    assert cache_cli(owner, "keys").stdout.split() == [*keys, "events"]
    assert cache_cli(owner, "get", "events").stdout.split()[-3:] == [entry, "kind", "paid"]

    for prefix in ("a:b:c:", "a:"):
        cache_cli(owner, "prefix", "remove", prefix)
    assert modes(api) == {"": "durable", "a:b:": "write-through"}
    assert [cache.get(key).decode() for key in keys] == keys
    assert [each.key for each in owner.etcd().prefix(b"a:")] == [b"a:b:1", b"a:b:c:1"]


def test_a_split_stays_clearable_and_apply_asks_before_keys_become_volatile(tenant, owner):
    api, cache = AdminAPI.of(owner), client(owner)
    eventually(cache.set, "page:1", 1)
    for prefix, status in [("page:", 409), ("empty:", 200)]:
        manifest = {"tenants": [{"name": tenant, "cache_prefixes": [{"prefix": prefix, "mode": "volatile"}]}]}
        assert api.status("POST", "apply", manifest | {"dry_run": status == 200}) == status
    split = ("prefix", "set", "", "--mode", "durable", "--partitions", 2, "-o", "json")
    for flags, expected in [((), True), (("--no-clearable",), False), ((), False)]:
        assert json.loads(cache_cli(owner, *split, *flags).stdout)["clearable"] is expected


def test_a_volatile_default_needs_no_partition(owner):
    cache_cli(owner, "prefix", "set", "", "--mode", "volatile")
    api = AdminAPI.of(owner)
    assert eventually(client(owner).set, "key", 1)
    assert (modes(api), partitions(api), api.get("cache")["keys"]) == ({"": "volatile"}, [], 1)
    assert api.get("export")["tenants"][0]["cache_prefixes"] == [{"prefix": "", "mode": "volatile"}]


@long
def test_a_partition_that_a_crash_has_left_is_adopted(owner):
    owner.cli("keyspace", "create", "__martlet_durable_defa17_0")
    assert eventually(client(owner).set, "key", 1)
    assert len(partitions(AdminAPI.of(owner))) == 1


@long
def test_no_default_is_created_beside_keys_that_have_lost_their_rules(owner):
    def refusal():
        with pytest.raises(redis.exceptions.ClusterDownError) as error:
            wait_until(lambda: cache.get("orders:1") != b"1", "the loss of the rules")
        return str(error.value)

    api, cache = AdminAPI.of(owner), client(owner)
    rule = api.put("cache/prefix", {"mode": "durable"}, prefix="orders:")
    for key in ("orders:1", "other"):
        eventually(cache.set, key, 1)
    owner.cli("keyspace", "drop", "__martlet_cache", *ACCEPT)
    assert "trash" in refusal()
    owner.cli("trash", "restore", "__martlet_cache")
    assert eventually(cache.get, "orders:1") == b"1"

    owner.cli("keyspace", "drop", "__martlet_cache", *ACCEPT)
    owner.cli("trash", "purge", "--all")
    wait_until(lambda: "lost their prefix" in refusal(), "the purge")
    cache_cli(owner, "prefix", "restore", "orders:", "--id", rule["id"], "--partitions", 1)
    assert [eventually(cache.get, key) for key in ("orders:1", "other")] == [b"1", b"1"]


@long
def test_the_default_grows_with_the_cluster(make_cluster):
    cluster = start_open(make_cluster(1, start=False))
    eventually(cache_of(cluster.nodes[0]).set, "key", 1)
    cluster.flags = ["--admin-api", "anonymous"]
    for _ in range(2):
        cluster.join()
    wait_until(lambda: len(partitions(api_of(cluster))[0]["nodes"]) == 3, "three replicas", 120, interval=1)
    assert cache_of(cluster.nodes[0]).get("key") == b"1"


@pytest.mark.parametrize(
    "rule",
    [
        None,
        pytest.param({"mode": "durable", "partitions": 2}, marks=long),
        pytest.param({"mode": "volatile"}, marks=long),
    ],
    ids=["default", "split", "volatile"],
)
def test_a_restore_follows_a_health_check(make_cluster, tmp_path, rule):
    old, new = (start_open(make_cluster(1, start=False), "--backup-store", tmp_path) for _ in range(2))
    if rule:
        api_of(old).put("cache/prefix", rule, prefix="")
    api_of(old).put("cache/prefix", {"mode": "durable"}, prefix="orders:")
    for key in ("orders:1", "other"):
        eventually(cache_of(old.nodes[0]).set, key, 1)
    backup = back_up(old)
    assert "__martlet_durable" not in martlet(old, "backup", "show", backup).stdout
    cache = cache_of(new.nodes[0])
    assert eventually(cache.get, "probe") is None

    done = martlet(new, "backup", "restore", backup)
    assert "__martlet_durable" not in done.stdout + done.stderr
    assert modes(api_of(new)) == modes(api_of(old))
    wait_until(lambda: cache.get("orders:1") == b"1", "the keys", ignore=UNAVAILABLE)
    assert cache.get("other") == (None if rule == {"mode": "volatile"} else b"1")
    assert (len(partitions(api_of(new))), api_of(new).items("trash")) == (len(partitions(api_of(old))), [])


def test_traffic_has_one_row_for_a_prefix(make_cluster):
    cluster = start_durable(make_cluster(1, start=False), "orders:", 3)
    top = json.loads(martlet(cluster, "top", "--interval", "200ms", "-o", "json").stdout)
    for traffic in (top, api_of(cluster).get("traffic")):
        names = {row["name"] for row in traffic["keyspaces"]}
        assert {name for name in names if "prefix" in name} - {"cache prefix ''"} == {
            "cache prefix 'orders:'"
        }


@long
def test_a_restore_hides_and_overwrites_no_keys_unasked(make_cluster):
    def refusal(*flags):
        done = martlet(cluster, *restore, *flags, check=False)
        assert done.returncode == 1 and "__martlet_durable" not in done.stderr
        return done.stderr

    cluster = start_open(make_cluster(1, start=False))
    api, cache = api_of(cluster), cache_of(cluster.nodes[0])
    api.put("cache/prefix", {"mode": "durable"}, prefix="orders:")
    eventually(cache.set, "orders:1", "old")
    restore = ("backup", "restore", back_up(cluster), "--cache-prefix", "orders:")
    cache.set("orders:1", "new")
    exists = refusal()
    assert "partition 0 of cache-prefix default/orders:" in exists and "--as" not in exists
    api.delete("cache/prefix", prefix="orders:")
    assert "would hide keys" in refusal("--replace", "--yes")
    api.put("cache/prefix", {"mode": "durable", "partitions": 2}, prefix="orders:")
    assert "cache-prefix default/orders:" in refusal()
    martlet(cluster, *restore, "--skip-existing")
    assert (cache.get("orders:1"), len(partitions(api))) == (b"new", 3)

    martlet(cluster, *restore, "--replace", "--yes")
    wait_until(lambda: cache.get("orders:1") == b"old", "the restored key", ignore=UNAVAILABLE)
    assert [item["cache_prefix"] for item in api.items("trash")] == ["orders:"] * 2
    assert cluster.cli("trash", "list").stdout.count("of cache prefix 'orders:'") == 2

    api.put("cache/prefix", {"mode": "volatile"}, prefix="orders:1", accept="durable-data")
    assert "keys under 'orders:1'" in refusal("--replace", "--yes")
    assert cache.get("orders:1") == b"old"


@pytest.mark.released
def test_an_upgrade_keeps_existing_tenants_volatile(make_cluster):
    cluster = make_cluster(1, secured=True, start=False, binary=os.environ["RELEASED_MARTLET"])
    tenants, (node,) = with_cache(cluster), cluster.nodes
    early, idle = tenants.create_tenant("early"), tenants.create_tenant("idle")
    AdminAPI.of(early).put("cache/prefix", {"mode": "durable"}, prefix="orders:")
    eventually(client(early).set, "orders:1", 1)
    node.stop()
    node.binary = cluster.binary = MARTLET
    node.flags.append("--hold-feature-level")
    node.start()
    assert eventually(client(early).set, "held", 1)
    assert modes(AdminAPI.of(early)) == {"orders:": "durable"}
    assert AdminAPI.of(early).status("PUT", "cache/prefix", {"mode": "volatile"}, prefix="orders:a") == 409

    tenants.admin.cli("cluster", "upgrade", "finalize")
    late = tenants.create_tenant("late")
    for account, expected in [(early, "volatile"), (idle, "volatile"), (late, "durable")]:
        assert eventually(client(account).set, "key", 1)
        assert modes(AdminAPI.of(account))[""] == expected
    assert [client(early).get(key) for key in ("held", "orders:1")] == [b"1", b"1"]
    assert AdminAPI.of(early).items("cache/prefixes")[1]["partitions"] == 12


@pytest.mark.released
@pytest.mark.parametrize("prefix", ["orders:", ""])
def test_a_backup_of_the_last_release_opens_whole(make_cluster, tmp_path, prefix):
    binaries = (os.environ["RELEASED_MARTLET"], MARTLET)
    old, new = (
        start_open(make_cluster(1, start=False, binary=each), "--backup-store", tmp_path) for each in binaries
    )
    api_of(old).put("cache/prefix", {"mode": "durable", "partitions": 3}, prefix=prefix)
    orders = {f"orders:{number}": b"paid" for number in range(20)}
    eventually(cache_of(old.nodes[0]).mset, orders)
    cache = cache_of(new.nodes[0])
    assert eventually(cache.dbsize) == 0
    martlet(new, "backup", "restore", back_up(old))
    wait_until(lambda: cache.mget(list(orders)) == list(orders.values()), "the keys", ignore=UNAVAILABLE)
    assert modes(api_of(new)) == {"": "durable", prefix: "durable"} and cache.set("other", 1)
