"""The commands of docs/operations/kubernetes.md, and the chart under faults."""

import json
import os
import re
import shlex
import shutil
import signal
from functools import partial

import pytest
import yaml

from harness import MARTLET, ROOT, SUITE, Authority, etcd_program, run, wait_until
from harness.kube import CHART, MARTLET_IMAGE, SET_IMAGE, KubeCluster, Release, program
from harness.runbook import section, steps
from released import LAST

pytestmark = [pytest.mark.lifecycle, pytest.mark.timeout(900)]
PAGE = (ROOT / "docs/operations/kubernetes.md").read_text()


@pytest.fixture
def kube(tmp_path):
    with KubeCluster(tmp_path) as kube:
        yield kube
        print(kube.recent_logs())


@pytest.fixture
def release(kube):
    return Release(kube, kube.create_namespace("data"))


class Manual:
    """Runs the page's commands in a folder that looks like a checkout."""

    def __init__(self, kube):
        self.kube = kube
        self.folder = kube.folder / "checkout"
        self.done = []
        (self.folder / "bin").mkdir(parents=True)
        shutil.copytree(ROOT / "Deploy", self.folder / "Deploy")
        programs = {name: [program(name), f"--kubeconfig={kube.kubeconfig}"] for name in ("helm", "kubectl")}
        for name, words in (programs | {"martlet": [MARTLET], "etcdctl": [etcd_program("etcdctl")]}).items():
            (self.folder / "bin" / name).write_text(f'#!/bin/sh\nexec {shlex.join(map(str, words))} "$@"\n')
            (self.folder / "bin" / name).chmod(0o755)

    def run(self, heading, selection=slice(None)):
        for step in steps(section(PAGE, heading))[selection]:
            done = self._run(step.command)
            assert not step.output or step.matches(done.stdout), f"{step.command}:\n{done.stdout}"
            self.done.append(step.command)

    def _run(self, command):
        if match := re.fullmatch(r"kubectl (?:-n (\S+) )?exec (?:-i )?(\S+) -- (.*?)(?: <(\S+))?", command):
            namespace, pod, words, file = match.groups()
            text = (self.folder / file).read_text() if file else ""
            return self.kube.exec(pod, *shlex.split(words), namespace=namespace or "default", input=text)
        runner = self.kube.run if re.search(r"\b(etcdctl|kcat) ", command) else run
        variables = self.kube.environment | {"PATH": f"{self.folder / 'bin'}:{os.environ['PATH']}"}
        return runner("bash", "-o", "pipefail", "-c", command, cwd=self.folder, env=variables, timeout=280)


