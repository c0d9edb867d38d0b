"""A node behind NAT: clients reach it by an address that it does not listen on, and is told of."""

import json
import socket
import threading

import etcd3.etcdrpc as rpc
import grpc
from harness import free_port
from harness.scenarios import new_cluster
from kcat import kcat


class Forwarding:
    """What NAT or a container's published port does; counts who came that way."""

    def __init__(self, target):
        self.target = target
        self.connections = 0
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near, _ = self.listener.accept()
            self.connections += 1
            far = socket.create_connection(self.target)
            for ends in ((near, far), (far, near)):
                threading.Thread(target=self.pass_on, args=ends, daemon=True).start()

    def pass_on(self, source, sink):
        try:
            while piece := source.recv(65536):
                sink.sendall(piece)
            sink.shutdown(socket.SHUT_WR)
        except OSError:
            pass  # The other direction has ended it.


def compare(checks, _system):
    cluster = new_cluster("martlet")
    node = cluster.nodes[0]
    etcd, kafka = (Forwarding(("127.0.0.2", free_port())) for _ in range(2))
    node.hosts["kafka"], node.ports["kafka"] = "0.0.0.0", kafka.target[1]
    node.flags += ["--kafka-advertised", kafka.address, "--etcd-advertised", etcd.address]
    with cluster.boot():
        # By the address behind the NAT, as a machine there would begin; the rest goes as told.
        first = "127.0.0.2:%d" % kafka.target[1]
        code, _, err = kcat(first, "-P", "-t", "parcels", stdin=b"one\ntwo\n")
        checks.equal("advertised: records are produced", (code, err), (0, ""))
        code, out, err = kcat(first, "-C", "-t", "parcels", "-e", "-q", "-o", "beginning")
        checks.equal("advertised: records are consumed", (code, out), (0, "one\ntwo\n"))
        checks.check("advertised: both went by the advertised address", kafka.connections >= 2,
                     kafka.connections)
        code, out, err = kcat(first, "-L", "-J")
        brokers = [one["name"] for one in json.loads(out)["brokers"]] if code == 0 else err
        checks.equal("advertised: brokers are listed by it", brokers, [kafka.address])
        with grpc.insecure_channel(node.etcd) as channel:
            members = rpc.ClusterStub(channel).MemberList(rpc.MemberListRequest(), timeout=10)
        checks.equal("advertised: etcd's clients are told theirs",
                     [list(one.clientURLs) for one in members.members], [[f"http://{etcd.address}"]])
