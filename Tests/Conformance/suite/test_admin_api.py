"""The admin API on three nodes with TLS and authentication, one of them down."""

import base64
import json
import os
import re
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer
from kafka.partitioner import murmur2

from harness import consume, create_topic, produce, run, wait_until
from harness.admin import AdminAPI, APIError, basic, console_url, segment, with_admin_api
from harness.consumers import commit_offset, committed_offset
from harness.etcd import rpc
from harness.oidc import SigningKey, key_set, oidc_flags
from harness.runbook import steps
from harness.system import ROOT

TOOLS = ROOT / ".build-venv-observability" / "bin"
JSON = {"Content-Type": "application/json"}


@pytest.fixture(scope="module")
def tenants(make_module_cluster, tmp_path_factory):
    cluster = make_module_cluster(3, secured=True, start=False)
    key = SigningKey(tmp_path_factory.mktemp("keys"), "rsa")
    (cluster.folder / "jwks.json").write_text(key_set(key))
    for node in cluster.nodes:
        node.flags += oidc_flags(cluster.folder / "jwks.json")
    tenants = with_admin_api(cluster)
    tenants.key = key
    tenants.degrade()
    tenants.acme = tenants.create_tenant("acme")
    return tenants


@pytest.fixture(scope="module")
def root(tenants):
    return AdminAPI.of(tenants.root)


@pytest.fixture(scope="module")
def acme(tenants):
    return AdminAPI.of(tenants.acme)


def topic_with_two_leaders(account, name, partitions=4):
    """Some partitions are then read through the tunnel, whichever node serves the API."""
    create_topic(account, name, partitions, 3)
    api = AdminAPI.of(account)

    def is_spread():
        found = api.get(f"topics/{name}")["partitions"]
        return all("end" in each for each in found) and len({each["leader"] for each in found}) == 2

    wait_until(is_spread, "leaders on both nodes", ignore=APIError)
    return name


def values(items):
    return [item["value"]["data"] for item in items]


def audited(root, **fields):
    def find():
        return next((r for r in root.get("audit", limit=500)["items"] if fields.items() <= r.items()), None)

    return wait_until(find, f"an audit record with {fields}", ignore=APIError)


def operations():
    document = json.loads(run(TOOLS / "python", "-c", YAML_TO_JSON).stdout)
    return [
        (method.upper(), path)
        for path, item in document["paths"].items()
        for method in item
        if method != "parameters"
    ]


YAML_TO_JSON = (
    "import json, yaml; "
    f"print(json.dumps(yaml.safe_load(open({str(ROOT / 'Sources/Fronts/AdminAPI/openapi.yaml')!r}))))"
)


def written_part(served, source):
    """The served value without the members that the node adds to its source."""
    if isinstance(source, list):
        return served[: len(source)]
    if not isinstance(source, dict):
        return served
    return {name: written_part(served[name], value) for name, value in source.items()}


def test_the_served_document_has_the_source_and_is_valid(tenants, tmp_path):
    served = AdminAPI(console_url(tenants.cluster.nodes[0]), tenants.root.ssl_context()).get("openapi.json")
    source = json.loads(run(TOOLS / "python", "-c", YAML_TO_JSON).stdout)
    assert written_part(served, source) == source
    (tmp_path / "openapi.json").write_text(json.dumps(served))
    run(TOOLS / "openapi-spec-validator", tmp_path / "openapi.json")


