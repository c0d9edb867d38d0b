"""Traces by OTLP and the slow-request log, with OpenTelemetry's SDK as the caller."""

import json
import time
from contextlib import suppress
from types import SimpleNamespace

import grpc
import pytest
from confluent_kafka import Producer
from kafka.protocol.consumer import FetchRequest
from kafka.protocol.metadata import MetadataRequest

from harness import Authority, create_topic, produce, rpc, wait_until
from harness.gateway import b64, fetch
from harness.otel import Caller, Collector, traceparent
from harness.raw_produce import produce_once
from harness.tenants import Tenants

PUT, RANGE = "etcdserverpb.KV/Put", "etcdserverpb.KV/Range"
WRITE_STAGES = ("admission", "replication", "sync", "apply")
KEY, VALUE, API_KEY = b"private-key", b"private-value", "private-api-key"
EXPORTED = "martlet_trace_spans_exported_total"
FAILED = 'martlet_trace_spans_dropped_total{reason="export_failed"}'
OVERFLOWED = 'martlet_trace_spans_dropped_total{reason="queue_full"}'
EVERY_REQUEST_IS_SLOW = ["--slow-request-threshold", "0.001ms", "--log-format", "json"]

# A node's span times follow the wall clock only when that has moved by a millisecond.
CLOCK_TOLERANCE = 5_000_000


def put(client, headers):
    client.kv.Put(rpc.PutRequest(key=KEY, value=VALUE), metadata=[*client.metadata, *headers.items()])


def traced_put(client):
    trace, header = traceparent()
    put(client, {"traceparent": header})
    return trace


def by_name(spans):
    """The last span of each name: a write that a new leader repeats is synced twice."""
    return {span.name: span for span in sorted(spans, key=lambda span: span.start)}


def is_before(*times):
    return all(earlier <= later + CLOCK_TOLERANCE for earlier, later in zip(times, times[1:], strict=False))


def check_write(spans, server):
    """Check that a write's stages are children of its span, and that they happened in order."""
    admission, replication, sync, apply = stages = [spans[name] for name in WRITE_STAGES]
    assert server.kind == "SERVER" and not any(span.is_error for span in [server, *stages])
    assert {(span.parent, span.kind) for span in stages} == {(server.id, "INTERNAL")}
    assert is_before(server.start, admission.start, admission.end, replication.start, sync.start)
    assert is_before(sync.start, replication.end, apply.start, apply.end, server.end)
    assert replication.end > replication.start and sync.end > sync.start


def check_continues(spans, server):
    caller = spans["caller"]
    assert (server.parent, server.state) == (caller.id, "vendor=opaque")
    assert is_before(caller.start, server.start, server.end, caller.end)


def log_records(node, message):
    records = [json.loads(line) for line in node.log.split("\n")[:-1] if line.startswith("{")]
    return [record for record in records if record["msg"] == message]


def slow_record(nodes, send, **fields):
    """Call `send` until the rate limit lets a record with these fields through, and return that."""

    def logged():
        send()
        records = (record for node in nodes for record in log_records(node, "slow request"))
        return next((record for record in records if fields.items() <= record.items()), None)

    return wait_until(logged, f"a slow request with {fields}")


@pytest.fixture(scope="module")
def traced(make_module_cluster):
    """Three secured nodes with two shards each and one of them down, which trace what callers sample."""
    cluster = make_module_cluster(
        3, secured=True, start=False, flags=["--shards", "2", *EVERY_REQUEST_IS_SLOW]
    )
    with Collector(cluster.folder) as collector, Caller(collector.start()) as caller:
        for node in cluster.nodes:
            node.env = collector.env | {
                "OTEL_TRACES_SAMPLER": "parentbased_always_off",
                "OTEL_EXPORTER_OTLP_HEADERS": f"authorization=Bearer%20{API_KEY}",
                "OTEL_RESOURCE_ATTRIBUTES": "deployment.environment.name=test",
            }
        tenants = Tenants(cluster).degrade()
        acme = tenants.create_tenant("acme")
        acme.cli("keyspace", "create", "orders")
        create_topic(acme, "events")
        clients = {node: acme.etcd(node, "orders") for node in cluster.running}
        for client in clients.values():
            wait_until(lambda client=client: client.put(b"a", b"1"), "a leader", ignore=grpc.RpcError)
        yield SimpleNamespace(cluster=cluster, collector=collector, caller=caller, acme=acme, clients=clients)


