"""DUMP and RESTORE, `martlet cache import` and `martlet mirror --redis`, with Redis and Valkey."""

import json
import os
import signal
import threading
from contextlib import contextmanager
from pathlib import Path

import pytest
import redis

from harness import wait_until
from harness.cache import UNAVAILABLE, VALKEY_SERVER, add_listeners, client, connect, with_cache
from harness.cluster import MARTLET
from harness.mirror import Operator, wait_for_log
from harness.redis_data import LATER, SERVERS, assert_same, fill, has_field_expiry, raw, server, value_of
from harness.system import run
from ports import free_port

CORPUS = Path(__file__).parents[2] / "Fuzz/Corpus/rdb-file"
needs_valkey = pytest.mark.skipif(not VALKEY_SERVER, reason="valkey-server is not installed")


@pytest.fixture(scope="module")
def node(make_module_cluster):
    cluster = make_module_cluster(1, start=False, flags=["--admin-api", "anonymous"])
    add_listeners(cluster.nodes[0])
    cluster.start()
    return cluster.nodes[0]


@pytest.fixture
def ours(node):
    cache = raw(connect("127.0.0.1", node.ports["resp"], protocol=2))
    wait_until(cache.flushall, "the cache", ignore=UNAVAILABLE)
    return cache


@pytest.fixture
def operator(tmp_path):
    with Operator(tmp_path) as operator:
        yield operator


def load(node, file, *flags, **options):
    return run(MARTLET, "cache", "import", file, "--endpoints", node.http, "--timeout", 30, *flags, **options)


def saved(theirs, folder):
    theirs.save()
    return folder / "dump.rdb"


def sides(node, theirs):
    return "--redis", "--source-endpoints", theirs.address, "--target-endpoints", node.http


@pytest.mark.parametrize("program", SERVERS)
def test_payloads_are_accepted_in_both_directions(ours, program, tmp_path):
    with server(program, tmp_path) as theirs:
        fill(theirs)
        with_fields = has_field_expiry(theirs)
        for key in theirs.keys():
            expected = value_of(theirs, key, with_fields)
            ours.restore(key, 0, theirs.dump(key))
            assert value_of(ours, key, with_fields) == expected, key
            if key == b"stream" and program == VALKEY_SERVER:
                # Valkey 9.1 rejects Redis's own encoding of an entry's value of this size.
                ids = [id for id, fields in expected[0][0] if len(fields[1]) == 16378]
                assert ours.xdel(key, *ids) == theirs.xdel(key, *ids) > 0
                expected = value_of(theirs, key)
            if key.endswith(b"hash") and with_fields and program != VALKEY_SERVER:
                continue  # Field expiry is dumped in Valkey's form.
            theirs.config_set("sanitize-dump-payload", "yes")
            theirs.restore(key, 0, ours.dump(key), replace=True)
            assert value_of(theirs, key, with_fields) == expected, key
        assert theirs.xadd("stream", {"kind": "appended"})


@needs_valkey
def test_restore_gets_valkeys_replies(ours, tmp_path):
    def reply(cache, words):
        try:
            return cache.execute_command(*words)
        except redis.ResponseError as error:
            return str(error)

    with server(VALKEY_SERVER, tmp_path) as theirs:
        theirs.set("k", "v")
        good = theirs.dump("k")
        theirs.flushall()
        options = ["", "", "REPLACE", "REPLACE IDLETIME 5", "REPLACE FREQ 256", "REPLACE IDLETIME -1"]
        options += ["IDLETIME 1 FREQ 1", "FREQ", "FREQ x", "WRONG"]
        commands = [["DUMP", "k"], *(["RESTORE", "k", 0, good, *each.split()] for each in options)]
        commands += [["RESTORE", "n", ttl, good] for ttl in (-1, "x")]
        commands += [["RESTORE", "n", 0, bad] for bad in (b"", good[:-1], b"x" + good[1:])]
        for time in (LATER, 1):
            commands += [["RESTORE", "k", time, good, "REPLACE", "ABSTTL"], ["PEXPIRETIME", "k"]]
        for words in commands:
            assert reply(ours, words) == reply(theirs, words), words