def test_every_route_needs_a_login_and_rights(tenants):
    anonymous = AdminAPI(console_url(tenants.cluster.nodes[0]), tenants.root.ssl_context())
    nobody = AdminAPI.of(tenants.create_user("acme/nobody"))
    create_topic(tenants.acme, "guarded")
    produce(tenants.acme, "guarded", [b"secret"])
    commit_offset(tenants.acme, "guarded", "guarded", 1)
    tenants.acme.etcd().put(b"guarded", b"secret")
    acl = {"user": "nobody", "operation": "all", "resource_type": "cluster"}
    bodies = {
        "PATCH /nodes/{id}": {"drained": True},
        "POST /nodes": {"peer_url": "https://localhost:1"},
        "POST /upgrade": {"dry_run": True},
        "POST /backups": {},
        "POST /restores": {"backup": "20270131-020000-9f3c01d2"},
        "POST /cluster/deletion/pause": {},
        "POST /cluster/deletion/resume": {},
        "PATCH /moves": {"paused": True},
        "POST /topics": {"name": "new"},
        "PATCH /topics/{name}": {"partitions": 2},
        "POST /topics/{name}/messages": {},
        "POST /groups/{name}/offsets": {"topic": "guarded", "to": "start"},
        "POST /keyspaces": {"name": "new"},
        "PUT /keyspaces/{name}/key": {"value": {"data": "x"}},
        "POST /tenants": {"name": "new"},
        "PATCH /tenants/{name}": {"admins": ["nobody"]},
        "PATCH /tenants/{name}/quotas": {"request-rate": 1},
        "POST /users": {"name": "new", "password": "x"},
        "PATCH /users/{name}": {"password": "x"},
        "PUT /user-groups/{name}": {"members": ["nobody"]},
        "PATCH /acls": {"add": [acl]},
        "POST /apply": {"tenants": [{"acls": [acl]}]},
        "POST /queues/{name}/offsets": {"topic": "guarded", "to": "start"},
        "PATCH /queues/{name}/settings": {"settings": [{"name": "share.delivery.count.limit", "value": "3"}]},
        "POST /query": {"sql": "SELECT value FROM guarded"},
        "PUT /flag-sets/{name}": {"flags": {}},
        "PATCH /flag-sets/{name}/flags/{key}": {"enabled": True},
        "POST /flag-sets/{name}/rollback": {"version": 1},
        "POST /flag-sets/{name}/evaluate": {},
        "PUT /cache/key": {"value": {"data": "x"}},
        "PUT /cache/prefix": {"mode": "write-through", "keyspace": "default"},
        "PUT /services/{name}/instances/{id}": {"address": "127.0.0.1", "port": 1},
        "PATCH /services/{name}/instances/{id}": {"draining": True},
        "PUT /services/{name}/policy": {},
        "POST /trash/{id}/restore": {},
        "POST /keyspaces/{name}/revert": {"key": {"data": "guarded"}, "to_revision": 1},
    }
    names = {"keyspaces": "default", "tenants": "acme", "users": "admin"}
    # A list shows what the caller may see.
    lists = ("topics", "groups", "keyspaces", "subjects", "queues", "flag-sets", "services", "trash")
    allowed = {}
    for method, pattern in operations():
        # A join's credential is its token; test_init.py covers that.
        if pattern in ("/session", "/join"):
            continue
        path = pattern[1:].format(
            name=names.get(pattern.split("/")[1], "guarded"),
            id="1",
            partition=0,
            offset=0,
            version=1,
            key="a",
        )
        query = {
            "/keyspaces/{name}/key": {"key": "guarded"},
            "/keyspaces/{name}/history": {"key": "guarded"},
            "/keyspaces/{name}/changes": {"after": 0},
            "/cache/key": {"key": "guarded"},
            "/cache/prefix": {"prefix": "guarded"},
        }.get(pattern, {})
        body = bodies.get(f"{method} {pattern}")
        assert anonymous.status(method, path, body, **query) == 401, (method, path)
        if method == "GET" and path in lists:
            assert (page := nobody.get(path))["items"] == [] and page["total"] == 0, path
        elif path == "cache/prefixes":
            assert nobody.get(path)["items"] == []
        elif path == "prometheus/targets":
            assert nobody.get(path) == []
        elif (status := nobody.status(method, path, body, **query)) != 403:
            allowed[f"{method} {path}"] = status
    # These nodes have no cache; test_cache.py checks the rights where there is one.
    absent = ["GET cache/keys", "DELETE cache/keys", "GET cache/key", "PUT cache/key", "DELETE cache/key"]
    assert allowed == {"GET cache": 200} | dict.fromkeys(absent, 409)


def test_no_change_ignores_a_conditional_header(root):
    changes = [each for each in operations() if each[0] in ("PUT", "PATCH", "DELETE")]
    for method, pattern in changes:
        if not pattern.startswith(("/session", "/flag-sets")):
            for header in ("If-Match", "If-None-Match"):
                status, _, body = root.send(
                    method, "/api/v1" + re.sub(r"{\w+}", "1", pattern), None, {header: "*"}
                )
                assert status == 400 and b"If-Match" in body, (method, pattern)


