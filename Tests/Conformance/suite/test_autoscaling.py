"""Kubernetes's own autoscaler on a Cluster, with the manifest in docs/operations/kubernetes.md."""

import re

import pytest
import yaml

from harness import ROOT, wait_until
from harness.kube import KubeCluster
from harness.kube.martlet_operator import ManagedCluster, Operator
from harness.kube.metrics_adapter import metrics_adapter

pytestmark = [pytest.mark.long, pytest.mark.timeout(1500)]


def autoscaler():
    """The manual's, for at most four nodes of 8 MiB and without its delays."""
    page = (ROOT / "docs/operations/kubernetes.md").read_text()
    manifest = yaml.safe_load(re.search(r"```yaml\n(apiVersion: autoscaling.*?)```", page, re.S)[1])
    spec = manifest["spec"]
    spec["maxReplicas"] = 4
    spec["metrics"][0]["pods"]["target"]["averageValue"] = "8Mi"
    for rules in spec["behavior"].values():
        rules["stabilizationWindowSeconds"] = 0
        rules["policies"][0]["periodSeconds"] = 1
    return manifest


def test_the_autoscaler_follows_the_records_and_removes_a_node_only_when_that_is_safe(tmp_path):
    with KubeCluster(tmp_path) as kube, kube.logs_on_failure(), metrics_adapter(kube):
        Operator(kube, "replicas=1", "leaseSeconds=60")
        cluster = ManagedCluster(kube, "martlet", "main").create()
        kube.apply(autoscaler())
        cluster.resource.wait()
        cluster.kubectl("wait", "hpa/main", "--for=condition=ScalingActive", "--timeout=240s")

        def wait_for_request(replicas):
            wait_until(
                lambda: cluster.resource.get()["spec"]["replicas"] == replicas,
                f"the autoscaler to ask for {replicas} nodes",
                240,
                interval=1,
            )

        wait_for_request(3)
        with cluster.traffic() as wait_for_progress:
            cluster.cli("topic", "create", "ballast", "-p", 4, "--timeout", 30)
            cluster.kcat("-P", "-t", "ballast", input=f"{'x' * 100_000}\n" * 110)
            wait_for_request(4)
            cluster.resource.wait()
            members = cluster.wait_healthy(4)
            wait_until(
                lambda: all(node["replicas"] for node in cluster.query("cluster", "status")),
                "replicas on the new node",
                240,
                interval=2,
            )
            cluster.resource.wait("Progressing=false")

            kube.kubectl("cordon", "--selector=kubernetes.io/os")
            cluster.kubectl("delete", "pod", "main-1")
            cluster.cli("topic", "delete", "ballast", "--yes", "--timeout", 30)
            cluster.cli("trash", "purge", "ballast", "--yes", "--timeout", 30)
            wait_for_request(3)
            cluster.resource.wait_for("ScalingDown", "waiting to remove main-3: main-1")
            wait_for_progress()
            assert cluster.is_ready(3) and "data-main-3" in cluster.names("pvc")

            kube.kubectl("uncordon", "--selector=kubernetes.io/os")
            cluster.resource.wait()
            del members["main-3"]
            assert cluster.wait_healthy(3) == members
            wait_until(lambda: "data-main-3" not in cluster.names("pvc"), "the volume to go", 120, interval=1)
