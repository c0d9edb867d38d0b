"""Traces in Jaeger and JSON logs in OpenSearch, as the manual describes them."""

import json
import shutil
import socket
from urllib.parse import urlencode

import grpc
import pytest

from harness import Process, create_topic, free_port, produce, rpc, run, wait_until
from harness.integrations import (
    UNPRIVILEGED,
    code_block,
    fetch,
    installed,
    unprivileged_folder,
    wait_for_server,
)
from harness.otel import Caller, Collector, traceparent

PAGE = "monitoring.md"
PUT = "etcdserverpb.KV/Put"
STAGES = ("admission", "replication", "sync", "apply")
JAEGER_LISTENERS = """
    admin.http.host-port collector.grpc-server.host-port collector.http-server.host-port http-server.host-port
    collector.zipkin.host-port query.grpc-server.host-port query.http-server.host-port
    processor.jaeger-binary.server-host-port processor.jaeger-compact.server-host-port
    processor.zipkin-compact.server-host-port
""".split()


def zipkin_span(span):
    fields = {"traceId": span.trace, "id": span.id, "name": span.name}
    fields |= {"timestamp": span.start // 1000, "duration": max(1, (span.end - span.start) // 1000)}
    fields |= {"localEndpoint": {"serviceName": span.resource["service.name"]}}
    fields |= {"tags": {name: str(value) for name, value in span.attributes.items()}}
    return fields | ({"parentId": span.parent} if span.parent else {})


@pytest.mark.long
def test_jaeger_finds_a_write_under_its_caller(make_cluster, tmp_path):
    """The Jaeger that conda-forge has is older than its OTLP receiver, so the spans go by Zipkin's format."""
    addresses = {name: f"127.0.0.1:{free_port()}" for name in JAEGER_LISTENERS}
    command = [installed("jaeger/bin/jaeger-all-in-one"), *(f"--{k}={v}" for k, v in addresses.items())]
    command.append(f"--reporter.grpc.host-port={addresses['collector.grpc-server.host-port']}")
    query = f"http://{addresses['query.http-server.host-port']}/api"
    cluster = make_cluster(1, start=False)
    with (
        Process(command, tmp_path / "jaeger.log", {"JAEGER_DISABLED": "true"}),
        Collector(tmp_path) as collector,
        Caller(collector.start()) as caller,
    ):
        cluster.nodes[0].env = collector.env
        client = cluster.start().etcd()
        with caller.span() as (trace, headers):
            client.kv.Put(rpc.PutRequest(key=b"k", value=b"v"), metadata=list(headers.items()))
        collector.wait_for(trace, "caller", PUT, *STAGES)
        body = json.dumps([zipkin_span(span) for span in collector.spans()])
        url = f"http://{addresses['collector.zipkin.host-port']}/api/v2/spans"
        wait_until(lambda: fetch(url, body) == "", "Jaeger", ignore=OSError)

        def search():
            terms = {"service": "martlet", "operation": PUT, "tag": "db.namespace:default"}
            traces = json.loads(fetch(f"{query}/traces?{urlencode(terms)}"))["data"]
            (found,) = (each for each in traces if each["traceID"].zfill(32) == trace)
            names = {span["spanID"]: span["operationName"] for span in found["spans"]}
            parents = {
                span["operationName"]: [names.get(parent["spanID"]) for parent in span["references"]]
                for span in found["spans"]
            }
            assert parents == {"caller": [], PUT: ["caller"]} | {stage: [PUT] for stage in STAGES}
            return True

        wait_until(search, "the trace", ignore=(OSError, ValueError, AssertionError))


@pytest.fixture
def opensearch(tmp_path):
    """The server's port."""
    home, port = installed("opensearch/libexec/opensearch").resolve(), free_port()
    with unprivileged_folder() as folder:
        shutil.copy(home / "config/log4j2.properties", folder)
        # The defaults write logs to the installation.
        options = (home / "config/jvm.options").read_text().splitlines(keepends=True)
        (folder / "jvm.options").write_text("".join(line for line in options if "logs/" not in line))
        settings = {"network.host": "127.0.0.1", "http.port": port, "transport.port": free_port()}
        settings |= {
            "discovery.type": "single-node",
            "cluster.routing.allocation.disk.threshold_enabled": False,
        }
        settings |= {"path.data": f"{folder}/data", "path.logs": f"{folder}/logs"}
        (folder / "opensearch.yml").write_text(json.dumps(settings))
        env = {"OPENSEARCH_PATH_CONF": str(folder), "OPENSEARCH_TMPDIR": str(folder)}
        env |= {"OPENSEARCH_JAVA_HOME": str(home.parents[1] / "lib/jvm")}
        env |= {"OPENSEARCH_JAVA_OPTS": "-XX:TieredStopAtLevel=1"}
        with Process([home / "bin/opensearch"], tmp_path / "opensearch.log", env, **UNPRIVILEGED) as server:
            wait_for_server(server, lambda: fetch(f"http://127.0.0.1:{port}"))
            yield port


def write_logs(cluster):
    """Make the nodes log elections, a lost peer, bad requests and a traced slow one, whose ID is returned."""
    trace, header = traceparent()
    first, second, third = cluster.nodes
    for node in cluster.nodes:
        node.get('/api/v1/topics/"%0A')
        for role in ("etcd", "kafka", "peer", "http"):
            with socket.create_connection(("127.0.0.1", node.ports[role])) as connection:
                connection.sendall(b'\xff"not a request\r\n\r\n')
    produce(cluster, create_topic(cluster, "orders", 3), [b"one"])
    client = cluster.etcd(first)
    third.kill()
    wait_until(lambda: cluster.cli("kv", "put", "a", "1"), "a leader", ignore=AssertionError)
    # Without a quorum, the write lasts until it times out.
    second.process.freeze()
    with pytest.raises(grpc.RpcError):
        client.kv.Put(rpc.PutRequest(key=b"k"), metadata=[("traceparent", header)])
    wait_until(lambda: trace in first.log, "the slow request")
    for node in cluster.nodes:
        node.kill()
    return trace


@pytest.mark.long
def test_opensearch_indexes_every_line(make_cluster, opensearch, tmp_path):
    rsyslog, modules = installed("rsyslog/usr/sbin/rsyslogd"), installed("rsyslog/usr/lib/*/rsyslog")
    cluster = make_cluster(3, flags=["--log-format", "json", "--log-level", "debug"])
    trace = write_logs(cluster)
    lines = [line for node in cluster.nodes for line in node.log.splitlines() if line.startswith("{")]
    for node in cluster.nodes:
        (tmp_path / f"node-{node.name}.log").write_text(node.log)

    (tmp_path / "template.json").write_text(code_block(PAGE, "json"))
    run("bash", "-ec", code_block(PAGE, "sh", {"9200": opensearch}, index=-2), cwd=tmp_path)
    paths = {"9200": opensearch, "/var/log/martlet/*": tmp_path / "node-*", "/var/log/martlet": tmp_path}
    (tmp_path / "rsyslog.conf").write_text(
        f'global(workDirectory="{tmp_path}")\n' + code_block(PAGE, "rsyslog", paths)
    )

    def search(query):
        url = f"http://127.0.0.1:{opensearch}/martlet/_search?{urlencode({'q': query})}"
        return json.loads(fetch(url + "&track_total_hits=true"))["hits"]["total"]["value"]

    command = [rsyslog, "-n", "-iNONE", "-M", modules, "-f", tmp_path / "rsyslog.conf"]
    with Process(command, tmp_path / "rsyslog.log"):
        wait_until(lambda: search("*") == len(lines), f"{len(lines)} lines; see {tmp_path}", 120, OSError, 1)
    found = json.loads(run("bash", "-ec", code_block(PAGE, "sh", {"9200": opensearch}, index=-1)).stdout)
    assert trace in [hit["_source"].get("trace_id") for hit in found["hits"]["hits"]]
    assert search("msg.exact:started AND time:[now-1h TO now]") == 3
    assert search("msg:peer AND level:warn") > 0