def test_logins(tenants, root):
    node, other = tenants.cluster.running
    tls = tenants.root.ssl_context()

    def session(headers=None, on=node):
        return AdminAPI(console_url(on), tls, headers).get("session")

    assert session() == {"state": "login_required", "login_methods": ["password", "token"]}
    assert root.get("session")["cluster_admin"]
    by_certificate = AdminAPI.of(tenants.certificate("acme/robot")).get("session")
    assert (by_certificate["tenant"], by_certificate["user"]) == ("acme", "robot")
    by_token = session({"Authorization": "Bearer " + tenants.key.token("admin", "acme")})
    assert (by_token["tenant"], by_token["tenant_admin"], by_token["cluster_admin"]) == ("acme", True, False)
    expired = tenants.key.token("admin", "acme", lifetime=-3600)
    assert session({"Authorization": f"Bearer {expired}"})["state"] == "login_required"

    user = tenants.create_user("acme/carol")
    login = json.dumps({"user": user.login, "password": user.password})
    status, headers, _ = AdminAPI(console_url(node), tls).send("POST", "/api/v1/session", login, JSON)
    cookie, *attributes = headers["Set-Cookie"].split("; ")
    assert status == 200 and {"HttpOnly", "SameSite=Strict", "Secure"} <= set(attributes)
    assert session({"Cookie": cookie}, on=other)["user"] == "carol"
    assert session({"Cookie": cookie[:-4] + "zzzz"})["state"] == "login_required"
    # An etcd token lives longer than its five minutes if it passes for a session.
    token = dict(user.etcd().metadata)["token"]
    for forged in (token, "s" + token[1:]):
        assert session({"Cookie": f"martlet_session={forged}"})["state"] == "login_required"
    root.patch(f"users/{segment('acme/carol')}", {"password": "another"})
    assert session({"Cookie": cookie})["state"] == "login_required"

    guesser = AdminAPI(console_url(node), tls, {"Authorization": basic("acme/carol", "wrong")})
    assert guesser.status("GET", "topics") == 401
    with ThreadPoolExecutor(8) as pool:
        wait_until(
            lambda: 429 in pool.map(lambda _: guesser.status("GET", "topics"), range(16)), "throttling"
        )
    audited(root, api="http", action="Login", resource="user acme/carol", outcome="denied")


def test_other_sites_and_rebound_names_are_rejected(tenants, root):
    body = json.dumps({"name": "forged"})
    for headers, expected in [
        (JSON | {"Origin": "https://elsewhere.test"}, 403),
        (JSON | {"Origin": "null"}, 403),
        (JSON | {"Sec-Fetch-Site": "same-site"}, 403),
        ({"Content-Type": "text/plain"}, 415),
    ]:
        assert root.send("POST", "/api/v1/topics", body, headers)[0] == expected, headers
    assert root.status("GET", "topics/forged") == 404
    status, headers, _ = root.send("OPTIONS", "/api/v1/topics", headers={"Origin": "https://elsewhere.test"})
    assert status == 405 and "Access-Control-Allow-Origin" not in headers
    plain = AdminAPI(f"http://{tenants.cluster.nodes[0].http}", headers=root.headers)
    assert plain.send("GET", "/api/v1/topics", headers={"Origin": plain.url})[0] == 200
    assert plain.send("GET", "/api/v1/topics", headers={"Host": "rebound.test"})[0] == 421
    assert plain.send("GET", "/readyz", headers={"Host": "rebound.test"})[0] == 200


def test_an_open_cluster_serves_no_data_unless_told_to(make_cluster):
    cluster = make_cluster(1)
    node, api = cluster.nodes[0], AdminAPI(f"http://{cluster.nodes[0].http}")
    cluster.etcd().put(b"a", b"1")
    assert api.get("session")["state"] == "disabled"
    assert api.status("GET", "keyspaces/default/keys") == api.status("GET", "cluster") == 403

    node.flags += ["--admin-api", "anonymous", "--admin-api-hosts", "Console.test"]
    node.restart()
    assert values(api.get("keyspaces/default/keys")["items"]) == ["1"]
    assert api.send("GET", "/api/v1/cluster", headers={"Host": "console.test:80"})[0] == 200
    cluster._enable_auth()
    assert api.status("GET", "keyspaces/default/keys") == 403

    node.flags[-3] = "off"
    node.restart()
    assert node.get("/")[0] == node.get("/api/v1/session")[0] == 404


def test_cluster_and_moves(tenants, root):
    cluster = wait_until(lambda: (c := root.get("cluster"))["nodes"][2]["down"] and c, "n3 to be down")
    assert cluster["under_replicated"]
    assert [(n["name"], n["down"]) for n in cluster["nodes"]] == [("n1", False), ("n2", False), ("n3", True)]
    assert not cluster["nodes"][0]["safe_to_stop"]
    root.patch("moves", {"paused": True})
    assert root.get("moves")["paused"]
    path = f"nodes/{cluster['nodes'][2]['id']}"
    root.patch(path, {"drained": True})
    assert root.get("cluster")["nodes"][2]["drained"]
    root.patch(path, {"drained": False})
    root.patch("moves", {"paused": False})


