"""The metrics of topics, groups, keyspaces and tenants, and the shipped dashboards and rules.

The tests of the secured cluster run in order: the later ones stop its nodes.
"""

import http.client
import json
import re
import socket
import ssl
import struct
import urllib.request
from contextlib import closing
from types import SimpleNamespace

import grpc
import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka.protocol.metadata import MetadataRequest

from harness import create_topic, produce, rpc, run, wait_until
from harness.prometheus import MONITORING, Prometheus, Samples, scrape
from harness.tenants import Tenants

OTHER = "(other)"
RECORDS = {0: 10, 1: 20, 2: 30}
COMMITTED = {0: 4, 1: 20, 2: 1}
LAG = {str(number): RECORDS[number] - COMMITTED[number] for number in RECORDS}
PUTS, RANGES = 20, 10
QUOTAS = ("request-rate=100000", "write-rate=1GiB", "read-rate=1GiB", "storage=1GiB")


def commit(client, group, topic, offsets):
    with closing(Consumer(client.kafka_config({"group.id": group}))) as consumer:
        partitions = [TopicPartition(topic, number, offset) for number, offset in offsets.items()]
        assert not any(done.error for done in consumer.commit(offsets=partitions, asynchronous=False))


@pytest.fixture(scope="module")
def site(make_module_cluster):
    """Tenant acme with a known workload. The partitions of `single` have one replica each."""
    tenants = Tenants(make_module_cluster(3, secured=True, start=False))
    tenants.admin.cli("cluster", "rebalance", "--pause")
    tenants.allow("prometheus", "--cluster", "--operation", "describe")
    monitor = tenants.certificate("prometheus")
    with Prometheus(monitor) as prometheus:
        acme = tenants.create_tenant("acme")
        tenants.admin.cli("quota", "set", "--tenant", "acme", *QUOTAS)
        for topic, replicas in (("orders", 3), ("single", 1)):
            create_topic(acme, topic, len(RECORDS), replicas)
            producer = Producer(acme.kafka_config({"enable.idempotence": True}))
            for number, count in RECORDS.items():
                for _ in range(count):
                    producer.produce(topic, b"v" * 100, partition=number)
            assert producer.flush(120) == 0
            commit(acme, "billing", topic, COMMITTED)
        yield SimpleNamespace(
            tenants=tenants,
            cluster=tenants.cluster,
            acme=acme,
            monitor=monitor,
            prometheus=prometheus,
            scrape=lambda: Samples(*(scrape(monitor, node) for node in tenants.cluster.running)),
        )


def wait_for(site, observe, expected):
    """Wait until `observe` finds the expected value in the running nodes' pages together."""

    def check():
        assert observe(site.scrape()) == expected
        return True

    wait_until(check, "the metrics", ignore=AssertionError, interval=0.25)


def by_partition(samples, name, **labels):
    """Sorted pairs instead of a dictionary, so that a series that two nodes report shows."""
    return sorted((own["partition"], value) for own, value in samples.select(name, **labels))


def string(text):
    return struct.pack(">h", len(text)) + text


def fetch(connection, topic, partition):
    """The bytes of records in a Fetch v4 response; unlike a consumer, this never fetches twice."""
    limits = struct.pack(">iiiib", -1, 0, 0, 1 << 20, 0)
    topics = struct.pack(">i", 1) + string(topic) + struct.pack(">iiqi", 1, partition, 0, 1 << 20)
    response = connection.call_bytes(1, 4, limits + topics)
    return len(response) - struct.calcsize(f">iih{len(topic)}siihqqii")


def test_topic_traffic_equals_the_workload(site):
    orders = {"tenant": "acme", "topic": "acme/orders"}
    connections = [site.acme.raw_kafka(node) for node in site.cluster.nodes]
    fetched = sum(
        wait_until(lambda number=number: sum(fetch(each, b"orders", number) for each in connections))
        for number in RECORDS
    )
    samples = site.scrape()
    assert samples.sum("martlet_topic_produced_records_total", **orders) == sum(RECORDS.values())
    stored = samples.sum("martlet_topic_produced_bytes_total", **orders)
    assert 100 * sum(RECORDS.values()) < stored < 200 * sum(RECORDS.values())
    assert samples.sum("martlet_topic_fetched_bytes_total", **orders) == fetched >= stored
    assert samples.sum("martlet_topic_fetched_bytes_total", topic="acme/single") == 0
    assert samples.sum("martlet_topic_produce_duration_seconds_count", **orders) >= len(RECORDS)
    assert samples.sum("martlet_tenant_read_bytes_total", tenant="acme") == fetched
    ends = [(str(number), count) for number, count in RECORDS.items()]
    wait_for(site, lambda now: by_partition(now, "kafka_topic_partition_current_offset", **orders), ends)
    wait_for(site, lambda now: now.values("kafka_topic_partitions", **orders), [3])


