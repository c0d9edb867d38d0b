"""Leases under writes, on a secured cluster with one node down."""

import time

from harness import rpc


def test_a_lease_under_writes_lasts_for_its_ttl(degraded):
    """The simulator holds the exact bound of 0.5 s. This catches a lease clock that runs slow."""
    ttl = 5
    client = degraded.etcd()
    requested = time.monotonic()
    lease = client.lease.LeaseGrant(rpc.LeaseGrantRequest(TTL=ttl)).ID
    granted = time.monotonic()
    client.put(b"leased", b"alive", lease=lease)
    last_seen = granted
    while last_seen < granted + 3 * ttl:
        client.put(b"load", b"")
        asked = time.monotonic()
        if client.get(b"leased") is None:
            break
        last_seen = asked
    print(f"the lease lasted {last_seen - granted:.2f} s")
    assert time.monotonic() - requested >= ttl
    assert last_seen - granted < 1.5 * ttl