def test_topics(tenants, root, acme):
    for number in range(5):
        acme.post("topics", {"name": f"paged-{number}", "settings": {"retention.ms": "60000"}})
    assert acme.status("POST", "topics", {"name": "paged-0"}) == 409
    with pytest.raises(APIError, match="partitons is unknown"):
        acme.post("topics", {"name": "typo", "partitons": 3})
    pages = acme.pages("topics", search="PAGED", limit=2)
    assert [[t["name"][-1] for t in page["items"]] for page in pages] == [["0", "1"], ["2", "3"], ["4"]]
    assert root.get("topics", search="paged")["items"] == []

    assert acme.status("PATCH", "topics/paged-0", {"partitions": 3, "settings": {"retention.ms": "x"}}) == 400
    acme.patch("topics/paged-0", {"partitions": 2, "settings": {"retention.ms": None}})
    topic = acme.get("topics/paged-0")
    assert len(topic["partitions"]) == 2 and not [s for s in topic["settings"] if s["origin"] == "topic"]

    # A cluster admin manages a tenant's topics, but cannot read them.
    assert root.get("topics", tenant="acme", search="paged")["total"] == 5
    assert root.status("GET", "topics/paged-1/messages", tenant="acme") == 400
    assert acme.status("GET", "topics", tenant="default") == 403
    root.delete("topics/paged-1", tenant="acme")
    with pytest.raises(APIError, match="404 .*topic 'paged-1' does not exist"):
        acme.get("topics/paged-1")
    record = audited(root, action="DeleteTopics", tenant="acme", user="default/root", outcome="succeeded")
    assert record["client"] in ("127.0.0.1", "::1")


def test_browsing_covers_every_committed_record_once_and_in_order(tenants, acme, name):
    topic = topic_with_two_leaders(tenants.acme, name)
    base = int(time.time() * 1000)
    config = {"transactional.id": name, "compression.type": "lz4", "batch.num.messages": 7}
    producer = Producer(tenants.acme.kafka_config(config))
    producer.init_transactions(90)
    for first in range(0, 300, 100):
        producer.begin_transaction()
        for number in range(first, first + 100):
            producer.produce(topic, f"Record {number}", partition=number % 3, timestamp=base + number)
        producer.flush(90)
        (producer.abort_transaction if first == 100 else producer.commit_transaction)(90)
    expected = [f"Record {number}" for number in [*range(100), *range(200, 300)]]
    path = f"topics/{topic}/messages"
    wait_until(lambda: len(acme.items(path, limit=500)) == 200, "the markers")

    assert values(acme.items(path, limit=37)) == expected[::-1]
    assert values(acme.items(path, limit=37, order="oldest")) == expected
    assert values(acme.items(path, filter="record 29", limit=4)) == [
        f"Record {n}" for n in [*range(299, 289, -1), 29]
    ]
    assert values(acme.get(path, time_ms=base + 50, limit=2)["items"]) == ["Record 50", "Record 49"]
    assert values(acme.get(path, time_ms=base + 150, order="oldest", limit=1)["items"]) == ["Record 200"]
    assert values(acme.get(path, partition=1, offset=2, limit=5)["items"]) == [
        "Record 7",
        "Record 4",
        "Record 1",
    ]


def test_a_cursor_and_a_binary_header_name_keep_their_meaning(tenants, acme, name):
    topic = topic_with_two_leaders(tenants.acme, name)
    path, binary = f"topics/{topic}/messages", {"data": "/w==", "encoding": "base64"}
    acme.post(path, {"headers": [{"name": "", "name_bytes": binary}]})
    page = acme.get(path)
    assert binary.items() <= page["items"][0]["headers"][0]["name_bytes"].items()
    cursor = acme.get(path, partition=0)["tail_cursor"]
    assert acme.status("GET", path, order="oldest", partition=0, cursor=cursor) == 200
    assert acme.status("GET", path, order="oldest", partition=1, cursor=cursor) == 409
    # Offset 0, without the topic's tag.
    assert acme.status("GET", path, order="oldest", partition=0, cursor="AQ") == 400
    acme.delete(f"topics/{topic}")
    topic_with_two_leaders(tenants.acme, name)
    assert acme.status("GET", path, order="oldest", cursor=page["tail_cursor"]) == 409