def test_keyspace_traffic_equals_the_workload(site):
    site.acme.cli("keyspace", "create", "counted")
    site.tenants.sync()
    account = site.tenants.certificate("acme/admin")
    clients = [account.etcd(node, "counted") for node in site.cluster.nodes]
    counted = {"tenant": "acme", "keyspace": "acme/counted"}
    for client in clients:
        wait_until(lambda client=client: client.kv.Range(rpc.RangeRequest(key=b"k")), ignore=grpc.RpcError)
    before = site.scrape()
    puts = [rpc.PutRequest(key=b"key-%d" % number, value=b"v" * 100) for number in range(PUTS)]
    for number, put in enumerate(puts):
        clients[number % 3].kv.Put(put)
    ranges = [clients[number % 3].kv.Range(rpc.RangeRequest(key=b"key-0")) for number in range(RANGES)]
    after, written = site.scrape(), sum(put.ByteSize() for put in puts)

    def increase(name, labels=counted):
        return after.sum(name, **labels) - before.sum(name, **labels)

    assert increase("martlet_keyspace_writes_total") == PUTS
    assert increase("martlet_keyspace_reads_total") == RANGES
    assert increase("martlet_keyspace_written_bytes_total") == written
    assert increase("martlet_keyspace_read_bytes_total") >= sum(each.ByteSize() for each in ranges)
    assert increase("martlet_keyspace_request_duration_seconds_count") == PUTS + RANGES
    assert increase("martlet_tenant_written_bytes_total", {"tenant": "acme"}) == written
    wait_for(site, lambda now: now.values("martlet_keyspace_keys", **counted), [PUTS])


@pytest.mark.parametrize("topic", ["acme/orders", "acme/single"])
def test_lag_is_reported_once_wherever_the_partitions_are(site, topic):
    group = {"tenant": "acme", "consumergroup": "acme/billing", "topic": topic}
    wait_for(site, lambda now: by_partition(now, "kafka_consumergroup_lag", **group), sorted(LAG.items()))
    wait_for(site, lambda now: now.values("kafka_consumergroup_lag_sum", **group), [sum(LAG.values())])


def test_throttling_and_errors_are_counted(site):
    slow = site.tenants.create_tenant("slow", "--quota", "request-rate=1")
    client = site.tenants.certificate(slow.login).etcd()

    def is_rejected():
        try:
            client.kv.Range(rpc.RangeRequest(key=b"k"))
        except grpc.RpcError as error:
            return error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED

    wait_until(is_rejected, "a throttled request", interval=0)
    fetch(site.acme.raw_kafka(), b"missing", 0)
    samples = site.scrape()
    assert samples.sum("martlet_tenant_throttled_requests_total", tenant="slow") == 1
    errors = samples.sum(
        "martlet_kafka_request_errors_total", api="Fetch", error="UNKNOWN_TOPIC_OR_PARTITION"
    )
    assert errors == 1
    assert samples.sum("martlet_kafka_request_failures_total", api="Fetch") == 0
    wait_for(site, lambda now: now.values("martlet_tenant_quota", tenant="slow", quota="request-rate"), [1])


def test_the_anonymous_port_of_a_secured_cluster_has_totals_but_no_names(site):
    pages = [node.get("/metrics")[1] for node in site.cluster.nodes]
    assert not re.search("acme|orders|billing", "".join(pages))
    samples = Samples(*pages)
    assert samples.values("martlet_metrics_names_hidden") == [1, 1, 1]
    assert samples.sum("martlet_topic_produced_records_total", topic=OTHER) == 2 * sum(RECORDS.values())


