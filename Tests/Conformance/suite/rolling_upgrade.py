"""A rolling upgrade from $RELEASED_MARTLET under load, with a held feature level and rollbacks.

`make upgrade` runs this file. It has no `test_` prefix because it needs a second build.
"""

import os
import tarfile
from contextlib import ExitStack

import pytest

from fixtures import encrypted
from harness import MARTLET, run, wait_until
from harness.workloads import JavaPipeline, Keys, package_index, wait_for_progress
from released import state


def restart(node, binary, loads):
    assert node.stop() == 0
    wait_for_progress(loads, f"with {node} stopped")
    node.binary = binary
    node.flags = ["--hold-feature-level"] if binary == MARTLET else []
    node.start()
    wait_for_progress(loads, f"with {node} running {binary}")


def test_the_release_rejects_an_encrypted_directory(make_cluster):
    node = make_cluster(1, start=False, binary=os.environ["RELEASED_MARTLET"]).nodes[0]
    with tarfile.open(encrypted.ARCHIVE) as archive:
        archive.extractall(node.cluster.folder)

    def files():
        return {path: path.read_bytes() for path in node.data.rglob("*") if path.is_file()}

    before = files()
    done = run(*node.command, check=False)
    assert done.returncode != 0
    assert "format 3" in done.stderr
    assert files() == before


@pytest.mark.timeout(1800)
def test_a_rolling_upgrade_loses_nothing(make_cluster, java):
    packages = package_index(int(os.environ.get("PACKAGE_COUNT", 0)) or None)
    # The release needs IP addresses in peer certificates.
    cluster = make_cluster(
        3, secured=True, dns_only=False, client_certs=True, binary=os.environ["RELEASED_MARTLET"]
    )
    state.write(cluster, "before")
    written = {"before": state.read(cluster, "before")}
    with ExitStack() as stack:
        loads = [
            stack.enter_context(JavaPipeline(cluster)).start(java, packages),
            stack.enter_context(Keys(cluster)).start(packages),
        ]
        wait_for_progress(loads, "before the upgrade")
        for node in cluster.nodes:
            restart(node, MARTLET, loads)
            # The old nodes must be able to apply every kind of command that a new node proposes.
            cluster.cli("cluster", "transfer-leader", node.name)
            state.write(cluster, node.name)
            written[node.name] = state.read(cluster, node.name)
            assert cluster.running == cluster.nodes
            # The last rollback follows writes by a cluster of only new nodes.
            restart(node, cluster.binary, loads)
            assert state.read(cluster, node.name) == written[node.name]
            restart(node, MARTLET, loads)

        cluster.binary = MARTLET
        assert "feature level 5;" in cluster.cli("cluster", "upgrade", "status").stdout
        wait_until(lambda: cluster.cli("cluster", "upgrade", "finalize"), "finalize", ignore=AssertionError)
        cluster.replace(cluster.nodes[0])
        wait_for_progress(loads, "after a replacement")
        for load in loads:
            load.stop()
            load.verify()
    assert {prefix: state.read(cluster, prefix) for prefix in written} == written