@pytest.mark.parametrize("count", [700, 20_000])
@pytest.mark.parametrize("program", SERVERS)
def test_a_file_is_imported_whole(node, ours, program, count, tmp_path):
    with server(
        program, tmp_path, "--maxmemory-policy", "allkeys-lfu" if count > 700 else "allkeys-lru"
    ) as theirs:
        fill(theirs, count)
        theirs.set("expired", 1, px=1000)
        file = saved(theirs, tmp_path)
        wait_until(lambda: not theirs.exists("expired"), "the key to expire")
        result = json.loads(load(node, file, "-o", "json").stdout)
        assert result["imported"] == theirs.dbsize() + 1
        assert_same(ours, theirs)


@needs_valkey
@pytest.mark.parametrize("version", ["6.2", "7.4"])
def test_files_of_other_versions_are_imported(node, ours, version, tmp_path):
    """`fill(client, 6)` wrote them; Redis 6.2 has ziplists, and 7.4 its own forms of field expiry."""
    load(node, CORPUS / f"redis-{version}")
    with server(VALKEY_SERVER, tmp_path) as theirs:
        fill(theirs, 6)
        assert sorted(ours.keys()) == sorted(theirs.keys())
        for key in set(theirs.keys()) - {b"stream"}:
            assert value_of(ours, key, version == "7.4") == value_of(theirs, key, version == "7.4"), key
        assert ours.xrange("stream") == theirs.xrange("stream")
        assert ours.xpending("stream", "workers") == theirs.xpending("stream", "workers")


@needs_valkey
def test_a_large_key_is_imported_beside_a_prefix_that_extends_its_name(node, ours, tmp_path):
    prefix = MARTLET, "cache", "prefix"
    run(*prefix, "set", "jobs:", "--mode", "durable", "--clearable", "--yes", "--endpoints", node.http)
    with server(VALKEY_SERVER, tmp_path) as theirs:
        theirs.rpush("jobs", *[os.urandom(500) for _ in range(20_000)])
        load(node, saved(theirs, tmp_path))
        assert ours.lrange("jobs", 0, -1) == theirs.lrange("jobs", 0, -1)
    run(*prefix, "remove", "jobs:", "--yes", "--endpoints", node.http)


def test_the_oldest_encodings_are_imported(node, ours):
    load(node, CORPUS / "sample-0", "--accept", "unverified-file")
    values = [value_of(ours, key) for key in "hlz"]
    assert values == [({b"f": b"v"}, {}), [b"a", b"2"], {b"a": 1.5, b"b": float("inf")}]
    assert ours.expiretime("z") == 127 << 24


@needs_valkey
def test_existing_keys_need_consent_and_an_import_can_be_repeated(node, ours, tmp_path):
    with server(VALKEY_SERVER, tmp_path) as theirs:
        theirs.mset({"a": 1, "b": 2})
        theirs.rpush("large", *range(30_000))
        file = saved(theirs, tmp_path)
        ours.mset({"a": "mine", "large": "mine"})
        refusal = load(node, file, "--yes", check=False)
        assert refusal.returncode == 1 and "2 of the keys exist" in refusal.stderr, refusal.stderr
        assert "would import 3" in load(node, file, "--dry-run", "--accept", "existing-keys").stdout
        assert ours.mget("a", "b") == [b"mine", None]
        assert "imported 1 keys; 2 exist" in load(node, file, "--skip-existing").stdout
        assert ours.mget("a", "b", "large") == [b"mine", b"2", b"mine"] and ours.dbsize() == 3
        load(node, file, "--accept", "existing-keys")
        assert_same(ours, theirs)


