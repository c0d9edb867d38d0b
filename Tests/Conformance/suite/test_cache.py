"""The cache on three nodes with TLS and authentication, one of them down."""

import signal
from concurrent.futures import ThreadPoolExecutor

import django.conf
import pytest
import redis
from django.core.cache.backends.redis import RedisCache

from harness import ROOT, wait_until
from harness.admin import AdminAPI
from harness.cache import (
    UNAVAILABLE,
    VALKEY_SERVER,
    RawConnection,
    cache_cli,
    client,
    connect,
    make_volatile,
    set_each,
    settle,
    valkey,
    valkey_cli,
    with_cache,
)
from harness.cache_commands import clear, compare, random_commands
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.runbook import steps

PAGE = (ROOT / "docs/services/cache.md").read_text()
needs_valkey = pytest.mark.skipif(not VALKEY_SERVER, reason="Valkey is not installed")


@pytest.fixture(scope="module")
def signing_key(tmp_path_factory):
    return SigningKey(tmp_path_factory.mktemp("oidc"), "cache", "ES256")


@pytest.fixture(scope="module")
def tenants(make_module_cluster, signing_key):
    jwks = signing_key.path.with_name("jwks.json")
    jwks.write_text(key_set(signing_key))
    flags = [*oidc_flags(jwks), "--cache-memory", "4MiB", "--cache-eviction", "lru"]
    tenants = with_cache(make_module_cluster(3, secured=True, start=False, flags=flags))
    tenants.cluster.nodes[2].stop()
    settle(tenants)
    return tenants


def test_a_backed_prefix_keeps_the_settings_that_are_omitted(tenants):
    owner = tenants.create_tenant("keeping")
    owner.cli("keyspace", "create", "shop")
    change = ("prefix", "set", "cart:", "--mode", "write-back")
    cache_cli(owner, *change, "--keyspace", "shop", "--compact", "--clearable")
    cache_cli(owner, *change, "--delay", "2s")
    api = AdminAPI.of(owner)
    kept = {"prefix": "cart:", "mode": "write-back", "keyspace": "shop", "delay_ms": 2000, "clearable": True}
    assert api.put("cache/prefix", {"mode": "write-back"}, prefix="cart:") == kept | {"compact": True}
    cache_cli(owner, *change, "--no-compact")
    assert api.put("cache/prefix", {"mode": "write-back"}, prefix="cart:") == kept
    assert api.put("cache/prefix", {"mode": "write-back"}, prefix="new:")["keyspace"] == "default"


def with_prefixes(tenants, name):
    """The admin of a tenant with volatile keys, `through:` and `back:`, which flushes after a minute."""
    owner = tenants.create_tenant(name)
    make_volatile(owner)
    cache_cli(owner, "prefix", "set", "through:", "--mode", "write-through", "--clearable")
    cache_cli(owner, "prefix", "set", "back:", "--mode", "write-back", "--delay", "1m", "--clearable")
    return owner


@pytest.fixture(scope="module")
def acme(tenants):
    return with_prefixes(tenants, "acme")


@needs_valkey
def test_random_commands_get_valkeys_replies(tenants, acme, tmp_path):
    with (
        valkey(tmp_path) as server,
        RawConnection("127.0.0.1", server.port) as theirs,
        RawConnection.of(acme) as ours,
    ):
        for version, prefix, count in (
            (2, None, 3500),
            (3, None, 3500),
            (2, b"through:r", 150),
            (3, b"back:r", 150),
        ):
            for connection in (ours, theirs):
                connection.call("HELLO", version)
                clear(connection)
            compare(ours, theirs, random_commands(version, count, prefix))


@needs_valkey
def test_the_manuals_commands(tenants):
    root = tenants.root
    for step in steps(PAGE):
        program, *words = step.command.replace("--endpoints 10.0.0.1:8080", "").split()
        if program == "valkey-cli":
            output = valkey_cli(root, "--no-raw", *words[2:])
        elif program == "etcdctl":
            output = root.etcdctl(*words).stdout
        elif words[0] == "cache":
            output = cache_cli(root, *words[1:]).stdout
        elif words[0] == "start":
            continue
        else:
            output = root.cli(*words).stdout
        assert not step.output or step.matches(output), f"{step.command}:\n{output}"
    reference = (ROOT / "docs/reference/cache-commands.md").read_text()
    listed = reference.partition("|---|")[2].partition("\n\n")[0].split("`")[1::2]
    served = valkey_cli(root, "COMMAND", "LIST").upper().split()
    assert sorted({name.split()[0] for name in listed}) == sorted(served)


