"""What each operation is charged, against what the engine stored and what the client received.

The rows of the access matrix run on large values, so that a short request can cost far more than its size.
"""

import re
from collections import Counter

import pytest

from access.exchanges import EXCHANGES
from harness import create_topic, produce, wait_until
from harness.cache import RawConnection, cache_cli, client, with_cache
from test_access_matrix import Row, Site, table

SIZE = 8000
# Its base64 is all "V".
VALUE = "U" * SIZE
# Headers, and the bookkeeping of the stores.
SLACK = 2500
STORES = ("keyspace_size_bytes", "topic_produced_bytes_total", "cache_memory_bytes")
EXTENTS = ["sample", pytest.param("matrix", marks=pytest.mark.long)]
CACHE_SEED = [
    ("DEL", *"hklmnqrstyz"),
    ("SET", "k", VALUE),
    ("SET", "l", VALUE),
    ("HSET", "h", "f", VALUE),
    ("SADD", "s", "a", VALUE),
    ("ZADD", "z", 0, VALUE),
    ("RPUSH", "q", VALUE),
    # Loading a backed value takes memory, but is no write.
    ("GET", "k"),
    ("GET", "l"),
]
STRING_SAMPLE = [
    "GETEX | k EX 600",
    "SET | k 1 GET",
    f"SETRANGE | m {SIZE} 1",
    "COPY | k m",
    "EVAL | return(redis.call([[copy]],KEYS[1],KEYS[2])) 2 k m",
    "EVAL | return(redis.call([[copy]],[[k]],[[m]])) 0",
]
# Requests that store or return a whole value, most of them through an option that the matrix leaves out.
SAMPLES = {
    "etcd": [
        "etcdserverpb.KV/Put | key: aw==, prev_kv: true",
        "etcdserverpb.KV/Put | key: aw==, ignore_value: true",
        "etcdserverpb.KV/DeleteRange | key: aw==, prev_kv: true",
        "etcdserverpb.KV/Txn | success: [{request_range: {key: aw==}}, {request_put: {key: bA==}}]",
        "etcdserverpb.KV/Txn | success: [{request_put: {key: aw==, ignore_value: true, prev_kv: true}}]",
        "martlet.v1.History/ReadHistory | key: aw==, versions: {}",
    ],
    "gateway": ["POST /v3/kv/put | key: aw==, ignore_value: true, prev_kv: true"],
    "kafka": ["Fetch | fetchOffset: 1"],
    "http": ["GET /api/v1/keyspaces/default/key?key=k"],
    "cache": [*STRING_SAMPLE, "SUNIONSTORE | t s", "LPOP | q"],
    "backed": [*STRING_SAMPLE, "APPEND | k 1", "EXPIRE | k 600", "RENAME | k m"],
}


@pytest.fixture(scope="module")
def site(make_module_cluster):
    return Site(make_module_cluster(1, secured=True, start=False))


def measure(node, tenant):
    """The tenant's metrics and the node's unlabelled ones, each summed over its other labels."""
    totals = Counter()
    for name, value in re.findall(
        rf'\nmartlet_(\w+)(?:{{tenant="{tenant}".*}})? (.*)', node.get("/metrics")[1]
    ):
        totals[name] += float(value)
    return totals


