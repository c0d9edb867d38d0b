"""Cuts the peer connections between chosen nodes, without privileges."""

import os
from contextlib import ExitStack, suppress
from itertools import combinations
from pathlib import Path

from .wan import Link


class PeerNetwork(Link):
    """Puts a proxy before each peer port of a cluster that has not started, and a link between each pair."""

    def __init__(self, cluster):
        super().__init__(0)
        self._cluster = cluster
        self._stack = ExitStack()
        pairs = map(frozenset, combinations(cluster.nodes, 2))
        self._links = {pair: self._stack.enter_context(Link(0)) for pair in pairs}
        peers = [f"{node.name}={cluster.host}:{self.forward(node.ports['peer'])}" for node in cluster.nodes]
        for node in cluster.nodes:
            node.membership = ["--cluster", ",".join(peers)]

    def __exit__(self, *_):
        super().__exit__()
        self._stack.close()

    def between(self, *pair):
        return self._links[frozenset(pair)]

    def _connect(self, client, port):
        with suppress(OSError, KeyError, StopIteration):
            target = next(node for node in self._cluster.nodes if node.ports["peer"] == port)
            return self.between(self._caller(client), target)._connect(client, port)
        return client.close()

    def _caller(self, client):
        ports = [f"{address[1]:04X}" for address in (client.getpeername(), client.getsockname())]
        rows = (line.split() for line in Path("/proc/net/tcp").read_text().splitlines())
        inode = next(row[9] for row in rows if [row[1][-4:], row[2][-4:]] == ports)
        for node in self._cluster.running:
            for descriptor in Path(f"/proc/{node.process.pid}/fd").iterdir():
                with suppress(OSError):
                    if os.readlink(descriptor) == f"socket:[{inode}]":
                        return node
        return None
