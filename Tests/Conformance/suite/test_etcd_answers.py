"""Responses, error texts, metrics and flags against those recorded from etcd 3.6, over one HTTP/2 connection.

RECORD_ETCD=1 records them again from the etcd in the folder ETCD_PROGRAMS.
"""

import base64
import gzip
import json
import os
import re
import struct
from urllib.parse import unquote

import pytest

from harness import MARTLET, SUITE, Authority, Process, etcd_program, free_port, rpc, run, wait_until
from harness.http2 import HTTP2Client

RECORDING = SUITE / "fixtures" / "etcd-3.6-answers.json"
A, B, Z, ALL = (base64.b64encode(key).decode() for key in (b"a", b"b", b"z", b"\0"))
PUT = {"request_put": {"key": B, "value": A}}
GZIP = {"content-type": "application/grpc", "te": "trailers", "grpc-encoding": "gzip"}
VARYING = {"cluster_id", "member_id", "raft_term", "token", "details"}

# A path under /v3, then its requests. A successful login applies to the calls after it.
CALLS = [
    ("kv/put", {"key": A, "value": A}, {"key": A, "value": B, "prev_kv": True}, {}, {"key": A, "lease": 9}),
    ("kv/put", {"key": Z, "ignore_value": True}, {"key": A, "value": A, "ignore_value": True}),
    ("kv/put", {"key": A, "lease": 1, "ignore_lease": True}),
    ("kv/range", {"key": A}, {}, {"key": A, "revision": 99}, {"key": A, "revision": 2, "keys_only": True}),
    ("kv/range", {"key": A, "sort_order": 9}, {"key": A, "sort_target": 9}, {"key": A, "revision": -1}),
    ("kv/txn", {}, {"success": [PUT]}, {"success": [PUT, PUT]}, {"success": [PUT] * 129}, {"success": [{}]}),
    ("kv/txn", {"compare": [{}]}, {"success": [PUT, {"request_range": {"key": A, "revision": 99}}]}),
    ("kv/txn", {"success": [{"request_txn": {"success": [PUT]}}]}),
    ("kv/range", {"key": ALL, "range_end": ALL, "limit": 1}, {"key": A, "range_end": Z, "count_only": True}),
    ("kv/deleterange", {}, {"key": B, "prev_kv": True}, {"key": Z}),
    ("kv/compaction", {"revision": 3, "physical": True}, {"revision": 3}, {"revision": 99}),
    ("maintenance/hashkv", {}, {"revision": 2}, {"revision": 4}, {"revision": 99}),
    ("watch", {"create_request": {"key": A}}, {"create_request": {"key": B, "range_end": A}}),
    ("watch", {"create_request": {"key": A, "start_revision": -1}}),
    ("lease/grant", {"ID": 7, "TTL": 900}, {"ID": 7, "TTL": 900}, {"ID": 8, "TTL": 10**10}),
    ("lease/keepalive", {"ID": 7}, {"ID": 8}),
    ("lease/timetolive", {"ID": 8}),
    ("lease/leases", {}),
    ("lock/lock", {"name": A, "lease": 7}, {"name": A, "lease": 8}),
    ("election/leader", {"name": Z}),
    ("election/proclaim", {}),
    ("election/resign", {}),
    ("lease/revoke", {"ID": 7}, {"ID": 7}),
    ("cluster/member/add", {"peerURLs": ["x"]}),
    ("cluster/member/remove", {"ID": 5}),
    ("cluster/member/promote", {"ID": 5}),
    ("maintenance/transfer-leadership", {"targetID": 5}),
    ("maintenance/alarm", {}),
    ("maintenance/downgrade", {"version": "x"}, {"version": "3.1"}),
    ("auth/authenticate", {"name": "root"}),
    ("auth/enable", {}),
    ("auth/user/add", {}, {"name": "root", "password": "p"}, *[{"name": "u", "password": "p"}] * 2),
    ("auth/enable", {}),
    ("auth/role/add", {}, {"name": "root"}, {"name": "r"}, {"name": "r"}),
    ("auth/role/grant", {"name": "r"}, {"name": "r", "perm": {}}, {"name": "r", "perm": {"key": A}}),
    ("auth/role/grant", {"name": "r", "perm": {"key": B, "range_end": A}}, {"name": "x", "perm": {"key": A}}),
    ("auth/role/revoke", {"role": "r", "key": Z}),
    ("auth/role/get", {"role": "root"}, {"role": "r"}, {"role": "x"}),
    ("auth/user/grant", {"user": "root", "role": "root"}, {"user": "u", "role": "r"}, {"user": "x"}),
    ("auth/user/revoke", {"name": "u", "role": "root"}),
    ("auth/enable", {}),
    ("kv/range", {"key": A}),
    ("auth/authenticate", {"name": "u", "password": "x"}, {"name": "u", "password": "p"}),
    ("kv/range", {"key": A}, {"key": B}),
    ("watch", {"create_request": {"key": B}}),
    *((path, {}) for path in ("auth/user/list", "maintenance/defragment", "maintenance/hashkv")),
    ("auth/authenticate", {"name": "root", "password": "p"}),
    ("auth/user/delete", {"name": "root"}),
    ("auth/status", {}),
    ("auth/disable", {}),
    ("kv/nothing", {}),
]
PAGES = [
    "/version",
    "/health",
    "/health?serializable=true",
    "/livez",
    "/readyz",
    "/livez?verbose",
    "/nothing",
]