def test_redis_py_on_any_node(tenants, acme):
    first, second = (
        client(acme, node, protocol=2 + index) for index, node in enumerate(tenants.cluster.running)
    )
    values = {f"many:{number}".encode(): b"%d" % number for number in range(600)}
    assert first.mset(values) and second.mget(list(values)) == list(values.values())
    assert set(second.scan_iter("many:*", count=20)) == set(values)
    assert first.delete(*values) == len(values)
    assert first.set("brief", 1, px=50)
    wait_until(lambda: second.get("brief") is None, "the key to expire")

    def transfer(connection):
        def move(pipeline):
            amount = int(pipeline.get("{bank}a") or 0)
            pipeline.multi()
            pipeline.set("{bank}a", amount + 1).decr("{bank}b")

        for _ in range(15):
            connection.transaction(move, "{bank}a")
            connection.incr("through:count")

    with ThreadPoolExecutor() as pool:
        list(pool.map(transfer, [first, second] * 2))
    assert first.mget("{bank}a", "{bank}b", "through:count") == [b"60", b"-60", b"60"]
    assert first.transaction(lambda pipeline: (pipeline.multi(), pipeline.set("{other}", 1)), "{bank}a") == [
        True
    ]
    for words in (("ACL", "SETUSER", "bob", ">password"), ("AUTHH", "root", "password")):
        with pytest.raises(redis.ResponseError, match="^unknown (sub)?command(?!.*password)"):
            first.execute_command(*words)


@pytest.mark.parametrize("steps", ["delete", "suspend delete", "suspend"])
def test_a_tenants_write_back_keys_do_not_wait_for_its_return(tenants, steps):
    def unflushed():
        return sum(node.metric("martlet_cache_unflushed_keys") for node in tenants.cluster.running)

    others = unflushed()
    tenant, keys = steps.replace(" ", "-"), [f"back:{number}" for number in range(30)]
    owner, delay = tenants.create_tenant(tenant), "3s" if steps == "suspend" else "1m"
    cache_cli(owner, "prefix", "set", "back:", "--mode", "write-back", "--delay", delay)
    set_each(client(owner), keys, "x")
    for step in steps.split():
        tenants.admin.cli("tenant", step, tenant)
    wait_until(lambda: unflushed() <= others, "a flush", 15)
    if "delete" in steps:
        tenants.admin.cli("trash", "restore", tenant)
    if "suspend" in steps:
        tenants.admin.cli("tenant", "resume", tenant)
    tenants.sync()
    assert [owner.etcd().get(key.encode()) for key in keys] == [b"x"] * 30
    assert wait_until(lambda: client(owner).mget(keys), ignore=UNAVAILABLE) == [b"x"] * 30


def test_databases_are_separate(tenants):
    owner = tenants.create_tenant("databases")
    zero, one, last = (client(owner, db=number) for number in (0, 1, 15))
    keys = [f"k{number}" for number in range(20)]
    for count, cache in ((5, zero), (10, one), (20, last)):
        cache.mset(dict.fromkeys(keys[:count], count))
    assert client(owner, tenants.cluster.running[1], db=1).mget(keys) == [b"10"] * 10 + [None] * 10
    with RawConnection.of(owner) as watcher:
        for change, is_aborted in (
            (one.flushdb, False),
            (zero.flushdb, False),
            (lambda: last.incr("k0"), True),
        ):
            watcher.pipeline([["SELECT", 15], ["WATCH", "k0"], ["SELECT", 1]])
            change()
            assert watcher.pipeline([["MULTI"], ["EXEC"]])[1] == ("*", b"-1" if is_aborted else [])
    assert [cache.dbsize() for cache in (zero, one, last)] == [0, 0, 20]
    cache_cli(owner, "flush", "--yes")
    assert last.keys() == []


