"""Clusters of real Martlet processes on loopback, and of etcd for comparisons."""

import atexit
import http.client
import os
import signal
import ssl
import tempfile
from contextlib import ExitStack, closing
from pathlib import Path

import grpc
from kafka.protocol.metadata import MetadataRequest

from ports import free_port, release_port, reserve_port

from .certificates import Authority
from .etcd import EtcdClient, etcd_program, rpc
from .kafka import MECHANISM, RawKafka
from .system import ROOT, Process, run, wait_until

MARTLET = Path(os.environ.get("MARTLET") or ROOT / "bin" / "martlet").absolute()

# The administrator of a secured cluster, on both the etcd and the Kafka port.
USER, PASSWORD = "root", "conformance"
KAFKA_COMMANDS = ("topic", "produce", "consume", "group")


class Node:
    """One server. `binary`, `flags`, `env`, `wrapper`, `data` and `identity` apply at the next start.

    So does `hosts`, which replaces the cluster's host by role.
    """

    def __init__(self, cluster, name, ports=None):
        self.cluster = cluster
        self.name = name
        self.folder = cluster.folder / name
        self.folder.mkdir()
        self.data = self.folder / "data"
        for port in (ports or {}).values():
            wait_until(lambda port=port: reserve_port(port), f"port {port} to be free", 240)
        self.ports = ports or {role: free_port() for role in ("etcd", "kafka", "peer", "http")}
        self.hosts = {}
        self.binary = cluster.binary
        self.flags = list(cluster.flags)
        self.env = {}
        self.wrapper = []
        self.membership = []
        self.identity = cluster.ca.issue(name, cluster.sans) if cluster.secured else None
        self.process = None

    def __repr__(self):
        return self.name

    def _address(self, role):
        return f"{self.hosts.get(role, self.cluster.host)}:{self.ports[role]}"

    etcd = property(lambda self: self._address("etcd"))
    kafka = property(lambda self: self._address("kafka"))
    peer = property(lambda self: self._address("peer"))
    http = property(lambda self: self._address("http"))

    @property
    def url(self):
        return f"{'https' if self.cluster.secured else 'http'}://{self.etcd}"

    @property
    def is_running(self):
        return self.process is not None and self.process.poll() is None

    @property
    def log(self):
        return self.process.log if self.process else ""

    @property
    def command(self):
        if self.cluster.system == "etcd":
            return self._etcd_command()
        words = [*self.wrapper, self.binary, "start", "--name", self.name, "--data-dir", self.data]
        words += ["--etcd", self.etcd, "--kafka", self.kafka, "--http", self.http, "--peer", self.peer]
        if self.identity:
            (cert, key), ca = self.identity, self.cluster.ca.cert
            words += ["--cert-file", cert, "--key-file", key, "--kafka-auth", "password"]
            words += ["--peer-cert-file", cert, "--peer-key-file", key, "--peer-ca-file", ca]
            words += ["--client-ca-file", ca] if self.cluster.client_identity else []
        return words + self.membership + self.flags

    def _etcd_command(self) -> list:
        words = [*self.wrapper, self.binary, "--name", self.name, "--data-dir", self.data]
        words += ["--listen-client-urls", self.url, "--advertise-client-urls", self.url]
        peer = f"http://{self.peer}"
        words += ["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--log-level", "warn"]
        return words + self.membership + self.flags

    def start(self, wait=True):
        assert not self.is_running, f"{self.name} is already running"
        command, env = self.command, self.env
        # Small machines default to one shard, which would leave the hops between shards untested.
        if self.binary == MARTLET and not self.wrapper and not os.path.exists(f"{self.data}/node.json"):
            env = {"MARTLET_SHARDS": os.environ.get("MARTLET_SHARDS", "2")} | env
        self.process = Process(command, self.folder / "log", env, cwd=self.folder)
        if wait:
            self.wait_ready()

    def wait_ready(self):
        def is_ready():
            assert self.is_running, f"{self.name} exited:\n{self.log[-3000:]}"
            return self.get("/readyz")[0] == 200

        wait_until(is_ready, f"{self.name} to be ready", 120, ignore=(OSError, http.client.HTTPException))

    def wait_readable(self, timeout: float = 120) -> None:
        """Wait until the plaintext etcd port answers a linearizable read, or asks for a login."""

        def answers() -> bool:
            assert self.is_running, f"{self.name} exited:\n{self.log[-3000:]}"
            with EtcdClient(self.etcd, timeout=2) as client:
                try:
                    client.get(b"\0")
                except grpc.RpcError as error:
                    if "user name is empty" not in (error.details() or ""):
                        raise
            return True

        wait_until(answers, f"{self.name} to answer a read", timeout, ignore=grpc.RpcError)

    def stop(self, how=signal.SIGTERM):
        return self.process.stop(how) if self.process else None

    def kill(self):
        self.stop(signal.SIGKILL)

    def restart(self):
        self.stop()
        self.start()

    def get(self, path):
        """Return the status and body of a GET on the plain HTTP port."""
        with closing(http.client.HTTPConnection(self.http, timeout=30)) as connection:
            connection.request("GET", path)
            response = connection.getresponse()
            return response.status, response.read().decode()

    def metric(self, sample):
        """The value of a sample, named with its labels as on the metrics page."""
        samples = dict(line.rsplit(" ", 1) for line in self.get("/metrics")[1].splitlines() if line)
        return float(samples[sample])