def test_a_put_continues_the_callers_trace_on_leader_and_follower(traced):
    roles = set()

    def has_seen_both_roles():
        for node, client in traced.clients.items():
            with traced.caller.span() as (trace, headers):
                put(client, headers)
            spans = by_name(traced.collector.wait_for(trace, "caller", PUT, *WRITE_STAGES))
            check_write(spans, spans[PUT])
            check_continues(spans, spans[PUT])
            attributes = spans[PUT].attributes
            assert attributes.pop("client.address") in ("127.0.0.1", "::1")
            assert attributes == {
                "rpc.system.name": "grpc",
                "rpc.method": PUT,
                "rpc.status_code": "OK",
                "db.system.name": "etcd",
                "db.namespace": "orders",
                "martlet.tenant": "acme",
                "user.name": "admin",
            }
            resource = {"service.name": "martlet", "deployment.environment.name": "test"}
            assert spans[PUT].resource.items() >= (resource | {"service.instance.id": node.name}).items()
            roles.add(spans["replication"].attributes["martlet.raft.role"])
        return roles == {"leader", "follower"}

    wait_until(has_seen_both_roles, "a put on the leader and on a follower", ignore=grpc.RpcError)


def test_a_gateway_read_waits_for_its_read_index(traced):
    node, client = next(iter(traced.clients.items()))
    login = {"martlet-keyspace": "orders", "Authorization": dict(client.metadata)["token"]}
    with traced.caller.span() as (trace, headers):
        assert fetch(node, "/v3/kv/range", {"key": b64(KEY.decode())}, login | headers)[0] == 200
    spans = by_name(traced.collector.wait_for(trace, "caller", RANGE, "admission", "read index"))
    server, read = spans[RANGE], spans["read index"]
    check_continues(spans, server)
    assert read.parent == server.id and len(spans) == 4
    assert is_before(server.start, spans["admission"].end, read.start, read.end, server.end)


def test_produce_continues_the_trace_of_its_first_record(traced):
    def trace_once():
        with traced.caller.span() as (trace, headers):
            produce(traced.acme, "events", [(KEY, VALUE)], headers=headers)
        spans = traced.collector.wait_for(trace, "caller", "Produce", *WRITE_STAGES)
        # The client sends the batch again if the partition's leader has changed.
        return len(spans) == 6 and by_name(spans)

    spans = wait_until(trace_once, "a Produce that needs one attempt")
    check_write(spans, spans["Produce"])
    check_continues(spans, spans["Produce"])
    expected = {
        "messaging.system": "kafka",
        "messaging.destination.name": "events",
        "martlet.tenant": "acme",
        "user.name": "admin",
        "rpc.status_code": "NONE",
    }
    assert spans["Produce"].attributes.items() >= expected.items()
    assert spans["sync"].attributes["messaging.destination.partition.id"] == "0"


def test_unsampled_and_malformed_parents_are_not_traced(traced):
    node, client = next(iter(traced.clients.items()))
    (unsampled, header), (ignored, valid) = traceparent(sampled=False), traceparent()
    for value in (header, valid.upper(), valid[:-1], valid + "-x", "ff" + valid[2:], "x" * 4000):
        put(client, {"traceparent": value})
    fetch(node, "/v3/kv/range", {"key": b64("a")}, {"traceparent": valid, "TraceParent": header})
    # A node exports its spans in order.
    traced.collector.wait_for(traced_put(client), PUT)
    assert traced.collector.spans(unsampled) == traced.collector.spans(ignored) == []


