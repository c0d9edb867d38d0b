"""Measure a restore against a plain download from the same store, and memory at ten times the data.

    PYTHONPATH=Tests/Conformance/suite .build-venv/bin/python Tests/Performance/backup.py

$MARTLET names a release build; the default is bin/martlet. The store is SeaweedFS on loopback with TLS. The
download is curl, with as many parallel transfers as a restore uses, into files that are then synced.
"""

import argparse
import json
import os
import re
import tempfile
import time
from pathlib import Path

from harness import Cluster, create_topic, run
from harness.s3 import ACCESS_KEY, BUCKET, S3, SECRET_KEY

PARTITIONS = 4


def timed(*command) -> tuple[float, str]:
    start = time.monotonic()
    output = run(*command, timeout=600).stdout
    return time.monotonic() - start, output


def peak_megabytes(node) -> float:
    return int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) / 1e3


def download(s3: S3, prefix: str, folder: Path) -> float:
    folder.mkdir()
    command = ["curl", "-qsf", "--parallel", "--parallel-max", PARTITIONS, "--cacert", s3.ca]
    command += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{ACCESS_KEY}:{SECRET_KEY}"]
    command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    for number, key in enumerate(s3.objects(f"{prefix}/backups/data/")):
        command += ["-o", folder / str(number), f"{s3.endpoint}/{BUCKET}/{key}"]
    return timed(*command)[0] + timed("sync", *folder.iterdir())[0]


def measure(s3: S3, folder: Path, megabytes: int) -> None:
    prefix = f"bench-{megabytes}"
    flags = [*s3.flags(prefix), "--admin-api", "anonymous", "--record-memory-bytes", "32MiB"]

    def node_in(name: str) -> Cluster:
        (folder / name).mkdir()
        return Cluster(folder / name, 1, flags=flags)

    with node_in("source") as cluster:
        create_topic(cluster.start(), "bench", PARTITIONS)
        cluster.cli("bench", "stream", "bench", "--count", str(megabytes * 1_000), "--record-bytes", "1000")
        node = cluster.nodes[0]
        node.restart()
        cluster.wait_for_brokers()
        seconds, output = timed(cluster.binary, "backup", "create", "-o", "json", "--endpoints", node.http)
        created = json.loads(output)
        size = created["bytes"] / 1e6
        print(f"{size:.0f} MB: backup {size / seconds:.0f} MB/s, peak memory {peak_megabytes(node):.0f} MB")
    os.sync()
    plain = download(s3, prefix, folder / "download")
    print(f"  plain download {size / plain:.0f} MB/s")
    for name, words in (("restore --skip-verify", ["--skip-verify"]), ("restore", [])):
        with node_in(f"target{len(words)}") as cluster:
            node = cluster.start().nodes[0]
            seconds, _ = timed(
                cluster.binary, "backup", "restore", created["id"], *words, "--endpoints", node.http
            )
            print(
                f"  {name} {size / seconds:.0f} MB/s, {100 * plain / seconds:.0f} % of the download "
                f"(target 70 %), peak memory {peak_megabytes(node):.0f} MB"
            )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--megabytes", type=int, default=100, help="the smaller of the two sizes")
    megabytes = parser.parse_args().megabytes
    with tempfile.TemporaryDirectory() as root, S3(Path(root)) as s3:
        s3.wait_ready()
        # A new SeaweedFS holds back its first large write for 15 s.
        s3.put("warm-up", bytes(100_000))
        for size in (megabytes, 10 * megabytes):
            with tempfile.TemporaryDirectory() as folder:
                measure(s3, Path(folder), size)


if __name__ == "__main__":
    main()
