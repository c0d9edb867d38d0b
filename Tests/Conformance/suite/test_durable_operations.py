"""Durable prefixes as operators meet them: creation, removal, the trash, backups, `apply` and the console.

test_durable.py tests their commands.
"""

import json
import os
import re
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from threading import Event

import grpc
import pytest
import redis
import yaml
from playwright.sync_api import expect

from harness import find_paths, rpc, wait_until
from harness.admin import AdminAPI, console_url
from harness.cache import UNAVAILABLE, cache_cli, client, make_volatile, settle, with_cache
from harness.console import Console, chromium
from harness.durable import api_of, cache_of, martlet, start_open
from harness.durable import partitions as all_partitions
from harness.opentofu import TOFU, Installation, provider_block

PARTITION = "__martlet_durable_"
ACCEPT = ("--accept", "durable-data")
ORDERS = {f"orders:{number}": f"order {number} ".encode() * 20 for number in range(40)}
long = pytest.mark.long


def admin_cli(account, *words, **options):
    return account.cli(*words, role="http" if account.client_identity else "http-tls", **options)


def make_durable(account, *flags, prefix="orders:", partitions=3):
    words = ("prefix", "set", prefix, "--mode", "durable", "--partitions", partitions, *flags)
    return json.loads(cache_cli(account, *words, "-o", "json").stdout)


def remove(account, prefix="orders:"):
    """Removes a prefix without its keys, which would go to the enclosing one."""
    cache = client(account)
    if keys := cache.keys(f"{prefix}*"):
        cache.delete(*keys)
    cache_cli(account, "prefix", "remove", prefix)


def fill(cache):
    wait_until(lambda: cache.mset(ORDERS), "the partitions", ignore=UNAVAILABLE)
    cache.zadd("orders:ranking", {"a": 1, "b": 2})


def assert_filled(cache):
    values = wait_until(
        lambda: [v for v in cache.mget(list(ORDERS)) if v is not None], "the orders", ignore=UNAVAILABLE
    )
    assert values == list(ORDERS.values()) and cache.zrange("orders:ranking", 0, -1) == [b"a", b"b"]


def partitions(api):
    """Without that of the default prefix."""
    return [row for row in all_partitions(api) if not row["name"].endswith("defa17_0")]


def listed(api):
    """The prefixes besides the empty one."""
    return [each for each in api.items("cache/prefixes") if each["prefix"]]


def refusal(done):
    assert done.returncode != 0, done.stdout
    return done.stderr


def findings(account, check):
    checks = AdminAPI.of(account).get("health")["checks"]
    return next(each["finding"] for each in checks if each["name"] == check)


@pytest.fixture(scope="module")
def tenants(make_module_cluster):
    """Three secured and encrypted nodes, of which n3 is down and alone in its region."""
    cluster = make_module_cluster(3, secured=True, start=False)
    key = cluster.folder / "wrapping.key"
    key.write_text(os.urandom(32).hex())
    for node, region in zip(cluster.nodes, ("eu", "eu", "us"), strict=True):
        node.flags += ["--encryption-key-file", key, "--backup-store", cluster.folder / "store"]
        node.flags += ["--region", region, "--usage-interval", "500ms"]
    tenants = with_cache(cluster).degrade()
    settle(tenants)
    return tenants


@pytest.fixture
def tenant(name):
    return "t" + name[-6:]


@pytest.fixture
def owner(tenants, tenant):
    yield tenants.create_tenant(tenant)
    AdminAPI.of(tenants.admin).status("DELETE", f"tenants/{tenant}")
    tenants.admin.cli("trash", "purge", "--all")


