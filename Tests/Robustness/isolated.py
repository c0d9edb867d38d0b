"""Three nodes, each on a host of its own (a network namespace) and on a disk of its own."""

import time
from pathlib import Path

import etcd3.etcdrpc as rpc
import grpc

from disks import Disk
from harness import Cluster, Node
from isolation import Host
from shim import Shim

PORTS = {"etcd": 2379, "peer": 2380, "kafka": 9092, "http": 8080}

# How a node ends that finds its storage broken: by itself, and it says so.
ORDERLY_EXIT = 1


class IsolatedNode(Node):
    def __init__(self, cluster, name, _ports):
        super().__init__(cluster, name)
        self.host = Host(name, len(cluster.nodes) + 1)
        self.disk = Disk(self.folder, spare_mebibytes=2 if name in cluster.undersized else None)
        self.shim = Shim(cluster.library, self.folder / "faults") if cluster.library else None
        self.env = self.shim.environment if self.shim else {}
        self.data = self.folder / "disk" / "data"
        self.hosts, self.ports = dict.fromkeys(PORTS, self.host.address), PORTS
        # A process of its own, not a child of nsenter: signals go to the node.
        self.wrapper = self.host.prefix
        self.stops = []

    @property
    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def stop(self, *how):
        super().stop(*how)
        self.process = None

    @property
    def is_frozen(self):
        state = Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(")")[2].split()[0]
        return state == "T"

    def has_stopped(self):
        """Whether it has ended by itself; its exit code is kept."""
        if self.process is None or self.process.poll() is None:
            return False
        self.stops.append(self.process.returncode)
        self.process = None
        return True


class IsolatedCluster(Cluster):
    node_class = IsolatedNode

    def __init__(self, system, library=None, undersized=(), flags=()):
        self.library = library
        self.undersized = undersized
        super().__init__(system=system, flags=flags)

    def close(self):
        for node in self.nodes:
            node.kill()
        for node in self.nodes:
            node.disk.remove()
            node.host.remove()
        super().close()

    def others(self, node):
        return [other for other in self.nodes if other is not node]

    def leader(self, seconds=20):
        """As in Cluster, but a node that does not answer holds nobody up for long."""
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            for node in self.nodes:
                if node.is_running and self._leads(node):
                    return node
            time.sleep(0.05)
        raise RuntimeError(f"no leader within {seconds} s")

    def follower(self, chance):
        return chance.choice(self.others(self.leader()))

    @staticmethod
    def _leads(node):
        try:
            with grpc.insecure_channel(node.etcd) as channel:
                answer = rpc.MaintenanceStub(channel).Status(rpc.StatusRequest(), timeout=0.5)
            return answer.leader != 0 and answer.leader == answer.header.member_id
        except grpc.RpcError:
            return False
