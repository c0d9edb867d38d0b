"""A running open cluster moves to TLS and logins by way of `allow-plaintext`."""

import json
import ssl
import threading
from contextlib import ExitStack, contextmanager
from itertools import count

import grpc
import pytest
import redis
from confluent_kafka import Producer
from kafka.protocol.metadata import MetadataRequest

from harness import (
    MARTLET,
    PASSWORD,
    USER,
    Authority,
    EtcdClient,
    RawKafka,
    consume,
    create_topic,
    free_port,
    run,
    wait_until,
)
from harness.cache import RawConnection, add_listeners, connect
from harness.kafka import MECHANISM
from harness.machines import NODES, Machines, guide

HOST = "127.0.0.1"
ALLOW = "--allow-plaintext"
OPEN = 'martlet_plaintext_connections{{service="{}"}}'


def add_certificates(node, ca):
    cert, key = ca.issue(node.name, f"IP:{HOST}")
    node.ports["https"] = free_port()
    node.flags += ["--cert-file", cert, "--key-file", key]
    node.flags += ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-ca-file", ca.cert]
    node.flags += ["--listener", f"protocol=http,name=admin,address={HOST}:{node.ports['https']},tls=on"]


class Clients:
    """Makes clients in plain text without a login, or with `ca` over TLS as the admin."""

    def __init__(self, cluster, ca=None):
        self.cluster, self.ca = cluster, ca and ca.cert
        self.kafka = {"bootstrap.servers": ",".join(node.kafka for node in cluster.nodes), "log_level": 0}
        if ca:
            self.kafka |= {"security.protocol": "SASL_SSL", "ssl.ca.location": ca.cert}
            self.kafka |= {"sasl.mechanism": MECHANISM, "sasl.username": USER, "sasl.password": PASSWORD}

    def cli(self, *words, **options):
        flags = ["--cacert", self.ca, "--user", USER] if self.ca else []
        flags += ["--endpoints", self.cluster.endpoints, "--timeout", "30"]
        return run(MARTLET, *words, *flags, env={"MARTLET_PASSWORD": PASSWORD}, **options)

    def plaintext_status(self):
        return json.loads(self.cli("cluster", "secure", "--status", "-o", "json").stdout)["plaintext"]

    @contextmanager
    def etcd(self, node):
        with EtcdClient(node.etcd, self.ca, timeout=10) as client:
            try:
                if self.ca:
                    client.login(USER, PASSWORD)
            except grpc.RpcError as error:
                # Go's client, too, goes on without a token until one is required.
                if "authentication is not enabled" not in error.details():
                    raise
            yield client

    def redis(self, node):
        login = {"ssl": True, "ssl_ca_certs": self.ca, "username": USER, "password": PASSWORD}
        return connect(HOST, node.ports["resp"], socket_timeout=10, **(login if self.ca else {}))


class Load(ExitStack):
    """A writer for each protocol, which notes the keys that were acknowledged."""

    def __init__(self, clients, prefix):
        super().__init__()
        self.clients, self.stopping = clients, threading.Event()
        self.keys = (f"{prefix}{number}".encode() for number in count())
        self.lock = threading.Lock()
        self.acknowledged = {"etcd": [], "kafka": [], "resp": []}
        for write in (self.put, self.produce, self.set):
            thread = threading.Thread(target=write)
            thread.start()
            self.callback(thread.join)
        self.callback(self.stopping.set)

    def next_keys(self):
        while not self.stopping.wait(0.01):
            with self.lock:
                key = next(self.keys)
            yield key

    def fail_over(self, service, open_client, write, errors):
        nodes = self.clients.cluster.nodes
        for attempt in count():
            if self.stopping.wait(0.01):
                return
            try:
                with open_client(nodes[attempt % len(nodes)]) as client:
                    for key in self.next_keys():
                        write(client, key)
                        self.acknowledged[service].append(key)
            except errors:
                continue

    def put(self):
        self.fail_over("etcd", self.clients.etcd, lambda client, key: client.put(key, key), grpc.RpcError)

    def set(self):
        self.fail_over("resp", self.clients.redis, lambda client, key: client.set(key, key), redis.RedisError)

    def produce(self):
        def note(error, message):
            if not error:
                self.acknowledged["kafka"].append(message.value())

        producer = Producer(
            self.clients.cluster.kafka_config(self.clients.kafka | {"enable.idempotence": True})
        )
        for key in self.next_keys():
            producer.produce("events", key, on_delivery=note)
            producer.poll(0)
        producer.flush(60)

    def advance(self):
        """Wait until writes that begin from now on have been acknowledged in every protocol."""
        with self.lock:
            first = int(next(self.keys)[1:])
        for service, keys in self.acknowledged.items():
            wait_until(lambda keys=keys: keys and int(keys[-1][1:]) > first, f"a write through {service}")