def test_a_prefix_is_created_backed_up_removed_and_restored(make_cluster):
    cluster = start_open(make_cluster(1, start=False))
    api, cache = api_of(cluster), cache_of(cluster.nodes[0])
    durable = ("cache", "prefix", "set", "orders:", "--mode", "durable")
    wait_until(lambda: martlet(cluster, *durable, "--partitions", 2), "the prefix", ignore=AssertionError)
    fill(cache)
    (created,) = listed(api)
    assert (created["partitions"], created["missing_partitions"]) == (2, []) and created["bytes"] > 0
    assert "2 partitions" in martlet(cluster, *durable).stdout
    assert listed(api)[0]["id"] == created["id"]
    put = cluster.cli("kv", "put", "k", "v", "--keyspace", partitions(api)[0]["name"], check=False)
    assert "durable cache prefix" in refusal(put)
    martlet(cluster, "backup", "create")

    volatile = ("cache", "prefix", "set", "orders:", "--mode", "volatile", "--yes")
    assert "durable-data" in refusal(martlet(cluster, *volatile, check=False))
    martlet(cluster, *volatile, *ACCEPT)
    assert_filled(cache)
    wait_until(lambda: not partitions(api), "the end of the move")
    cache.delete(*ORDERS, "orders:ranking")
    martlet(cluster, "cache", "prefix", "remove", "orders:")
    martlet(cluster, "backup", "restore", "latest", "--cache-prefix", "orders:")
    assert_filled(cache)


def assert_rules_are_read_only(api, etcd):
    """Tries every call that changes keys."""
    key = b"prefixes/orders:"
    put, delete = rpc.PutRequest(key=key, value=b"{"), rpc.DeleteRangeRequest(key=b"\0", range_end=b"\0")
    shadow = json.dumps({"prefix": "o", "mode": "write-through", "keyspace": "default"}).encode()
    nested = rpc.TxnRequest(success=[rpc.RequestOp(request_delete_range=delete)])
    named = rpc.PutRequest(key=key).SerializeToString()
    recipes = ["v3lockpb.Lock/Lock", "v3lockpb.Lock/Unlock"]
    recipes += [f"v3electionpb.Election/{name}" for name in ("Campaign", "Proclaim", "Resign")]
    for call, request in [
        (etcd.kv.Put, put),
        (etcd.kv.Put, rpc.PutRequest(key=b"prefixes/o", value=shadow)),
        (etcd.kv.DeleteRange, delete),
        (etcd.kv.Txn, rpc.TxnRequest(success=[rpc.RequestOp(request_put=put)])),
        (etcd.kv.Txn, rpc.TxnRequest(success=[rpc.RequestOp(request_txn=nested)])),
        *[(etcd.channel.unary_unary(f"/{method}"), named) for method in recipes],
    ]:
        with pytest.raises(grpc.RpcError, match="martlet cache prefix set"):
            call(request, metadata=etcd.metadata, timeout=60)
    route = "keyspaces/__martlet_cache/key"
    assert api.status("PUT", route, {"value": {"data": "{"}}, key=key.decode()) == 409
    assert api.status("DELETE", route, key=key.decode()) == 409
    read = rpc.TxnRequest(success=[rpc.RequestOp(request_range=rpc.RangeRequest(key=key))])
    assert b"durable" in etcd.kv.Txn(read).responses[0].response_range.kvs[0].value


def test_a_direct_write_never_makes_a_prefix_volatile(make_cluster):
    cluster = start_open(make_cluster(1, start=False))
    api, cache = api_of(cluster), cache_of(cluster.nodes[0])
    backed, durable = {"mode": "write-through", "keyspace": "default"}, {"mode": "durable", "partitions": 1}
    make_volatile(cluster.nodes[0])
    wait_until(lambda: api.status("PUT", "cache/prefix", backed, prefix="b:") == 200, "the prefix")
    cache.set("b:1", "stored")
    etcd = cluster.etcd(keyspace="__martlet_cache")
    etcd.kv.Put(rpc.PutRequest(key=b"prefixes/b:", value=b"{"))
    assert [each["keyspace"] for each in listed(api)] == ["__invalid_rule"]
    # A change returns once all nodes have the latest rules.
    api.put("cache/prefix", durable, prefix="orders:")
    with pytest.raises(redis.RedisError, match="__invalid_rule"):
        cache.set("b:1", "lost")
    api.put("cache/prefix", backed, prefix="b:", accept="existing-keys")
    assert cache.get("b:1") == b"stored"

    fill(cache)
    assert_rules_are_read_only(api, etcd)
    api.put("cache/prefix", durable | {"clearable": True}, prefix="orders:")
    assert_filled(cache)