def test_a_system_topic_stops_the_deletion_of_several(tenants, name):
    root, topic = tenants.root, create_topic(tenants.root, name)
    wait_until(lambda: "__martlet_audit" in root.cli("topic", "list").stdout, "the audit log")
    for flag in ("--dry-run", "--yes"):
        done = root.cli("topic", "delete", topic, "__martlet_audit", flag, check=False)
        assert done.returncode != 0 and "system topic" in done.stderr
    assert topic in root.cli("topic", "list").stdout


def test_produce_tail_and_large_records(tenants, acme, name):
    topic = topic_with_two_leaders(tenants.acme, name)
    path = f"topics/{topic}/messages"
    tail = acme.get(path)["tail_cursor"]
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(acme.get, path, order="oldest", cursor=tail, wait_ms=30000)
        binary = {"data": base64.b64encode(b"\xff\x00").decode(), "encoding": "base64"}
        message = {"key": binary, "value": {"data": "<b>é"}, "headers": [{"name": "h"}], "partition": 3}
        assert acme.post(path, message) == {"partition": 3, "offset": 0}
        [item] = waiting.result()["items"]
    assert binary.items() <= item["key"].items() and item["headers"] == [{"name": "h"}]
    [read] = consume(tenants.acme, topic)
    assert (read.key(), read.value(), read.headers()) == (b"\xff\x00", "<b>é".encode(), [("h", None)])

    large = "€" * 300_000
    for partition in range(4):
        acme.post(path, {"value": {"data": large}, "partition": partition})
    previews = [item["value"] for item in acme.get(path, limit=4)["items"]]
    assert previews == [{"data": "€" * 1365, "encoding": "utf8", "size": 900_000, "truncated": True}] * 4
    for partition in range(3):
        assert acme.get(f"topics/{topic}/partitions/{partition}/messages/0")["value"]["data"] == large
    assert acme.status("POST", path, {"value": {"data": large * 2}}) == 413
    assert acme.status("GET", f"topics/{topic}/partitions/0/messages/1") == 404


def test_a_produced_key_selects_the_partition_of_kafkas_client(tenants, acme, name):
    create_topic(tenants.acme, name, 4, 3)
    path = f"topics/{name}/messages"
    for key in ["", "a", "alice", "order-1234"]:
        assert (
            acme.post(path, {"key": {"data": key}})["partition"] == (murmur2(key.encode()) & 0x7FFFFFFF) % 4
        )
    assert acme.status("POST", path, {"value": {"data": "x"}, "partition": 4}) == 404


@pytest.mark.long
def test_groups(tenants, root, acme, name):
    topic = create_topic(tenants.acme, name)
    produce(tenants.acme, topic, [b"x"] * 10)
    groups = [f"{name}/ü {number}" for number in range(6)]
    for number, group in enumerate(groups):
        commit_offset(tenants.acme, group, topic, number)
    listed = acme.items("groups", topic=topic, limit=4)
    assert [(group["name"], group["lag"]) for group in listed] == [(g, 10 - n) for n, g in enumerate(groups)]

    path = f"groups/{segment(groups[2])}"
    reset = {"topic": topic, "to": "end"}
    moved = [{"partition": 0, "before": 2, "offset": 10}]
    assert acme.post(f"{path}/offsets", reset | {"dry_run": True})["partitions"] == moved
    assert committed_offset(tenants.acme, groups[2], topic) == 2
    assert acme.post(f"{path}/offsets", reset)["partitions"] == moved
    assert committed_offset(tenants.acme, groups[2], topic) == 10
    audited(root, action="ResetOffsets", user="admin", tenant="acme")

    with closing(Consumer(tenants.acme.kafka_config({"group.id": groups[2]}))) as consumer:
        consumer.subscribe([topic])
        wait_until(lambda: consumer.poll(0.1) or consumer.assignment(), "an assignment")
        group = acme.get(path)
        assert group["partitions"][0]["member"] == group["members"][0]["id"]
        assert acme.status("POST", f"{path}/offsets", reset) == acme.status("DELETE", path) == 409
    acme.delete(f"groups/{segment(groups[0])}")
    assert acme.status("GET", f"groups/{segment(groups[0])}") == 404