def test_info_counts_only_the_callers_tenant(tenants):
    owner = tenants.create_tenant("counted")
    caches = [client(owner, node, db=3) for node in tenants.cluster.running]
    client(tenants.root).get("absent")
    for number in range(20):
        caches[0].set(number, 1, ex=10_000 if number % 2 else None)
    caches[0].mget(range(23))
    infos = [cache.info("all") for cache in caches]
    wanted = {"keyspace_hits": 20, "keyspace_misses": 3, "connected_clients": 2}
    assert {name: sum(info[name] for info in infos) for name in wanted} == wanted
    assert [(info["db3"]["keys"], info["db3"]["expires"]) for info in infos] == [(20, 10)] * 2
    assert 9e6 < infos[0]["db3"]["avg_ttl"] <= 1e7 and "db0" not in infos[0]
    assert infos[0]["total_commands_processed"] > infos[0]["cmdstat_set"]["calls"] == 20
    with RawConnection.of(owner, tenants.cluster.running[0]) as other:
        assert b"connected_clients:2" in other.call("INFO", "clients")[1]
    wait_until(lambda: caches[0].info()["connected_clients"] == 1, "the connection to be gone")


def test_the_cli_shows_every_type(acme):
    for words, shown in (
        ("SADD set b a", "MEMBER a b"),
        ("ZADD zset 2 a 0.5 b", "MEMBER SCORE b 0.5 a 2"),
        ("RPUSH list b a", "INDEX VALUE 0 b 1 a"),
    ):
        client(acme).execute_command(*words.split())
        assert cache_cli(acme, "get", words.split()[1]).stdout.split() == shown.split()


def test_djangos_cache_backend(acme):
    if not django.conf.settings.configured:
        django.conf.settings.configure()
    options = {"username": acme.login, "password": acme.password, "ssl_ca_certs": str(acme.ca.cert)}
    cache = RedisCache(f"rediss://{acme.address('resp')}", {"OPTIONS": options})
    cache.set("page", {"html": "<p>"}, timeout=600)
    assert cache.get("page") == {"html": "<p>"} and not cache.add("page", 1)
    assert cache.get_or_set("visits", 1) == 1 and cache.incr("visits", 5) == 6 and cache.decr("visits") == 5
    many = {f"row{number}": [number] for number in range(30)}
    assert cache.set_many(many, timeout=600) == [] and cache.get_many([*many, "absent"]) == many
    assert cache.touch("page", None) and cache.touch("visits", 0) and not cache.has_key("visits")
    cache.delete_many(many)
    assert cache.get_many(many) == {} and cache.incr_version("page") == 2
    cache.clear()
    assert cache.get("page", version=2) is None


def test_logins(tenants, acme, signing_key):
    address = (tenants.cluster.host, acme.port("resp"))
    with RawConnection(*address, acme.ssl_context()) as connection:
        assert connection.call("GET", "a") == ("-", b"NOAUTH Authentication required.")
        replies = [connection.call("AUTH", "acme/nobody", "guess")[1] for _ in range(2)]
        assert all(reply.startswith(b"WRONGPASS") for reply in replies)
        wait_until(lambda: b"too many" in connection.call("AUTH", "acme/nobody", "guess")[1], interval=0)
    client(acme).set("mine", "acme")
    assert client(tenants.certificate("acme/admin")).get("mine") == b"acme"
    assert client(tenants.root).get("mine") is None
    tls = {"ssl": True, "ssl_ca_certs": str(acme.ca.cert)}
    assert connect(*address, password=signing_key.token("admin", "acme"), **tls).get("mine") == b"acme"
    with pytest.raises(redis.AuthenticationError):
        connect(*address, password=signing_key.token("admin", "acme", lifetime=-600), **tls).ping()