def roll(clients, load, change):
    for node in clients.cluster.nodes:
        wait_until(
            lambda node=node: clients.cli("cluster", "health", "--node", node.name), ignore=AssertionError
        )
        assert node.stop() == 0
        load.advance()
        change(node)
        node.start()
        load.advance()


def assert_refuses_plain_text(node):
    with pytest.raises(grpc.RpcError) as refusal, EtcdClient(node.etcd) as client:
        client.get(b"a")
    assert refusal.value.code() == grpc.StatusCode.UNAVAILABLE
    for port in ("etcd", "kafka", "resp", "https"):
        url = f"http://{HOST}:{node.ports[port]}/.well-known/martlet"
        assert run("curl", "-s", "--noproxy", "*", url, check=False).returncode != 0, port


def join(node, folder):
    """The error of a node without certificates that asks the peer port for the members, and was not added."""
    ports = ["--peer", f"{HOST}:{free_port()}", "--etcd", f"{HOST}:{free_port()}"]
    return run(
        MARTLET, "start", "--name", "n9", "--data-dir", folder, *ports, "--join", node.peer, check=False
    ).stderr


def test_an_open_cluster_is_secured_under_load(make_cluster, tmp_path):
    cluster, ca = make_cluster(3, start=False), Authority(tmp_path)
    for node in cluster.nodes:
        add_listeners(node)
    cluster.start()
    create_topic(cluster, "events", partitions=3)
    plain, secure = Clients(cluster), Clients(cluster, ca)

    def allow(node):
        add_certificates(node, ca)
        node.flags.append(ALLOW)

    def open_count(service):
        return sum(node.metric(OPEN.format(service)) for node in cluster.nodes)

    with Load(plain, "p") as before:
        roll(plain, before, allow)
        assert all(open_count(service) > 0 for service in before.acknowledged)
        assert "also serve plain text" in cluster.nodes[0].log
        assert "n1: allows plain text" in plain.cli("doctor", check=False).stdout
        assert "events" in plain.cli("topic", "list").stdout
        assert b"known_nodes:3" in plain.redis(cluster.nodes[0]).execute_command("CLUSTER", "INFO")
        assert "has no member at" in join(cluster.nodes[0], tmp_path / "early")
        plain.cli("user", "create", USER, "--iterations", "4096", input=PASSWORD)

    with Load(secure, "s") as after:
        after.advance()
        unused = [f"{node} allows plain text (connections: none)" for node in cluster.nodes]
        wait_until(lambda: secure.plaintext_status() == unused, "peers and clients to use only TLS")
        secure.cli("cluster", "secure", "--admin", USER)
        roll(secure, after, lambda node: node.flags.remove(ALLOW))

    assert secure.plaintext_status() == []
    for node in cluster.nodes:
        assert_refuses_plain_text(node)
    assert "cannot get the member list" in join(cluster.nodes[0], tmp_path / "late")
    written = {
        service: {*keys, *after.acknowledged[service]} for service, keys in before.acknowledged.items()
    }
    with secure.etcd(cluster.nodes[0]) as client:
        assert written["etcd"] <= {pair.value for prefix in (b"p", b"s") for pair in client.prefix(prefix)}
    assert written["kafka"] <= {message.value() for message in consume(cluster, "events", secure.kafka)}
    assert written["resp"] == set(secure.redis(cluster.nodes[0]).mget(written["resp"]))