def test_a_denied_call_has_its_status_but_is_no_error(traced):
    with pytest.raises(grpc.RpcError) as denial:
        trace, header = traceparent()
        put(traced.cluster.etcd(login=False), {"traceparent": header})
    (span,) = traced.collector.wait_for(trace, PUT)
    assert span.attributes["rpc.status_code"] == denial.value.code().name and not span.is_error


def test_slow_requests_are_logged_with_their_trace(traced):
    trace, header = traceparent()
    caller = {"tenant": "acme", "user": "admin", "trace_id": trace}
    node, client = next(iter(traced.clients.items()))
    record = slow_record([node], lambda: put(client, {"traceparent": header}), method=PUT, **caller)
    assert (record["protocol"], record["keyspace"], record["status"]) == ("etcd", "orders", "OK")
    producer = Producer(traced.acme.kafka_config())

    def send():
        producer.produce("events", VALUE, KEY, headers={"traceparent": header})
        producer.flush(60)

    record = slow_record(traced.cluster.running, send, method="Produce", status="NONE", **caller)
    assert (record["protocol"], record["topic"]) == ("kafka", "events") and record["duration_ms"] >= 0


def test_data_and_secrets_stay_out_of_spans_and_logs(traced):
    node, client = next(iter(traced.clients.items()))
    traced.collector.wait_for(traced_put(client), PUT)
    requests = [request for request in traced.collector.requests if request.spans[0]["name"] != "caller"]
    sent = {(request.path, request.headers["authorization"]) for request in requests}
    assert sent == {("/v1/traces", f"Bearer {API_KEY}")}
    wait_until(lambda: node.metric(EXPORTED) > 0, "the export to be counted")
    text = json.dumps([request.spans for request in requests]) + node.log + node.get("/metrics")[1]
    for secret in (
        KEY.decode(),
        VALUE.decode(),
        API_KEY,
        traced.acme.password,
        dict(client.metadata)["token"],
    ):
        assert secret not in text


def test_a_forwarded_call_is_traced_on_both_nodes_by_json_and_mutual_tls(make_cluster):
    cluster = make_cluster(4, start=False, flags=["--shards", "2"])
    ca = Authority(cluster.folder)
    identity = ca.issue("exporter")
    with Collector(cluster.folder, ca) as collector:
        for node in cluster.nodes:
            node.env = collector.env | {
                "OTEL_TRACES_SAMPLER": "parentbased_always_off",
                "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": f"{collector.url}/spans",
                "OTEL_EXPORTER_OTLP_PROTOCOL": "http/json",
                "OTEL_EXPORTER_OTLP_COMPRESSION": "gzip",
                "OTEL_EXPORTER_OTLP_CERTIFICATE": ca.cert,
                "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE": identity.cert,
                "OTEL_EXPORTER_OTLP_CLIENT_KEY": identity.key,
            }
        collector.start()
        cluster.start()
        create = ("keyspace", "create", "placed", "--replicas", "3")
        wait_until(lambda: cluster.cli(*create), "placement to be enabled", ignore=AssertionError)

        def forwarded_spans():
            for node in cluster.nodes:
                with cluster.etcd(node, "placed") as client:
                    trace, header = traceparent()
                    put(client, {"traceparent": header, "tracestate": "a=1"})
                if any(span.name == "forward" for span in collector.wait_for(trace, PUT, *WRITE_STAGES)):
                    return collector.wait_for(trace, PUT, PUT, "admission", *WRITE_STAGES)

        spans = wait_until(forwarded_spans, "a call to be forwarded", ignore=grpc.RpcError)
        (forward,) = (span for span in spans if span.name == "forward")
        origin = by_name([span for span in spans if span.resource == forward.resource])
        holder = by_name([span for span in spans if span.resource != forward.resource])
        assert origin.keys() == {PUT, "admission", "forward"}
        assert (forward.parent, forward.kind, holder[PUT].parent) == (origin[PUT].id, "CLIENT", forward.id)
        assert is_before(forward.start, holder[PUT].start, holder[PUT].end, forward.end)
        assert (holder[PUT].attributes["db.namespace"], holder[PUT].state) == ("placed", "a=1")
        check_write(holder, holder[PUT])
        request = collector.requests[0]
        sent = (request.path, request.headers["content-type"], request.headers["content-encoding"])
        assert sent == ("/spans", "application/json", "gzip")