def test_acls_cover_keys_and_their_keyspace(tenants, acme):
    bob, admin = tenants.create_user("acme/bob"), client(acme)
    admin.mset({"team:a": 1, "secret": 2, "through:kept": 3})
    assert admin.get("through:kept") == b"3"
    for prefix in ("team:", "through:"):
        tenants.allow(
            "acme/bob", "--operation", "read", "--operation", "write", "--cache-key", prefix, "--prefix"
        )
    for node in tenants.cluster.running:
        with RawConnection.of(bob, node) as connection:
            assert connection.call("KEYS", "*") == ("*", [("$", b"team:a")])
            for words in (
                "GET secret",
                "MSET team:a 5 secret 5",
                "FLUSHDB",
                "RENAME team:a secret",
                "COPY secret team:b",
                "ZUNIONSTORE team:b 2 team:c secret",
                "COPY through:kept team:b",
                "GET through:kept",
                "DEL through:kept",
            ):
                assert connection.call(*words.split())[1].startswith(b"NOPERM"), words
            assert connection.call("GET", "team:a") == ("$", b"1")
    denied = cache_cli(bob, "prefix", "set", "team:", "--mode", "write-through", check=False)
    assert denied.returncode != 0 and "permission denied" in denied.stderr
    tenants.allow("acme/bob", "--operation", "read", "--keyspace", "default")
    with RawConnection.of(bob) as connection:
        assert connection.call("GET", "through:kept") == ("$", b"3")
        assert connection.call("SET", "through:kept", 4)[1].startswith(b"NOPERM")
        tenants.admin.cli("user", "delete", "acme/bob")
        assert connection.file.read() == b""


def test_clearing_a_prefix_needs_its_keyspace(tenants):
    owner = tenants.create_tenant("clearing")
    cache_cli(owner, "prefix", "set", "page:", "--mode", "write-through", "--clearable")
    admin, web = client(owner), client(tenants.create_user("clearing/web"))
    tenants.allow("clearing/web", "--operation", "all", "--cache-key", "*")
    admin.set("page:a", 1)
    with pytest.raises(redis.exceptions.NoPermissionError, match="keyspace"):
        web.flushdb()
    assert (admin.dbsize(), admin.flushdb(), admin.get("page:a")) == (1, True, None)


@pytest.mark.long
def test_a_prefix_leaves_an_eighth_of_the_tenants_storage(tenants):
    owner = tenants.create_tenant("reserve")
    tenants.admin.cli("quota", "set", "--tenant", "reserve", "storage=1MiB")
    owner.cli("keyspace", "create", "pages")
    cache_cli(owner, "prefix", "set", "page:", "--mode", "write-through", "--keyspace", "pages")
    cache, etcd = client(owner), owner.etcd()
    etcd.put(b"filler", b"x" * 930_000)
    with pytest.raises(redis.exceptions.OutOfMemoryError, match="nearly full"):
        wait_until(lambda: not cache.incr("page:a"), "the reserve", interval=0.5)
    etcd.put(b"other", b"x")


def test_the_admin_api_applies_the_same_acls(tenants, acme):
    nobody = AdminAPI.of(tenants.create_user("acme/nobody"))
    client(acme).set("guarded", "secret")
    for method, body in (("GET", None), ("PUT", {"value": {"data": "x"}}), ("DELETE", None)):
        assert nobody.status(method, "cache/key", body, key="guarded") == 403, method
    for method, path in (("GET", "cache"), ("GET", "cache/keys"), ("DELETE", "cache/keys")):
        assert nobody.status(method, path, None) == 403, (method, path)
    assert nobody.get("cache/prefixes")["items"] == []
    assert client(acme).get("guarded") == b"secret"


def test_backed_prefixes_follow_their_keyspace(tenants, acme):
    etcd, caches = acme.etcd(), [client(acme, node) for node in tenants.cluster.running]
    # A prefix has one flush timer, which an earlier test has started for `back:`.
    cache_cli(acme, "prefix", "set", "late:", "--mode", "write-back", "--delay", "1m")
    for key in (b"through:a", b"late:a"):
        etcd.put(key, b"stored")
        assert [cache.get(key) for cache in caches * 2] == [b"stored"] * 4
        assert caches[0].set(key, "cached") and caches[1].get(key) == b"cached"
        assert etcd.get(key) == (b"cached" if key == b"through:a" else b"stored")
        etcd.put(key, b"newer")
        wait_until(lambda key=key: caches[1].get(key) == b"newer", "the invalidation")
    assert caches[0].set("through:session", 1, ex=600)
    with pytest.raises(redis.ResponseError, match="may not delete the keys under 'late:'"):
        caches[0].flushdb()
    assert 0 < caches[1].ttl("through:session") <= 600
    with pytest.raises(redis.ResponseError, match="only strings"):
        caches[0].hset("through:hash", "f", 1)

    caches[0].set("soon:a", "volatile")
    cache_cli(acme, "prefix", "set", "soon:", "--mode", "write-back", "--delay", "20ms")
    assert caches[1].get("soon:a") == b"volatile" and caches[1].set("soon:a", "delayed")
    wait_until(lambda: etcd.get(b"soon:a") == b"delayed", "the flush")
    cache_cli(acme, "prefix", "set", "soon:", "--mode", "volatile")
    assert caches[0].get("soon:a") == b"delayed"


