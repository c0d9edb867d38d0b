"""The Python clients aetcd and etcd-client-py: the same calls to both systems, compared.

They need another protobuf than etcd3, so each runs in a process of a second environment, which
`Tools/setup` makes beside the first.
"""

import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import observed
from harness import ROOT
from harness.scenarios import launch

PYTHON = ROOT / ".build-venv-asyncio" / "bin" / "python"
CLIENTS = {
    "aetcd": Path(__file__).with_name("aetcd_client.py"),
    "etcd-client-py": Path(__file__).with_name("etcd_client_py.py"),
}


def exercise(program, cluster, *login):
    """What the client saw at the last node of a cluster."""
    done = subprocess.run(
        [str(PYTHON), str(program), cluster.etcd_addresses[-1], *login],
        capture_output=True, text=True, timeout=300,
    )
    if done.returncode != 0:
        raise RuntimeError(f"{program.name} ended with {done.returncode}: {done.stderr[-2000:]}")
    sys.stderr.write(done.stderr[-500:])
    return [tuple(one) for one in json.loads(done.stdout)]


def compare(checks, system):
    for name, program in CLIENTS.items():
        for count in (1, 3):
            with launch("etcd", count) as etcd, launch(system, count) as tested:
                with ThreadPoolExecutor(2) as at_once:
                    theirs, ours = at_once.map(partial(exercise, program), (etcd, tested))
            observed.compare(checks, f"python {name}, {count} nodes", ours, theirs)
