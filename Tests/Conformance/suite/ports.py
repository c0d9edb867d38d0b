"""Loopback ports for the servers of tests."""

import json
import random
import socket
from pathlib import Path

# Below Linux's ephemeral range, so an outgoing connection cannot take the port of a stopped node.
PORTS = range(10000, 20000)
# Stored data directories name their ports, so no other test may be holding one.
FIXTURE_PORTS = {
    port
    for manifest in Path(__file__).parent.glob("released/*/nodes-*.json")
    for ports in json.loads(manifest.read_text())["ports"].values()
    for port in ports.values()
}
_reservations: dict[int, socket.socket] = {}


def reserve_port(port: int) -> bool:
    """Claim an unused port until `release_port` or exit. An abstract socket is the inter-process lock."""
    lock = socket.socket(socket.AF_UNIX)
    try:
        lock.bind(f"\0martlet-test-port-{port}")
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind(("127.0.0.1", port))
    except OSError:
        lock.close()
        return False
    _reservations[port] = lock
    return True


def release_port(port: int) -> None:
    if lock := _reservations.pop(port, None):
        lock.close()


def free_port() -> int:
    for _ in PORTS:
        port = random.SystemRandom().choice(PORTS)
        if port not in FIXTURE_PORTS and reserve_port(port):
            return port
    raise RuntimeError(f"no free port in {PORTS}")


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"