def test_certificates_and_disks(site):
    node = site.cluster.nodes[0]
    end = run("openssl", "x509", "-noout", "-enddate", "-in", node.identity.cert).stdout.split("=")[1]
    samples = Samples(scrape(site.monitor, node))
    expiries = {own["use"]: at for own, at in samples.select("martlet_certificate_expiry_timestamp_seconds")}
    assert set(expiries) == {"server", "client_ca", "peer", "peer_ca"}
    assert expiries["server"] == expiries["peer"] == ssl.cert_time_to_seconds(end.strip())
    assert 0 < samples.sum("martlet_disk_available_bytes") < samples.sum("martlet_disk_size_bytes")


def dashboard_queries():
    """The expression of every panel and variable, with the variables filled in as for All."""
    values = {"__rate_interval": "1m", "job": "martlet"}
    for path in sorted(MONITORING.glob("dashboards/*.json")):
        model = json.loads(path.read_text())
        variables = [each for each in model["templating"]["list"] if each["type"] == "query"]
        known = values | {each["name"]: each["allValue"] for each in variables if "allValue" in each}
        queries = [target["expr"] for panel in model["panels"] for target in panel.get("targets", [])]
        for variable in variables:
            selector, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            queries.append(f"{selector} unless on ({label}) vector(0)")
        yield from (re.sub(r"\$(\w+)", lambda name, known=known: known[name[1]], query) for query in queries)


def test_prometheus_has_data_for_every_dashboard_query_and_rule(site):
    prometheus, etcd = site.prometheus, site.acme.etcd()
    create_topic(site.acme, "load")
    producer, raw = Producer(site.acme.kafka_config()), site.acme.raw_kafka()
    partition = "__martlet_durable_1_0"
    site.acme.cli("keyspace", "create", partition)
    unanswered = set(dashboard_queries())
    assert len(unanswered) > 60
    # A rule that names a metric which does not exist would be silent forever.
    rules = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
    for rule in rules:
        unanswered |= set(
            re.findall(r"\b(?:martlet|kafka|etcd|grpc_server|process)[_:][\w:]+", rule["query"])
        )
    # A mirror serves this itself, which test_mirror_faults.py checks.
    unanswered.remove("martlet_mirror_problems")

    def is_answered():
        etcd.kv.Put(rpc.PutRequest(key=b"load", value=b"1"))
        producer.produce("load", b"1")
        producer.flush(60)
        missing = MetadataRequest.MetadataRequestTopic(name="missing")
        raw.call(MetadataRequest(version=4, topics=[missing], allow_auto_topic_creation=False))
        unanswered.difference_update([query for query in unanswered if prometheus.query(query)])
        assert not unanswered, unanswered
        return True

    wait_until(is_answered, "data for every query", 120, ignore=AssertionError, interval=0.5)
    site.acme.cli("keyspace", "drop", partition, "--accept", "durable-data")
    groups = prometheus.get("rules")["groups"]
    assert [rule["lastError"] for group in groups for rule in group["rules"] if "lastError" in rule] == []
    lag = 'martlet:consumergroup_lag:max{topic="acme/orders"}'
    wait_until(lambda: prometheus.query(lag) == [sum(LAG.values())], "the recorded lag")


def health(samples, topic):
    names = ("martlet_topic_offline_partitions", "martlet_topic_under_replicated_partitions")
    return tuple(samples.sum(name, topic=topic) for name in names)


@pytest.mark.long
def test_health_as_nodes_stop(site):
    cluster, orders = site.cluster, {"topic": "acme/orders"}
    wait_for(site, lambda now: (health(now, "acme/orders"), health(now, "acme/single")), ((0, 0), (0, 0)))
    brokers = cluster.brokers()
    partitions = AdminClient(site.acme.kafka_config()).list_topics("single", 60).topics["single"].partitions
    first = brokers[partitions[0].replicas[0]]
    lost = [str(number) for number, each in sorted(partitions.items()) if brokers[each.replicas[0]] == first]

    first.kill()
    expected = ((0, 3), (len(lost), 0))
    wait_for(site, lambda now: (health(now, "acme/orders"), health(now, "acme/single")), expected)

    def observe(now):
        leaders = by_partition(now, "kafka_topic_partition_leader", topic="acme/single")
        return {
            "leaderless": [number for number, leader in leaders if leader == -1],
            "in sync": now.values("kafka_topic_partition_in_sync_replica", **orders),
            "under": now.values("kafka_topic_partition_under_replicated_partition", **orders),
            "lag": now.values("kafka_consumergroup_lag_sum", **orders),
            "brokers": now.values("kafka_brokers"),
            "keyspace": now.values("martlet_keyspace_under_replicated", keyspace="acme/default"),
        }

    expected = {"leaderless": lost, "in sync": [2] * 3, "under": [1] * 3, "lag": [sum(LAG.values())]}
    wait_for(site, observe, expected | {"brokers": [2], "keyspace": [1]})
    pending = 'ALERTS{alertname="MartletGroupsOffline",check="replication"}'
    wait_until(lambda: site.prometheus.query(pending), "the alert to be pending")

    cluster.running[0].kill()
    wait_for(site, lambda now: (health(now, "acme/orders"), health(now, "acme/single"))[0], (3, 0))
    wait_for(site, lambda now: now.values("martlet_groups_offline", kind="control"), [1])


