"""A real API server, scheduler and controller manager, with stand-ins for the rest."""

import base64
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from contextlib import ExitStack, contextmanager, nullcontext
from pathlib import Path

import pytest

from ..cluster import Cluster
from ..kubernetes import APIServer
from ..system import Process, run, wait_until
from .api import API
from .images import martlet_images
from .kubelet import Kubelet
from .pod_network import API_ADDRESS, SERVICE_RANGE, PodNetwork, resolv_conf
from .volumes import Volumes

ZONES = "abcabc"
CONTROLLERS = (
    "cronjob deployment disruption endpointslice garbagecollector job namespace persistentvolume-binder "
    "pvc-protection replicaset root-ca-cert-publisher serviceaccount statefulset clusterrole-aggregation "
    "horizontalpodautoscaling"
)


def program(name, package=None):
    """The path of a program that `make setup` installs. Skips the test if it is missing."""
    folders = [f"{sys.prefix}/{folder}/bin" for folder in (package or name, "kubernetes")]
    path = ":".join([*folders, os.environ["PATH"]])
    return shutil.which(name, path=path) or pytest.skip(f"{name} is not installed: see `make setup`")


class KubeCluster(ExitStack):
    """Six nodes in three zones. The API server is on loopback, and stores its objects in a Martlet node.

    Pods are reachable only from the Pod network: use `run`, `start` or `exec`. `images` maps the names
    that Pods may use to an `Image`. `sidecar` takes a network namespace and a folder, and returns a context
    manager that surrounds the containers of each Pod, and the programs of `run` and `start`.
    """

    def __init__(self, folder, sidecar=lambda network, folder: nullcontext()):
        super().__init__()
        self._sidecar = sidecar
        self.folder = Path(folder)
        self.kubeconfig = self.folder / "kubeconfig"
        self.images = martlet_images(self.folder)
        # helm and kubectl get only this API server, and keep their files in the test's folder.
        self.environment = dict.fromkeys((name for name in os.environ if name.startswith("HELM_")), "")
        self.environment |= {
            f"HELM_{kind}_HOME": str(self.folder / "helm") for kind in ("CACHE", "CONFIG", "DATA")
        }
        self.environment |= {"KUBECONFIG": str(self.kubeconfig), "KUBECACHEDIR": str(self.folder / "cache")}
        self.environment |= {"KUBERC": "off"}

    def __enter__(self):
        for name in (
            "kube-apiserver",
            "kube-controller-manager",
            "kube-scheduler",
            "kubectl",
            "iptables-restore",
        ):
            program(name)
        with ExitStack() as on_failure:
            on_failure.push(self)
            self._start()
            on_failure.pop_all()
        return self

    def _start(self):
        for name in ("network", "store", "pods", "volumes"):
            (self.folder / name).mkdir()
        self.network = self.enter_context(PodNetwork(self.folder / "network"))
        server, ca = self._start_api_server()
        self.ca = ca
        identity = ca.issue("tester", subject="/CN=tester/O=system:masters")
        self._write_kubeconfig(server, ca, identity)
        self.api = API(server.address, ca.cert, identity)
        self.callback(self._stop_components)
        controllers = f"--controllers={','.join(CONTROLLERS.split())}"
        period = "--horizontal-pod-autoscaler-sync-period=3s"
        self._start_component("kube-controller-manager", controllers, period, f"--root-ca-file={ca.cert}")
        # It can miss that a Pod's claim was bound, and by default tries again only after five minutes.
        self._start_component("kube-scheduler", "--pod-max-in-unschedulable-pods-duration=5s")
        self._add_nodes()
        self.network.start(self.api, server.address)
        self.volumes = Volumes(self.api, self.folder / "volumes")
        self._kubelet = Kubelet(
            self.api, self.folder / "pods", self.network, self.volumes, self.images, self._sidecar
        )
        self._client = self.enter_context(self.network.attach()[0])
        self.enter_context(self._sidecar(self._client, self.folder))
        for name, text in {
            "resolv.conf": resolv_conf("default"),
            "nsswitch.conf": "hosts: files dns\n",
        }.items():
            (self.folder / name).write_text(text)
            self._client.run("mount", "--bind", self.folder / name, f"/etc/{name}")
        account = "/api/v1/namespaces/default/serviceaccounts/default"
        wait_until(lambda: self.api.call("GET", account, ignore=(404,)), "the controller manager", 120)

    def _start_api_server(self):
        store = self.enter_context(Cluster(self.folder / "store", 1, secured=True, client_certs=True)).start()
        names = f"IP:127.0.0.1,IP:{API_ADDRESS},DNS:localhost,DNS:kubernetes.default.svc"
        serving = store.ca.issue("kubernetes", names)
        flags = {
            "tls-cert-file": serving.cert,
            "tls-private-key-file": serving.key,
            "service-cluster-ip-range": SERVICE_RANGE,
            "authorization-mode": "RBAC",
            "enable-admission-plugins": "OwnerReferencesPermissionEnforcement",
            "disable-admission-plugins": "TaintNodesByCondition",
            # Copies a node's zone to its Pods' labels. On by default from Kubernetes 1.35.
            "feature-gates": "PodTopologyLabelsAdmission=true",
        }
        server = self.enter_context(APIServer(store, flags))
        server.wait_ready()
        return server, store.ca

    def _write_kubeconfig(self, server, ca, identity):
        cluster = {"server": "https://{}:{}".format(*server.address), "certificate-authority": ca.cert}
        config = {"apiVersion": "v1", "kind": "Config", "current-context": "test"}
        config["clusters"] = [{"name": "test", "cluster": cluster}]
        config["users"] = [
            {"name": "test", "user": {"client-certificate": identity.cert, "client-key": identity.key}}
        ]
        config["contexts"] = [{"name": "test", "context": {"cluster": "test", "user": "test"}}]
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps(config))

    def _start_component(self, name, *flags):
        command = [
            program(name),
            f"--kubeconfig={self.kubeconfig}",
            "--leader-elect=false",
            "--secure-port=0",
            *flags,
        ]
        self.enter_context(Process(command, self.folder / f"{name}.log"))

    def _stop_components(self):
        self.api.close()
        assert not self.api.errors, "\n".join(self.api.errors)

    def _add_nodes(self):
        capacity = {"cpu": "64", "memory": "256Gi", "pods": "110", "ephemeral-storage": "1Ti"}
        status = {
            "capacity": capacity,
            "allocatable": capacity,
            "conditions": [{"type": "Ready", "status": "True"}],
        }
        for number, zone in enumerate(ZONES, 1):
            labels = {"kubernetes.io/hostname": f"node-{number}", "topology.kubernetes.io/zone": zone}
            metadata = {"name": f"node-{number}", "labels": labels | {"kubernetes.io/os": "linux"}}
            self.api.call("POST", "/api/v1/nodes", {"metadata": metadata, "status": status})

    def kubectl(self, *words, **options):
        """Options are those of `harness.run`, as for `helm` and `run`."""
        command = program("kubectl"), f"--kubeconfig={self.kubeconfig}", *words
        return run(*command, **{"env": self.environment, "timeout": 280} | options)

    def helm(self, *words, **options):
        command = program("helm"), f"--kubeconfig={self.kubeconfig}", *words
        return run(*command, **{"env": self.environment, "timeout": 280} | options)

    def get(self, *what, namespace="default"):
        return json.loads(self.kubectl("get", *what, f"--namespace={namespace}", "--output=json").stdout)

    def apply(self, manifest, namespace=None, **options):
        text = manifest if isinstance(manifest, str) else json.dumps(manifest)
        flags = [f"--namespace={namespace}"] if namespace else []
        return self.kubectl("apply", "--filename=-", *flags, input=text, **options)

    def create_namespace(self, name):
        """A namespace that admits only Pods that meet the "restricted" Pod Security Standard."""
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        self.api.call("POST", "/api/v1/namespaces", {"metadata": {"name": name, "labels": labels}})
        return name

    @contextmanager
    def logs_on_failure(self):
        try:
            yield
        except BaseException:
            print(self.kubectl("get", "pods,pvc", "--all-namespaces", check=False).stdout, self.recent_logs())
            raise

    def secret(self, name, namespace="default"):
        data = self.api.call("GET", f"/api/v1/namespaces/{namespace}/secrets/{name}")["data"]
        return {name: base64.b64decode(value).decode() for name, value in data.items()}

    def pod(self, name, namespace="default"):
        """The Pod's object, or None. This is cheap, and may lag behind the API server for a moment."""
        return self._kubelet.pods.get((namespace, name))

    def _workers(self, pod, namespace):
        workers = list(self._kubelet.workers.values())
        return [worker for worker in workers if (worker.namespace, worker.name) == (namespace, pod)]

    def _containers(self, pod, namespace):
        return [worker.containers[0] for worker in self._workers(pod, namespace)]

    def network_of(self, pod, namespace="default"):
        return self._workers(pod, namespace)[-1].network

    def logs(self, pod, namespace="default"):
        """The output of the first container, and of its preStop hook, in all Pods that have had this name."""
        return "".join(each.log_path.read_text(errors="replace") for each in self._containers(pod, namespace))

    def recent_logs(self, lines=25):
        """The end of every container's output, for the report of a failed test."""
        paths = sorted((self.folder / "pods").glob("*/*.log"), key=lambda path: path.stat().st_mtime)
        tails = ("\n".join(path.read_text(errors="replace").splitlines()[-lines:]) for path in paths)
        return "\n".join(
            [*self.api.errors, *(f"--- {path}\n{tail}" for path, tail in zip(paths, tails, strict=True))]
        )

    def exec(self, pod, *words, namespace="default", input="", check=True, timeout=120):
        """Like `kubectl exec`, which needs a real kubelet."""
        container = self._containers(pod, namespace)[-1].process
        with tempfile.TemporaryFile("w+") as stdin:
            stdin.write(input)
            stdin.seek(0)
            # A container runtime lets the container's user open /dev/stdin.
            os.fchmod(stdin.fileno(), 0o644)
            pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
            process = container.start_exec(words, errors="replace", stdin=stdin, **pipes)
        try:
            output, errors = process.communicate(timeout=timeout)
        finally:
            process.kill()
        assert not check or process.returncode == 0, (
            f"{pod}: {words}: exit {process.returncode}\n{output}{errors}"
        )
        return subprocess.CompletedProcess(words, process.returncode, output, errors)

    def kill(self, pod, namespace="default", signal=signal.SIGKILL):
        """Signal the first process of the Pod's first container."""
        self._containers(pod, namespace)[-1].process.signal(signal)

    def run(self, *command, cwd="/", **options):
        """Run a local program in the Pod network, with the cluster's DNS."""
        return run(*self._client.command(*command, cwd=cwd), **options)

    def start(self, command, log_path, **options):
        """Like `run`, in the background. Returns a `Process`."""
        return Process(self._client.command(*command), log_path, **options)
