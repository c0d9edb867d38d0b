"""The operator, installed from its chart, and the resources that it manages."""

import json
import os
from pathlib import Path

from ..system import PROGRAMS, ROOT, wait_until
from .images import MARTLET_IMAGE, SET_IMAGE, Image
from .release import TOPIC, Release

# `make test` builds it.
OPERATOR = Path(os.environ.get("MARTLET_OPERATOR") or PROGRAMS / "Operator").resolve()
OPERATOR_CHART = ROOT / "Deploy/helm/martlet-operator"
NAME = "martlet-operator"
# The start of the API server's message for a request that RBAC denies.
DENIED = "forbidden: User"


class Operator:
    """It runs as its Deployment, so every test also checks its RBAC rules."""

    def __init__(self, kube, *settings):
        assert OPERATOR.exists(), f"{OPERATOR} is missing: run `make test`"
        self.kube = kube
        image = Image({f"/usr/local/bin/{NAME}": OPERATOR})
        kube.images[MARTLET_IMAGE.replace("martlet:", f"{NAME}:")] = image
        flags = f"{SET_IMAGE}-operator", *(f"--set={setting}" for setting in settings)
        kube.helm("install", NAME, OPERATOR_CHART, f"--namespace={kube.create_namespace(NAME)}", *flags)

    def leader(self):
        """The name of the Pod that holds the lease."""
        path = f"/apis/coordination.k8s.io/v1/namespaces/{NAME}/leases/{NAME}"

        def holder():
            lease = self.kube.api.call("GET", path, ignore=(404,))
            return lease and lease["spec"]["holderIdentity"].split("_")[0]

        return wait_until(holder, "a leader", 120)

    def logs(self):
        return "".join(path.read_text() for path in self.kube.folder.glob(f"pods/{NAME}_*/*.log"))


class Resource:
    """One object of the operator's kinds."""

    def __init__(self, kube, kind, namespace, name):
        self.kube, self.kind, self.namespace, self.name = kube, kind, namespace, name
        self.id = f"{kind.lower()}s.martlet.dev/{name}"
        self.path = f"/apis/martlet.dev/v1alpha1/namespaces/{namespace}/{kind.lower()}s/{name}"

    def manifest(self, spec):
        metadata = {"namespace": self.namespace, "name": self.name}
        return {"apiVersion": "martlet.dev/v1alpha1", "kind": self.kind, "metadata": metadata, "spec": spec}

    def create(self, **spec):
        self.kube.api.call("POST", self.path.rpartition("/")[0], self.manifest(spec))
        return self

    def patch(self, **spec):
        self.kube.api.call("PATCH", self.path, {"spec": spec})
        return self

    def approve(self, loss):
        """Wait until the operator asks about a loss, and set the annotation that its message ends with."""
        self.wait_for("NeedsApproval", loss)
        name, value = self.condition()["message"].split()[-1].split("=", 1)
        self.kube.api.call("PATCH", self.path, {"metadata": {"annotations": {name: value}}})
        return self

    def get(self):
        return self.kube.api.call("GET", self.path)

    def delete(self):
        self.kube.api.call("DELETE", self.path)
        wait_until(lambda: not self.kube.api.call("GET", self.path, ignore=(404,)), f"{self.id} to go", 120)

    def condition(self, kind="Ready"):
        """Empty until the operator has seen the current spec."""
        item = self.get()
        current = (kind, item["metadata"]["generation"])
        conditions = item["status"].get("conditions", [])
        return next(
            (each for each in conditions if (each["type"], each["observedGeneration"]) == current), {}
        )

    def wait_for(self, reason, text="", timeout=240):
        """Wait until Ready has this reason, and a message with the text. Returns the message."""

        def message():
            condition = self.condition()
            assert condition.get("reason") == reason and text in condition["message"], condition
            return condition["message"]

        return wait_until(message, f"{self.id} to be {reason}", timeout, ignore=AssertionError, interval=0.25)

    def wait(self, condition="Ready"):
        """`kubectl wait`."""
        words = (
            "wait",
            self.id,
            f"--namespace={self.namespace}",
            f"--for=condition={condition}",
            "--timeout=270s",
        )
        assert self.kube.kubectl(*words, check=False).returncode == 0, self.get()["status"]
        return self

    def events(self):
        uid = self.get()["metadata"]["uid"]
        path = f"/api/v1/namespaces/{self.namespace}/events?fieldSelector=involvedObject.uid={uid}"
        return [event["message"] for event in self.kube.api.call("GET", path)["items"]]


class ManagedCluster(Release):
    """A Cluster resource in a new namespace; its nodes are used like those of a Helm release."""

    def __init__(self, kube, namespace, name="demo"):
        super().__init__(kube, kube.create_namespace(namespace), name)
        self.resource = Resource(kube, "Cluster", namespace, name)
        self.reference = {"name": name, "namespace": namespace}

    def create(self, **spec):
        self.resource.create(**{"image": MARTLET_IMAGE, "upgrade": {"canarySeconds": 3}} | spec)
        return self

    def tenant(self, name, *namespaces, **spec):
        tenant = Resource(self.kube, "Tenant", self.namespace, name)
        return tenant.create(clusterRef={"name": self.name}, namespaces=namespaces, **spec)

    def add(self, kind, path, **spec):
        """Create a Keyspace, Topic or User, given as NAMESPACE/NAME."""
        return Resource(self.kube, kind, *path.split("/")).create(clusterRef=self.reference, **spec)

    def writer(self, namespace):
        """Create a Topic and a User for `traffic`, and return that User's view of the cluster."""
        acls = [
            {"resourceType": "topic", "resourceName": TOPIC, "operations": ["read", "write"]},
            {"resourceType": "keyspace", "resourceName": "default", "operations": ["read", "write"]},
        ]
        topic = self.add("Topic", f"{namespace}/{TOPIC}", partitions=6, settings={"retention.ms": 86400000})
        user = self.add("User", f"{namespace}/writer", acls=acls)
        topic.wait()
        return Application(self, user.wait())

    def query(self, *words):
        return json.loads(self.cli(*words, "-o", "json", "--timeout", 30).stdout)

    def pod_ids(self, size=3):
        return [self.pod(ordinal)["metadata"]["uid"] for ordinal in range(size)]

    def images(self, size=3):
        return [self.pod(ordinal)["spec"]["containers"][0]["image"] for ordinal in range(size)]

    def names(self, kind):
        return sorted(
            item["metadata"]["name"] for item in self.kube.get(kind, namespace=self.namespace)["items"]
        )


class Application(Release):
    """Clients that know only what a User's Secret says."""

    def __init__(self, cluster, user):
        super().__init__(cluster.kube, cluster.namespace, cluster.name)
        self.secret = cluster.kube.secret(user.name, user.namespace)
        self.host = self.secret["bootstrap-servers"].removesuffix(":9092")
        assert self.secret["etcd-endpoints"] == f"https://{self.host}:2379"
        assert self.secret["redis-url"] == f"rediss://{self.host}:6379"

    def login(self):
        ca = self.kube.folder / f"{self.namespace}-application-ca.crt"
        ca.write_text(self.secret["ca.crt"])
        return ca, self.secret["username"], self.secret["password"]

    def etcdctl(self, *words, **options):
        return self.kube.run(*self.etcdctl_command(), *words, **options)

    def topics(self):
        return {
            topic["topic"]: len(topic["partitions"]) for topic in json.loads(self.kcat("-L", "-J"))["topics"]
        }