def test_groups_are_filtered_by_topic_before_they_are_paged(tenants, acme, name):
    wanted, other = (create_topic(tenants.acme, f"{name}-{part}") for part in ("wanted", "other"))
    for group, topic in ("a", other), ("b", wanted), ("c", other), ("d", other), ("d", wanted):
        acme.post(f"groups/{name}-{group}/offsets", {"topic": topic, "to": "offset", "value": 0})

    def readers(api, topic):
        return [group["name"].removeprefix(name) for group in api.items("groups", topic=topic, limit=1)]

    assert readers(acme, wanted) == ["-b", "-d"]
    assert acme.get("groups", topic=other, limit=1)["total"] == 3
    assert readers(acme, f"{name}-missing") == []

    # This user can list all groups, but must not learn what the others read.
    login = f"acme/{name}"
    user = AdminAPI.of(tenants.create_user(login))
    tenants.allow(login, "--operation", "describe", "--cluster", "--topic", wanted, "--group", f"{name}-d")
    assert readers(user, wanted) == ["-d"]


@pytest.mark.long
def test_the_topic_filter_covers_more_groups_than_the_largest_page(tenants):
    owner = tenants.create_tenant("crowded")
    api, reset = AdminAPI.of(owner), {"topic": create_topic(owner, "t"), "to": "offset", "value": 0}
    groups = [f"g{number:03}" for number in range(520)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda group: api.post(f"groups/{group}/offsets", reset), groups))
    assert [group["name"] for group in api.items("groups", topic="t", limit=500)] == groups


def test_keys(tenants, root, acme):
    acme.post("keyspaces", {"name": "config"})
    assert "acme/config" in [keyspace["name"] for keyspace in root.items("keyspaces")]
    assert root.status("GET", f"keyspaces/{segment('acme/config')}/keys") == 404
    etcd, path = tenants.acme.etcd(keyspace="config"), "keyspaces/config"
    names = ["/a/1", "/a/2", "/a/3", "/a0", "/b", "/c/x/1", "/c/y", "/d", "other"]
    for key in names:
        etcd.put(key.encode(), f"of {key}".encode())
    listed = acme.items(f"{path}/keys", prefix="/", limit=3)
    assert [(item["key"]["data"], item["value"]["data"]) for item in listed] == [
        (k, f"of {k}") for k in names[:-1]
    ]
    for limit in (1, 2, 50):
        pages = acme.pages(f"{path}/keys", prefix="/", delimiter="/", limit=limit)
        assert [item["key"]["data"] for page in pages for item in page["items"]] == ["/a0", "/b", "/d"]
        assert [folder["data"] for page in pages for folder in page["prefixes"]] == ["/a/", "/c/"]

    lease = etcd.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=600)).ID
    etcd.put(b"a b+c", b"1", lease=lease)
    first = acme.get(f"{path}/key", key="a b+c")["mod_revision"]
    second = acme.put(f"{path}/key", {"value": {"data": "2"}}, key="a b+c", if_revision=first)["revision"]
    assert (
        acme.status("PUT", f"{path}/key", {"value": {"data": "lost"}}, key="a b+c", if_revision=first) == 409
    )
    acme.put(f"{path}/key", {"value": {"data": "3"}}, key="a b+c")
    assert acme.get(f"{path}/key", key="a b+c")["lease"] == f"{lease:x}"
    assert values(acme.items(f"{path}/history", key="a b+c", limit=2)) == ["3", "2", "1"]

    assert acme.status("GET", f"{path}/changes", after=first) == 400
    keyspace_id = acme.get(f"{path}/keys")["keyspace_id"]
    changes = partial(acme.get, f"{path}/changes", prefix="/d", keyspace_id=keyspace_id)
    idle = changes(after=first)
    assert idle == {"items": [], "revision": second + 1}
    for wait in (0, 20):
        assert changes(after=idle["revision"], wait_ms=wait) == idle
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(changes, after=idle["revision"], wait_ms=30000)
        acme.delete(f"{path}/key", key="/d")
        assert [(item["type"], item["key"]["data"]) for item in waiting.result()["items"]] == [
            ("delete", "/d")
        ]
    etcd.kv.Compact(rpc.CompactionRequest(revision=second))
    history = acme.get(f"{path}/history", key="a b+c")
    assert values(history["items"]) == ["3", "2"] and history["compacted"]
    assert acme.status("GET", f"{path}/changes", after=1) == 410
    acme.put(f"{path}/key", {"value": {"data": "x" * 1_500_000}}, key="large")
    assert len(etcd.get(b"large")) == 1_500_000
    listed = acme.get(f"{path}/keys", limit=1)
    position = {"after": listed["revision"], "keyspace_id": listed["keyspace_id"], "wait_ms": 20}
    assert acme.get(f"{path}/changes", **position)["items"] == []
    acme.delete(path)
    assert acme.status("GET", f"{path}/keys") == 404
    acme.post("keyspaces", {"name": "config"})
    assert acme.status("GET", f"{path}/changes", **position) == 410
    acme.delete(path)


