"""The operator, confined to 100 namespaces of a real API server."""

import re

import pytest

from harness import wait_until
from harness.kube import KubeCluster
from harness.kube.martlet_operator import NAME, ManagedCluster, Operator

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

TEAMS = [f"team-{number}" for number in range(99)]
KINDS = 10


def wait_for_topics(kube, count):
    def ready():
        items = kube.api.call("GET", "/apis/martlet.dev/v1alpha1/topics")["items"]
        conditions = [each for item in items for each in item["status"].get("conditions", [])]
        return sum(each["status"] == "True" for each in conditions) == count

    wait_until(ready, f"{count} topics", 900, interval=2)


def pod_watches(kube):
    """Those of single namespaces, which only the operator has."""
    metrics = kube.kubectl("get", "--raw=/metrics").stdout
    pattern = r'^apiserver_longrunning_requests\{.*resource="pods",scope="namespace".*\} (\d+)'
    return sum(map(int, re.findall(pattern, metrics, re.M)))


def test_a_hundred_namespaces(tmp_path):
    with KubeCluster(tmp_path) as kube, kube.logs_on_failure():
        cluster = ManagedCluster(kube, "data")
        for team in TEAMS:
            kube.create_namespace(team)
        watched = ",".join(["data", *TEAMS])
        operator = Operator(kube, "replicas=1", "leaseSeconds=60", f"watchNamespaces={{{watched}}}")
        leader = operator.leader()
        wait_until(lambda: pod_watches(kube) == 100, "all watches", 240, interval=2)
        cluster.create(replicas=1).resource.wait()
        cluster.tenant("acme", *TEAMS[:-2]).wait()
        cluster.tenant("beta", *TEAMS[-2:]).wait()
        for team in TEAMS[:-1]:
            cluster.add("Topic", f"{team}/{team}")
        wait_for_topics(kube, 98)

        # A change of the CRD ends its watches in all namespaces at once.
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/topics.martlet.dev"
        kube.api.call("PATCH", path, {"spec": {"names": {"shortNames": ["mtopic", "changed"]}}})
        wait_until(lambda: "the watch expired" in operator.logs(), "an expired watch", 240)
        for team in TEAMS[:-1:10]:
            cluster.add("Topic", f"{team}/second-of-{team}")
        wait_for_topics(kube, 108)
        assert operator.leader() == leader and operator.logs().count("became the leader") == 1

        # The operator's RoleBinding goes with a namespace. Its successor must manage the other tenants.
        gone = TEAMS[-1]
        kube.kubectl("delete", "namespace", gone, "--timeout=240s")
        kube.kubectl("delete", "pod", leader, f"--namespace={NAME}")
        wait_until(lambda: operator.leader() != leader, "the next leader", 240)
        cluster.add("Topic", f"{TEAMS[0]}/after-restart").wait()
        blocked = cluster.add("Topic", f"{TEAMS[-2]}/blocked")
        blocked.wait_for("Retrying", f"may not list Topics in namespace {gone}")
        assert kube.logs(operator.leader(), NAME).count(f"namespace={gone} ") <= 2 * KINDS
        kube.kubectl(
            "patch",
            "mtenant/beta",
            "-n",
            "data",
            "--type=merge",
            "-p",
            f"spec: {{namespaces: [{TEAMS[-2]}]}}",
        )
        blocked.wait()
