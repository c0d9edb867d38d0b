"""A short run of the operator on Kubernetes. test_operator_lifecycle.py has more scaling, and failures."""

import pytest

from harness import Process, free_port, wait_until
from harness.kube import BROKEN_IMAGE, MARTLET_IMAGE, KubeCluster
from harness.kube.martlet_operator import DENIED, OPERATOR, ManagedCluster, Operator


@pytest.mark.timeout(900)
def test_a_team_keeps_writing_while_a_broken_version_is_rolled_back(tmp_path):
    with KubeCluster(tmp_path) as kube, kube.logs_on_failure():
        operator = Operator(kube, "replicas=1", "leaseSeconds=60")
        cluster = ManagedCluster(kube, "data").create()
        cluster.tenant("acme", kube.create_namespace("team"))
        foreign = cluster.add("Topic", f"{kube.create_namespace('other')}/foreign", tenant="acme")
        invalid = cluster.add("Topic", "team/invalid", settings={"retention.ms": "soon"})
        cluster.resource.wait()
        assert cluster.first_listeners(0) == {2380} and "0.0.0.0:6379" in cluster.logs(0)
        application = cluster.writer("team")
        assert application.secret["username"] == "acme/writer"
        foreign.wait_for("NamespaceNotAllowed")
        invalid.wait_for("Rejected", "retention.ms")
        assert cluster.query("tenant", "describe", "acme")["topics"] == 1
        invalid.patch(settings={"retention.ms": -1}).wait()
        invalid.patch(settings={"retention.ms": 2000}).approve("from unlimited to 2000").wait()
        invalid.patch(settings={"retention.ms": 1000}).wait_for("NeedsApproval", "from 2000 to 1000")

        pods = cluster.pod_ids()
        with application.traffic():
            cluster.resource.patch(image=BROKEN_IMAGE).wait("RolledBack")
            cluster.resource.wait_for("RolledBack", "demo-2 keeps crashing")
            cluster.resource.patch(image=MARTLET_IMAGE).wait()

        assert cluster.images() == [MARTLET_IMAGE] * 3 and cluster.pod_ids()[:2] == pods[:2]

        # An autoscaler uses the same subresource.
        cluster.kubectl("scale", cluster.resource.id, "--replicas=4")
        cluster.resource.wait()
        cluster.wait_healthy(4)
        passwords = application.secret["password"], kube.secret("demo-admin", "data")["password"]
        assert not [text for text in (*passwords, DENIED) if text in operator.logs()]

        # These namespaces need more watches than the API server allows streams on one connection.
        flags = [f"--kubeconfig={kube.kubeconfig}", "--lease-seconds=60", f"--http-port={free_port()}"]
        flags += ["--http-host=localhost", *(f"--namespace=idle-{number}" for number in range(12))]
        with Process([OPERATOR, *flags], tmp_path / "outside.log") as outside:
            wait_until(lambda: "became the leader" in outside.log, "an operator of 12 namespaces", 120)