@pytest.fixture
def lone(make_cluster):
    """A stopped node, and a stopped collector that it exports to."""
    cluster = make_cluster(1, start=False, flags=["--log-format", "json"])
    with Collector(cluster.folder) as collector:
        cluster.nodes[0].env = collector.env | {"OTEL_TRACES_SAMPLER": "parentbased_always_off"}
        yield cluster.nodes[0], collector


def test_a_failing_collector_loses_only_spans(lone):
    node, collector = lone
    node.env |= {"OTEL_BSP_MAX_QUEUE_SIZE": "50", "OTEL_EXPORTER_OTLP_TIMEOUT": "0"}
    node.env |= {
        "OTEL_BSP_EXPORT_TIMEOUT": "0",
        "OTEL_EXPORTER_OTLP_ENDPOINT": f"{collector.url}?k={API_KEY}",
    }
    client = node.cluster.start().etcd()

    # A refused connection and a 503 are retried.
    trace = traced_put(client)
    (warning,) = wait_until(lambda: log_records(node, "cannot export spans"), "a warning")
    assert warning["endpoint"] == f"{collector.url}/v1/traces" and API_KEY not in node.log
    collector.respond(503)
    collector.start()
    wait_until(lambda: collector.requests, "a retry")
    collector.respond("accept")
    collector.wait_for(trace, PUT, *WRITE_STAGES)
    wait_until(lambda: node.metric(EXPORTED) == 5, "the spans to be counted")

    # A 400 and a partial success are not.
    for mode in (400, "reject-one"):
        collector.respond(mode)
        before = node.metric(EXPORTED) + node.metric(FAILED)
        traced_put(client)
        wait_until(lambda n=before: node.metric(EXPORTED) + node.metric(FAILED) == n + 5, "the outcome")
    rejected = sum(request.mode == "reject-one" for request in collector.requests)
    assert node.metric(FAILED) == 5 + rejected

    # Without a timeout the exporter waits forever, but requests and the shutdown do not.
    collector.respond("hang")
    for _ in range(30):
        traced_put(client)
    assert node.metric(OVERFLOWED) >= 50 and node.metric("martlet_trace_spans_queued") <= 50
    assert node.stop() == 0


def test_new_traces_are_sampled_by_ratio_and_callers_are_rate_limited(lone):
    node, collector = lone
    node.flags += ["--trace-rate-limit", "20"]
    node.env |= {"OTEL_TRACES_SAMPLER": "parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0.5"}
    node.env |= {"OTEL_SERVICE_NAME": "store"}
    collector.start()
    client, kafka = node.cluster.start().etcd(), node.cluster.raw_kafka()

    def sampled_metadata():
        kafka.call(MetadataRequest(version=4, topics=[]))
        return [span for span in collector.spans() if span.name == "Metadata"]

    span = wait_until(sampled_metadata, "a sampled Metadata request")[0]
    assert (span.parent, span.resource["service.name"]) == ("", "store")

    # A sampled request that fails on the server is logged too.
    trace, header = traceparent()
    with suppress(grpc.RpcError):
        client.channel.unary_unary(f"/{PUT}")(b"\xff", metadata=[("traceparent", header)], timeout=60)
    assert by_name(collector.wait_for(trace, PUT))[PUT].is_error
    records = log_records(node, "traced request failed") + log_records(node, "slow request")
    assert (trace, "INTERNAL") in [(record.get("trace_id"), record["status"]) for record in records]

    def is_limited():
        metadata = [("traceparent", traceparent()[1])]
        request = rpc.RangeRequest(key=KEY, serializable=True)
        for _ in range(50):
            client.kv.Range(request, metadata=metadata)
        return node.metric("martlet_trace_requests_limited_total") > 0

    start = time.monotonic()
    wait_until(is_limited, "the rate limit", interval=0)
    allowed = 21 + 20 * (time.monotonic() - start)

    def has_exported_a_later_call():
        client.kv.DeleteRange(rpc.DeleteRangeRequest(key=KEY), metadata=[("traceparent", traceparent()[1])])
        return any(span.name == "etcdserverpb.KV/DeleteRange" for span in collector.spans())

    wait_until(has_exported_a_later_call, "an export")
    assert 0 < sum(span.name == RANGE for span in collector.spans()) <= allowed