class Cluster:
    """Nodes n1 to n`size`.

    `secured` turns on TLS on every port, etcd authentication and SCRAM. `dns_only` leaves the IP address
    out of the certificates. With `client_certs`, the etcd port requires a certificate, whose CN is the user.
    `ports` fixes the ports, by node name and role. Without a `folder`, the cluster has a temporary one.
    `system="etcd"` runs etcd instead of Martlet; start it with `boot`.
    """

    node_class = Node

    def __init__(
        self,
        folder=None,
        size=3,
        secured=False,
        dns_only=True,
        client_certs=False,
        flags=(),
        binary=MARTLET,
        ports=None,
        system="martlet",
    ):
        self._resources = ExitStack()
        if folder is None:
            folder = self._resources.enter_context(tempfile.TemporaryDirectory(prefix=f"{system}-"))
            atexit.register(self.close)
            self._resources.callback(atexit.unregister, self.close)
        self.folder = Path(folder)
        self.system = system
        self.secured = secured
        self.flags = list(flags)
        self.binary = etcd_program("etcd") if system == "etcd" else binary
        self.host = "localhost" if secured else "127.0.0.1"
        self.sans = "DNS:localhost" if dns_only else "DNS:localhost,IP:127.0.0.1,IP:::1"
        self.ca = Authority(self.folder) if secured else None
        self.client_identity = self.ca.issue(USER) if client_certs else None
        self.auth_enabled = False
        self.auth_required = False
        self.nodes = []
        for number in range(1, size + 1):
            self.nodes.append(self.node_class(self, f"n{number}", ports and ports[f"n{number}"]))
        for node in self.nodes:
            node.membership = self._member_flags(self.nodes)

    def _member_flags(self, nodes: list[Node]) -> list[str]:
        flag, scheme = ("--initial-cluster", "http://") if self.system == "etcd" else ("--cluster", "")
        return [flag, ",".join(f"{node.name}={scheme}{node.peer}" for node in nodes)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self) -> None:
        for node in self.nodes:
            node.kill()
            for port in node.ports.values():
                release_port(port)
        self._resources.close()

    @property
    def running(self):
        return [node for node in self.nodes if node.is_running]

    @property
    def endpoints(self):
        return ",".join(node.etcd for node in self.running)

    @property
    def etcd_addresses(self) -> list[str]:
        """Of all nodes, running or not."""
        return [node.etcd for node in self.nodes]

    @property
    def bootstrap(self):
        return ",".join(node.kafka for node in self.running)

    def start(self):
        """Start every stopped node and wait until all serve both protocols."""
        for node in self.nodes:
            if not node.is_running:
                node.start(wait=False)
        for node in self.nodes:
            node.wait_ready()
        if self.secured and not self.auth_enabled:
            self._enable_auth()
        self.wait_for_brokers()
        return self

    def boot(self, timeout: float = 120) -> "Cluster":
        """Like `start`, but wait only for the default keyspace."""
        for node in self.nodes:
            if not node.is_running:
                node.start(wait=False)
        self.wait_readable(self.nodes, timeout)
        return self

    def wait_readable(self, nodes: list[Node], timeout: float = 120) -> None:
        for node in nodes:
            node.wait_readable(timeout)

    def wait_for_brokers(self):
        """Wait until every running node lists exactly the running nodes as brokers."""
        wait_until(
            lambda: all(set(self.brokers(node).values()) == set(self.running) for node in self.running),
            "the broker list to match the running nodes",
            ignore=OSError,
            interval=0.25,
        )

    def _enable_auth(self):
        # A new cluster rejects these until its nodes have agreed on a feature level.
        def apply(tool, *words, **options):
            def attempt():
                done = tool(*words, check=False, **options)
                assert done.returncode == 0 or "already" in done.stderr, done.stderr
                return True

            wait_until(attempt, " ".join(words), ignore=AssertionError)

        apply(self.cli, "user", "create", USER, "--iterations", "4096", input=PASSWORD + "\n")
        apply(self.etcdctl, "user", "add", f"{USER}:{PASSWORD}")
        apply(self.etcdctl, "user", "grant-role", USER, "root")
        self.auth_enabled = True
        apply(self.etcdctl, "auth", "enable")

    def new_node(self):
        """A stopped node that joins this cluster when it is started. Add its `peer` as a member first."""
        node = self.node_class(self, f"n{len(self.nodes) + 1}")
        node.membership = self._join_flags(node)
        self.nodes.append(node)
        return node

    def _join_flags(self, new: Node) -> list[str]:
        if self.system == "etcd":
            return [*self._member_flags([*self.running, new]), "--initial-cluster-state", "existing"]
        return ["--join", ",".join(node.url for node in self.running)]

    def join(self):
        """Add a voting member and start it."""
        node = self.new_node()
        wait_until(lambda: self.cli("cluster", "add", node.peer), "cluster add", ignore=AssertionError)
        node.start()
        return node

    def replace(self, old, *flags, new=None, timeout=240):
        """Run `martlet cluster replace`, then kill the old node at once. Returns the new node."""
        new = new or self.new_node()
        new.membership = self._join_flags(new)
        command = self.cli_command("cluster", "replace", old.name, new.peer, *flags)
        with Process(command, new.folder / "replace.log", {"MARTLET_PASSWORD": PASSWORD}) as cli:
            wait_until(
                lambda: "added learner" in cli.log or cli.poll() is not None, "the learner to be added"
            )
            assert cli.poll() is None, cli.log
            new.start(wait=False)
            cli.finish(timeout)
        old.kill()
        new.wait_ready()
        return new

    def leader(self, timeout=60):
        """The node that leads the default keyspace."""

        def leads(node):
            with self.etcd(node) as client:
                status = client.maintenance.Status(rpc.StatusRequest())
            return status.leader == status.header.member_id

        return wait_until(lambda: next(filter(leads, self.running), None), "a leader", timeout, grpc.RpcError)

    def brokers(self, node=None):
        """The nodes in a Metadata response, by broker ID."""
        with self.raw_kafka(node) as connection:
            listed = connection.call(MetadataRequest(version=4, topics=[])).brokers
        by_port = {node.ports["kafka"]: node for node in self.nodes}
        return {broker.node_id: by_port[broker.port] for broker in listed if broker.port in by_port}

    def _etcd_tls_flags(self):
        flags = ["--cacert", self.ca.cert] if self.secured else []
        if self.client_identity:
            flags += ["--cert", self.client_identity.cert, "--key", self.client_identity.key]
        return flags

    def cli_command(self, *words, node=None, login=True):
        if words[0] in KAFKA_COMMANDS or words[:2] in (("bench", "stream"), ("cluster", "config")):
            flags = ["--endpoints", node.kafka if node else self.bootstrap]
            flags += ["--cacert", self.ca.cert] if self.secured else []
            needs_user = self.secured
        else:
            flags = ["--endpoints", node.etcd if node else self.endpoints, *self._etcd_tls_flags()]
            needs_user = self.auth_enabled and not self.client_identity
        flags += ["--user", USER] if login and needs_user else []
        flags += [] if "--timeout" in words else ["--timeout", "30"]
        return [self.binary, *words, *flags]

    def cli(self, *words, node=None, login=True, **options):
        """Run a `martlet` client command with endpoints and credentials added. Options are those of `run`."""
        command = self.cli_command(*words, node=node, login=login)
        return run(*command, env={"MARTLET_PASSWORD": PASSWORD}, **options)

    def etcdctl(self, *words, node=None, login=True, **options):
        flags = ["--endpoints", (node or self.running[0]).url, "--dial-timeout=30s", "--command-timeout=30s"]
        if login and self.auth_enabled and not self.client_identity:
            flags += ["--user", f"{USER}:{PASSWORD}"]
        return run(etcd_program("etcdctl"), *flags, *self._etcd_tls_flags(), *words, **options)

    def etcd(self, node=None, keyspace=None, login=True):
        """A gRPC client. It logs in to the default keyspace only: other keyspaces have their own users."""
        ca = self.ca and self.ca.cert
        client = EtcdClient((node or self.running[0]).etcd, ca, self.client_identity, keyspace)
        self._resources.enter_context(client)
        if login and self.auth_enabled and not keyspace and not self.client_identity:
            wait_until(lambda: client.login(USER, PASSWORD), "an etcd token", ignore=grpc.RpcError)
        return client

    def ssl_context(self):
        if not self.secured:
            return None
        context = ssl.create_default_context(cafile=self.ca.cert)
        if self.client_identity:
            context.load_cert_chain(*self.client_identity)
        return context

    def raw_kafka(self, node=None, login=True):
        connection = RawKafka(self.host, (node or self.running[0]).ports["kafka"], self.ssl_context())
        self._resources.enter_context(connection)
        if login and self.secured:
            connection.login(USER, PASSWORD)
        return connection

    def kafka_config(self, extra=None):
        """Settings for confluent-kafka."""
        config = {
            "bootstrap.servers": self.bootstrap,
            "enable.metrics.push": False,
            "reconnect.backoff.max.ms": 1000,
            "log_level": 2,
        }
        if self.secured:
            config |= {
                "security.protocol": "SASL_SSL",
                "ssl.ca.location": self.ca.cert,
                "sasl.mechanism": MECHANISM,
                "sasl.username": USER,
                "sasl.password": PASSWORD,
            }
        return config | (extra or {})

    def kafka_python_config(self):
        config = {"bootstrap_servers": self.bootstrap.split(",")}
        if self.secured:
            config |= {
                "security_protocol": "SASL_SSL",
                "ssl_cafile": self.ca.cert,
                "sasl_mechanism": MECHANISM,
                "sasl_plain_username": USER,
                "sasl_plain_password": PASSWORD,
            }
        return config

    def java_properties(self, extra=None):
        """Write settings for the Java client and return the file's path."""
        config = {"bootstrap.servers": self.bootstrap, "enable.metrics.push": "false"}
        if self.secured:
            module = "org.apache.kafka.common.security.scram.ScramLoginModule"
            config |= {
                "security.protocol": "SASL_SSL",
                "ssl.truststore.type": "PEM",
                "ssl.truststore.location": self.ca.cert,
                "sasl.mechanism": MECHANISM,
                "sasl.jaas.config": f'{module} required username="{USER}" password="{PASSWORD}";',
            }
        path = self.folder / f"client-{len(list(self.folder.glob('*.properties')))}.properties"
        path.write_text("".join(f"{name}={value}\n" for name, value in (config | (extra or {})).items()))
        return path
