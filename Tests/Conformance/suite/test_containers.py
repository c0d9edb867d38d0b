"""The Dockerfile and the Compose file, without a container engine.

The image is a scratch root with the files that the Dockerfile copies. Each container is a network
namespace on a bridge, and published ports are NAT rules in the namespace that stands for the host.
"""

import json
import os
import re
import shlex
import shutil
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path

import pytest

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.installation import ScratchRoot
from harness.kube.container import Container
from harness.kube.images import MARTLET_IMAGE, martlet_images
from harness.network import Network

DOCKERFILE = (ROOT / "Dockerfile").read_text().replace("\\\n", " ")
FINAL_STAGE = [line.split(maxsplit=1) for line in DOCKERFILE.split("\nFROM ")[-1].splitlines()[1:] if line]
IMAGE = dict(FINAL_STAGE)
MARKER_FOLDER = re.search(r"install -d -m 1777 (\S+)", DOCKERFILE)[1]
UID, GID = map(int, IMAGE["USER"].split(":"))
NODES = ["n1", "n2", "n3"]
SUBNET = "192.0.2"


def tool(name):
    path = f"{sys.prefix}/bin:{sys.prefix}/compose/bin:{os.environ['PATH']}"
    return shutil.which(name, path=path) or pytest.skip(f"{name} is not installed: see `make setup`")


def compose_services(**variables):
    words = tool("docker-compose"), "--file", ROOT / "compose.yaml", "config", "--format", "json"
    done = run(*words, env=variables)
    assert done.stderr == ""
    return json.loads(done.stdout)["services"]


class Engine(ExitStack):
    """A host with a bridge network, on which containers find each other by name."""

    def __init__(self, folder, names):
        super().__init__()
        self.folder = folder
        self.addresses = {name: f"{SUBNET}.{number}" for number, name in enumerate(names, 2)}
        self.hosts = folder / "hosts"
        entries = {"localhost": "127.0.0.1"} | self.addresses
        self.hosts.write_text("".join(f"{address} {name}\n" for name, address in entries.items()))
        self.host = self.enter_context(Network(folder / "host.log"))
        self.nodes, self.roots = {}, {}

    def start_bridge(self):
        bridge = f"link add hub type bridge\naddress add {SUBNET}.1/24 dev hub\nlink set hub up\n"
        self.host.run("ip", "-batch", "-", input=bridge)
        self.host.run("sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/hub/route_localnet")
        self._nat("POSTROUTING", "-s", "127.0.0.1", "-o", "hub", "-j", "MASQUERADE")

    def _nat(self, *rule):
        self.host.run("iptables", "-w", "-t", "nat", "-A", *rule)

    def attach(self, name, ports=()):
        """Create a container's network. `ports` are pairs of a published port and the container's port."""
        network = self.enter_context(Network(self.folder / f"{name}-network.log"))
        address = self.addresses[name]
        outer = (
            f"link add {name} type veth peer name eth0 netns {network.pid}\nlink set {name} master hub up\n"
        )
        self.host.run("ip", "-batch", "-", input=outer)
        network.run("ip", "-batch", "-", input=f"address add {address}/24 dev eth0\nlink set eth0 up\n")
        network.run("mount", "--bind", self.hosts, "/etc/hosts")
        for published, target in ports:
            match = "-p", "tcp", "-d", "127.0.0.1", "--dport", published
            self._nat("OUTPUT", *match, "-j", "DNAT", "--to", f"{address}:{target}")
        return network

    def volume(self, name):
        path = self.folder / "volumes" / name
        path.mkdir(parents=True, exist_ok=True)
        shutil.chown(path, UID, GID)
        return path

    def run_to_completion(self, service):
        """Run a service that needs the image's shell. It has no network."""
        folder = Path(tempfile.mkdtemp(dir=self.folder))
        mounts = {v["target"]: (self.volume(v["source"]), v.get("read_only")) for v in service["volumes"]}
        command = ["env", f"--chdir={IMAGE['WORKDIR']}", *service["entrypoint"], *service["command"]]
        image, security = martlet_images(folder)[MARTLET_IMAGE], {"readOnlyRootFilesystem": True}
        log = folder / "log"
        with Network(folder / "network.log") as network:
            job = Container(
                folder, image, command, service["environment"], mounts, security, network, "job", log
            )
            wait_until(lambda: job.exit_code is not None, "the service to end")
        assert job.exit_code == 0, log.read_text()

    def martlet(self, name, arguments):
        """The command that runs the image's entry point in a container, as the image's user."""
        return self.roots[name].command(
            json.loads(IMAGE["ENTRYPOINT"]) + arguments, UID, GID, IMAGE["WORKDIR"]
        )

    def start(self, name, ports, arguments, environment=None, volumes=()):
        """Start a container, and return its network."""
        root = ScratchRoot(self.folder / name)
        root.copy_in(self.hosts, "/etc/hosts")
        for instruction, operands in FINAL_STAGE:
            if instruction == "COPY":
                *flags, source, target = shlex.split(operands)
                if source.endswith("/bin/martlet") or not flags:
                    root.copy_in(MARTLET if flags else ROOT / source, target)
        assert UID != 0 and GID != 0
        root.make_state_directory(IMAGE["VOLUME"], UID, GID)
        self.roots[name] = root
        network = self.attach(name, ports)
        for volume in volumes:
            options = f"bind,X-mount.mkdir,{'ro' if volume.get('read_only') else 'rw'}"
            network.run("mount", "-o", options, self.volume(volume["source"]), root / volume["target"])
        node = Process(
            network.command(*self.martlet(name, arguments)), self.folder / f"{name}.log", environment
        )
        self.nodes[name] = self.enter_context(node)
        return network

    def wait_for(self, name, network, *probe):
        def succeeds():
            assert self.nodes[name].poll() is None, self.nodes[name].log
            return network.run(*probe, check=False).returncode == 0

        wait_until(succeeds, f"{name}: {probe}", 120, interval=0.25)


