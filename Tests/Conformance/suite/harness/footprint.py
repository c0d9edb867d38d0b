"""What a running node takes from the operating system, read without sending it a request."""

import os
import re
import time
from contextlib import suppress
from pathlib import Path

from .cluster import Node


def cpu_seconds(node: Node) -> float:
    # The clock ID that clock_getcpuclockid(3) returns on Linux; /proc has only hundredths.
    return time.clock_gettime(~node.process.pid << 3 | 2)


def memory_bytes(node: Node) -> int:
    """Resident anonymous memory."""
    return int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())[1]) << 10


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
