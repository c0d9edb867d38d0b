"""Every etcd RPC, gateway path, Kafka API, HTTP route and cache command against its row in access/*.txt.

The rows of a table run in order, in a tenant of their own. The columns are:

    caller    `tenant` or `cluster`: the admin who sends the request
    answer    `ok`, or the error code where one node, or one request, cannot succeed
    no-acl    what a user without ACLs gets: `denied`, which is also audited, or `served`
    revoked   `refused` or `served`, if the caller's token is revoked before the request's last byte
    metered   what the tenant is charged: the request (`n`), bytes in (`i`) and bytes out (`o`)
    audited   the actions in the audit log, with `!` after one that failed

Each request comes from its own loopback address, which identifies its audit records.
"""

import ipaddress
import itertools
import json
import re
from collections import defaultdict, namedtuple
from contextlib import ExitStack
from pathlib import Path
from string import Template

import pytest
import yaml
from google.protobuf.descriptor_pool import DescriptorPool
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase

from access import inventory
from access.exchanges import EXCHANGES
from harness import cache, consume, wait_until
from harness.admin import AdminAPI, console_url
from harness.oidc import SigningKey, key_set, oidc_flags

Row = namedtuple("Row", "caller answer no_acl revoked metered audited operation body")
COUNTERS = {"n": "requests", "i": "written_bytes", "o": "read_bytes"}
HTTP_STATUSES = {"ok": "ok", "3": "400", "5": "404", "9": "400", "12": "501"}
# Fewer than one caller may have in progress.
BATCH = 12
JOBS = "StartBackup", "StartRestore"
PROTOCOLS = [*inventory.OPERATIONS, pytest.param("gateway", marks=pytest.mark.long)]


def table(protocol):
    if protocol == "gateway":
        # An RPC with two paths has two rows.
        paths = inventory.gateway_paths()
        rows = [
            row._replace(operation=f"POST {paths[row.operation].pop()}", answer=HTTP_STATUSES[row.answer])
            for row in table("etcd")
            if paths[row.operation]
        ]
        assert not any(paths.values())
        return rows
    lines = (Path(__file__).parent / f"access/{protocol}.txt").read_text().splitlines()
    parts = (line.partition(" | ") for line in lines if line and not line.startswith("#"))
    return [Row(*columns.split(maxsplit=6), body) for columns, _, body in parts]


class Site:
    def __init__(self, cluster):
        self.node = cluster.nodes[0]
        self.key = SigningKey(cluster.folder, "key")
        (cluster.folder / "jwks.json").write_text(key_set(self.key))
        self.flags = oidc_flags(cluster.folder / "jwks.json")
        (cluster.folder / "store").mkdir()
        self.flags += ["--metrics-public-names", "--backup-store", cluster.folder / "store"]
        for node in cluster.nodes:
            node.flags += self.flags
        self.tenants = tenants = cache.with_cache(cluster)
        self.root = tenants.root
        self.tls, self.serials = self.root.ssl_context(), itertools.count()
        self.hosts = itertools.cycle(list(map(str, ipaddress.ip_network("127.1.0.0/16").hosts())))
        self.api = self.client(self.token("default", self.root.login))
        self.descriptors = DescriptorPool(ProtoReflectionDescriptorDatabase(tenants.admin.etcd().channel))
        self.variables = {"login": self.root.login, "password": self.root.password, "hash": "A" * 43 + "="}
        self.variables |= {"producerId": 0, "topicId": 0, "etag": '"none"'}

    def client(self, token):
        return AdminAPI(console_url(self.node), self.root.ssl_context(), {"Authorization": f"Bearer {token}"})

    def token(self, tenant, user="admin"):
        return self.key.token(user, tenant, jti=str(next(self.serials)))

    def admin_tokens(self, tenant):
        return {"tenant": self.token(tenant), "cluster": self.token("default", self.root.login)}

    def create_tenant(self, name):
        """Return a client of its admin."""
        self.api.post("tenants", {"name": name, "admins": ["admin"]})
        api = self.client(self.token(name))
        wait_until(lambda: api.status("GET", "keyspaces/default/keys") == 200, "the tenant's keyspace")
        api.post("topics", {"name": "t"})
        api.post("topics/t/messages", {"value": {"data": "v"}})
        api.post("groups/first/offsets", {"topic": "t", "to": "offset", "value": 0})
        return api

    def fields(self, row):
        text = Template(row.body).substitute(self.variables)
        return {} if text == "{}" else yaml.safe_load("{" + text + "}")

    def usage(self):
        page = self.node.get("/metrics")[1]
        samples = re.findall(r'\nmartlet_tenant_(\w+)_total{tenant="(.*)"} (.*)', page)
        return defaultdict(float, {(tenant, name): float(value) for name, tenant, value in samples})

    def audit(self):
        """The events so far, by client address."""
        marker = f"marker-{next(self.serials)}"
        self.api.put(f"user-groups/{marker}", {"members": ["u"]})
        wait_until(lambda: marker in str(self.api.get("audit", limit=5)), "the audit log")
        events = defaultdict(list)
        for message in consume(self.root, "__martlet_audit"):
            event = json.loads(message.value())
            events[event.get("client")].append(event)
        return events