def holder(tenants):
    """The node with the most memory in use."""
    return max(tenants.cluster.running, key=lambda node: node.metric("martlet_cache_memory_bytes"))


def test_a_full_cache_evicts_from_the_largest_tenant(tenants, acme):
    owners = [tenants.create_tenant(f"small{number}") for number in range(3)]
    for owner in owners:
        make_volatile(owner)
    smalls, large = [client(owner) for owner in owners], client(acme)
    for small in smalls:
        small.mset({f"small:{number}": 1 for number in range(50)})
    for start in range(0, 2000, 100):
        large.mset({f"large:{number}": b"x" * 8000 for number in range(start, start + 100)})
    assert [small.dbsize() for small in smalls] == [50] * 3
    assert large.exists("large:1999") and large.dbsize() < 600
    assert 3.5 * 2**20 < holder(tenants).metric("martlet_cache_memory_bytes") <= 4 * 2**20
    assert holder(tenants).metric("martlet_cache_keys") > len(large.keys()) > 400
    large.delete(*large.keys("large:*"))


def test_what_each_mode_loses_and_nothing_comes_back(tenants):
    """A frozen node is the hardest failure, because it returns with its memory."""
    tenants.cluster.nodes[2].start()
    settle(tenants)
    acme = with_prefixes(tenants, "failing")

    def owner():
        client(acme).set("ballast", b"x" * 2**20)
        return holder(tenants)

    failing, etcd = owner(), acme.etcd()
    cache = client(acme, next(node for node in tenants.cluster.nodes if node is not failing))
    volatile, through, back = (
        [f"{prefix}f{number}" for number in range(40)] for prefix in ("", "through:", "back:")
    )
    everything = volatile + through + back
    for key in back:
        etcd.put(key.encode(), b"flushed")
    set_each(cache, volatile + through, "old")
    # Writes are not delayed for a while after a change of the rules.
    wait_until(lambda: cache.set("back:probe", 1) and failing.metric("martlet_cache_unflushed_keys"))
    set_each(cache, back, "old")
    assert failing.metric("martlet_cache_unflushed_keys") > len(back)

    def read(connection, keys):
        return set(wait_until(lambda: connection.mget(keys), "a read", ignore=UNAVAILABLE))

    with RawConnection.of(acme, failing) as stale:
        failing.process.freeze()
        try:
            assert read(cache, volatile) == {None}
            assert read(cache, through) == {b"old"}
            assert read(cache, back) == {b"flushed"}
            wait_until(lambda: cache.mset(dict.fromkeys(everything, "new")), "a write", ignore=UNAVAILABLE)
            stale.send([["GET", key] for key in everything])
        finally:
            failing.process.send_signal(signal.SIGCONT)
        assert ("$", b"old") not in [stale.read() for _ in everything]
    settle(tenants)
    assert read(client(acme, failing), volatile) == {b"new"}
    assert read(client(acme, failing), through + back) == {b"new"}
    wait_until(lambda: failing.metric("martlet_cache_lost_writes_total") > 0, "the lost writes to be counted")
    wait_until(lambda: "writes were lost" in str(AdminAPI.of(tenants.admin).get("health")), "the condition")

    # A node that is stopped flushes first.
    set_each(cache, back + volatile, "last")
    owner().stop()
    assert read(client(acme, tenants.cluster.running[0]), back + volatile) == {b"last"}
    assert acme.etcd(tenants.cluster.running[0]).get(back[0].encode()) == b"last"