def test_invalid_rules_are_restored_and_trashed_ones_guarded(make_cluster):
    cluster = start_open(make_cluster(1, start=False))
    api = api_of(cluster)
    backed = {"mode": "write-through", "keyspace": "default"}
    make_volatile(cluster.nodes[0])
    wait_until(lambda: api.status("PUT", "cache/prefix", backed, prefix="b:") == 200, "the prefix")
    etcd = cluster.etcd(keyspace="__martlet_cache")
    etcd.put(b"prefixes/b:", b"{")
    etcd.put(b"prefixes/deleted:", b"{")
    etcd.kv.DeleteRange(rpc.DeleteRangeRequest(key=b"prefixes/deleted:"))
    cluster.cli("backup", "create")
    api.put("cache/prefix", backed, prefix="b:")
    etcd.put(b"prefixes/later:", b"{")
    cluster.cli("backup", "restore", "latest", "--keyspace", "__martlet_cache", "--replace", "--yes")
    assert [(each.key, each.value) for each in etcd.prefix(b"prefixes/")][1:] == [(b"prefixes/b:", b"{")]

    api.put("cache/prefix", {"mode": "durable", "partitions": 1}, prefix="orders:")
    cluster.cli("keyspace", "drop", partitions(api)[0]["name"], "--yes", "--accept", "durable-data")
    assert_rules_are_read_only(api, etcd)


@long
def test_not_even_an_admin_writes_durable_rules_directly(owner):
    make_durable(owner, partitions=1)
    assert_rules_are_read_only(AdminAPI.of(owner), owner.etcd(keyspace="__martlet_cache"))


@long
def test_a_prefix_of_one_node_spreads_over_a_growing_cluster(make_cluster):
    cluster = start_open(make_cluster(1, start=False))
    api = api_of(cluster)
    rule = {"mode": "durable", "partitions": 5}
    wait_until(lambda: api.status("PUT", "cache/prefix", rule, prefix="") == 200, "the prefix")
    fill(cache_of(cluster.nodes[0]))
    for _ in range(4):
        cluster.flags = ["--admin-api", "anonymous"]
        cluster.join()

    def is_spread():
        replicas = [row["nodes"] for row in partitions(api)]
        return {len(nodes) for nodes in replicas} == {3} and len({n for each in replicas for n in each}) == 5

    wait_until(is_spread, "three replicas of each partition, on five nodes", 180, interval=1)
    assert_filled(cache_of(cluster.nodes[0]))


@long
def test_settings_change_in_place_and_are_shown(tenants, tenant, owner):
    api, cache = AdminAPI.of(owner), client(owner)
    wait_until(lambda: cache.set("orders:old", 1), "the cache", ignore=UNAVAILABLE)
    plan = api.put("cache/prefix", {"mode": "durable"}, prefix="orders:", dry_run="true")["plan"]
    assert "keys under 'orders:' are kept" in plan["effects"][0] and not partitions(api)
    first = make_durable(owner, "--regions", "eu,us", "--leader-region", "eu")
    fill(cache)
    assert cache.get("orders:old") == b"1"
    assert [(row["regions"], row["leader_region"]) for row in partitions(api)] == [(["eu", "us"], "eu")] * 3
    assert all("quota_bytes" not in row for row in partitions(api))
    assert "--clearable" in refusal(cache_cli(owner, "flush", "--dry-run", check=False))
    for command in (("prefix", "list"), ("status",)):
        shown = cache_cli(owner, *command).stdout
        assert re.search(r"orders: .* 3 .*B +up to 3 replicas; regions eu,us", shown)

    second = make_durable(owner, "--clearable", "--unset", "leader-region")
    assert second == first | {"clearable": True, "leader_region": None}
    assert all("leader_region" not in row for row in partitions(api))
    assert "deleted for good" in cache_cli(owner, "flush", "--dry-run").stderr
    assert_filled(cache)
    leaks = [
        path
        for node in tenants.cluster.nodes
        for path in find_paths(node.data, "*")
        if contains(path, b"order 7 order 7") or contains(path, b"orders:ranking")
    ]
    assert not leaks

    def audited():
        records = AdminAPI.of(tenants.admin).get("audit", limit=100)["items"]
        return any(f"durable, ID {first['id']}, 3 partitions, clearable" in str(each) for each in records)

    wait_until(audited, "the audit record")