def define_keda_resources(kube):
    for kind in ("ScaledObject", "TriggerAuthentication"):
        plural = f"{kind.lower()}s"
        schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
        spec = {"group": "keda.sh", "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        spec["versions"] = [{"name": "v1alpha1", "served": True, "storage": True, "schema": schema}]
        metadata = {"name": f"{plural}.keda.sh"}
        kube.api.call(
            "POST",
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            {"metadata": metadata, "spec": spec},
        )
    kube.kubectl("wait", "crd", "--all", "--for=condition=Established")


def lag_as_keda_sees_it(kube):
    """A function that reads the lag with the example's trigger and credentials."""
    binary = kube.folder / "sarama_lag"
    go = {"GO111MODULE": "off", "GOPATH": "/usr/share/gocode", "GOPROXY": "off", "GOTOOLCHAIN": "local"}
    go["GOCACHE"] = str(ROOT / ".build-go")
    run("go", "build", "-o", binary, SUITE / "go/sarama_lag.go", env=go, timeout=600)
    _, authentication, scaled = yaml.safe_load_all((ROOT / "Deploy/keda/consumer.yaml").read_text())
    trigger = scaled["spec"]["triggers"][0]["metadata"]
    login = {
        ref["parameter"]: kube.secret(ref["name"])[ref["key"]]
        for ref in authentication["spec"]["secretTargetRef"]
    }
    (ca := kube.folder / "keda-ca.crt").write_text(login["ca"])
    words = trigger["bootstrapServers"], ca, login["username"], login["password"], trigger["topic"]
    return lambda: int(kube.run(binary, *words, trigger["consumerGroup"]).stdout)


def test_the_manual(kube):
    manual, release = Manual(kube), Release(kube, "default")
    manual.run("Install")
    manual.run("Connect a client")
    lag = lag_as_keda_sees_it(kube)
    wait_until(lambda: lag() == 1, "the unread record", ignore=AssertionError)
    define_keda_resources(kube)
    manual.run("Scale consumers with KEDA")
    wait_until(lambda: lag() == 0, "the example's consumer", interval=1)
    kube.kubectl("delete", "deployment", "billing")

    founders = release.wait_healthy(3)
    with release.traffic() as wait_for_progress:
        manual.run("Change settings or upgrade")
        assert release.wait_healthy(3) == founders
        pods = [release.pod(ordinal)["metadata"]["uid"] for ordinal in range(3)]
        manual.run("Scale", slice(2))
        grown = release.wait_healthy(5)
        nodes = json.loads(release.cli("cluster", "status", "-o", "json").stdout)
        assert all(node["replicas"] > 0 and node["role"] != "learner" for node in nodes)
        wait_for_progress()
        manual.run("Scale", slice(2, None))
        assert release.wait_healthy(3) == founders
        assert pods == [release.pod(ordinal)["metadata"]["uid"] for ordinal in range(3)]

        # The retained volumes belong to removed members. The rollback must remove their successors.
        release.helm("upgrade", "replicas=5")
        assert release.wait_healthy(5)["martlet-4"] != grown["martlet-4"]
        kube.helm("rollback", "martlet", "--wait")
        assert release.wait_healthy(3) == founders

        manual.run("Replace a lost volume")
        replaced = release.wait_healthy(3)
        assert [name for name in founders if replaced[name] != founders[name]] == ["martlet-2"]

    manual.run("Uninstall", slice(1))
    manual.run("Install", slice(1))
    assert release.wait_healthy(3) == replaced
    assert release.kcat("-C", "-t", "orders", "-e") == "first\n"
    manual.run("Uninstall")
    assert kube.kubectl("get", "pvc,secret,pod", "--selector=app.kubernetes.io/name=martlet").stdout == ""

    manual.run("Create your own Secrets")
    manual.run("Kustomize", slice(6))
    development = "martlet.martlet-dev"
    assert (
        kube.run(etcd_program("etcdctl"), f"--endpoints={development}:2379", "put", "a", "b").stdout == "OK\n"
    )
    assert "martlet-0" in kube.run("kcat", "-L", "-b", f"{development}:9092").stdout
    available = Release(kube, "martlet")
    available.ca_source = "ca", "client-ca.pem"
    available.wait_healthy(5)
    with available.traffic():
        manual.run("Kustomize", slice(6, None))
        available.wait_healthy(3)
    assert set(manual.done) == {step.command for step in steps(PAGE)}


def test_a_broken_version_stops_the_rollout_and_is_rolled_back(kube, release):
    release.helm("install", "minReadySeconds=0")
    members = release.wait_healthy(3)
    with release.traffic() as wait_for_progress:
        release.helm("upgrade", "image.tag=broken", wait=False)
        wait_until(lambda: release.logs(2).count("this version is broken") >= 2, "the crash loop", 120)
        wait_for_progress()
        assert release.is_ready(0) and release.is_ready(1)
        kube.helm("rollback", "martlet", "--namespace=data", "--wait", "--timeout=2m")
        assert release.wait_healthy(3) == members


def test_a_stopping_pod_waits_for_the_one_that_is_down(kube, release):
    release.helm("install", "minReadySeconds=0", "terminationGracePeriodSeconds=600")
    release.wait_healthy(3)
    with release.traffic() as wait_for_progress:
        # The node is the only child of the container's first process.
        kube.exec("martlet-2", "bash", "-c", "kill -STOP $(</proc/1/task/1/children)", namespace="data")
        report = partial(release.cli, "cluster", "health", "-o", "yaml", ordinal=1, check=False)
        wait_until(lambda: "state: down" in report().stdout, "the frozen node to count as down")
        evicted = release.pod(1)["metadata"]["uid"]
        release.kubectl("delete", "pod", "martlet-1", "--wait=false")
        wait_until(lambda: "not safe to stop" in release.logs(1), "the preStop hook")
        assert release.pod(1)["metadata"]["uid"] == evicted
        kube.kill("martlet-2", "data", signal.SIGKILL)
        wait_until(lambda: release.is_ready(1) and release.pod(1)["metadata"]["uid"] != evicted, timeout=120)
        wait_for_progress()


def lose_volumes(release, *ordinals):
    release.kubectl("delete", "pvc", *(f"data-martlet-{ordinal}" for ordinal in ordinals), "--wait=false")
    release.kubectl("delete", "pod", *(f"martlet-{ordinal}" for ordinal in ordinals))


def allow_founding(release):
    """As during an installation over the volumes of an earlier release."""
    release.kubectl("create", "configmap", "martlet-founders", "--from-literal=POD_FOUNDERS=3")


def test_a_volume_lost_while_the_cluster_is_down_founds_no_second_cluster(kube, release):
    release.helm("install", "minReadySeconds=0", "terminationGracePeriodSeconds=20")
    members = release.wait_healthy(3)
    release.cli("kv", "put", "kept", "yes")
    release.kubectl("scale", "statefulset/martlet", "--replicas=0")
    release.kubectl("delete", "pvc", "data-martlet-0")
    wait_until(lambda: not any(map(release.pod, range(3))), "the Pods to stop")
    allow_founding(release)
    release.kubectl("scale", "statefulset/martlet", "--replicas=1")
    wait_until(lambda: release.logs(0).count("founds one") == 2, "the empty Pod to start")
    release.kubectl("scale", "statefulset/martlet", "--replicas=3")
    assert release.wait_healthy(3)["martlet-0"] != members["martlet-0"]
    assert release.cli("kv", "get", "kept", "--values-only").stdout == "yes\n"


def test_a_majority_of_empty_volumes_does_not_open(kube, release):
    release.helm("install", "minReadySeconds=0", "terminationGracePeriodSeconds=20")
    release.wait_healthy(3)
    allow_founding(release)
    lose_volumes(release, 0, 1)
    for ordinal in (0, 1):
        wait_until(lambda: "waiting to join" in release.logs(ordinal), "the Pod to wait")  # noqa: B023
        assert not release.is_ready(ordinal)


def test_after_the_bootstrap_empty_volumes_join_a_cluster_but_found_none(kube, release):
    release.helm("install", "minReadySeconds=0", "terminationGracePeriodSeconds=20")
    members = release.wait_healthy(3)
    lose_volumes(release, 0)
    wait_until(lambda: release.wait_healthy(3)["martlet-0"] != members["martlet-0"], "a new member", 240)
    release.kubectl("scale", "statefulset/martlet", "--replicas=0")
    release.kubectl("delete", "pvc", *(f"data-martlet-{ordinal}" for ordinal in range(3)))
    release.kubectl("scale", "statefulset/martlet", "--replicas=3")
    for ordinal in range(3):
        wait_until(lambda: "founds no cluster" in release.logs(ordinal), "the Pod to wait")  # noqa: B023
        assert not release.is_ready(ordinal)


def test_the_only_replica_of_a_partition_is_not_given_up(kube, release):
    release.helm("install", "minReadySeconds=0", "terminationGracePeriodSeconds=20")
    members = release.wait_healthy(3)
    release.cli("topic", "create", "fragile", "-p", 6, "-r", 1)
    lose_volumes(release, 2)
    wait_until(lambda: "offline-partitions" in release.logs(2), "the rejected removal")
    assert members["martlet-2"] in release.cli("cluster", "health", "-o", "json", check=False).stdout
    release.cli("topic", "delete", "fragile", "--yes")
    assert release.wait_healthy(3)["martlet-2"] != members["martlet-2"]


def test_a_removed_member_stays_out_until_its_pod_is_deleted(kube, release):
    release.helm("install", "minReadySeconds=0", "replicas=4")
    release.wait_healthy(4)
    release.cli("cluster", "remove", "martlet-3", "--yes")
    wait_until(lambda: release.logs(3).count("no longer a member") >= 2, "the restarted container")
    release.wait_healthy(3)
    release.kubectl("delete", "pod", "martlet-3")
    release.wait_healthy(4)


def test_an_open_single_node_grows_and_becomes_secured(kube, release):
    release.helm("install", "minReadySeconds=0", "replicas=1", "auth.enabled=false", "allowInsecure=true")
    kube.helm("test", "martlet", "--namespace=data")
    release.cli("kv", "put", "kept", "yes")
    release.helm("upgrade", "replicas=3")
    members = release.wait_healthy(3)
    release.helm("upgrade", "auth.enabled=true")
    assert release.wait_healthy(3) == members
    kube.helm("test", "martlet", "--namespace=data")
    assert release.cli("kv", "get", "kept", "--values-only", ordinal=2).stdout == "yes\n"

    for settings, message in {
        "auth.enabled=false": "auth.enabled cannot be turned off",
        "auth.enabled=false,tls.enabled=false": "tls.enabled cannot change",
        "auth.username=other": "auth.username cannot change",
        "replicas=1": "cannot shrink below 3",
    }.items():
        assert message in release.helm("upgrade", settings, check=False).stderr
    release.kubectl("delete", "secret", "martlet-peer-ca")
    assert "exists without its CA" in release.helm("upgrade", check=False).stderr


def test_external_listeners_client_certificates_and_new_names(kube, release):
    clients = Authority(kube.folder, "clients")
    release.kubectl("create", "secret", "generic", "clients", f"--from-file=ca.crt={clients.cert}")
    release.helm("install", "minReadySeconds=0", "auth.clientCASecret=clients")
    release.wait_healthy(3)
    release.cli("topic", "create", "orders", "-p", 3)
    before = kube.secret("martlet-tls", "data")

    (cert, key), ca = clients.issue("admin"), release.login()[0]
    etcdctl = etcd_program("etcdctl"), f"--endpoints=https://{release.host}:2381", f"--cacert={ca}"
    assert kube.run(*etcdctl, f"--cert={cert}", f"--key={key}", "put", "a", "b").stdout == "OK\n"
    settings = {
        "bootstrap.servers": f"{release.host}:9093",
        "security.protocol": "SSL",
        "ssl.ca.location": ca,
    }
    settings |= {"ssl.certificate.location": cert, "ssl.key.location": key}
    release.kcat("-P", "-t", "orders", settings=settings, input="inside\n")

    # Load balancers get no address here, so the names point at the Services' own.
    for name in ("", "-0", "-1", "-2"):
        alias = f"martlet{name}.kafka.test" if name else "kafka.test"
        kube.network.aliases[alias] = f"martlet{name}-external.data.svc.cluster.local"
    release.helm("upgrade", "external.enabled=true", "external.domain=kafka.test", wait=False)
    release.kubectl("rollout", "status", "statefulset/martlet")
    release.wait_healthy(3)
    assert kube.secret("martlet-tls", "data") == before
    outside = release.kafka_settings("kafka.test:9094")

    def brokers(settings):
        return sorted(
            each["name"] for each in json.loads(release.kcat("-L", "-J", settings=settings))["brokers"]
        )

    assert brokers(outside) == [f"martlet-{ordinal}.kafka.test:9094" for ordinal in range(3)]
    release.kcat("-P", "-t", "orders", settings=outside, input="outside\n")
    assert sorted(release.kcat("-C", "-t", "orders", "-e", settings=outside).split()) == ["inside", "outside"]

    release.helm("upgrade", "external.type=NodePort")
    release.wait_healthy(3)
    services = [kube.get(f"service/martlet-{ordinal}-external", namespace="data") for ordinal in range(3)]
    assert brokers(outside) == [f"kafka.test:{each['spec']['ports'][0]['nodePort']}" for each in services]


def test_an_upgrade_from_the_released_chart_keeps_the_cas_and_the_login(kube, release):
    run("sh", "-c", f"git archive {LAST} Deploy/helm/martlet | tar -x -C {kube.folder}", cwd=ROOT)
    chart = kube.folder / "Deploy/helm/martlet"
    image = f"--set=image.tag={MARTLET_IMAGE.rpartition(':')[2]}"
    flags = "--namespace=data", "--wait", "--set=minReadySeconds=0", SET_IMAGE, image
    kube.helm("install", "martlet", chart, *flags)
    members = release.wait_healthy(3)

    def secrets():
        return [
            kube.secret(f"martlet-{name}", "data") for name in ("admin", "ca", "peer-ca", "tls", "peer-tls")
        ]

    before = secrets()
    with release.traffic():
        release.helm("upgrade")
    assert release.wait_healthy(3) == members and secrets() == before
    assert (
        "--ca-dir"
        in kube.exec("martlet-0", "sh", "-c", "cat /proc/[0-9]*/cmdline || true", namespace="data").stdout
    )

    rendered = kube.helm(
        "template", "martlet", CHART, SET_IMAGE, "-n=data", "-s=templates/secrets.yaml"
    ).stdout
    assert "immutable" in release.kubectl("apply", "-f-", input=rendered, check=False).stderr
    assert secrets() == before


def test_an_installation_with_an_invalid_setting_can_be_corrected(kube, release):
    impatient = {"flags": ["--timeout=10s"], "wait": False, "check": False}
    assert release.helm("install", "minReadySeconds=0", "config.log-level=loud", **impatient).returncode
    for ordinal in range(3):
        wait_until(lambda: "loud" in release.logs(ordinal))  # noqa: B023
    release.helm("upgrade", "config.log-level=info", **impatient)
    release.kubectl("delete", "pods", "--all")
    release.wait_healthy(3)
    release.helm("upgrade")
    assert "founders" not in release.kubectl("get", "configmaps").stdout


def test_the_admins_password_can_be_changed(kube, release):
    release.helm("install", "minReadySeconds=0")
    release.cli("user", "password", "admin", input="another password\n")
    release.kubectl(
        "patch", "secret/martlet-admin", '--patch={"stringData": {"password": "another password"}}'
    )
    release.helm("upgrade", "replicas=4")
    release.wait_healthy(4)
    assert release.login()[2] == "another password"
    release.cli("apply", "-f", "-", input="tenants: [{name: default, topics: [{name: applied}]}]\n")
    assert "applied" in release.kcat("-L")


def test_tls_is_turned_on_by_installing_again(kube, release):
    release.helm("install", "minReadySeconds=0", "allowInsecure=true,auth.enabled=false,tls.enabled=false")
    members = release.wait_healthy(3)
    release.cli("kv", "put", "kept", "yes")
    kube.helm("uninstall", "martlet", "--namespace=data", "--wait")
    release.helm("install", "minReadySeconds=0", "replicas=4")
    assert members.items() < release.wait_healthy(4).items()
    assert kube.run(*release.etcdctl_command(), "get", "kept").stdout == "kept\nyes\n"
