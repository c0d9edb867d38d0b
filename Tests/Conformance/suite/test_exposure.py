"""Without a login, no listener serves another host or another site's page, unless the operator names it."""

import http.client
import json
import socket
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager

import pytest

from harness import MARTLET, Process, free_port, wait_until
from harness.network import Network

NODE = "192.0.2.1"
PORTS = {"etcd": 2379, "kafka": 9092, "http": 8080, "resp": 6379, "xds": 18000}
LISTENERS = [f"--{service}={NODE}:{port}" for service, port in PORTS.items()]
CURL = "curl", "--silent", "--include", "--max-time", "30"
DOCTOR = MARTLET, "doctor", f"--endpoints={NODE}:2379", "--timeout=30"
PUT = '{"key": "aw==", "value": "dg=="}'
SEND = """
import socket, sys
with socket.create_connection((sys.argv[1], 6379), 30) as connection:
    connection.sendall(sys.stdin.buffer.read() + b"QUIT\\r\\n")
    print(connection.makefile().read())
"""
DISCOVER = """
import grpc, sys, time
kind = b"type.googleapis.com/envoy.config.cluster.v3.Cluster"
request = bytes([0x12, 3, 0x0A, 1, ord("n"), 0x22, len(kind)]) + kind  # A node's ID and a type.
method = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources"
def requests():  # The stream stays open, as Envoy's does.
    yield request
    time.sleep(30)
try:
    next(grpc.insecure_channel(sys.argv[1]).stream_stream(method)(requests(), timeout=30))
    print("succeeded")
except grpc.RpcError as error:
    print(error.details())
"""
# Prints the ports that serve connections, before and after its input ends; it never reconnects.
HOLD = """
import http.client, socket, struct, sys
etcd, web = (http.client.HTTPConnection(sys.argv[1], port, timeout=30) for port in (2379, 8080))
kafka, resp = (socket.create_connection((sys.argv[1], port), 30) for port in (9092, 6379))
def ask(connection, *request):
    connection.request(*request)
    connection.auto_open = False
    response = connection.getresponse()
    response.read()
    return response.status == 200
def metadata():
    kafka.sendall(struct.pack(">ihhihi", 14, 3, 1, 1, 0, 0))
    return kafka.recv(65536) != b""
def echo():
    resp.sendall(b"ECHO served\\r\\n")
    return b"served\\r" in resp.recv(65536)
def is_served(probe):
    try:
        return probe()
    except (OSError, http.client.HTTPException):
        return False
probes = {
    "etcd": lambda: ask(etcd, "POST", "/v3/kv/range", '{"key": "aw=="}'),
    "http": lambda: ask(web, "GET", "/api/v1/topics"),
    "kafka": metadata,
    "resp": echo,
}
for moment in ("before", "after"):
    print(moment + ":", " ".join(port for port, probe in probes.items() if is_served(probe)), flush=True)
    sys.stdin.read()
"""


class Hosts(ExitStack):
    """The node's host and one other, joined by a link."""

    def __init__(self, folder):
        super().__init__()
        self.folder = folder
        self.own, self.other = (self.enter_context(Network(folder / f"{n}.log")) for n in ("own", "other"))
        self.own.run(*f"ip link add eth0 type veth peer name eth0 netns {self.other.pid}".split())
        for host, address in ((self.own, NODE), (self.other, "192.0.2.2")):
            host.run("sh", "-ec", f"ip address add {address}/24 dev eth0; ip link set eth0 up")

    def command(self, *flags):
        return self.own.command(MARTLET, "start", f"--data-dir={self.folder}/data", *flags)

    @contextmanager
    def node(self, *flags):
        with Process(self.command(*flags), self.folder / "node.log") as node:

            def is_ready():
                assert node.poll() is None, node.log
                return not self.other.run(*CURL, "--fail", f"{NODE}:2379/readyz", check=False).returncode

            wait_until(is_ready, "the node", 120)
            yield node


@pytest.fixture
def hosts(tmp_path):
    with Hosts(tmp_path) as pair:
        yield pair


def martlet(host, service, *words, **options):
    return host.run(MARTLET, *words, f"--endpoints={NODE}:{PORTS[service]}", "--timeout=30", **options)


def requests(host):
    """Each way into a node: its port, the answer, and what that contains on success."""

    def cli(service, *words):
        done = martlet(host, service, *words, check=False)
        return done.stderr if done.returncode else "succeeded"

    def curl(service, path, *flags):
        return host.run(*CURL, *flags, f"{NODE}:{PORTS[service]}/{path}", check=False).stdout

    def redis(command):
        return host.run(sys.executable, "-c", SEND, NODE, input=command + "\r\n").stdout

    yield "etcd", cli("etcd", "kv", "put", "k", "v"), "succeeded"
    yield "etcd", cli("etcd", "keyspace", "list"), "succeeded"
    yield "etcd", curl("etcd", "v3/kv/put", "--data", PUT), '"revision"'
    yield "kafka", cli("kafka", "topic", "list"), "succeeded"
    yield "http", curl("http", "api/v1/topics"), '"items"'
    yield "http", curl("http", "subjects"), "[]"
    yield "resp", redis("ECHO served"), "served\n"
    yield "resp", redis("HELLO 2"), "proto"
    yield "xds", host.run(sys.executable, "-c", DISCOVER, f"{NODE}:{PORTS['xds']}").stdout, "succeeded"