def page_of(node):
    return Samples(node.get("/metrics")[1])


@pytest.mark.long
def test_names_beyond_the_limit_share_a_series_that_never_falls(make_cluster):
    cluster = make_cluster(1, flags=["--metrics-max-names", "2"])
    node, records = cluster.nodes[0], "martlet_topic_produced_records_total"

    def counts():
        return {own["topic"]: value for own, value in page_of(node).select(records)}

    for count, topic in enumerate(("first", "second", "third", "fourth"), 1):
        produce(cluster, create_topic(cluster, topic), [b"v"] * count)
    assert counts() == {"first": 1, "second": 2, OTHER: 7}
    assert page_of(node).values("martlet_metrics_omitted_names", kind="topic") == [2]

    commit(cluster, "gone", "second", {0: 1})
    assert page_of(node).values("kafka_consumergroup_lag", consumergroup="gone") == [1]
    cluster.cli("group", "delete", "gone", "--yes")
    for topic in ("first", "fourth"):
        cluster.cli("topic", "delete", topic, "--yes")
        cluster.cli("trash", "purge", topic, "--yes")
    produce(cluster, "third", [b"v"])
    assert counts() == {"second": 2, "third": 1, OTHER: 7}
    assert not re.search('"gone"|"first"', node.get("/metrics")[1])


def test_any_group_id_leaves_the_page_valid(single):
    node = single.nodes[0]
    commit(single, "plain", create_topic(single, "names"), {0: 0})
    connection = single.raw_kafka()

    for group in (b'a"} 1\nforged 1', '"\u0301\\'.encode(), b"\xff", b"\xfe", b"%FF", b"x" * 1000):
        member = struct.pack(">i", -1) + string(b"") + struct.pack(">q", -1)
        offsets = struct.pack(">i", 1) + string(b"names") + struct.pack(">iiq", 1, 0, 0) + string(b"")
        request = string(group) + member + offsets
        wait_until(lambda request=request: connection.call_bytes(8, 2, request).endswith(b"\0\0"), "a commit")
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"{node.url}/metrics") as response:
        page = response.read().decode()
    groups = [own["consumergroup"] for own, _ in Samples(page).select("kafka_consumergroup_members")]
    assert len(set(groups)) == len(groups) == 7
    # Exit code 3 is advice on names, which kafka_exporter's and etcd's do not follow.
    checked = run("promtool", "check", "metrics", input=page, check=False)
    assert checked.returncode == 3, checked.stderr
    assert all(line.startswith(("etcd_", "kafka_")) for line in checked.stderr.splitlines()), checked.stderr


def test_a_large_page_arrives_whole_on_the_etcd_port(single):
    """More partitions than a shard samples at once, and more bytes than are written at once."""
    node, count = single.nodes[0], 1100
    create_topic(single, "wide", count)
    request = b"GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n"
    with socket.create_connection((single.host, node.ports["etcd"]), timeout=60) as connection:
        connection.sendall(2 * request)
        connection.shutdown(socket.SHUT_WR)
        with connection.makefile("rb") as stream:
            for _ in range(2):
                assert stream.readline().startswith(b"HTTP/1.1 200")
                page = stream.read(int(http.client.parse_headers(stream)["Content-Length"])).decode()
                leaders = Samples(page).values("kafka_topic_partition_leader", topic="wide")
                assert len(leaders) == count and page.endswith("martlet_metrics_names_hidden 0\n")
            assert stream.read() == b""