def test_hadolint_accepts_the_dockerfile():
    run(tool("hadolint"), ROOT / "Dockerfile", ROOT / "Packaging/operator.Dockerfile")


def test_image_is_built_with_the_projects_toolchain_and_libraries():
    assert f"FROM swift:{(ROOT / '.swift-version').read_text().strip()}-" in DOCKERFILE
    assert set(run(ROOT / "Tools/libraries", "--list").stdout.split()) <= set(DOCKERFILE.split())


@pytest.mark.parametrize("as_documented", [True, False])
def test_default_command_serves_the_published_ports_that_are_named(tmp_path, as_documented):
    with Engine(tmp_path, ["martlet"]) as engine:
        engine.start_bridge()
        ports = [(port, port) for port in IMAGE["EXPOSE"].split()]
        allowed = re.findall(r"-e (MARTLET_ALLOW_ANONYMOUS)=(\S+)", (ROOT / "docs/install.md").read_text())
        engine.start("martlet", ports, json.loads(IMAGE["CMD"]), dict(allowed) if as_documented else {})
        host = engine.host
        engine.wait_for("martlet", host, "curl", "--fail", "http://127.0.0.1:8080/readyz")
        if not as_documented:
            assert "--allow-anonymous etcd" in host.run(MARTLET, "kv", "get", "k", check=False).stderr
            return
        assert host.etcdctl("127.0.0.1:2379", "put", "hello", "world") == "OK\n"
        host.run(MARTLET, "topic", "create", "orders")
        host.kcat("127.0.0.1:9092", "-P", "-t", "orders", input="first\n")
        assert host.kcat("127.0.0.1:9092", "-C", "-t", "orders", "-e") == "first\n"
        assert host.run("redis-cli", "set", "hello", "world").stdout == "OK\n"
        assert engine.nodes["martlet"].stop() == 0


def documented_addresses(protocol):
    """The addresses for containers and for the host, from the table at the top of the Compose file."""
    return re.search(rf"^# +{protocol} +(\S+) +(\S+)$", (ROOT / "compose.yaml").read_text(), re.M).groups()


def start_services(engine, services):
    engine.start_bridge()
    engine.run_to_completion(services["setup"])
    nodes, networks = {name: services[name] for name in NODES}, {}
    for name, service in nodes.items():
        assert [volume["target"] for volume in service["volumes"]][:2] == [IMAGE["VOLUME"], MARKER_FOLDER]
        assert {port["host_ip"] for port in service["ports"]} == {"127.0.0.1"}
        ports = [(port["published"], port["target"]) for port in service["ports"]]
        networks[name] = engine.start(
            name, ports, service["command"], service["environment"], service["volumes"]
        )
    for name, service in nodes.items():
        engine.wait_for(name, networks[name], *service["healthcheck"]["test"][1:])
        assert (engine.volume(f"{name}-marker") / "started").exists()
    # As with `docker compose exec`, the client sees the server's variables and volumes.
    variables = [f"{name}={value}" for name, value in services["n1"]["environment"].items()]
    for words in (["cluster", "status"], ["topic", "create", "orders", "--partitions=3"]):
        engine.wait_for("n1", networks["n1"], "env", *variables, *engine.martlet("n1", words))


