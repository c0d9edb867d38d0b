"""The chart with Envoy as the sidecar of every Pod and client, as in docs/operations/kubernetes.md."""

import itertools

import pytest

from harness import wait_until
from harness.kube import KubeCluster, Release, program
from harness.kube.sidecar import envoy_sidecar, proxied_bytes

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

# Enough to have some on every node.
KEYS = [f"key-{number}" for number in range(24)]


class Cache:
    def __init__(self, release):
        ca, user, password = release.login()
        self.kube, self.rounds = release.kube, itertools.count()
        self.command = [program("valkey-cli", "valkey"), "-h", release.host, "--tls", "--cacert", ca]
        self.command += ["--user", user, "--pass", password, "--no-auth-warning", "--no-raw"]

    def serves_all_keys(self):
        """Set and get each key. The cache may lose a value or fail, but must not return an old one."""
        value = next(self.rounds)
        script = "".join(f"SET {key} {value}\nGET {key}\n" for key in KEYS)
        replies = self.kube.run(*self.command, input=script, check=False).stdout.splitlines()
        results = [got for stored, got in itertools.pairwise(replies) if stored == "OK"]
        assert {got for got in results if got.startswith('"')} <= {f'"{value}"'}, replies
        return results.count(f'"{value}"') == len(KEYS)


def test_three_protocols_pass_through_sidecars_while_nodes_restart(tmp_path):
    with KubeCluster(tmp_path, envoy_sidecar) as kube, kube.logs_on_failure():
        release = Release(kube, kube.create_namespace("data"))
        release.helm("install", "mesh=istio", "config.resp=0.0.0.0:6379", "minReadySeconds=0")
        members = release.wait_healthy(3)
        kube.helm("test", "martlet", "--namespace=data")
        cache = Cache(release)
        wait_until(cache.serves_all_keys, "the cache")

        def incarnation(ordinal):
            pod = release.pod(ordinal)
            return pod["metadata"]["uid"], pod["status"]["containerStatuses"][0]["restartCount"]

        def restart(ordinal, stop):
            before = incarnation(ordinal)
            stop()
            wait_until(
                lambda: (
                    cache.serves_all_keys() and release.is_ready(ordinal) and incarnation(ordinal) != before
                ),
                f"martlet-{ordinal} to return",
                240,
                interval=0.5,
            )
            assert release.wait_healthy(3) == members
            wait_until(cache.serves_all_keys, "the cache")

        with release.traffic() as wait_for_progress:
            # The first goes with its sidecar. The other's sidecar stays, and keeps accepting connections.
            restart(1, lambda: release.kubectl("delete", "pod", "martlet-1", "--wait=false"))
            wait_for_progress()
            restart(0, lambda: kube.kill("martlet-0", "data"))
            for size in (4, 3):
                release.helm("upgrade", f"replicas={size}")
                release.wait_healthy(size)
        assert "is safe to stop" in release.logs(1)

        for ordinal, direction in itertools.product(range(3), ("inbound", "outbound")):
            assert proxied_bytes(kube.network_of(f"martlet-{ordinal}", "data"), direction) > 0