def contains(path, text):
    with suppress(OSError):
        return text in path.read_bytes()
    return False


@long
def test_a_rejected_request_leaves_nothing(tenants, tenant, owner):
    api = AdminAPI.of(owner)
    tenants.admin.cli("quota", "set", "--tenant", tenant, "keyspaces=8")
    cache_cli(owner, "prefix", "set", "user:", "--mode", "write-through")
    for words, message in [
        (("a:", "--partitions", "0"), "1 to 256"),
        (("a:", "--partitions", "257"), "1 to 256"),
        (("a:", "--partitions", "8"), "counts as a keyspace"),
        (("a:", "--partitions", "2", "--replicas", "4"), "3 or 5"),
        (("a:", "--partitions", "2", "--replicas", "5"), "5"),
        (("a:", "--partitions", "2", "--regions", "eu"), "eu"),
        (("a:", "--keyspace", "default"), "no --keyspace"),
    ]:
        assert message in refusal(cache_cli(owner, "prefix", "set", *words, "--mode", "durable", check=False))
    rule = {"mode": "durable", "partitions": 2}
    assert api.status("PUT", "cache/prefix", rule) == 400
    assert api.status("PUT", "cache/prefix", rule, prefix="a:", tenant="default") == 403
    plan = api.put("cache/prefix", rule, prefix="user:", dry_run="true")["plan"]
    assert "keyspace default keeps its keys" in str(plan["effects"]) and not partitions(api)

    with ThreadPoolExecutor() as pool:
        statuses = list(pool.map(lambda _: api.status("PUT", "cache/prefix", rule, prefix="a:"), range(3)))
    assert 200 in statuses and set(statuses) <= {200, 409}
    assert (len(partitions(api)), api.items("trash")) == (2, [])


@long
def test_only_the_cache_changes_a_partition(owner, tmp_path):
    make_durable(owner, partitions=1)
    api, name = AdminAPI.of(owner), partitions(AdminAPI.of(owner))[0]["name"]
    owner.cli("snapshot", "save", tmp_path / "snapshot")
    selected = ("--keyspace", name)
    for words in [
        ("keyspace", "import", name, tmp_path / "snapshot"),
        ("kv", "put", "k", "v", *selected),
        ("kv", "watch", "k", *selected),
        ("lease", "grant", "60", *selected),
    ]:
        assert "durable cache prefix" in refusal(owner.cli(*words, check=False)), words
    assert "service's own commands" in refusal(owner.cli("kv", "del", "k", *selected, check=False))
    fill(client(owner))
    etcd = owner.etcd(keyspace=name)
    for call, request in [
        (etcd.kv.Txn, rpc.TxnRequest()),
        (etcd.kv.Compact, rpc.CompactionRequest(revision=1)),
        (etcd.auth.RoleAdd, rpc.AuthRoleAddRequest(name="root")),
        (etcd.auth.AuthEnable, rpc.AuthEnableRequest()),
    ]:
        with pytest.raises(grpc.RpcError, match="durable cache prefix"):
            call(request)
    assert api.status("PUT", f"keyspaces/{name}/key", {"value": {"data": "v"}}, key="k") == 409
    assert api.items(f"keyspaces/{name}/keys")


@long
def test_a_full_tenant_reads_deletes_and_removes(tenants, tenant, owner):
    tenants.admin.cli("quota", "set", "--tenant", tenant, "storage=1MiB")
    make_durable(owner)
    cache, keys = client(owner), [f"orders:large{number}" for number in range(20)]
    fill(cache)

    def is_full():
        try:
            cache.mset(dict.fromkeys(keys, os.urandom(100_000)))
        except redis.OutOfMemoryError:
            return True

    wait_until(is_full, "OOM", interval=1)
    assert_filled(cache)

    def billed():
        usage = tenants.admin.cli("tenant", "usage", tenant, "-o", "json", role="kafka").stdout
        return any(int(size) > 2_000_000 for size in re.findall(r'"storage_bytes": ?(\d+)', usage))

    wait_until(billed, "the usage record", 90, interval=2)
    assert cache.delete(*keys) == len(keys)
    wait_until(lambda: cache.set("orders:small", 1), "room", ignore=redis.OutOfMemoryError)
    wait_until(is_full, "OOM", interval=1)
    remove(owner)