@pytest.mark.parametrize("later_writes", [0, 9])
def test_no_cursor_of_a_keyspace_continues_in_another(tenants, acme, name, later_writes):
    path = f"keyspaces/{name}"

    def create(writes):
        acme.post("keyspaces", {"name": name})
        etcd = tenants.acme.etcd(keyspace=name)
        for number in range(writes):
            for key in (b"versions", b"kept%d" % number, b"deleted%d" % number):
                etcd.put(key, b"")
            acme.delete(f"{path}/key", key=f"deleted{number}")

    routes = {
        route.rsplit("/", 1)[1]: {"limit": 1}
        for route, methods in acme.get("openapi.json")["paths"].items()
        if route.startswith("/keyspaces/{name}/") and "parameters/cursor" in json.dumps(methods)
    }
    routes["history"]["key"] = "versions"
    create(3)
    cursors = {route: acme.get(f"{path}/{route}", **query)["next_cursor"] for route, query in routes.items()}

    def statuses(path, cursors):
        return {
            acme.status("GET", f"{path}/{route}", **routes[route], cursor=cursors[route]) for route in routes
        }

    unbound = {route: cursor.partition(".")[0] for route, cursor in cursors.items()}
    assert statuses(path, cursors) == {200}
    assert statuses("keyspaces/default", cursors) == statuses(path, unbound) == {409}
    of_another_cluster = {
        route: re.sub("[0-9a-f]{32}/", "0" * 32 + "/", text) for route, text in cursors.items()
    }
    assert statuses(path, of_another_cluster) == {409}
    acme.delete(path)
    create(later_writes)
    assert statuses(path, cursors) == {409}
    acme.delete(path)


def test_a_short_wait_for_changes_is_denied_too(tenants, acme, name):
    stranger = AdminAPI.of(tenants.certificate(f"acme/{name}"))
    acme.post("keyspaces", {"name": name})
    path = f"keyspaces/{name}/changes"
    assert {stranger.status("GET", path, after=1, wait_ms=1) for _ in range(100)} == {403}
    acme.delete(f"keyspaces/{name}")


@pytest.mark.long
def test_a_page_names_its_own_keyspace_although_the_node_stalls(make_cluster):
    cluster = make_cluster(3, flags=["--admin-api", "anonymous"])
    writer, _, reader = (AdminAPI(f"http://{node.http}") for node in cluster.nodes)
    stalled, done, ids = cluster.nodes[2], threading.Event(), {}

    def read():
        seen = set()
        while not done.is_set():
            with suppress(APIError):
                page = reader.get("keyspaces/r/keys", limit=1)
                if cursor := page.get("next_cursor"):
                    seen.add((values(page["items"])[0], page.get("keyspace_id"), cursor.partition(".")[2]))
        return seen

    def replace(generation):
        writer.status("DELETE", "keyspaces/r")
        writer.post("keyspaces", {"name": "r"})
        for key in "ab":
            writer.put("keyspaces/r/key", {"value": {"data": generation}}, key=key)
        return writer.get("keyspaces/r/keys").get("keyspace_id")

    with ThreadPoolExecutor(3) as pool:
        readers = [pool.submit(read) for _ in range(3)]
        try:
            for generation in map(str, range(20)):
                stalled.process.freeze()
                try:
                    ids[generation] = wait_until(partial(replace, generation), "a keyspace", ignore=APIError)
                finally:
                    stalled.process.send_signal(signal.SIGCONT)
                wait_until(lambda: reader.get("keyspaces/r/keys")["items"], "the node", ignore=APIError)
        finally:
            done.set()
    seen = set().union(*(each.result() for each in readers))
    assert seen and seen <= {(generation, id, id) for generation, id in ids.items()}


