"""Writes the fixtures of a release. From the suite's folder:

    MARTLET=/path/to/released/martlet python -m released.generate released/COMMIT [PART…]

In `nodes`, every kind of state is written twice: once before enough filler to move it into snapshots and
segments, and once afterwards, so that it is replayed from the journal. The nodes have one or two shards,
and are archived without a shutdown.
"""

import json
import lzma
import sys
import tempfile
from pathlib import Path

from harness import Cluster, create_topic, free_port, produce, wait_until
from harness.mounts import small_disk, use_small_disk

from . import encrypted, pack, services, sharded, state, values

FILLER_PARTITIONS = 6
# With more than two, the first shard has no partitions, so the filler would not reach its journal.
SHARD_COUNTS = (1, 2, 2)


def force_snapshots(cluster):
    """Write zeros, which compress to almost nothing, until every shard has released its journal files."""
    files = [path for node in cluster.nodes for path in small_disk(node).glob("data/*/journal/journal-*")]
    assert files
    create_topic(cluster, "filler", FILLER_PARTITIONS, config={"retention.bytes": "1"})

    def released():
        for partition in range(FILLER_PARTITIONS):
            produce(cluster, "filler", [bytes(900_000)], partition=partition)
        return not any(path.exists() for path in files)

    wait_until(released, "snapshots of every group", 120)
    cluster.cli("topic", "delete", "filler", "--yes")


def add_and_remove_member(cluster):
    added = cluster.cli("cluster", "add", "--learner", f"localhost:{free_port()}").stdout
    cluster.cli("cluster", "remove", added.split()[2])


def nodes(folder, output):
    with Cluster(folder, 3, secured=True, client_certs=True) as cluster:
        manifest = {"ports": {node.name: dict(node.ports) for node in cluster.nodes}}
        for count, node in zip(SHARD_COUNTS, cluster.nodes, strict=True):
            # Journal files are preallocated in proportion to the disk.
            use_small_disk(node, 190)
            node.flags += ["--shards", str(count), "--record-memory-bytes", "8MiB"]
        tenants = services.start(cluster)
        for prefix in state.PREFIXES:
            state.write(cluster, prefix)
            services.write(tenants, prefix)
            add_and_remove_member(cluster)
            # The second backup refers to objects of the first.
            manifest["backup"] = services.backup(tenants, "create")["id"]
            if prefix == "snapshot":
                cluster.cli("topic", "set", "__martlet_audit", "retention.ms=-1")
                force_snapshots(cluster)
        manifest["state"] = {prefix: state.read(cluster, prefix) for prefix in state.PREFIXES}
        manifest["services"] = {prefix: services.read(tenants, prefix) for prefix in state.PREFIXES}
        manifest["audit head"] = services.verify_audit_log(tenants)
        cluster.cli("snapshot", "save", folder / "backup.snapshot")
        (output / "backup.snapshot").write_bytes((folder / "backup.snapshot").read_bytes())
        for node in cluster.nodes:
            node.process.freeze()
        directories = {f"{node.name}/data": small_disk(node) / "data" for node in cluster.nodes}
        pack(output / "nodes-3.tar.xz", directories | {"objects": folder / "objects"})
        pack(output / "backups.tar.xz", {"backups": folder / "backups"})
        (output / "nodes-3.json").write_text(json.dumps(manifest, indent=1) + "\n")


def main(output, *parts):
    output = Path(output).absolute()
    output.mkdir(exist_ok=True)
    generators = {
        "nodes": nodes,
        "sharded": sharded.generate,
        "encrypted": encrypted.generate,
        "values": values.generate,
    }
    for part in parts or generators:
        with tempfile.TemporaryDirectory() as folder:
            generators[part](Path(folder), output)
        for path in output.iterdir():
            data = lzma.decompress(path.read_bytes()) if path.suffix == ".xz" else path.read_bytes()
            assert folder.encode() not in data, f"{path} contains a path of this machine"


if __name__ == "__main__":
    main(*sys.argv[1:])