@long
def test_the_trash_gives_a_prefix_back(owner):
    cache, first = client(owner), make_durable(owner, "--clearable", "--leader-region", "eu")
    fill(cache)
    drop = ("keyspace", "drop", f"{PARTITION}{first['id']}_1", *ACCEPT)
    owner.cli(*drop)
    assert "partition 1 of cache prefix 'orders:'" in owner.cli("trash", "list").stdout
    assert json.loads(cache_cli(owner, "prefix", "restore", "orders:", "-o", "json").stdout) == first
    assert_filled(cache)
    owner.cli(*drop)
    owner.cli("trash", "purge", "--all")
    assert "backup" in refusal(cache_cli(owner, "prefix", "restore", "orders:", check=False))


@long
def test_older_rules_do_not_replace_newer_ones_silently(owner):
    make_durable(owner)
    owner.cli("keyspace", "drop", "__martlet_cache", *ACCEPT)
    make_durable(owner)
    restore = "trash restore __martlet_cache --rename-existing newer --accept exposed-state".split()
    assert "durable-data" in refusal(owner.cli(*restore, check=False))


@long
def test_dropped_keyspaces_are_named_and_never_replaced_silently(owner):
    api, cache, prefix = AdminAPI.of(owner), client(owner), make_durable(owner)
    fill(cache)
    lost = f"{PARTITION}{prefix['id']}_1"
    assert "share of the keys" in refusal(owner.cli("keyspace", "drop", lost, "--yes", check=False))
    assert "loses its prefixes" in refusal(owner.cli("keyspace", "drop", "__martlet_cache", check=False))
    assert {api.status("DELETE", f"keyspaces/{name}") for name in (lost, "__martlet_cache")} == {409}

    api.delete("keyspaces/__martlet_cache", accept="durable-data")
    wait_until(lambda: f"--id {prefix['id']}" in str(api.get("health")), "the unused partitions")
    attach = ("prefix", "restore", "orders:", "--id", prefix["id"], "--partitions")
    for count in (2, 4):
        refusal(cache_cli(owner, *attach, count, check=False))
    cache_cli(owner, *attach, 3)
    assert_filled(cache)

    owner.cli("keyspace", "drop", lost, *ACCEPT)
    assert make_durable(owner) == prefix | {"missing_partitions": [lost]}
    wait_until(lambda: "'orders:'" in findings(owner, "integrity"), "the missing partition")
    assert "2/3" in cache_cli(owner, "prefix", "list").stdout
    with pytest.raises(redis.RedisError):
        cache.mget(list(ORDERS))
    owner.cli("keyspace", "create", lost)
    values = wait_until(lambda: cache.mget(list(ORDERS)), "the empty partition", ignore=UNAVAILABLE)
    assert 0 < values.count(None) < len(values)
    remove(owner)
    wait_until(lambda: not partitions(api), "the end of the move")
    assert not listed(api)


@long
def test_restores_in_place_by_prefix_and_as_another_tenant(tenants, tenant, owner):
    def restore(*flags, **options):
        return admin_cli(tenants.admin, "backup", "restore", backup, "--tenant", tenant, *flags, **options)

    api, cache, prefix = AdminAPI.of(owner), client(owner), make_durable(owner, "--leader-region", "eu")
    fill(cache)
    backup = json.loads(admin_cli(tenants.admin, "backup", "create", "-o", "json").stdout)["id"]
    assert f"{tenant}/orders:" in admin_cli(tenants.admin, "backup", "show", backup).stdout
    only = ("--cache-prefix", "orders:")
    for flags in (only, ()):
        cache.delete("orders:1", "orders:ranking")
        assert "exist" in refusal(restore(*flags, check=False))
        restore(*flags, "--replace")
        assert_filled(cache)
    assert "no durable prefix" in refusal(restore("--cache-prefix", "other:", check=False))

    # A missing partition must not appear empty while it is restored.
    owner.cli("keyspace", "drop", f"{PARTITION}{prefix['id']}_0", *ACCEPT)
    stop = Event()

    def read():
        while not stop.is_set():
            with suppress(redis.RedisError):
                assert None not in client(owner).mget(list(ORDERS))

    with ThreadPoolExecutor() as pool:
        reader = pool.submit(read)
        try:
            restore(*only, "--skip-existing")
        finally:
            stop.set()
        reader.result()
    assert_filled(cache)
    assert len(partitions(api)) == 3

    remove(owner)
    restore("--as", f"{tenant}-copy")
    copy = tenants.certificate(f"{tenant}-copy/admin")
    assert_filled(client(copy))
    assert listed(AdminAPI.of(copy))[0]["leader_region"] == "eu"