class Sweep:
    """One tenant's requests on one front. In `backed`, the cache's strings are write-through."""

    def __init__(self, site, front, tenant, cache):
        self.site, self.tenant, self.cache = site, tenant, cache
        self.protocol = "cache" if front == "backed" else front
        self.api, self.tokens = site.create_tenant(tenant), site.admin_tokens(tenant)
        self.api.post("topics/t/messages", {"value": {"data": VALUE}})
        for prefix in "klmn" if front == "backed" else "":
            self.api.put("cache/prefix", {"mode": "write-through", "keyspace": "default"}, prefix=prefix)
        assert cache.call("AUTH", self.tokens["tenant"]) == ("+", b"OK")

    def seed(self, row):
        if self.protocol == "cache" or "/cache" in row.operation:
            assert all(kind != "-" for kind, _ in self.cache.pipeline(CACHE_SEED))
        elif "aw==" in row.body or "keyspaces/default" in row.operation:
            self.api.put("keyspaces/default/key", {"value": {"data": VALUE}}, key="k")

    def exchange(self, row):
        return EXCHANGES[self.protocol](self.site, row, self.tokens[row.caller])

    def run(self, row):
        """Check the row's charges, and return the bytes that it stored and those of the values it got."""
        self.seed(row)
        payer = self.tenant if row.caller == "tenant" else "default"
        with self.exchange(row) as exchange:
            before, sent = measure(self.site.node, payer), len(exchange.request)
            exchange.finish()
            response = exchange.detail if isinstance(exchange.detail, bytes) else b""
            if self.protocol == "cache" and response[:1] in b"$*":
                exchange.socket.sendall(b"QUIT\r\n")
                response += exchange.file.read()
            growth = measure(self.site.node, payer) - before
        # A backed value is in two stores.
        stored = max(growth[name] for name in STORES)
        values = b"".join(re.findall(rb"[UV]{100,}", response))
        returned = values.count(b"U") + values.count(b"V") * 3 // 4
        written, read = growth["tenant_written_bytes_total"], growth["tenant_read_bytes_total"]
        assert stored - SLACK <= written <= max(stored, sent) + SLACK, row
        assert read >= max(returned, growth["topic_fetched_bytes_total"]), row
        # An exchange reads only the start of a stream, and an HTTP route may read more than it shows.
        if self.protocol != "http" and "snapshot" not in row.operation.lower():
            length = int.from_bytes(response[1:5], "big") if self.protocol == "etcd" else len(response)
            assert read <= length + SLACK, row
        return stored, returned

    def expect_throttled(self, rows):
        def throttled():
            return self.site.usage()[self.tenant, "throttled_requests"]

        self.site.api.patch(f"tenants/{self.tenant}/quotas", {"read-rate": 1})
        self.cache.call("ECHO", VALUE)
        for row in rows:
            before = throttled()
            with self.exchange(row) as exchange:
                exchange.send()
                wait_until(lambda before=before: throttled() > before, f"{row} to be throttled")
                # A delayed command would be counted again at every tick.
                self.site.api.post("revocations", {"token": self.tokens["tenant"]})
                exchange.finish()
                assert b"U" * 100 not in str(exchange.detail).encode(), row
            self.tokens = self.site.admin_tokens(self.tenant)


@pytest.mark.parametrize("extent", EXTENTS)
@pytest.mark.parametrize("front", SAMPLES)
def test_charges_match_the_bytes_stored_and_returned(site, front, extent):
    with RawConnection(site.node.cluster.host, site.node.ports["resp"], site.root.ssl_context()) as cache:
        # Some rows of the matrix name their tenant.
        sweep = Sweep(site, front, front if extent == "matrix" else f"{front}-sample", cache)
        sample = [Row("tenant", *[None] * 5, *line.partition(" | ")[::2]) for line in SAMPLES[front]]
        costs = [(row, *sweep.run(row)) for row in (sample if extent == "sample" else table(sweep.protocol))]
        if extent == "sample":
            assert [row for row, *sizes in costs if max(sizes) < SIZE - SLACK] == []
        readers = [row for row, _, returned in costs if returned]
        assert readers
        sweep.expect_throttled(readers)


def test_a_recompressed_batch_is_charged_as_stored(site):
    owner = site.tenants.create_tenant("codec")
    create_topic(owner, "t", config={"compression.type": "uncompressed"})
    produce(owner, "t", [bytes(500_000)], {"compression.type": "gzip"})
    totals = measure(site.node, "codec")
    assert 500_000 < totals["topic_produced_bytes_total"] <= totals["tenant_written_bytes_total"] < 510_000


