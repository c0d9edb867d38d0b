"""A cluster that requires authentication, and its tenants' identities.

Client certificates are optional: each node's usual ports take passwords and tokens, and a second etcd and
Kafka listener take certificates. An `Account` picks the right ones.

    acme = tenants.create_tenant("acme")  # its admin acme/admin, with a password
    bob = tenants.create_user("acme/bob")  # denied everything so far
    acme.cli("acl", "add", "--allow", "bob", "--producer", "--topic", "orders")
    tenants.sync()
    create_topic(acme, "orders")
    produce(bob, "orders", [b"one"])
    tenants.certificate("acme/admin").etcdctl("put", "a", "1")
"""

import ssl
import uuid
from types import SimpleNamespace

import grpc

from ports import free_port

from .cluster import KAFKA_COMMANDS, PASSWORD, USER
from .etcd import EtcdClient, etcd_program
from .kafka import MECHANISM, RawKafka
from .system import run, wait_until


class Account:
    """A login with a password, or with a client certificate.

    It has the client methods of `Cluster`, so it can be passed to `create_topic`, `produce`, `consume` and,
    with a certificate, `APIServer`. A `node` argument is one of the cluster's nodes.
    """

    def __init__(self, cluster, login, password=None, certificate=None):
        self.cluster = cluster
        self.login = login
        self.password = password
        self.client_identity = certificate
        self.ca, self.folder = cluster.ca, cluster.folder

    def __repr__(self):
        return self.login

    def port(self, role, node=None):
        """The etcd or Kafka port that accepts this account."""
        return (node or self.cluster.running[0]).ports[f"{role}-mtls" if self.client_identity else role]

    def address(self, role, node=None):
        return f"{self.cluster.host}:{self.port(role, node)}"

    def _addresses(self, role, node=None):
        return ",".join(self.address(role, each) for each in ([node] if node else self.cluster.running))

    endpoints = property(lambda self: self._addresses("etcd"))
    bootstrap = property(lambda self: self._addresses("kafka"))

    @property
    def nodes(self):
        """The etcd URL of each running node, as `APIServer` reads it."""
        return [SimpleNamespace(url=f"https://{address}") for address in self.endpoints.split(",")]

    def _tls_flags(self):
        identity = self.client_identity
        return [
            "--cacert",
            self.ca.cert,
            *(["--cert", identity.cert, "--key", identity.key] if identity else []),
        ]

    def connection_flags(self, role, node=None):
        """The flags of a `martlet` command. It also needs the environment `env`."""
        login = [] if self.client_identity else ["--user", self.login]
        return ["--endpoints", self._addresses(role, node), *self._tls_flags(), *login, "--timeout", "30"]

    @property
    def env(self):
        return {"MARTLET_PASSWORD": self.password or ""}

    def cli(self, *words, node=None, role=None, **options):
        """Run a `martlet` command. `role` is the port, if the command's name does not tell."""
        is_kafka = words[0] in KAFKA_COMMANDS or words[:2] in (("bench", "stream"), ("cluster", "config"))
        flags = self.connection_flags(role or ("kafka" if is_kafka else "etcd"), node)
        return run(self.cluster.binary, *words, *flags, env=self.env, **options)

    def etcdctl(self, *words, node=None, **options):
        flags = ["--endpoints", f"https://{self.address('etcd', node)}", *self._tls_flags()]
        flags += [] if self.client_identity else ["--user", f"{self.login}:{self.password}"]
        timeouts = ["--dial-timeout=30s", "--command-timeout=30s"]
        return run(etcd_program("etcdctl"), *flags, *timeouts, *words, **options)

    def etcd(self, node=None, keyspace=None):
        """A gRPC client that is logged in. It is closed with the cluster."""
        client = EtcdClient(self.address("etcd", node), self.ca.cert, self.client_identity, keyspace)
        self.cluster._resources.enter_context(client)
        if not self.client_identity:
            wait_until(lambda: client.login(self.login, self.password), "a token", ignore=grpc.RpcError)
        return client

    def ssl_context(self):
        context = ssl.create_default_context(cafile=self.ca.cert)
        if self.client_identity:
            context.load_cert_chain(*self.client_identity)
        return context

    def raw_kafka(self, node=None):
        connection = RawKafka(self.cluster.host, self.port("kafka", node), self.ssl_context())
        self.cluster._resources.enter_context(connection)
        if not self.client_identity:
            connection.login(self.login, self.password)
        return connection

    def kafka_config(self, extra=None):
        """Settings for confluent-kafka."""
        config = self.cluster.kafka_config({"bootstrap.servers": self.bootstrap})
        if identity := self.client_identity:
            config = {name: value for name, value in config.items() if not name.startswith("sasl.")}
            config |= {"security.protocol": "SSL"}
            config |= {"ssl.certificate.location": identity.cert, "ssl.key.location": identity.key}
        else:
            config |= {"sasl.username": self.login, "sasl.password": self.password}
        return config | (extra or {})

    def kafka_python_config(self):
        config = {"bootstrap_servers": self.bootstrap.split(","), "ssl_context": self.ssl_context()}
        if self.client_identity:
            return config | {"security_protocol": "SSL"}
        return config | {
            "security_protocol": "SASL_SSL",
            "sasl_mechanism": MECHANISM,
            "sasl_plain_username": self.login,
            "sasl_plain_password": self.password,
        }

    def java_properties(self, extra=None):
        """Write settings for the Java client and return the file's path."""
        config = {"bootstrap.servers": self.bootstrap}
        if self.client_identity:
            store = self.folder / f"keystore-{uuid.uuid4().hex}.pem"
            store.write_text("".join((self.folder / file).read_text() for file in self.client_identity))
            config |= {"security.protocol": "SSL", "ssl.keystore.type": "PEM", "ssl.keystore.location": store}
        else:
            module = "org.apache.kafka.common.security.scram.ScramLoginModule"
            login = f'username="{self.login}" password="{self.password}"'
            config["sasl.jaas.config"] = f"{module} required {login};"
        return self.cluster.java_properties(config | (extra or {}))