@long
@pytest.mark.parametrize("selection", [(), ("--tenant", "default"), ("--keyspace", "__martlet_cache")])
def test_a_restore_in_place_keeps_newer_durable_prefixes(make_cluster, selection):
    def modes():
        return {each["prefix"]: each["mode"] for each in listed(api)}

    cluster = start_open(make_cluster(1, start=False))
    api, cache = api_of(cluster), cache_of(cluster.nodes[0])
    durable, backed = {"mode": "durable", "partitions": 1}, {"mode": "write-through", "keyspace": "default"}
    wait_until(lambda: api.status("PUT", "cache/prefix", durable, prefix="old:") == 200, "the prefix")
    api.put("cache/prefix", backed, prefix="removed:")
    martlet(cluster, "backup", "create")
    api.delete("cache/prefix", prefix="removed:")
    api.put("cache/prefix", backed, prefix="new:")
    api.put("cache/prefix", durable, prefix="orders:")
    fill(cache)
    restore = ("backup", "restore", "latest", "--replace", *selection)
    for flag in ("--dry-run", "--yes"):
        done = martlet(cluster, *restore, flag)
        assert "default/orders: is durable and newer" in done.stdout + done.stderr
    assert modes() == {"old:": "durable", "orders:": "durable", "removed:": "write-through"}
    assert_filled(cache)

    # The rules alone cannot bring back the partitions that a prefix had before a split.
    older, newer = listed(api)[0], api.put("cache/prefix", durable | {"partitions": 2}, prefix="old:")
    is_whole = "--keyspace" not in selection
    for flag in ("--dry-run", "--yes"):
        done = martlet(cluster, *restore, flag, check=is_whole)
        assert is_whole or "since the backup" in refusal(done)
    assert listed(api)[0]["id"] == (older if is_whole else newer)["id"]


@long
def test_a_new_cluster_gets_partitions_above_the_keyspace_quota(make_cluster, tmp_path):
    flags = ("--backup-store", tmp_path / "store", "--quota-backend-bytes", "200000")
    old, new = (start_open(make_cluster(1, start=False), *flags) for _ in range(2))
    rule, large = {"mode": "durable", "partitions": 1}, os.urandom(1_000_000)
    wait_until(lambda: api_of(old).status("PUT", "cache/prefix", rule, prefix="") == 200, "the prefix")
    fill(cache_of(old.nodes[0]))
    cache_of(old.nodes[0]).set("large", large)
    backup = json.loads(martlet(old, "backup", "create", "-o", "json").stdout)["id"]
    martlet(new, "backup", "restore", backup)
    assert_filled(cache_of(new.nodes[0]))
    assert cache_of(new.nodes[0]).get("large") == large
    checks = {each["name"]: each["status"] for each in api_of(new).get("health")["checks"]}
    assert checks["keyspaces"] == checks["replication"] == "ok"


