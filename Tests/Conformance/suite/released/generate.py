"""Writes the data directories and the backup of a release. From the suite's folder:

    MARTLET=/path/to/released/martlet python -m released.generate released/COMMIT

Every kind of state is written twice: once before enough filler to move it into snapshots and segments,
and once afterwards, so that it is replayed from the journal. The nodes are then killed.
"""

import json
import sys
import tarfile
import tempfile
from pathlib import Path

from harness import Cluster, create_topic, free_port, produce, wait_until

from . import state


def force_snapshots(cluster):
    """Write zeros, which compress to almost nothing, until every node has released its first journal file."""
    first = [min((node.data / "shard-0" / "journal").glob("journal-*")) for node in cluster.nodes]
    create_topic(cluster, "filler")

    def released():
        produce(cluster, "filler", [bytes(900_000)] * 20)
        return not any(path.exists() for path in first)

    wait_until(released, "snapshots of every group", 600)
    cluster.cli("topic", "delete", "filler", "--yes")


def add_and_remove_member(cluster):
    added = cluster.cli("cluster", "add", "--learner", f"localhost:{free_port()}").stdout
    cluster.cli("cluster", "remove", added.split()[2])


def generate(size, output):
    with (
        tempfile.TemporaryDirectory() as folder,
        Cluster(folder, size, secured=True, dns_only=False) as cluster,
    ):
        cluster.start()
        state.write(cluster, "snapshot")
        add_and_remove_member(cluster)
        force_snapshots(cluster)
        state.write(cluster, "journal")
        add_and_remove_member(cluster)
        manifest = {
            "ports": {node.name: node.ports for node in cluster.nodes},
            "state": {prefix: state.read(cluster, prefix) for prefix in ("snapshot", "journal")},
        }
        if size == 1:
            cluster.cli("snapshot", "save", output / "backup.snapshot")
        for node in cluster.nodes:
            node.kill()
        with tarfile.open(output / f"nodes-{size}.tar.xz", "w:xz", preset=2) as archive:
            for node in cluster.nodes:
                archive.add(node.data, f"{node.name}/data")
        (output / f"nodes-{size}.json").write_text(json.dumps(manifest, indent=1) + "\n")


if __name__ == "__main__":
    destination = Path(sys.argv[1]).absolute()
    destination.mkdir()
    for count in (1, 3):
        generate(count, destination)
