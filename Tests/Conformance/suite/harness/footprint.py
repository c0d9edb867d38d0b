"""What a running node takes from the operating system, read without sending it a request."""

import os
import re
import time
from contextlib import suppress
from pathlib import Path

from .cluster import Cluster, Node


def process_cpu_seconds(pid: int) -> float:
    # The clock ID that clock_getcpuclockid(3) returns on Linux; /proc has only hundredths.
    return time.clock_gettime(~pid << 3 | 2)


def cpu_seconds(node: Node) -> float:
    return process_cpu_seconds(node.process.pid)


def total_cpu_seconds(cluster: Cluster) -> float:
    return sum(map(cpu_seconds, cluster.running))


def _status_bytes(node: Node, field: str) -> int:
    return int(re.search(rf"{field}:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) << 10


def memory_bytes(node: Node) -> int:
    """Resident anonymous memory."""
    return _status_bytes(node, "RssAnon")


def resident_bytes(node: Node) -> int:
    return _status_bytes(node, "VmRSS")


def most_resident_bytes(node: Node) -> int:
    """The peak since the process started."""
    return _status_bytes(node, "VmHWM")


def descriptor_count(node: Node) -> int:
    return len(os.listdir(f"/proc/{node.process.pid}/fd"))


def stored_sizes(node: Node) -> list[int]:
    """The allocated bytes of each file and folder in the data directory."""
    sizes = []
    for parent, folders, files in os.walk(node.data):
        for name in folders + files:
            with suppress(FileNotFoundError):
                sizes.append(os.stat(f"{parent}/{name}").st_blocks * 512)
    return sizes