def test_tenants_users_and_acls(tenants, root):
    root.post("tenants", {"name": "globex", "admins": ["admin"], "quotas": {"partitions": 2, "keyspaces": 3}})
    root.post("users", {"name": "globex/bob", "password": "pass:wörd"})
    tenant = root.patch("tenants/globex/quotas", {"keyspaces": None, "request-rate": 500})
    assert tenant["quotas"] == {"partitions": 2, "request-rate": 500} and tenant["users"] == 1
    assert root.patch("tenants/globex/quotas", {"watches": 1}, user="*")["user_quotas"] == {
        "*": {"watches": 1}
    }

    # The other node has to accept the new user at once.
    url = console_url(tenants.cluster.running[1])
    bob = AdminAPI(url, root.tls, {"Authorization": basic("globex/bob", "pass:wörd")})
    assert bob.status("POST", "topics", {"name": "bobs"}) == 403
    acl = {
        "user": "bob",
        "operation": "create",
        "resource_type": "topic",
        "resource_name": "bob",
        "prefix": True,
    }
    assert root.patch("acls", {"add": [acl]}, tenant="globex") == {"added": 1, "removed": 0}
    tenants.sync()
    assert bob.status("POST", "topics", {"name": "bobs", "partitions": 3}) == 409
    bob.post("topics", {"name": "bobs"})
    [listed] = root.get("acls", tenant="globex")["items"]
    assert root.patch("acls", {"remove": [listed]}, tenant="globex") == {"added": 0, "removed": 1}

    assert root.patch("tenants/globex", {"suspended": True})["suspended"]
    tenants.sync()
    assert bob.status("GET", "topics") == 403
    root.delete("tenants/globex")
    tenants.sync()
    assert bob.status("GET", "topics") == 401


def test_long_polls_are_limited_for_each_caller(tenants, root):
    api, done = AdminAPI.of(tenants.certificate("acme/admin")), threading.Event()
    listed = api.get("keyspaces/default/keys")
    position = {"after": listed["revision"], "keyspace_id": listed["keyspace_id"]}

    def poll():
        while not done.is_set():
            api.status("GET", "keyspaces/default/changes", prefix="poll", **position, wait_ms=30000)

    with ThreadPoolExecutor(32) as pool:
        polls = [pool.submit(poll) for _ in range(32)]
        try:
            wait_until(lambda: api.status("GET", "topics") == 429, "the caller's limit")
            assert root.status("GET", "topics") == 200
        finally:
            done.set()
            tenants.acme.etcd().put(b"poll", b"1")
    assert all(each.exception() is None for each in polls)
    assert api.status("GET", "topics") == 200


def test_the_manuals_commands(make_cluster):
    cluster = make_cluster(1, flags=["--admin-api", "anonymous"])
    text = (ROOT / "docs/reference/admin-api.md").read_text()
    for step in steps(text.split("\n## ")[0]):
        output = run("bash", "-c", step.command.replace("127.0.0.1:8080", cluster.nodes[0].http)).stdout
        assert step.matches(output), f"{step.command}\n{output}"


@pytest.mark.timeout(1900)
@pytest.mark.long
def test_schemathesis_finds_no_fault(tenants, tmp_path):
    """It runs as a tenant's admin, so that it cannot stop a node or lock itself out."""
    account = tenants.create_tenant("fuzzed", "--quota", "partitions=30", "--quota", "keyspaces=4")
    create_topic(account, "known")
    produce(account, "known", [(b"k", b"v")])
    (tmp_path / "schemathesis.toml").write_text(
        (Path(__file__).parent / "fixtures/schemathesis.toml").read_text()
    )
    url = console_url(tenants.cluster.nodes[0]) + "/api/v1"
    login = json.dumps({"user": account.login, "password": account.password})
    cookie = AdminAPI.of(account).send("POST", "/api/v1/session", login, JSON)[1]["Set-Cookie"].split(";")[0]
    # Nothing but denials would satisfy the checks too.
    session = AdminAPI(url, account.ssl_context(), {"Cookie": cookie})
    assert session.get("topics/known/messages")["items"]
    examples = os.environ.get("SCHEMATHESIS_EXAMPLES")
    phases = (
        ["--phases", "coverage,fuzzing", "--max-examples", examples]
        if examples
        else ["--phases", "fuzzing", "--max-examples", "5"]
    )
    # Logging out revokes the cookie, so it comes last.
    for selection in ("--exclude-operation-id=logOut", "--include-operation-id=logOut"):
        assert session.get("session")["state"] == "authenticated"
        run(
            *(TOOLS / "schemathesis", "run", f"{url}/openapi.json", "--url", url, "--no-color", selection),
            *("--seed", "1", "--tls-verify", account.ca.cert, "--header", f"Cookie: {cookie}", *phases),
            cwd=tmp_path,
            timeout=1800 if examples else 280,
        )