@needs_valkey
def test_a_bad_file_is_rejected_with_its_cause_before_any_key_changes(node, ours, tmp_path):
    def rejects(data, cause):
        (tmp_path / "bad.rdb").write_bytes(data)
        done = load(node, tmp_path / "bad.rdb", check=False)
        assert done.returncode == 1 and cause in done.stderr, done.stderr
        assert not ours.dbsize()

    with server(VALKEY_SERVER, tmp_path, "--databases", 17) as theirs:
        theirs.mset({f"key-{number}": f"value-{number}" for number in range(3000)})
        good = saved(theirs, tmp_path).read_bytes()
        for size in (0, 7, len(good) // 2, len(good) - 9, len(good) - 1):
            rejects(good[:size], "truncated")
        rejects(good.replace(b"value-2999", b"value-2990"), "checksum is wrong")
        rejects(good + b"*1\r\n$4\r\nPING\r\n", "append-only file")
        rejects(b"REDIS0099" + good[9:], "version 99")
        rejects(b"key,value\r\na,1\r\n", "does not start like an RDB file")
        rejects(good[:-8] + bytes(8), "--accept unverified-file")
        rejects(good[:-9] + b"\x07\x01j\x81" + bytes.fromhex("45e25238df912c03"), "module type ReJSON-RL")
        theirs.function_load("#!lua name=limits\nredis.register_function('f', function() return 1 end)")
        rejects(saved(theirs, tmp_path).read_bytes(), "function library 'limits'")
        theirs.function_flush()
        theirs.setrange("huge", 16 << 20, "x")
        rejects(saved(theirs, tmp_path).read_bytes(), "in the key 'huge'")
        theirs.delete("huge")
        theirs.move("key-1", 16)
        rejects(saved(theirs, tmp_path).read_bytes(), "database 16")


@contextmanager
def writing(theirs, **login):
    """Write with commands whose repetition or omission shows."""
    stop, writer = threading.Event(), redis.Redis(*theirs.address.split(":"), db=3, protocol=2, **login)

    def write():
        while not stop.wait(0.002):
            writer.pipeline().incr("count").rpush("log", writer.incr("next")).execute()

    thread = threading.Thread(target=write)
    thread.start()
    try:
        yield lambda: int(writer.get("count") or 0)
    finally:
        stop.set()
        thread.join()


@pytest.mark.long
@pytest.mark.parametrize("program", SERVERS)
def test_a_mirror_applies_every_command_once(node, ours, operator, program, tmp_path):
    with server(program, tmp_path, "--repl-backlog-size", "32mb") as theirs:
        flags = sides(node, theirs)
        fill(theirs)
        with writing(theirs) as count:
            mirror = operator.start(*flags)
            wait_for_log(mirror, "following")
            for _ in range(3):
                goal = count() + 100
                wait_until(lambda goal=goal: count() > goal, "more writes")
                mirror = operator.crash(mirror)
                wait_for_log(mirror, "resuming")
            theirs.client_kill_filter(_type="replica")
            wait_until(lambda: mirror.log.count("resuming") == 2, "the mirror to resume")
            refusal = operator.cli("mirror", "promote", *flags, "--yes", check=False)
            assert refusal.returncode == 1 and "--accept uncopied-data" in refusal.stderr, refusal.stderr
        theirs.flushdb()
        fill(theirs, 8000)
        theirs.set("session", 1, ex=100_000)
        theirs.restore("copy", 100_000, theirs.dump("big:hash"))
        theirs.eval("redis.call('SPOP', KEYS[1]) redis.call('INCRBYFLOAT', 'float', 0.1)", 1, "set")
        theirs.move("zset", 2)
        assert theirs.wait(1, 60_000) == 1
        operator.catch_up(*flags)
        operator.cli("mirror", "promote", *flags, "--yes")
        assert "promoted" in mirror.finish()
        assert_same(ours, theirs)


@pytest.mark.long
@needs_valkey
def test_a_key_that_is_renewed_while_the_mirror_lags_survives(node, ours, operator, tmp_path):
    with server(VALKEY_SERVER, tmp_path, "--repl-diskless-sync", "no") as theirs:
        flags = sides(node, theirs)
        mirror = operator.start(*flags)
        wait_for_log(mirror, "following")
        theirs.hset("session", mapping={"user": 1, "cart": 2})
        theirs.pipeline().hpexpire("session", 4000, "cart").pexpire("session", 4000).set(
            "gone", 1, px=4100
        ).execute()
        assert theirs.wait(1, 60_000) == 1
        mirror.stop(signal.SIGKILL)
        theirs.pipeline().hpexpireat("session", LATER, "cart").pexpireat("session", LATER).execute()
        wait_until(lambda: not theirs.exists("gone"), "the first expiry")
        operator.start(*flags)
        operator.catch_up(*flags)
        operator.cli("mirror", "promote", *flags, "--yes")
        assert_same(ours, theirs)


@pytest.mark.long
@needs_valkey
def test_a_mirror_stops_instead_of_skipping_or_overwriting(node, ours, operator, tmp_path):
    def stops(mirror, cause):
        assert mirror.wait(60) == 1 and cause in mirror.log, mirror.log

    port = free_port()
    with server(VALKEY_SERVER, tmp_path, port=port) as theirs:
        flags = sides(node, theirs)
        ours.set("mine", 1)
        stops(operator.start(*flags), "keys of its own")
        ours.delete("mine")
        first = operator.start(*flags)
        wait_for_log(first, "following")
        mirror = operator.start(*flags)
        stops(first, "another mirror")
        theirs.pipeline().set("before", 1).setrange("huge", 16 << 20, "x").set("after", 1).execute()
        stops(mirror, "setrange")
        assert not ours.exists("after") and operator.status(*flags)["state"] == "incomplete"
        theirs.delete("huge")
        mirror = operator.start(*flags)
        operator.catch_up(*flags)
    with server(VALKEY_SERVER, tmp_path, port=port):
        stops(mirror, "--resync-keyspaces")
        assert ours.mget("before", "after") == [b"1", b"1"]
        operator.start(*flags, "--resync-keyspaces")
        operator.catch_up(*flags)
        assert not ours.exists("before")


@pytest.mark.long
@needs_valkey
def test_tenants_move_with_tls_and_passwords(make_cluster, operator, tmp_path):
    tenants = with_cache(make_cluster(3, secured=True, start=False))
    acme, ca = tenants.create_tenant("acme"), tenants.cluster.ca
    identity, port, secret = ca.issue("source", "IP:127.0.0.1"), free_port(), "the-sources-password"
    tls = ["--tls-port", port, "--tls-cert-file", identity.cert, "--tls-key-file", identity.key]
    tls += ["--tls-ca-cert-file", ca.cert, "--tls-auth-clients", "no", "--requirepass", secret]
    with server(VALKEY_SERVER, tmp_path, *tls, password=secret) as theirs:
        fill(theirs, 6)
        tenants.root.cli("cache", "import", saved(theirs, tmp_path), role="etcd")
        assert_same(raw(client(tenants.root, protocol=2)), theirs)
        operator.add_context("new", acme)
        flags = [
            "--redis",
            "--source-endpoints",
            f"127.0.0.1:{port}",
            "--source-cacert",
            ca.cert,
            "--target",
            "new",
        ]
        assert operator.start(*flags).wait(60) == 77
        operator.env["MARTLET_SOURCE_PASSWORD"] = secret + "-not"
        refused = operator.start(*flags)
        assert refused.wait(60) == 77
        operator.env["MARTLET_SOURCE_PASSWORD"] = secret
        mirror = operator.start(*flags)
        wait_for_log(mirror, "following")
        with writing(theirs, password=secret) as count:
            wait_until(count, "a write")
            tenants.cluster.nodes[0].kill()
            goal = count() + 100
            wait_until(lambda: count() > goal, "more writes")
        operator.catch_up(*flags)
        operator.cli("mirror", "promote", *flags, "--yes")
        assert_same(raw(client(acme, protocol=2)), theirs)
        assert secret not in refused.log + mirror.finish() and acme.password not in mirror.log


@pytest.mark.long
@needs_valkey
def test_a_failed_import_says_whether_keys_were_written(make_cluster, tmp_path):
    tenants = with_cache(make_cluster(3, secured=True, start=False))
    tenants.create_tenant("acme")
    user = tenants.create_user("acme/user")
    tenants.allow("acme/user", "--operation", "read", "--cache-key", "*")
    tenants.allow("acme/user", "--operation", "write", "--cache-key", "ok", "--prefix")
    with server(VALKEY_SERVER, tmp_path) as theirs:
        theirs.mset({"ok": 1, "no": 2})
        file = saved(theirs, tmp_path)
    denied = user.cli("cache", "import", file, role="http-tls", check=False)
    assert denied.returncode == 77 and "some keys may have been imported" in denied.stderr
    for node in tenants.cluster.nodes[1:]:
        node.kill()
    unavailable = tenants.admin.cli("cache", "import", file, "--dry-run", role="http", check=False)
    assert unavailable.returncode == 69, unavailable.stderr