class Tenants:
    """Starts a stopped, secured `cluster` and requires authentication on it.

    `admin` is the cluster admin with a certificate, and `root` is the same user with a password.
    """

    def __init__(self, cluster):
        self.cluster = cluster
        for node in cluster.nodes:
            self.add_certificate_listeners(node)
        cluster.start()
        self.admin = self.certificate(USER)
        self.root = Account(cluster, USER, PASSWORD)
        # A new cluster rejects this until its nodes have agreed on a feature level.
        wait_until(
            lambda: cluster.auth_required or self.admin.cli("cluster", "secure", "--admin", USER),
            "authentication to be required",
            ignore=AssertionError,
        )
        cluster.auth_required = True
        self.sync()

    def add_certificate_listeners(self, node):
        """Call this for a node that is added later, before it starts."""
        for role in ("etcd", "kafka"):
            port = node.ports[f"{role}-mtls"] = free_port()
            address = f"{self.cluster.host}:{port}"
            listener = f"protocol={role},name=mtls,address={address},client-ca-file={self.cluster.ca.cert}"
            node.flags += ["--listener", listener]

    def degrade(self):
        """Kill the last node, and wait until the others no longer list it as a broker."""
        self.cluster.nodes[-1].kill()
        for node in self.cluster.running:
            node.wait_ready()
        self.cluster.wait_for_brokers()
        self.sync()
        return self

    def sync(self):
        """Wait until every running node has applied all completed changes of tenants, users and ACLs."""
        for node in self.cluster.running:
            with EtcdClient(
                self.admin.address("etcd", node), self.admin.ca.cert, self.admin.client_identity
            ) as client:
                call = client.channel.unary_unary("/martlet.v1.Tenants/DescribeSecurity")
                wait_until(
                    lambda call=call: call(b"", timeout=30), f"{node}'s metadata", ignore=grpc.RpcError
                )

    def create_tenant(self, name, *flags):
        """Create a tenant with more `flags` of `tenant create`, and return its admin, NAME/admin."""
        self.admin.cli("tenant", "create", name, "--admin", "admin", *flags)
        return self.create_user(f"{name}/admin")

    def create_user(self, login):
        """Create a user such as acme/alice, with a password of its own."""
        password = f"password-{uuid.uuid4().hex}"
        self.admin.cli("user", "create", login, "--iterations", "4096", input=password + "\n")
        self.sync()
        return Account(self.cluster, login, password)

    def certificate(self, login):
        """Issue a client certificate for a login such as acme/alice. The user need not exist."""
        subject = "/CN=" + login.replace("/", r"\/")
        certificate = self.cluster.ca.issue(f"client-{uuid.uuid4().hex}", subject=subject)
        return Account(self.cluster, login, certificate=certificate)

    def allow(self, login, *flags):
        """Run `acl add --allow` for a login such as acme/alice, with `flags` for resources and operations."""
        tenant, _, user = login.rpartition("/")
        self.admin.cli("acl", "add", "--tenant", tenant or "default", "--allow", user, *flags)
        self.sync()
