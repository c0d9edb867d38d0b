"""Measures how fast a mirror copies a backlog, on loopback and with both clusters 80 ms away.

Each cluster is one node. `make bench WHAT=data` runs it with the suite's harness.
"""

import argparse
import os
import tempfile
import time
from pathlib import Path

from confluent_kafka import Producer

from harness import MARTLET, Cluster, Process, create_topic, free_port, rpc, run
from harness.wan import Link


def start(cluster: Cluster, link: Link) -> dict[str, list[str]]:
    """Returns the Kafka and the etcd address, both near and behind the link."""
    node, inner = cluster.nodes[0], free_port()
    far = [f"127.0.0.1:{link.forward(port)}" for port in (inner, node.ports["etcd"])]
    node.flags += ["--listener", f"protocol=kafka,name=wan,address=127.0.0.1:{inner},advertise={far[0]}"]
    cluster.start()
    return {"near": [node.kafka, node.etcd], "far": far}


def fill(cluster: Cluster, topic: str, mebibytes: int) -> None:
    create_topic(cluster, topic, 4)
    producer, value = Producer(cluster.kafka_config()), os.urandom(16 << 10)
    for number in range(mebibytes * 64):
        producer.produce(topic, value, partition=number % 4)
        if number % 1024 == 0:
            producer.flush()
    producer.flush()


def flags(source: list[str], target: list[str]) -> list[str]:
    sides = (("source", source), ("target", target))
    return [
        f"--{side}-{port}-endpoints={at}"
        for side, both in sides
        for port, at in zip(("kafka", "etcd"), both, strict=True)
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mebibytes", type=int, default=256)
    parser.add_argument("--keys", type=int, default=100_000)
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory() as first,
        tempfile.TemporaryDirectory() as second,
        Link() as link,
        Cluster(first, 1) as source,
        Cluster(second, 1) as target,
    ):
        origin, copy = start(source, link), start(target, link)

        def seconds(distance: str, selection: list[str], *more: str) -> float:
            """Includes the start of the mirror, and up to one poll of its status."""
            began = time.monotonic()
            command = [MARTLET, "mirror", "run", *flags(origin[distance], copy[distance]), *selection, *more]
            with Process(command, Path(second) / "mirror.log"):
                run(
                    MARTLET, "mirror", "status", *flags(origin["near"], copy["near"]), *selection, "--wait=60"
                )
            return time.monotonic() - began

        client = source.etcd()
        for base in range(0, options.keys, 100):
            puts = [rpc.PutRequest(key=b"%09d" % (base + number), value=b"v" * 256) for number in range(100)]
            client.kv.Txn(rpc.TxnRequest(success=[rpc.RequestOp(request_put=put) for put in puts]))
        for distance in ("near", "far"):
            for mode, more in (("preserved", []), ("translated", ["--translate-offsets"])):
                topic = f"{distance}-{mode}"
                fill(source, topic, options.mebibytes)
                rate = options.mebibytes / seconds(distance, ["--topics", topic], *more)
                print(f"{distance}, offsets {mode}: {rate:.0f} MiB/s")
            rate = options.keys / seconds(distance, ["--keyspaces", f"default={distance}"])
            print(f"{distance}, keyspace: {rate:.0f} keys/s")


if __name__ == "__main__":
    main()
