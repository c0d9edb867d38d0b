"""Several listeners per protocol, the banner, and systemd notification."""

import re
import shlex
import socket
import ssl
import uuid

import grpc
import pytest
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient

from harness import (
    MARTLET,
    EtcdClient,
    consume,
    create_topic,
    etcd_program,
    free_port,
    produce,
    run,
    wait_until,
)

AES_128, AES_256 = "ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"


@pytest.fixture(scope="module")
def cluster(make_module_cluster):
    """Three secured nodes, one down, each with two more etcd listeners and a plain Kafka listener."""
    suites = ["--cipher-suites", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "--tls-max-version", "TLS1.2"]
    cluster = make_module_cluster(3, start=False, secured=True, flags=suites)
    for node in cluster.nodes:
        node.ports |= {role: free_port() for role in ("internal", "plain", "mutual")}
        address = {role: f"address=127.0.0.1:{port}" for role, port in node.ports.items()}
        for listener in [
            f"protocol=kafka,name=internal,{address['internal']},tls=off,auth=none",
            f"protocol=etcd,name=plain,{address['plain']},tls=off",
            f"protocol=etcd,name=mutual,{address['mutual']},client-ca-file={cluster.ca.cert},"
            f"advertise=localhost:{node.ports['mutual']}",
        ]:
            node.flags += ["--listener", listener]
    cluster.start()
    cluster.nodes[2].kill()
    for node in cluster.running:
        node.wait_ready()
    cluster.wait_for_brokers()
    return cluster


class Internal:
    """The cluster as anonymous clients of its internal Kafka listener see it."""

    def __init__(self, cluster):
        self.addresses = {f"127.0.0.1:{node.ports['internal']}" for node in cluster.running}

    def kafka_config(self, extra=None):
        return {"bootstrap.servers": min(self.addresses), "enable.metrics.push": False} | (extra or {})


def brokers(config, timeout=30):
    listed = AdminClient(config).list_topics(timeout=timeout).brokers.values()
    return {f"{broker.host}:{broker.port}" for broker in listed}


def test_kafka_clients_see_only_their_listener(cluster, name):
    internal = Internal(cluster)
    assert brokers(internal.kafka_config()) == internal.addresses
    assert brokers(cluster.kafka_config()) == {node.kafka for node in cluster.running}
    create_topic(cluster, name, partitions=2, replicas=2)
    produce(internal, name, [b"inside"], partition=0)
    produce(cluster, name, [b"outside"], partition=1)
    for side in (internal, cluster):
        assert [message.value() for message in consume(side, name)] == [b"inside", b"outside"]


def test_the_external_listener_rejects_anonymous_clients(cluster):
    config = {name: value for name, value in cluster.kafka_config().items() if "sasl" not in name}
    with pytest.raises(KafkaException):
        brokers(config | {"security.protocol": "SSL", "log_level": 0}, timeout=2)


def test_each_etcd_listener_has_its_own_security(cluster):
    node, root = cluster.nodes[0], cluster.ca.issue("root")

    def outcome(role, *tls):
        with EtcdClient(f"localhost:{node.ports[role]}", *tls) as client:
            try:
                client.put(b"key", role.encode())
            except grpc.RpcError as error:
                return error.details() if error.code() != grpc.StatusCode.UNAVAILABLE else "rejected"
        return "ok"

    assert outcome("mutual", cluster.ca.cert, root) == "ok"
    assert outcome("mutual", cluster.ca.cert) == "rejected"
    assert outcome("etcd", cluster.ca.cert, root) == "etcdserver: user name is empty"
    assert outcome("plain") == "etcdserver: user name is empty"


def test_tls_restrictions(cluster):
    def handshake(ciphers):
        context = cluster.ssl_context()
        context.set_ciphers(ciphers)
        with (
            socket.create_connection(("localhost", cluster.nodes[0].ports["etcd"]), timeout=30) as connection,
            context.wrap_socket(connection, server_hostname="localhost") as secure,
        ):
            return secure.version(), secure.cipher()[0]

    assert handshake(f"{AES_128}:{AES_256}") == ("TLSv1.2", AES_256)
    with pytest.raises(ssl.SSLError):
        handshake(AES_128)


def test_the_banner_lists_every_listener(cluster):
    node = cluster.nodes[0]
    rows = [re.split(r"\s{2,}", line.strip()) for line in node.log.splitlines()]
    mutual = node.ports["mutual"]
    for row in [
        ["Kafka API", node.kafka, "TLS, SASL password"],
        ["Kafka API (internal)", f"127.0.0.1:{node.ports['internal']}", "plain text"],
        [
            "etcd v3 API (mutual)",
            f"127.0.0.1:{mutual}",
            "TLS, client certificate",
            f"advertised as localhost:{mutual}",
        ],
        ["Peers", node.peer, "mutual TLS"],
    ]:
        assert row in rows


@pytest.mark.parametrize("is_abstract", [False, True])
def test_a_node_serves_the_suggested_commands_once_it_notifies_systemd(make_cluster, is_abstract):
    node = make_cluster(1, start=False).nodes[0]
    address = f"@martlet-test-{uuid.uuid4()}" if is_abstract else str(node.folder / "notify")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(re.sub("^@", "\0", address))
        manager.settimeout(60)
        node.env["NOTIFY_SOCKET"] = address
        node.start(wait=False)
        assert manager.recv(100) == b"READY=1"
        put, get = (shlex.split(line) for line in re.findall(r"(?:martlet kv|etcdctl) .*", node.log))
        run(MARTLET, *put[1:])
        assert run(etcd_program("etcdctl"), *get[1:]).stdout == "hello\nworld\n"
        assert node.stop() == 0
        assert manager.recv(100) == b"STOPPING=1"


def test_an_unreachable_service_manager_does_not_stop_the_node(make_cluster):
    node = make_cluster(1, start=False).nodes[0]
    node.env["NOTIFY_SOCKET"] = str(node.folder / "absent")
    node.start()
    wait_until(lambda: "cannot notify systemd" in node.log, "a warning")
    assert node.stop() == 0