def served(host):
    """The ports that serve the host. Every request to the others must fail with the way out."""
    outcomes = {service: set() for service in PORTS}
    for service, answer, success in requests(host):
        is_refused = f"--allow-anonymous {service}" in answer
        assert is_refused != (success in answer), answer
        outcomes[service].add(is_refused)
    assert all(len(outcome) == 1 for outcome in outcomes.values()), outcomes
    return {service for service, outcome in outcomes.items() if outcome == {False}}


@pytest.mark.long
def test_another_host_is_served_only_after_a_login(hosts):
    with hosts.node("--dev", *LISTENERS):
        martlet(hosts.own, "kafka", "topic", "create", "payroll")
        assert served(hosts.own) == set(PORTS)
        assert served(hosts.other) == set()
        assert "accepts anonymous" not in hosts.own.run(*DOCTOR, check=False).stdout
        for port in (2379, 8080):
            metrics = *CURL, "--fail", f"{NODE}:{port}/metrics"
            wait_until(lambda metrics=metrics: "payroll" in hosts.own.run(*metrics).stdout, "named metrics")
            assert "payroll" not in hosts.other.run(*metrics).stdout

        login = {"env": {"MARTLET_PASSWORD": "secret"}}
        martlet(hosts.own, "etcd", "user", "create", "root", input="secret\n")
        martlet(hosts.own, "etcd", "cluster", "secure", "--admin=root", "--user=root", "--yes", **login)
        martlet(hosts.other, "etcd", "kv", "put", "k", "v", "--user=root", **login)
        assert "payroll" in martlet(hosts.other, "kafka", "topic", "list", "--user=root", **login).stdout
        martlet(hosts.other, "etcd", "cluster", "secure", "--disable", "--user=root", **login)
        assert served(hosts.other) == set()


@pytest.mark.parametrize("named", [{"etcd", "resp"}, {"kafka", "http", "xds"}], ids=["some", "the-others"])
def test_only_the_named_ports_serve_another_host(hosts, named):
    with hosts.node("--dev", *LISTENERS, "--allow-anonymous", ",".join(named)):
        assert served(hosts.other) == named
        assert "accepts anonymous" in hosts.own.run(*DOCTOR, check=False).stdout


def test_etcds_authentication_opens_only_its_own_keyspace_while_it_is_on(hosts):
    with hosts.node("--dev", *LISTENERS):
        martlet(hosts.own, "etcd", "keyspace", "create", "open")
        for words in ("user add root:secret", "user grant-role root root", "auth enable"):
            hosts.own.etcdctl(f"{NODE}:2379", *words.split())
        assert hosts.other.etcdctl(f"{NODE}:2379", "--user=root:secret", "put", "k", "v") == "OK\n"
        assert martlet(hosts.other, "etcd", "kv", "get", "k", check=False).returncode == 77
        refused = martlet(hosts.other, "etcd", "kv", "get", "k", "--keyspace=open", check=False)
        assert "--allow-anonymous etcd" in refused.stderr

        def as_root(*words):
            hosts.own.etcdctl(f"{NODE}:2379", "--user=root:secret", *words)

        watch = MARTLET, "kv", "watch", "k", f"--endpoints={NODE}:2379", "--user=root", "--timeout=30"
        login = {"MARTLET_PASSWORD": "secret"}
        with Process(hosts.other.command(*watch), hosts.folder / "watch.log", login) as watcher:
            wait_until(lambda: as_root("put", "k", "before") or "before" in watcher.log, "an event")
            as_root("auth", "disable")
            hosts.own.etcdctl(f"{NODE}:2379", "put", "k", "afterwards")
            wait_until(lambda: watcher.poll() is not None or "afterwards" in watcher.log, "the watch to end")
            assert "afterwards" not in watcher.log


def test_etcds_flags_keep_their_meaning(hosts):
    urls = f"--listen-client-urls=http://{NODE}:2379", f"--listen-peer-urls=http://{NODE}:2380"
    with hosts.node(*urls, *LISTENERS[1:], "--admin-api=anonymous"):
        assert served(hosts.other) == {"etcd"}


def as_of_an_earlier_release(hosts):
    """Remove the field of node.json that earlier releases do not write, and return the file."""
    file = hosts.folder / "data/node.json"
    file.write_text(json.dumps({k: v for k, v in json.loads(file.read_text()).items() if k != "anonymous"}))
    return file