def framed(message, flag=1):
    return struct.pack(">BI", flag, len(message)) + message


def put_of(size):
    return rpc.PutRequest(key=b"gzip", value=b"v" * size).SerializeToString()


def grpc_call(client, body, encoding="gzip", method="KV/Put"):
    headers = GZIP | {"grpc-encoding": encoding}
    trailers = client.request("POST", f"/etcdserverpb.{method}", body, headers).headers
    return [int(trailers["grpc-status"]), unquote(trailers.get("grpc-message", ""))]


def ask_calls(client):
    def stable(fields):
        return {name: value for name, value in fields.items() if name not in VARYING}

    answers, headers = {}, {}
    for path, *requests in CALLS:
        for request in map(json.dumps, requests):
            response = client.begin("POST", f"/v3/{path}", request.encode(), headers)
            client.read_until(lambda response=response: response.is_complete or b"\n" in response.body)
            line = response.body.splitlines()[0]
            if token := json.loads(line).get("token"):
                headers = {"authorization": token}
            answer = [response.headers[":status"], json.loads(line, object_hook=stable)]
            answers[f"{len(answers)} {path} {request[:70]}"] = answer
    return answers


def ask_metrics(client):
    """The type, label names and bucket bounds of each of etcd's own metrics."""
    page = client.request("GET", "/metrics").body.decode()
    found = {}
    for name, kind in re.findall(r"^# TYPE ((?:etcd|grpc)_\w+) (\w+)$", page, re.M):
        labels = " ".join(re.findall(rf"^{name}(?:_bucket)?{{(.*)}} ", page, re.M))
        bounds = sorted({float(bound) for bound in re.findall(r'\ble="(\d[^"]*)"', labels)})
        found[name] = [kind, sorted(set(re.findall(r'(\w+)="', labels))), [f"{n:.6g}" for n in bounds]]
    return found


def ask(client):
    status = json.loads(client.request("POST", "/v3/maintenance/status", b"{}").body)
    answers = {"status of an empty keyspace": sorted(status)} | ask_calls(client)
    for path in PAGES:
        response = client.request("GET", path)
        answers[path] = [response.headers[":status"], response.body.decode()]
    small = framed(gzip.compress(put_of(40)))
    return answers | {
        "gzip": grpc_call(client, small),
        "gzip, read back": json.loads(client.request("POST", "/v3/kv/range", b'{"key":"Z3ppcA=="}').body)[
            "kvs"
        ],
        "gzip, in several frames": grpc_call(client, framed(gzip.compress(put_of(50_000), 0))),
        "gzip, unused": grpc_call(client, framed(put_of(1), 0)),
        "gzip, stream": grpc_call(
            client, framed(gzip.compress(b"\x08\x01")) * 3, method="Lease/LeaseKeepAlive"
        ),
        "gzip, above the request limit": grpc_call(client, framed(gzip.compress(put_of(1_600_000)))),
        "gzip, above the message limit": grpc_call(client, framed(gzip.compress(put_of(9 << 20)))),
        "gzip, damaged": grpc_call(client, framed(b"not gzip at all"))[0],
        "gzip, truncated": grpc_call(client, framed(small[5:-4]))[0],
        "gzip, undeclared": grpc_call(client, small, "identity"),
        "unknown encoding": grpc_call(client, small, "br"),
        "unknown method": grpc_call(client, small, method="KV/Nothing"),
    }


def serve(folder, *program):
    """Start either server with the same flags, and yield a connection to it."""
    ca, port, peer = Authority(folder), free_port(), f"http://127.0.0.1:{free_port()}"
    cert, key = ca.issue("server", "DNS:localhost,IP:127.0.0.1")
    flags = [f"--{name}-client-urls=https://127.0.0.1:{port}" for name in ("listen", "advertise")]
    flags += [f"--{name}-peer-urls={peer}" for name in ("listen", "initial-advertise")]
    flags += [f"--initial-cluster=default={peer}", f"--cert-file={cert}", f"--key-file={key}"]
    with (
        Process([*program, *flags, "--metrics=extensive"], folder / "log", cwd=folder),
        wait_until(lambda: HTTP2Client(port, ca.cert), ignore=OSError) as client,
    ):
        wait_until(lambda: client.request("GET", "/readyz").headers[":status"] == "200")
        wait_until(lambda: b'"storage":"3.' in client.request("GET", "/version").body)
        yield client


