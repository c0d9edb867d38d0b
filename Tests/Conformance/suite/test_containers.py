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
from contextlib import ExitStack

import pytest

from harness import MARTLET, ROOT, Process, run, wait_until
from harness.installation import ScratchRoot
from harness.network import Network

DOCKERFILE = (ROOT / "Dockerfile").read_text().replace("\\\n", " ")
FINAL_STAGE = [line.split(maxsplit=1) for line in DOCKERFILE.split("\nFROM ")[-1].splitlines()[1:] if line]
IMAGE = dict(FINAL_STAGE)
MARKER_FOLDER = re.search(r"install -d -m 1777 (\S+)", DOCKERFILE)[1]
SUBNET = "192.0.2"


def tool(name):
    path = f"{sys.prefix}/bin:{sys.prefix}/compose/bin:{os.environ['PATH']}"
    return shutil.which(name, path=path) or pytest.skip(f"{name} is not installed: see `make setup`")


@pytest.fixture(scope="module")
def services():
    done = run(tool("docker-compose"), "--file", ROOT / "compose.yaml", "config", "--format", "json")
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

    def start(self, name, ports, arguments, environment=None):
        """Run the image's entry point as the image's user. Returns the container's network."""
        root = ScratchRoot(self.folder / name)
        root.copy_in(self.hosts, "/etc/hosts")
        for instruction, operands in FINAL_STAGE:
            if instruction == "COPY":
                *flags, source, target = shlex.split(operands)
                if source.endswith("/bin/martlet") or not flags:
                    root.copy_in(MARTLET if flags else ROOT / source, target)
        uid, gid = map(int, IMAGE["USER"].split(":"))
        assert uid != 0 and gid != 0
        root.make_state_directory(IMAGE["VOLUME"], uid, gid)
        root.make_state_directory(MARKER_FOLDER, uid, gid)
        self.roots[name] = root
        command = root.command(json.loads(IMAGE["ENTRYPOINT"]) + arguments, uid, gid, IMAGE["WORKDIR"])
        network = self.attach(name, ports)
        node = Process(network.command(*command), self.folder / f"{name}.log", environment)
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
    networks = {}
    for name, service in services.items():
        assert [volume["target"] for volume in service["volumes"]] == [IMAGE["VOLUME"], MARKER_FOLDER]
        assert {port["host_ip"] for port in service["ports"]} == {"127.0.0.1"}
        ports = [(port["published"], port["target"]) for port in service["ports"]]
        networks[name] = engine.start(name, ports, service["command"], service["environment"])
    for name, service in services.items():
        engine.wait_for(name, networks[name], *service["healthcheck"]["test"][1:])
        assert (engine.roots[name] / f"{MARKER_FOLDER}/started").exists()
    # As with `docker compose exec`, the client sees the server's variables.
    variables = [f"{name}={value}" for name, value in services["n1"]["environment"].items()]
    engine.wait_for("n1", networks["n1"], "env", *variables, MARTLET, "cluster", "status")


def test_compose_cluster_serves_clients_inside_and_outside(services, tmp_path):
    with Engine(tmp_path, [*services, "client"]) as engine:
        engine.start_bridge()
        start_services(engine, services)
        networks = engine.attach("client"), engine.host
        sides = list(zip(networks, *map(documented_addresses, ("etcd", "Kafka", "HTTP")), strict=True))

        for network, etcd, kafka, http in sides:
            for address in http.split(","):
                network.run("curl", "--fail", f"http://{address}/livez")

            def advertised(network=network, etcd=etcd, kafka=kafka):
                members = json.loads(network.etcdctl(etcd, "member", "list", "-w", "json"))["members"]
                urls = {
                    url.removeprefix("http://") for member in members for url in member.get("clientURLs", [])
                }
                brokers = {
                    broker["name"] for broker in json.loads(network.kcat(kafka, "-L", "-J"))["brokers"]
                }
                assert urls >= set(etcd.split(",")) and brokers == set(kafka.split(",")), (urls, brokers)
                return True

            wait_until(advertised, "all nodes to be advertised", ignore=AssertionError)

        engine.host.run(MARTLET, "topic", "create", "orders", "--partitions=3", "--endpoints", sides[1][2])
        for side, (network, etcd, kafka, _) in enumerate(sides):
            network.etcdctl(etcd, "put", f"side-{side}", "ok")
            for partition in range(3):
                network.kcat(kafka, "-P", "-t", "orders", "-p", partition, input=f"{side}-{partition}\n")

        for network, addresses in zip(networks, documented_addresses("Redis"), strict=True):
            for address in addresses.split(","):
                assert network.run("redis-cli", "-u", f"redis://{address}", "ping").stdout == "PONG\n"

        assert engine.nodes["n1"].stop() == 0
        records = [f"{side}-{partition}" for side in range(2) for partition in range(3)]
        for network, etcd, kafka, _ in sides:
            survivors = etcd.split(",", 1)[1]
            assert network.etcdctl(survivors, "get", "--prefix", "side").split() == [
                "side-0",
                "ok",
                "side-1",
                "ok",
            ]
            assert sorted(network.kcat(kafka, "-C", "-t", "orders", "-e").split()) == records