@long
def test_apply_and_export(tenants, tenant, tmp_path):
    def apply(prefixes, *flags, command="apply", **options):
        resources = {"name": tenant, "admins": ["admin"], "keyspaces": [{"name": "users"}]}
        text = yaml.safe_dump({"tenants": [resources | {"cache-prefixes": prefixes}]})
        return admin_cli(tenants.admin, command, "-f", "-", *flags, input=text, **options)

    orders = {"prefix": "orders:", "mode": "durable", "partitions": 2}
    users = {"prefix": "user:", "mode": "write-back", "keyspace": "users", "delay-ms": 50}
    assert "no keyspace 'x'" in refusal(apply([orders, users | {"keyspace": "x"}], check=False))
    assert "twice" in refusal(apply([orders, orders], check=False))
    assert "4 created" in apply([orders, users]).stdout
    assert "no changes" in apply([orders, users]).stdout
    cache = client(tenants.certificate(f"{tenant}/admin"))
    fill(cache)
    assert "1 updated" in apply([orders | {"clearable": True, "leader-region": "eu"}]).stdout
    exported = admin_cli(tenants.admin, "export", "--tenant", tenant).stdout
    assert yaml.safe_load(exported)["tenants"][0]["cache-prefixes"] == [
        orders | {"clearable": True, "replicas": 3, "leader-region": "eu"},
        users | {"compact": False, "clearable": False},
    ]
    assert "no changes" in admin_cli(tenants.admin, "diff", "-f", "-", "--prune", input=exported).stdout

    volatile = {"prefix": "orders:", "mode": "volatile"}
    assert "1 updated" in apply([orders | {"partitions": 3}]).stdout
    assert "--accept durable-data" in refusal(apply([volatile], check=False))
    assert "no changes" in apply([]).stdout
    assert "1 deleted" in apply([users], "--prune").stdout
    assert_filled(cache)
    assert "1 created" in apply([volatile], "--accept", "durable-data").stdout
    assert_filled(cache)


@long
@pytest.mark.skipif(not TOFU, reason="OpenTofu is not installed")
def test_the_provider(tenants, tenant, owner, tmp_path):
    resource = (
        f'resource "martlet_cache_prefix" "all" {{\n tenant = "{tenant}"\n prefix = ""\n mode = "durable"\n'
        " partitions = 2\n clearable = false\n}\n"
    )
    (tmp_path / "tofu").mkdir()
    tofu = Installation(tmp_path / "tofu")
    workspace = tofu.workspace(tmp_path / "first", provider_block(tenants.admin) + resource)
    assert "1 added" in workspace.apply()
    fill(client(owner))
    assert "1 changed" in workspace.edit("clearable = false", "clearable = true").apply()
    workspace = tofu.workspace(tmp_path / "second", workspace.text)
    workspace.run("import", "martlet_cache_prefix.all", f"{tenant}/")
    workspace.assert_converged()
    assert "1 changed" in workspace.edit("partitions = 2", "partitions = 3").apply()
    workspace.edit('"durable"\n partitions = 3\n clearable = true', '"volatile"')
    assert 'accept = ["durable-data"]' in workspace.apply(code=1)
    assert "1 changed" in workspace.edit('"volatile"', '"volatile"\n accept = ["durable-data"]').apply()
    workspace.assert_converged()
    assert_filled(client(owner))
    assert "was not deleted" in workspace.edit('prefix = ""', 'prefix = "orders:"').apply()
    assert "1 changed" in workspace.edit('"volatile"', '"durable"').apply()
    workspace.assert_converged()
    assert "1 destroyed" in workspace.apply("-destroy")
    assert_filled(client(owner))
    assert [each["mode"] for each in AdminAPI.of(owner).items("cache/prefixes")] == ["volatile"]
    shutil.rmtree(tmp_path / "tofu")


@long
def test_the_console(tenants, tenant, owner):
    with chromium() as browser, Console(browser, console_url(tenants.cluster.nodes[0])) as console:
        console.open("/cache")
        console.log_in(owner)
        console.click("Set a prefix")
        console.submit({"Prefix": "orders:", "Partitions": "2", "Leader region": "eu"})
        console.confirm({"Accept these effects": True})
        expect(console.column("Prefixes", 1)).to_have_text(["All other keys", "orders:"])
        assert not console.accessibility_violations()
        fill(client(owner))
        admin_cli(tenants.admin, "backup", "create")
        console.click("Set a prefix")
        console.submit({"Prefix": "orders:", "Mode": "volatile"})
        console.confirm({"Accept these effects": True, "Accept this risk (durable-data)": True})
        expect(console.column("Prefixes", 2)).to_have_text(["durable", "volatile"])
        client(owner).delete(*ORDERS, "orders:ranking")
        console.click("Remove orders:")
        console.confirm()
        console.click("Log out")
        console.log_in(tenants.root)
        console.open(f"/backups/{max(each['id'] for each in AdminAPI.of(tenants.admin).items('backups'))}")
        console.click(f"Restore cache-prefix {tenant}/orders:")
        console.confirm()
    assert_filled(client(owner))