@pytest.mark.long
def test_an_upgraded_directory_stays_open_until_the_setting_is_given(hosts):
    flags = "--name=n1", f"--cluster=n1={NODE}:2380", "--admin-api=anonymous", *LISTENERS
    assert "--allow-anonymous peer" in hosts.own.run(*hosts.command(*flags), check=False).stderr
    with hosts.node(*flags, "--allow-anonymous=all"):
        pass
    assert "--allow-anonymous peer" in hosts.own.run(*hosts.command(*flags), check=False).stderr

    file = as_of_an_earlier_release(hosts)
    # An earlier release recorded no other address, so the others may have been local until now.
    kept = ("etcd", "kafka")
    for further, expected in (([], kept), ([], kept), (["--allow-anonymous=peer"], ())):
        with hosts.node(*flags, *further):
            assert served(hosts.other) == set(expected)

    # Securing the cluster closes the inherited ports for good, except the one that no login guards.
    as_of_an_earlier_release(hosts)
    login = {"env": {"MARTLET_PASSWORD": "secret"}}
    hold = hosts.other.command(sys.executable, "-c", HOLD, NODE)
    with hosts.node(*flags), Process(hold, hosts.folder / "held.log", stdin=subprocess.PIPE) as held:
        wait_until(lambda: "before: etcd kafka\n" in held.log, "the connections")
        martlet(hosts.other, "etcd", "user", "create", "root", input="secret\n")
        martlet(hosts.other, "etcd", "cluster", "secure", "--admin=root", "--user=root", "--yes", **login)
        wait_until(lambda: json.loads(file.read_text())["anonymous"] == "peer", "the ports to close")
        martlet(hosts.other, "etcd", "cluster", "secure", "--disable", "--user=root", **login)
        assert served(hosts.other) == set()
        held.stdin.close()
        assert held.finish().endswith("after: \n")


def test_an_upgrade_opens_no_address_that_it_adds(hosts):
    def cluster(host):
        return "--name=n1", f"--cluster=n1={host}:2380", "--admin-api=anonymous"

    with hosts.node(*cluster("127.0.0.1"), LISTENERS[0], "--allow-anonymous=etcd"):
        pass
    as_of_an_earlier_release(hosts)
    refused = hosts.own.run(*hosts.command(*cluster(NODE), LISTENERS[0]), check=False, timeout=30)
    assert "--allow-anonymous peer" in refused.stderr
    for _ in range(2):
        with hosts.node(*cluster("127.0.0.1"), *LISTENERS):
            assert served(hosts.other) == {"etcd"}


@pytest.fixture(scope="module")
def local(make_module_cluster):
    cluster = make_module_cluster(1, start=False)
    [node] = cluster.nodes
    node.ports["resp"] = free_port()
    node.flags += ["--resp", f"127.0.0.1:{node.ports['resp']}", "--admin-api", "anonymous"]
    return cluster.start()


def status(node, service, line, headers):
    method, path = line.split()
    with closing(http.client.HTTPConnection("127.0.0.1", node.ports[service], timeout=30)) as connection:
        connection.request(method, path, PUT if method == "POST" else None, headers)
        response = connection.getresponse()
        assert not response.getheader("Access-Control-Allow-Origin")
        return response.status


ROUTES = [("etcd", "POST /v3/kv/put"), ("http", "GET /api/v1/topics"), ("http", "GET /subjects")]
ROUTES += [(port, f"GET /{path}") for port in ("etcd", "http") for path in ("metrics", "version", "health")]
ROUTES += [(port, "GET /.well-known/martlet") for port in ("etcd", "kafka", "http", "resp")]


@pytest.mark.parametrize(("service", "line"), ROUTES)
def test_a_foreign_page_is_rejected(local, service, line):
    [node] = local.nodes
    own = f"http://127.0.0.1:{node.ports[service]}"
    revision = local.etcd().put(b"k", b"mine").header.revision
    for marks in ({"Origin": "https://site.test"}, {"Origin": "null"}, {"Sec-Fetch-Site": "cross-site"}):
        assert status(node, service, line, marks) == 403, marks
    rebound = [{"Origin": "http://site.test"}, {"Sec-Fetch-Site": "same-origin"}]
    if line.startswith("GET"):
        rebound += [{"User-Agent": "Mozilla/5.0 Gecko/20100101"}, {"Accept-Language": ""}]
    for marks in rebound:
        assert status(node, service, line, {"Host": "site.test"} | marks) == 421, marks
    assert local.etcd().put(b"k", b"mine").header.revision == revision + 1

    assert status(node, service, line, {"Origin": own, "Sec-Fetch-Site": "same-origin"}) == 200
    is_admin_api = "api/" in line or "subjects" in line
    assert status(node, service, line, {"Host": "balancer.test"}) == (421 if is_admin_api else 200)


@pytest.mark.parametrize("line", ["POST /", "GET /k", "DEL /k", "DEL' /k'"])
def test_the_cache_runs_nothing_that_comes_as_http(local, line):
    def send(text):
        with socket.create_connection(("127.0.0.1", local.nodes[0].ports["resp"]), 30) as connection:
            connection.sendall(text.encode())
            return connection.makefile().read()

    wait_until(lambda: send("SET /k mine\r\nQUIT\r\n") == "+OK\n+OK\n", "the cache")
    assert "mine" not in send(f"{line} HTTP/1.1\r\nHost: site.test\r\n\r\nSET /k theirs\r\nQUIT\r\n")
    assert "mine" in send("GET /k\r\nQUIT\r\n")