@pytest.mark.parametrize("extent", EXTENTS)
def test_queued_commands_are_authorized_at_exec(site, extent):
    api = site.create_tenant(f"queued-{extent}")
    acl = {"user": "bob", "operation": "all", "resource_type": "cache-key", "resource_name": "*"}
    api.put("cache/key", {"value": {"data": "v"}}, key="k")
    commands = [
        [row.operation, *row.body.split()]
        for row in table("cache")
        # WATCH is invalid in a transaction.
        if row.no_acl == "denied" and row.operation != "WATCH"
    ]
    sample = [["FLUSHALL"], ["DBSIZE"], ["EVAL", "return 1", 0], ["SCRIPT", "FLUSH"]]
    with RawConnection(site.node.cluster.host, site.node.ports["resp"], site.root.ssl_context()) as bob:
        bob.call("AUTH", site.token(f"queued-{extent}", "bob"))
        for words in commands if extent == "matrix" else sample:
            api.patch("acls", {"add": [acl]})
            assert bob.pipeline([["MULTI"], words])[1] == ("+", b"QUEUED"), words
            api.patch("acls", {"remove": [acl]})
            _, [(kind, text)] = bob.call("EXEC")
            assert kind == "-" and text.startswith(b"NOPERM"), words
    assert api.status("GET", "cache/key", key="k") == 200


def test_queued_script_and_client_commands_take_effect_only_at_exec(site):
    load, flush, rename = ("SCRIPT", "LOAD", "return 7"), ("SCRIPT", "FLUSH"), ("CLIENT", "SETNAME", "new")
    with RawConnection.of(site.tenants.create_tenant("deferred")) as cache:
        _, sha = cache.call(*load)
        exists, run, evaluate = ("SCRIPT", "EXISTS", sha), ("EVALSHA", sha, 0), ("EVAL", "return 7", 0)
        state = [exists, ("CLIENT", "GETNAME")]
        spoil = [("WATCH", "k"), ("SET", "k", 1)]
        for change in flush, load, evaluate:
            before = cache.pipeline(state)
            for start, end in ([], [["DISCARD"]]), ([], [["GET"], ["EXEC"]]), (spoil, [["EXEC"]]):
                cache.pipeline([*start, ["MULTI"], change, rename, *end])
                assert cache.pipeline(state) == before, (change, start, end)
            cache.call(*flush)
        commands = [exists, load, exists, run, flush, exists, run, load, rename]
        _, replies = cache.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]
        after = cache.pipeline(state)
        cache.pipeline([flush, ("CLIENT", "SETNAME", "old")])
        assert replies == cache.pipeline(commands)
        assert after == cache.pipeline(state)
        for commands in [flush, evaluate], [evaluate, flush]:
            queued = cache.pipeline([["MULTI"], *commands, ["EXEC"], run])[-1]
            assert queued == cache.pipeline([*commands, run])[-1], commands


def test_a_logout_does_not_shed_the_charge_for_earlier_replies(site):
    with RawConnection.of(site.tenants.create_tenant("reset")) as cache:
        cache.pipeline([("SET", "k", VALUE), ("GET", "k"), ("RESET",)])
    assert site.usage()["reset", "read_bytes"] >= SIZE


@pytest.mark.long
def test_the_clients_node_is_charged_for_what_other_owners_store(make_cluster):
    tenants = with_cache(make_cluster(3, secured=True, start=False, flags=["--metrics-public-names"]))
    owner, node = tenants.create_tenant("acme"), tenants.cluster.nodes[0]
    cache_cli(owner, "prefix", "set", "through:", "--mode", "write-through")
    cache_cli(owner, "prefix", "set", "back:", "--mode", "write-back", "--delay", "60s")
    cache = client(owner, node)
    # Changes that share a flush, or stay in memory, store the value once.
    for prefix, copies in (("through:", 3), ("back:", 2), ("", 1)):
        keys, before = [f"{prefix}{n}" for n in range(12)], measure(node, "acme")
        transaction = cache.pipeline()
        for key in keys:
            cache.setrange(key, SIZE, "a")
            cache.append(key, "b")
            transaction.append(key, "c")
        transaction.execute()
        charged = (measure(node, "acme") - before)["tenant_written_bytes_total"]
        assert charged == pytest.approx(copies * len(keys) * SIZE, rel=0.05), prefix