def test_plain_text_has_no_certificate_login(make_cluster, tmp_path):
    cluster, ca = make_cluster(1, start=False), Authority(tmp_path)
    (node,), admin = cluster.nodes, ca.issue(USER)
    add_listeners(node)
    add_certificates(node, ca)
    node.flags += ["--client-ca-file", ca.cert, ALLOW]
    cluster.start()
    cluster.cli(
        "cluster", "secure", "--admin", USER, "--cacert", ca.cert, "--cert", admin.cert, "--key", admin.key
    )
    tls = ssl.create_default_context(cafile=ca.cert)
    tls.load_cert_chain(*admin)

    with EtcdClient(node.etcd, ca.cert, admin) as client:
        client.put(b"a", b"1")
    with EtcdClient(node.etcd) as client, pytest.raises(grpc.RpcError, match="user name is empty"):
        client.get(b"a")
    with RawConnection(HOST, node.ports["resp"], tls) as connection:
        assert connection.call("PING") == ("+", b"PONG")
    with pytest.raises(redis.AuthenticationError):
        connect(HOST, node.ports["resp"]).get("a")
    metadata = MetadataRequest(version=4, topics=[])
    with RawKafka(HOST, node.ports["kafka"], tls) as connection:
        assert connection.call(metadata).brokers
    with RawKafka(HOST, node.ports["kafka"]) as connection, pytest.raises(OSError):
        connection.call(metadata)


@pytest.mark.parametrize(
    ("host", "flags", "error"),
    [
        (HOST, None, "--allow-plaintext requires certificates"),
        (HOST, ["--peer-verify-member-id"], "--allow-plaintext contradicts --peer-verify-member-id"),
        ("0.0.0.0", [], "remove --allow-plaintext, or on a trusted network --allow-anonymous peer"),
    ],
)
def test_settings_that_promise_more_are_rejected(make_cluster, tmp_path, host, flags, error):
    (node,) = make_cluster(1, start=False).nodes
    node.hosts["peer"] = host
    if flags is not None:
        add_certificates(node, Authority(tmp_path))
        node.flags += flags
    assert error in run(*node.command, ALLOW, check=False).stderr


@pytest.mark.long
def test_the_guide(tmp_path):
    def restart_all():
        for node in NODES:
            machines.follow("upgrade", "Rolling restart", example="n1", node=node)

    members = ",".join(f"{node}=10.0.0.{node[1]}:2380" for node in NODES)
    ports = {"etcd": 2379, "kafka": 9092, "resp": 6379, "http": 8080}
    with Machines(tmp_path) as machines:
        for node in NODES:
            settings = {"name": node, "data-dir": tmp_path / node / "data", "cluster": members}
            settings |= {role: f"10.0.0.{node[1]}:{port}" for role, port in ports.items()}
            lines = [f"{name}: {value}\n" for name, value in settings.items()]
            (tmp_path / node / "etc/martlet/martlet.yaml").write_text(
                "".join(lines) + "allow-anonymous: all\n"
            )
            machines.start(node)
        machines.shell("martlet context create prod --endpoints 10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379")
        machines.eventually("martlet kv put color blue")
        machines.follow("secure", "Turn on TLS")
        restart_all()
        machines.eventually("redis-cli -h 10.0.0.2 set color red | grep OK")
        assert "credentials need TLS" in machines.shell("redis-cli -h 10.0.0.2 auth admin secret").stdout
        assert "takes plain text" in machines.shell("martlet doctor", check=False).stdout
        *preparation, status = guide("secure", "Move the clients")
        for step in preparation:
            machines.run_step(step)
        wait_until(lambda: machines.run_step(status), "plain text to be unused", ignore=AssertionError)
        machines.follow("secure", "Require authentication")
        refused = machines.shell("martlet cluster token create", check=False)
        assert refused.returncode != 0 and "--allow-plaintext" in refused.stdout + (refused.stderr or "")
        restart_all()
        assert machines.shell("martlet kv get color --values-only").stdout == "blue\n"
        assert machines.shell("redis-cli -h 10.0.0.2 ping", check=False).returncode != 0
        machines.eventually("(martlet doctor; true) | grep 'open-access  *ok'")
    assert {(step.command, step.input) for step in guide("secure")} <= machines.followed