@pytest.fixture(scope="module")
def site(make_module_cluster):
    return Site(make_module_cluster(1, secured=True, start=False))


def as_admin(site, protocol, rows):
    """Yield each row's exchange, answer and charges."""
    tokens, before = site.admin_tokens(protocol), site.usage()
    for row in rows:
        with EXCHANGES[protocol](site, row, tokens[row.caller]) as exchange:
            answer = exchange.finish()
            after, payer = site.usage(), protocol if row.caller == "tenant" else "default"
        charges = [letter for letter, name in COUNTERS.items() if after[payer, name] > before[payer, name]]
        yield exchange, answer, "".join(charges) or "-"
        if row.audited in JOBS:
            # Only one job runs at a time.
            wait_until(lambda: "'running'" not in str(site.api.get("backup-jobs")), "the end of the job")
        before = after


def without_acls(site, protocol, rows):
    token = site.token(f"{protocol}-denied", "nobody")
    for row in rows:
        with EXCHANGES[protocol](site, row, token) as exchange:
            yield exchange, exchange.finish()


def revoked_in_flight(site, protocol, rows):
    for start in range(0, len(rows), BATCH):
        tokens = site.admin_tokens(protocol)
        with ExitStack() as stack:
            held = [
                stack.enter_context(EXCHANGES[protocol](site, row, tokens[row.caller]))
                for row in rows[start : start + BATCH]
            ]
            for exchange in held:
                exchange.send(-1)
            for caller in {row.caller for row in rows[start : start + BATCH]}:
                site.api.post("revocations", {"token": tokens[caller]})
            yield from ((exchange, exchange.finish()) for exchange in held)


def assert_same_operations(declared, requests):
    listed = {request.split("?")[0] for request in requests}
    patterns = {re.sub(r"{\w+}|:\w+|\*\*", "[^/]+", name) for name in declared}
    matches = [(pattern, name) for pattern in patterns for name in listed if re.fullmatch(pattern, name)]
    assert sorted(patterns - {pattern for pattern, _ in matches}) == []
    assert sorted(listed - {name for _, name in matches}) == []


@pytest.mark.parametrize("protocol", inventory.OPERATIONS)
def test_every_operation_has_a_row(protocol):
    assert_same_operations(inventory.OPERATIONS[protocol](), [row.operation for row in table(protocol)])


def actions(events, *outcomes):
    found = [event for event in events if event["outcome"] in outcomes]
    # A job's later events depend on how far it has come.
    found = [event for event in found if event["action"] in JOBS] or found
    return sorted({event["action"] + "!" * (event["outcome"] == "failed") for event in found})


def compare(seen, rows):
    wrong = [f"{got[1:7]} should be {row[1:6]}" for got, row in zip(seen, rows, strict=True) if got != row]
    assert not wrong, "\n".join(wrong)


@pytest.mark.long
@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_requests_are_metered_and_audited_and_end_with_their_login(site, protocol):
    site.create_tenant(protocol)
    rows = table(protocol)
    served, revoked = list(as_admin(site, protocol, rows)), list(revoked_in_flight(site, protocol, rows))
    events, seen = site.audit(), []
    for row, (exchange, answer, metered), (held, late) in zip(rows, served, revoked, strict=True):
        is_refused = held.refuses(late) and not actions(events[held.host], "succeeded")
        audited = ",".join(actions(events[exchange.host], "succeeded", "failed")) or "-"
        verdict = "refused" if is_refused else "served"
        seen.append(row._replace(answer=answer, revoked=verdict, metered=metered, audited=audited))
    compare(seen, rows)


@pytest.mark.long
@pytest.mark.parametrize("protocol", EXCHANGES)
def test_denials_are_audited(site, protocol):
    api = site.create_tenant(f"{protocol}-denied")
    schema = json.dumps({"schema": '"int"'})
    assert api.send("POST", "/subjects/s/versions", schema, {"Content-Type": "application/json"})[0] == 200
    rows = table(protocol)
    answers = list(without_acls(site, protocol, rows))
    events, seen = site.audit(), []
    for row, (exchange, answer) in zip(rows, answers, strict=True):
        assert actions(events[exchange.host], "succeeded") in ([], ["Login"]), row
        denial = "denied" if actions(events[exchange.host], "denied") else "unaudited"
        seen.append(row._replace(no_acl=denial if exchange.refuses(answer) else "served"))
    compare(seen, rows)


def test_only_public_operations_outlive_a_login():
    for protocol in inventory.OPERATIONS:
        for row in table(protocol):
            assert row.revoked == "refused" or (row.no_acl, row.metered) == ("served", "-"), row