@pytest.fixture(scope="module")
def client(tmp_path_factory):
    yield from serve(tmp_path_factory.mktemp("martlet"), MARTLET, "start")


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    if os.environ.get("RECORD_ETCD"):
        usage = run(etcd_program("etcd"), "--help")
        flags = sorted(set(re.findall(r"^\s+--([a-z0-9-]+)", usage.stdout + usage.stderr, re.M)))
        for real in serve(tmp_path_factory.mktemp("etcd"), etcd_program("etcd")):
            found = ask(real) | ask_metrics(real) | {"flags": flags}
        lines = (f"{json.dumps(name)}: {json.dumps(value)}" for name, value in found.items())
        RECORDING.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    return json.loads(RECORDING.read_text())


def test_answers_and_metrics_match(client, recorded):
    answers = ask(client)
    metrics = {name: shape for name, shape in ask_metrics(client).items() if name in recorded}
    assert len(metrics) >= 40
    differing = [
        f"{name}\n  Martlet: {ours}\n  etcd:    {recorded[name]}"
        for name, ours in (answers | metrics).items()
        if ours != recorded[name]
    ]
    assert not differing, "\n".join(differing)


def test_every_flag_is_known(recorded, tmp_path):
    file = tmp_path / "etcd.yaml"
    flags = [flag for flag in recorded["flags"] if flag != "config-file"]
    while True:
        file.write_text("".join(f"{flag}:\n" for flag in flags))
        done = run(MARTLET, "config", "show", "--config-file", file, check=False)
        # A security setting is known too if it is rejected for having no value.
        if not (empty := re.match(r"error: (\S+) .* is empty", done.stderr)):
            break
        flags.remove(empty[1])
    assert done.returncode == 0, done.stderr


def test_a_burst_of_gzip_requests_is_bounded(client):
    # A range request with an unknown field of 1 MiB. The whole burst fits in one TLS record.
    large = framed(gzip.compress(b"\x0a\x01a\x7a\x80\x80\x40" + bytes(1 << 20)))
    bodies = [framed(b"damaged")] * 15 + [large] * 3
    calls = [client.begin("POST", "/etcdserverpb.KV/Range", body, GZIP) for body in bodies]
    client.read_until(lambda: all(call.is_complete for call in calls))
    assert [call.headers["grpc-status"] for call in calls] == ["13"] * 15 + ["0", "0", "8"]
    assert grpc_call(client, large, method="KV/Range") == [0, ""]


def test_a_client_that_expects_it_is_told_to_continue(client):
    response = client.request("POST", "/v3/kv/range", b'{"key":"YQ=="}', {"expect": "100-continue"})
    assert (response.interim, response.headers[":status"]) == ({":status": "100"}, "200")


def test_an_error_waits_for_the_end_of_a_bounded_upload(client):
    for method, path, mebibytes, status, is_cut_short in [
        ("POST", "/absent", 9, "404", False),
        ("PUT", "/v3/kv/put", 9, "405", False),
        ("POST", "/v3/kv/put", 9, "413", False),
        ("POST", "/v3/kv/put", 64, "413", True),
    ]:
        response = client.request(method, path, bytes(mebibytes << 20))
        assert (response.headers[":status"], response.unsent_bytes > 0) == (status, is_cut_short)


def test_json_streams_share_a_connection_with_grpc(client):
    def watchers():
        page = client.request("GET", "/metrics").body
        return int(re.search(rb"^etcd_debugging_mvcc_watcher_total (\d+)", page, re.M)[1])

    watch = client.begin("POST", "/v3/watch", b'{"create_request":{"key":"Z3ppcA=="}}')
    client.read_until(lambda: b"created" in watch.body)
    for _ in range(3):
        assert grpc_call(client, framed(gzip.compress(put_of(300_000)))) == [0, ""]
    client.read_until(lambda: watch.body.count(b'"}}') >= 3 and len(watch.body) > 1_200_000)
    before = watchers()
    client.cancel(watch)
    wait_until(lambda: watchers() == before - 1, "the watch to end")

    head = client.request("HEAD", "/health")
    assert (head.headers[":status"], head.body) == ("200", b"")
    for method, body, status in [("GET", b"", "405"), ("POST", b"{", "400"), ("POST", bytes(9 << 20), "413")]:
        assert client.request(method, "/v3/kv/put", body).headers[":status"] == status