def test_compose_cluster_is_secured_and_serves_clients_inside_and_outside(tmp_path):
    with Engine(tmp_path, [*NODES, "client"]) as engine:
        start_services(engine, compose_services())
        ca = engine.volume("cluster") / "client-ca.pem"
        password = (engine.volume("cluster") / "admin.txt").read_text().strip()
        as_etcd_user = f"--cacert={ca}", f"--user=admin:{password}"
        as_kafka_user = ["-Xsecurity.protocol=SASL_SSL", f"-Xssl.ca.location={ca}", "-Xsasl.username=admin"]
        as_kafka_user += ["-Xsasl.mechanism=SCRAM-SHA-256", f"-Xsasl.password={password}"]
        networks = engine.attach("client"), engine.host
        protocols = "etcd", "Kafka", "Redis", "HTTP", "Console"
        sides = list(zip(networks, *map(documented_addresses, protocols), strict=True))

        for side, (network, etcd, kafka, redis, http, console) in enumerate(sides):
            for address in http.split(","):
                network.run("curl", "--fail", f"http://{address}/livez")
            for address in console.split(","):
                network.run("curl", "--fail", "--cacert", ca, f"https://{address}/")
            for address in redis.split(","):
                get = "redis-cli", "--cacert", ca, "-u"
                assert "NOAUTH" in network.run(*get, f"rediss://{address}", "get", "k").stdout
                assert network.run(*get, f"rediss://admin:{password}@{address}", "ping").stdout == "PONG\n"

            def advertised(network=network, etcd=etcd, kafka=kafka):
                members = json.loads(network.etcdctl(etcd, *as_etcd_user, "member", "list", "-w", "json"))
                urls = {url for member in members["members"] for url in member.get("clientURLs", [])}
                assert urls >= {f"https://{address}" for address in etcd.split(",")}
                brokers = json.loads(network.kcat(kafka, *as_kafka_user, "-L", "-J"))["brokers"]
                assert {broker["name"] for broker in brokers} == set(kafka.split(","))
                return True

            wait_until(advertised, "all nodes to be advertised", ignore=AssertionError)
            anonymous = network.run(
                MARTLET, "kv", "get", "k", "--endpoints", etcd, "--cacert", ca, check=False
            )
            assert anonymous.returncode == 77, anonymous.stderr
            network.etcdctl(etcd, *as_etcd_user, "put", f"side-{side}", "ok")
            for partition in range(3):
                words = "-P", "-t", "orders", "-p", partition
                network.kcat(kafka, *as_kafka_user, *words, input=f"{side}-{partition}\n")

        assert engine.nodes["n1"].stop() == 0
        records = [f"{side}-{partition}" for side in range(2) for partition in range(3)]
        for network, etcd, kafka, *_ in sides:
            keys = network.etcdctl(etcd.split(",", 1)[1], *as_etcd_user, "get", "--prefix", "side")
            assert keys.split() == ["side-0", "ok", "side-1", "ok"]
            assert sorted(network.kcat(kafka, *as_kafka_user, "-C", "-t", "orders", "-e").split()) == records

        files = {file: file.read_bytes() for file in engine.volume("cluster").iterdir()}
        engine.run_to_completion(compose_services(CLUSTER_SECURITY="none")["setup"])
        assert files == {file: file.read_bytes() for file in engine.volume("cluster").iterdir()}


def test_a_compose_cluster_that_was_founded_open_stays_open(tmp_path):
    with Engine(tmp_path, NODES) as engine:
        start_services(engine, compose_services(CLUSTER_SECURITY="none"))
        assert engine.host.etcdctl(documented_addresses("etcd")[1], "put", "hello", "world") == "OK\n"
        # The Compose file of 0.2.0 had no such volume.
        settings = engine.volume("cluster") / "martlet.yaml"
        before = settings.read_text()
        settings.unlink()
        engine.run_to_completion(compose_services()["setup"])
        assert list(settings.parent.iterdir()) == [settings] and settings.read_text() == before