def test_the_last_spans_are_exported_at_shutdown(lone):
    node, collector = lone
    node.env |= {"OTEL_BSP_SCHEDULE_DELAY": "3600000"}
    collector.start()

    # The node waits for only a second, which a busy machine may need for other things.
    def is_flushed():
        trace = traced_put(node.cluster.start().etcd())
        assert collector.spans(trace) == [] and node.stop() == 0
        return len(collector.spans(trace)) == 5

    wait_until(is_flushed, "a flush at shutdown")


def test_the_slow_request_log_needs_no_tracing(lone):
    node, collector = lone
    node.flags += ["--shards", "3", *EVERY_REQUEST_IS_SLOW]
    node.env |= {"OTEL_SDK_DISABLED": "true"}
    cluster = node.cluster.start()
    wait_until(lambda: cluster.cli("keyspace", "create", "own"), "a keyspace", ignore=AssertionError)
    auth = cluster.etcd(keyspace="own").auth
    wait_until(
        lambda: auth.UserAdd(rpc.AuthUserAddRequest(name="root", password="secret")),
        "a user",
        ignore=grpc.RpcError,
    )
    auth.UserGrantRole(rpc.AuthUserGrantRoleRequest(user="root", role="root"))
    auth.AuthEnable(rpc.AuthEnableRequest())

    # Connections are spread over the shards, and only the keyspace's shard knows its users.
    for _ in range(3):
        client, (trace, header) = cluster.etcd(keyspace="own"), traceparent(sampled=False)
        client.login("root", "secret")
        record = slow_record([node], lambda c=client, h=header: put(c, {"traceparent": h}), trace_id=trace)
        assert (record["tenant"], record["user"], record["keyspace"]) == ("default", "root", "own")

    def has_suppressed():
        for _ in range(20):
            client.get(KEY)
        return any("suppressed" in record for record in log_records(node, "slow request"))

    wait_until(has_suppressed, "the rate limit", interval=0)
    assert len(log_records(node, "slow request")) < node.metric("martlet_slow_requests_total")
    assert node.metric(EXPORTED) == 0


def test_requests_that_wait_by_design_are_not_slow(make_cluster):
    cluster = make_cluster(1, flags=["--slow-request-threshold", "200ms", "--log-format", "json"])
    node, kafka = cluster.nodes[0], cluster.raw_kafka()
    create_topic(cluster, "quiet")
    wait_until(lambda: produce_once(kafka, "quiet", b"one") == 0, "the partition's leader")
    create = rpc.WatchRequest(create_request=rpc.WatchCreateRequest(key=KEY))
    watch = cluster.etcd().watch.Watch(iter([create]))
    assert next(watch).created
    partition = FetchRequest.FetchTopic.FetchPartition(partition=0, fetch_offset=1, partition_max_bytes=1024)
    topics = [FetchRequest.FetchTopic(topic="quiet", partitions=[partition])]
    request = FetchRequest(
        version=4, replica_id=-1, max_wait_ms=500, min_bytes=1, max_bytes=1024, topics=topics
    )
    assert kafka.call(request).responses[0].partitions[0].error_code == 0
    watch.cancel()
    assert node.stop() == 0
    for record in log_records(node, "slow request"):
        assert "Watch" not in record["method"]
        assert record["method"] != "Fetch" or record["duration_ms"] >= 700