# Changes, and the requests that wait for them. c2VjcmV0 is "secret" in base64.
RECORD = "POST", "topics/t/messages", {"value": {"data": "secret"}}
KEY = "PUT", "keyspaces/default/key?key=k", {"value": {"data": "secret"}}
LEADER = "PUT", "keyspaces/default/key?key=e/1", {"value": {"data": "secret"}}
RELEASE = "DELETE", "keyspaces/default/key?key=secret/0"
FLAGS = "PUT", "flag-sets/f", {"flags": {}, "metadata": {"a": "secret"}}
INSTANCE = "PUT", "services/s/instances/secret", {"address": "::1", "port": 80, "ttl_seconds": 600}
SHARE = "groupId: q$copy, memberId: m, topicId: $topicId, maxRecords: 1, batchSize: 1, forgottenTopics: []"
WAIT = "maxWaitMs: 30000, minBytes: 1, fetchOffset: 1"
WAITS = [
    ("etcd", "etcdserverpb.Watch/Watch", "create_request: {key: aw==}"),
    ("etcd", "v3electionpb.Election/Observe", "name: ZQ=="),
    ("etcd", "v3lockpb.Lock/Lock", "name: c2VjcmV0"),
    ("kafka", "Fetch", WAIT),
    ("kafka", "ShareFetch", f"{SHARE}, {WAIT}, acknowledgementBatches: []"),
    ("http", "GET /api/v1/topics/t/messages?order=oldest&partition=0&offset=1&wait_ms=30000", ""),
    ("http", "GET /api/v1/keyspaces/default/changes?prefix=k&after=1&wait_ms=30000", ""),
    ("http", "GET /api/v1/flag-sets/f/changes?wait_ms=30000", ""),
    ("http", "GET /api/v1/services/s?after=$version&wait_ms=30000", ""),
]


def test_every_long_poll_is_among_the_waits():
    polls = [name for name, route in inventory.admin_routes().items() if "parameters/wait" in str(route)]
    assert_same_operations(polls, [operation for protocol, operation, _ in WAITS if protocol == "http"])


def test_every_long_poll_succeeds_when_its_wait_runs_out(site):
    api = site.create_tenant("idle")
    api.put("keyspaces/default/key", {"value": {"data": ""}}, key="other")
    api.put("flag-sets/f", {"flags": {}})
    api.put("services/s/instances/first", INSTANCE[2])
    version = api.get("services/s")["version"]
    headers = {"If-None-Match": api.send("GET", "/api/v1/flag-sets/f/changes")[1]["ETag"]}
    for operation in [operation for protocol, operation, _ in WAITS if protocol == "http"]:
        method, path = Template(operation).substitute(version=version).split()
        status = api.send(method, path.replace("wait_ms=30000", "wait_ms=50"), headers=headers)[0]
        assert status == (304 if "flag-sets" in path else 200), operation


def test_a_waiting_request_gets_nothing_after_its_revocation(site):
    api = site.create_tenant("waits")
    api.put("keyspaces/default/key", {"value": {"data": ""}}, key="secret/0")
    api.put("flag-sets/f", {"flags": {}})
    api.put("services/s/instances/first", INSTANCE[2])
    site.variables["version"] = api.get("services/s")["version"]
    site.variables["etag"] = api.send("GET", "/api/v1/flag-sets/f/changes")[1]["ETag"]
    tokens = [site.token("waits") for _ in range(2)]
    with ExitStack() as stack:

        def begin(token, protocol, operation, body):
            count = site.usage()["waits", "requests"]
            row = Row(*[None] * 6, Template(operation).substitute(site.variables), body)
            exchange = stack.enter_context(EXCHANGES[protocol](site, row, token))
            exchange.send()
            wait_until(lambda: site.usage()["waits", "requests"] > count, f"{operation} to be admitted")
            if operation.endswith("/Watch"):
                assert exchange.answer() == "ok"
            return exchange

        copies = []
        for copy, token in enumerate(tokens):
            site.variables["copy"] = copy
            assert (
                begin(token, "kafka", "AlterShareGroupOffsets", "groupId: q$copy, startOffset: 1").finish()
                == "ok"
            )
            copies.append([begin(token, *wait) for wait in WAITS])
        site.api.post("revocations", {"token": tokens[0]})
        for change in (RECORD, KEY, LEADER, RELEASE, FLAGS, INSTANCE):
            api.call(*change)
        # The copy that keeps its login shows that there was something to deliver.
        for wait, revoked, kept in zip(WAITS, *copies, strict=True):
            assert kept.finish() == "ok", (wait, kept.detail)
            # Any change of access ends a share fetch without records.
            assert b"secret" in kept.detail or "ShareFetch" in wait, (wait, kept.detail)
            assert revoked.refuses(revoked.finish()), (wait, revoked.detail)
